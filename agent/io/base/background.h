/* background.h - work in a thread of its own whose result comes to a loop. Nobody waits for the
 * thread: where who asked has gone meanwhile, the result is dropped. */
#ifndef SKEIN_AGENT_IO_BASE_BACKGROUND_H
#define SKEIN_AGENT_IO_BASE_BACKGROUND_H

#include <uv.h>

#include "proto/base/err.h"
#include "proto/base/units.h"

struct background; /* opaque */

struct background_conf {
    void (*run)(void *work);  /* in the thread; reaches nothing but its work */
    void (*drop)(void *work); /* frees it, in whichever thread is the last to know it */
    /* Optional. Called on the loop after run has returned; the work is dropped afterwards.
     * Before the call, the pointer that background_start() has stored in *ret is set to NULL. */
    void (*done)(void *arg, void *work);
    void *arg;
    uv_loop_t *loop; /* required with done */
};

/* Takes work, on failure too: ERR_CAPACITY, there is no thread to be had. */
int background_start(const struct background_conf *conf, void *work, struct background **ret,
                     struct err *err);
/* Polls work that has no done callback. Returns NULL until run has returned, and then the work,
 * which is borrowed until background_end(). */
void *background_result(struct background *e);
/* Like background_result(), but waits until the monotonic time `until`. Never call it on a loop. */
void *background_wait(struct background *e, msec until);
/* Releases the work. A pending done callback is cancelled. NULL is fine. */
void background_end(struct background *e);
void background_free_handle_data(uv_handle_t *handle); /* a callback for uv_close() */

#endif
