#include "agent/io/integrations/exporter.h"

#include <stdio.h>
#include <string.h>

#include "agent/io/base/background.h"
#include "agent/io/base/command_run.h"
#include "agent/io/base/state_file.h"
#include "agent/io/integrations/webhook.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define COMMAND "command:"
#define FILE_NAME "exported.json" /* in the state directory */
#define LOOK_MS 2000
#define PATIENCE_MS 30000
#define PAUSE_MS 5000         /* after a first failure; doubled up to ... */
#define PAUSE_MAX_MS 600000   /* ... this */
#define TRIES 14              /* together about an hour and a quarter */
#define OVERLAP_MS (600000LL) /* that may have been sent by the planner before */

/* A moment at which a plan ended; plans of one moment are in the order of their ids. */
struct place {
    msec at;
    char plan[PLAN_ID_SIZE];
};

struct target {
    struct exporter *exporter;
    const char *where;
    struct place done; /* all up to it was taken, or given up */
    struct place sent; /* is under way, or failed last */
    unsigned tries;
    msec retry_at;             /* wall */
    struct background *errand; /* sends it */
};

struct exporter {
    struct exporter_conf conf;
    uv_timer_t timer;
    struct target *targets;
};

int exporter_check(const char *what, const char *target, struct err *err)
{
    if (strncmp(target, COMMAND "/", sizeof COMMAND) == 0 || webhook_url_ok(target))
        return 0;
    return err_set(err, ERR_INVALID,
                   "%s: invalid target \"%s\": expected \"https://...\" or \"" COMMAND "/PATH\"",
                   what, target);
}

/* ---- which is next? ---- */

static int compare(const struct place *a, const struct place *b)
{
    return a->at != b->at ? (a->at > b->at) - (a->at < b->at) : strcmp(a->plan, b->plan);
}

/* What was never begun, or made way for another, changed nothing. */
static bool is_of_interest(const struct plan *p)
{
    return p->state == SKEIN__PLAN_STATE__PLAN_SUCCEEDED ||
           p->state == SKEIN__PLAN_STATE__PLAN_PARTIAL ||
           p->state == SKEIN__PLAN_STATE__PLAN_FAILED ||
           p->state == SKEIN__PLAN_STATE__PLAN_CANCELLED ||
           p->state == SKEIN__PLAN_STATE__PLAN_ROLLED_BACK;
}

static const struct plan *next_plan(const struct state *state, const struct place *after,
                                    struct place *ret)
{
    const struct plan *next = NULL;
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        struct place at = {.at = p->changed_at};
        snprintf(at.plan, sizeof at.plan, "%s", p->body->id);
        if (!is_of_interest(p) || compare(&at, after) <= 0 ||
            (next != NULL && compare(&at, ret) >= 0))
            continue;
        next = p;
        *ret = at;
    }
    return next;
}

/* ---- how far each is ---- */

static void keep(const struct exporter *x)
{
    _cleanup_json_ json_t *doc = json_object();
    for (size_t i = 0; i < x->conf.n_targets; i++)
        json_object_set_new(doc, x->targets[i].where,
                            json_pack("{s:I, s:s}", "at_ms", (json_int_t)x->targets[i].done.at,
                                      "plan", x->targets[i].done.plan));
    state_file_write(x->conf.state_dir, FILE_NAME, doc);
}

static void recall(struct exporter *x)
{
    _cleanup_json_ json_t *doc = state_file_read(x->conf.state_dir, FILE_NAME);
    for (size_t i = 0; i < x->conf.n_targets; i++) {
        struct target *t = &x->targets[i];
        const json_t *known = json_object_get(doc, x->conf.targets[i]);
        *t = (struct target){.exporter = x, .where = x->conf.targets[i]};
        t->done.at = known != NULL ? json_integer_at_path(known, "at_ms") : clock_wall();
        snprintf(t->done.plan, sizeof t->done.plan, "%s", text_of(known, "plan"));
    }
}

/* ---- sending ---- */

static void taken(struct target *t)
{
    t->done = t->sent;
    t->tries = 0;
    t->retry_at = 0;
    keep(t->exporter);
}

