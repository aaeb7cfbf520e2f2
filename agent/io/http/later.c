#include "agent/io/http/later.h"

#include "agent/io/base/background.h"
#include "agent/io/http/json.h"
#include "proto/base/util.h"

struct asked {
    uint64_t token;
    struct background *work; /* NULL: free */
};

struct later {
    struct http *http;
    uv_async_t async;
    unsigned most;
    struct asked asked[];
};

struct work {
    struct later_question q;
    json_t *answer; /* owned; NULL: err says why */
    struct err err;
};

static void work_run(void *arg)
{
    struct work *w = arg;
    w->q.answer(w->q.arg, &w->answer, &w->err);
}

static void work_drop(void *arg)
{
    struct work *w = arg;
    w->q.drop(w->q.arg);
    json_decref(w->answer);
    free(w);
}

static void on_done(uv_async_t *async)
{
    struct later *l = async->data;
    for (struct asked *a = l->asked; a < l->asked + l->most; a++) {
        struct work *w = a->work != NULL ? background_result(a->work) : NULL;
        if (w == NULL)
            continue;
        if (w->answer != NULL)
            http_json_answer(l->http, a->token, 200, TAKE_PTR(w->answer));
        else
            http_json_err(l->http, a->token, &w->err, 500);
        background_end(TAKE_PTR(a->work));
    }
}

struct later *later_open(uv_loop_t *loop, struct http *http, unsigned most)
{
    struct later *l = xcalloc(1, sizeof *l + most * sizeof *l->asked);
    l->http = http;
    l->most = most;
    uv_async_init(loop, &l->async, on_done);
    l->async.data = l;
    return l;
}

static void closed(uv_handle_t *handle)
{
    free(handle->data);
}

void later_close(struct later *l)
{
    if (l == NULL)
        return;
    for (struct asked *a = l->asked; a < l->asked + l->most; a++)
        background_end(TAKE_PTR(a->work));
    uv_close((uv_handle_t *)&l->async, closed);
}

void later_ask(struct later *l, uint64_t token, const struct later_question *q)
{
    const struct background_conf conf = {.async = &l->async, .run = work_run, .drop = work_drop};
    struct asked *a = l->asked;
    struct err err = {0};
    while (a < l->asked + l->most && a->work != NULL)
        a++;
    if (a == l->asked + l->most) {
        q->drop(q->arg);
        err_set(&err, ERR_CAPACITY,
                "too many concurrent requests of this kind; try again in a moment");
        http_json_err(l->http, token, &err, 503);
        return;
    }
    struct work *w = xcalloc(1, sizeof *w);
    w->q = *q;
    a->token = token;
    if (background_start(&conf, w, &a->work, &err) < 0)
        http_json_err(l->http, token, &err, 503);
}
