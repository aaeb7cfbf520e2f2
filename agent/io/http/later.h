/* later.h - calls whose answers take too long for the loop: a thread works each one out. */
#ifndef SKEIN_AGENT_IO_HTTP_LATER_H
#define SKEIN_AGENT_IO_HTTP_LATER_H

#include <jansson.h>
#include <uv.h>

#include "agent/io/http/http.h"

struct later; /* opaque; belongs to the loop thread */

struct later_question {
    /* In the thread: reaches nothing but arg. *ret is a new reference. */
    int (*answer)(const void *arg, json_t **ret, struct err *err);
    void (*drop)(void *arg);
    void *arg;
};

/* most: questions at a time; one more is answered with status 503. http is borrowed. */
struct later *later_open(uv_loop_t *loop, struct http *http, unsigned most);
/* Call this before http closes, and run the loop afterwards. */
void later_close(struct later *l); /* NULL is fine */

/* Takes q->arg. The call is answered, now or later. */
void later_ask(struct later *l, uint64_t token, const struct later_question *q);

#endif