static void ended(struct target *t, const struct err *err)
{
    ptrdiff_t index = t - t->exporter->targets; /* a URL can be a secret */
    if (err->code == ERR_OK) {
        log_info("sent the report of plan %s to report.export[%td]", t->sent.plan, index);
        taken(t);
    } else if (++t->tries >= TRIES) {
        log_warn("giving up on sending the report of plan %s to report.export[%td]: %s",
                 t->sent.plan, index, err->msg);
        taken(t);
    } else {
        msec pause = MIN((msec)PAUSE_MS << (t->tries - 1), (msec)PAUSE_MAX_MS);
        log_debug("cannot send the report of plan %s: %s; retrying in %lld s", t->sent.plan,
                  err->msg, (long long)pause / 1000);
        t->retry_at = clock_wall() + pause;
    }
}

/* In a thread of its own. */
struct run {
    char *where, *report;
    struct err err;
};

int exporter_deliver(const char *where, const char *document, int timeout_ms, struct err *err)
{
    _cleanup_(buf_done) struct buf answer = {0};
    if (webhook_url_ok(where))
        return webhook_ask(NULL, where, document, timeout_ms, &answer, err);
    const char *path = where + sizeof COMMAND - 1, *const argv[] = {path, NULL};
    char said[200] = "";
    int status = 0, rc = command_run(argv, document, timeout_ms, said, sizeof said, &status, err);
    if (rc == 0 && status != 0)
        return err_set(err, ERR_IO, "%s exited with status %d: %s", path, status, said);
    return rc;
}

static void run_send(void *arg)
{
    struct run *r = arg;
    exporter_deliver(r->where, r->report, PATIENCE_MS, &r->err);
}

static void run_drop(void *arg)
{
    struct run *r = arg;
    free(r->where);
    free(r->report);
    free(r);
}

static void run_done(void *target, void *work)
{
    const struct run *r = work;
    ended(target, &r->err);
}

static void send_report(struct target *t, const struct plan *p)
{
    const struct background_conf conf = {.run = run_send,
                                         .drop = run_drop,
                                         .done = run_done,
                                         .arg = t,
                                         .loop = t->exporter->conf.loop};
    struct err err = {0};
    _cleanup_json_ json_t *report = plan_report(p, NULL);
    struct run *r = xcalloc(1, sizeof *r);
    r->where = xstrdup(t->where);
    r->report = json_dumps(report, JSON_COMPACT | JSON_SORT_KEYS);
    if (background_start(&conf, r, &t->errand, &err) < 0)
        ended(t, &err);
}

/* Who does not plan follows at a distance, to take over what the planner may not have sent. */
static void look(uv_timer_t *timer)
{
    struct exporter *x = timer->data;
    const struct state *state = x->conf.state(x->conf.arg);
    msec now = clock_wall();
    for (size_t i = 0; i < x->conf.n_targets; i++) {
        struct target *t = &x->targets[i];
        if (state == NULL && t->done.at < now - OVERLAP_MS)
            t->done = (struct place){.at = now - OVERLAP_MS};
        if (state == NULL || t->errand != NULL || now < t->retry_at)
            continue;
        const struct plan *p = next_plan(state, &t->done, &t->sent);
        if (p != NULL)
            send_report(t, p);
    }
}

/* ---- opening, closing ---- */

struct exporter *exporter_open(const struct exporter_conf *conf)
{
    struct exporter *x = xcalloc(1, sizeof *x);
    x->conf = *conf;
    x->targets = xcalloc(conf->n_targets, sizeof *x->targets);
    recall(x);
    uv_timer_init(conf->loop, &x->timer);
    x->timer.data = x;
    uv_timer_start(&x->timer, look, LOOK_MS, LOOK_MS);
    return x;
}

static void handle_closed(uv_handle_t *handle)
{
    struct exporter *x = handle->data;
    free(x->targets);
    free(x);
}

void exporter_close(struct exporter *x)
{
    if (x == NULL)
        return;
    for (size_t i = 0; i < x->conf.n_targets; i++)
        background_end(TAKE_PTR(x->targets[i].errand));
    uv_close((uv_handle_t *)&x->timer, handle_closed);
}
