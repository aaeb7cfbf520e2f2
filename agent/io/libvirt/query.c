#include "agent/io/libvirt/query.h"

#include <stdatomic.h>

#include "agent/io/base/background.h"
#include "proto/base/clock.h"

struct query_work {
    struct libvirt *lv; /* the thread holds a reference while it runs */
    const struct query_type *type;
    void *data;
    int rc;
    struct err err;
    atomic_bool is_late;
};

static int run_on_connection(struct query_work *w)
{
    _cleanup_call_ struct libvirt_call call = {0};
    if (libvirt_begin(w->lv, &call, &w->err) < 0 || w->type->run(&call, w->data, &w->err) < 0)
        return -(int)w->err.code;
    /* On a lost connection, every object looks absent. */
    if (virConnectIsAlive(call.conn) == 0)
        return err_set(&w->err, ERR_UNAVAILABLE, LIBVIRT_CONNECTION_LOST);
    return 0;
}

static void run(void *arg)
{
    struct query_work *w = arg;
    w->rc = run_on_connection(w);
    if (w->is_late)
        libvirt_request_observation(w->lv);
    libvirt_unref(w->lv);
}

static void drop(void *arg)
{
    struct query_work *w = arg;
    w->type->drop(w->data);
    free(w);
}

void query_start(struct query *q, struct libvirt *lv, const struct query_type *type, void *data)
{
    static const struct background_conf conf = {.run = run, .drop = drop};
    struct err ignored; /* the next observation tries again */
    REQUIRE(!query_is_open(q));
    q->work = xcalloc(1, sizeof *q->work);
    q->work->lv = lv;
    q->work->type = type;
    q->work->data = data;
    q->started_at = clock_mono();
    libvirt_ref(lv);
    if (background_start(&conf, q->work, &q->thread, &ignored) < 0) {
        libvirt_unref(lv);
        q->work = NULL;
    }
}

bool query_is_open(const struct query *q)
{
    return q->thread != NULL;
}

bool query_wait(struct query *q, msec until)
{
    if (!query_is_open(q))
        return false;
    if (background_wait(q->thread, until) != NULL)
        return true;
    q->work->is_late = true;
    return false;
}

void *query_result(const struct query *q, struct err *err)
{
    if (q->work->rc == 0)
        return q->work->data;
    if (err != NULL)
        *err = q->work->err;
    return NULL;
}

void query_close(struct query *q)
{
    background_end(q->thread);
    *q = (struct query){0};
}
