/* query.h - libvirt calls that the caller can stop waiting for without losing their result.
 *
 * libvirt cannot cancel a call, and each call that hangs occupies one of libvirtd's workers. A
 * query therefore has its own thread, connection and data. Its owner collects a late result during
 * a later observation, and does not repeat the query meanwhile. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_QUERY_H
#define SKEIN_AGENT_IO_LIBVIRT_QUERY_H

#include "agent/io/libvirt/libvirt.h"

struct query_type {
    int (*run)(const struct libvirt_call *call, void *data, struct err *err);
    void (*drop)(void *data); /* frees the data, in any thread */
};

/* Initialise it with zeros. */
struct query {
    struct background *thread; /* NULL: no query is open */
    struct query_work *work;
    msec started_at; /* monotonic */
};

/* Takes the data. If no thread can be created, the query does not open. */
void query_start(struct query *q, struct libvirt *lv, const struct query_type *type, void *data);
bool query_is_open(const struct query *q);

/* Returns true if the query has finished by the monotonic time `until`; 0 does not wait. A query
 * that finishes later requests another observation. */
bool query_wait(struct query *q, msec until);

/* Borrows the data of a finished query. Returns NULL if it has failed. err may be NULL. */
void *query_result(const struct query *q, struct err *err);

/* Frees the query, if one is open. A query that is still running frees itself later. */
void query_close(struct query *q);

#endif
