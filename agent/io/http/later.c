#include "agent/io/http/later.h"

#include "agent/io/base/background.h"
#include "agent/io/http/json.h"
#include "proto/base/util.h"

struct later {
    uv_loop_t *loop;
    struct http *http;
    unsigned most;
    struct background *slots[]; /* NULL: free */
};

struct work {
    uint64_t token;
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

static void work_done(void *http, void *work)
{
    struct work *w = work;
    if (w->answer != NULL)
        http_json_answer(http, w->token, 200, TAKE_PTR(w->answer));
    else
        http_json_err(http, w->token, &w->err, 500);
}

struct later *later_open(uv_loop_t *loop, struct http *http, unsigned most)
{
    struct later *l = xcalloc(1, sizeof *l + most * sizeof(struct background *));
    l->loop = loop;
    l->http = http;
    l->most = most;
    return l;
}

void later_close(struct later *l)
{
    if (l == NULL)
        return;
    for (unsigned i = 0; i < l->most; i++)
        background_end(l->slots[i]);
    free(l);
}

void later_ask(struct later *l, uint64_t token, const struct later_question *q)
{
    const struct background_conf conf = {
        .run = work_run, .drop = work_drop, .done = work_done, .arg = l->http, .loop = l->loop};
    unsigned slot = 0;
    struct err err = {0};
    while (slot < l->most && l->slots[slot] != NULL)
        slot++;
    if (slot == l->most) {
        q->drop(q->arg);
        err_set(&err, ERR_CAPACITY,
                "too many concurrent requests of this kind; try again in a moment");
        http_json_err(l->http, token, &err, 503);
        return;
    }
    struct work *w = xcalloc(1, sizeof *w);
    w->q = *q;
    w->token = token;
    if (background_start(&conf, w, &l->slots[slot], &err) < 0)
        http_json_err(l->http, token, &err, 503);
}
