#include "agent/io/effects/evaluate.h"

#include <malloc.h>

#include "agent/io/effects/worker_exchange.h"
#include "planner/core/model/settings.h"
#include "planner/core/plan_request.h"
#include "planner/worker/fork_server.h"
#include "planner/worker/worker.h"
#include "proto/base/texts.h"

/* Far more than passes between two evaluations while this agent plans. */
#define STEM_IDLE_MS (10 * 60000)
/* An optimising policy is not urgent, so its fork server does not stay in memory between two
 * rounds of evaluations. */
#define PATIENT_STEM_IDLE_MS 2000
/* Trimming a larger heap after every round would prolong the leader's pauses. */
#define TRIM_HEAP_MAX ((size_t)16 << 20)

struct pending {
    uint64_t token;
    struct evaluation *evaluation;
    bool introduced; /* its class is known: it stands in the right lane */
};

/* One run at a time in each lane. An optimiser's run takes up to half a minute on a
 * large fleet: what protects machines, and what people wait for, must not stand behind it. */
enum {
    URGENT,
    PATIENT,
    PLACEMENT, /* only while URGENT is busy */
    PREVIEW,   /* a separate lane, so that previews from any user never delay a real plan */
    FORECAST,  /* a preview that can take minutes */
    LANES
};

struct lane {
    struct evaluator *ev;
    struct pending *queue; /* the first is running when worker is set */
    size_t n, cap;
    struct fork_server *stem; /* of all its workers */
    struct worker *worker;
    uv_poll_t poll; /* of the worker's descriptor; made anew for each worker */
    bool polling;
    uv_timer_t timer; /* the worker's deadline; or 0 ms: begin the next; or the stem's rest */
};

/* More versions than a cluster runs at once; one that is forgotten introduces itself again. */
#define VERSIONS 64

struct version {
    char digest[HASH_HEX_SIZE]; /* "": none */
    bool urgent;
};

struct evaluator {
    struct evaluator_conf conf;
    struct lane lanes[LANES];
    struct version versions[VERSIONS]; /* by their digests, the newest written over the oldest */
    unsigned next_version;
    unsigned open_handles;
    bool closing;
};

static void begin_next(struct lane *l);

static struct pending take_first(struct lane *l)
{
    struct pending first = l->queue[0];
    memmove(l->queue, l->queue + 1, --l->n * sizeof *l->queue);
    return first;
}

static void answer(struct lane *l, const struct err *err, const struct evaluated *evaluated)
{
    struct pending first = take_first(l);
    l->ev->conf.done(l->ev->conf.arg, first.token, err, err->code == ERR_OK ? evaluated : NULL);
    evaluation_free(first.evaluation);
}

/* ---- who goes where ---- */

static struct version *find_version(struct evaluator *ev, const struct evaluation *e,
                                    char digest[HASH_HEX_SIZE])
{
    settings_digest(e->source, e->source_len, digest);
    return FIND_BY_TEXT(ev->versions, VERSIONS, digest, digest);
}

/* What the version says of itself; one that cannot say it fails later, among the patient. */
static void learn_class(struct evaluator *ev, const struct evaluation *e, const json_t *manifest)
{
    char digest[HASH_HEX_SIZE];
    const char *class = json_string_value(json_object_get(manifest, "class"));
    struct version *v = find_version(ev, e, digest);
    if (v == NULL)
        v = &ev->versions[ev->next_version++ % VERSIONS];
    memcpy(v->digest, digest, sizeof v->digest);
    v->urgent = class != NULL && strcmp(class, "optimise") != 0;
}

static struct lane *lane_of_request(struct evaluator *ev, const json_t *doc)
{
    struct plan_request request;
    struct err ignored; /* ignored here; the worker reports a malformed request */
    if (plan_request_parse(doc, &request, &ignored) < 0 || !request.preview)
        return &ev->lanes[URGENT];
    return &ev->lanes[plan_request_is_slow_to_preview(&request) ? FORECAST : PREVIEW];
}

/* A version not seen yet is asked for its class first, which takes some milliseconds. */
static struct lane *lane_of(struct evaluator *ev, const struct evaluation *e, bool *ret_introduced)
{
    char digest[HASH_HEX_SIZE];
    *ret_introduced = true;
    if (e->validate != NULL && strcmp(e->class, "placement") == 0 && ev->lanes[URGENT].n > 0)
        return &ev->lanes[PLACEMENT];
    if (e->request != NULL)
        return lane_of_request(ev, e->request);
    if (e->is_trial && e->shadow)
        return &ev->lanes[PREVIEW];
    if (e->is_trial && text_is(e->class, "optimise"))
        return &ev->lanes[PATIENT];
    if (e->validate != NULL || e->is_trial)
        return &ev->lanes[URGENT];
    if (e->shadow || e->source == NULL)
        return &ev->lanes[PATIENT];
    const struct version *v = find_version(ev, e, digest);
    *ret_introduced = v != NULL;
    return &ev->lanes[v == NULL || v->urgent ? URGENT : PATIENT];
}

static bool same_question(const struct evaluation *a, const struct evaluation *b)
{
    return !a->is_trial && !b->is_trial && a->request == NULL && b->request == NULL &&
           strcmp(a->policy, b->policy) == 0 && a->shadow == b->shadow && a->validate == NULL &&
           b->validate == NULL;
}

/* A policy is asked anew when nobody waits for the old answer any more: where that question has not
 * begun, the new one takes its place. Else a policy that is slower than its turn would fill the
 * queue with snapshots. */
static void enqueue(struct lane *l, struct pending p)
{
    for (size_t i = l->worker != NULL ? 1 : 0; i < l->n; i++)
        if (same_question(l->queue[i].evaluation, p.evaluation)) {
            evaluation_free(l->queue[i].evaluation);
            l->queue[i] = p;
            return;
        }
    ARRAY_APPEND(l->queue, l->n, l->cap, p);
}

static void wake_lane(struct lane *l);

/* ---- a worker's end ---- */

/* The first has said what it is: now it is asked what it would do, in its own lane. */
static void introduced(struct lane *l, const struct worker_result *result)
{
    struct pending first = take_first(l);
    learn_class(l->ev, first.evaluation, result->manifest);
    for (size_t i = 0; i < l->n; i++)
        if (same_question(l->queue[i].evaluation, first.evaluation)) { /* asked anew meanwhile */
            evaluation_free(first.evaluation);
            return;
        }
    struct lane *its = lane_of(l->ev, first.evaluation, &first.introduced);
    enqueue(its, first);
    if (its != l)
        wake_lane(its);
}

static void worker_ended(struct lane *l)
{
    struct worker_result result = {0};
    struct evaluated evaluated = {0};
    struct err err = {0};
    int rc = worker_finish(TAKE_PTR(l->worker), &result, &err);
    if (!l->queue[0].introduced) {
        introduced(l, &result);
    } else {
        const struct evaluation *e = l->queue[0].evaluation;
        /* A version can run well although it has failed to describe itself before. */
        if (rc == 0 && worker_exchange_runs_policy(e))
            learn_class(l->ev, e, result.manifest);
        if (rc == 0)
            worker_exchange_read_result(e, &result, &evaluated, &err);
        answer(l, &err, &evaluated);
    }
    worker_result_done(&result);
    evaluated_done(&evaluated);
    begin_next(l);
}

static void handle_closed(uv_handle_t *handle);

static void poll_closed(uv_handle_t *handle)
{
    struct lane *l = handle->data;
    l->polling = false;
    if (l->ev->closing) {
        handle_closed(handle);
        return;
    }
    worker_ended(l);
}

/* The poll handle must be closed before the worker's descriptor is. */
static void end_worker(struct lane *l)
{
    uv_timer_stop(&l->timer);
    uv_close((uv_handle_t *)&l->poll, poll_closed);
}

static void on_readable(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    struct lane *l = poll->data;
    if (!uv_is_closing((uv_handle_t *)poll) && worker_read(l->worker) == WORKER_ENDED)
        end_worker(l);
}

static msec mono_now(struct lane *l)
{
    uv_update_time(l->ev->conf.loop);
    return (msec)uv_now(l->ev->conf.loop);
}

static void on_timer(uv_timer_t *timer)
{
    struct lane *l = timer->data;
    if (l->worker == NULL) {
        if (l->n == 0) {
            fork_server_rest(l->stem);
            if (mallinfo2().arena <= TRIM_HEAP_MAX)
                malloc_trim(0); /* returns the memory that building the snapshot took */
        }
        begin_next(l);
        return;
    }
    if (uv_is_closing((uv_handle_t *)&l->poll))
        return;
    if (worker_tick(l->worker, mono_now(l)) == WORKER_ENDED) {
        end_worker(l);
        return;
    }
    msec wait = worker_deadline(l->worker) - mono_now(l);
    uv_timer_start(&l->timer, on_timer, (uint64_t)MAX(wait, (msec)1), 0);
}

static void wake_lane(struct lane *l)
{
    if (l->worker == NULL)
        uv_timer_start(&l->timer, on_timer, 0, 0);
}

/* ---- a worker's beginning ---- */

static int start_worker(struct lane *l, const struct pending *p, struct err *err)
{
    _cleanup_(worker_exchange_done) struct worker_exchange exchange = {0};
    struct worker_request *request = &exchange.request;
    int rc = worker_exchange_prepare(p->evaluation, &exchange, err);
    if (rc < 0)
        return rc;
    request->stem = l->stem;
    request->limits.lua_ms = l->ev->conf.lua_ms;
    if (!p->introduced) {
        request->task = WORKER_CHECK;
        request->snapshot = NULL;
        request->snapshot_len = 0;
    }
    if (l == &l->ev->lanes[FORECAST])
        request->limits.run_ms = PLAN_REQUEST_LONG_MS;
    if ((rc = worker_start(request, &l->worker, err)) < 0)
        return rc;
    uv_poll_init(l->ev->conf.loop, &l->poll, worker_fd(l->worker));
    l->poll.data = l;
    l->polling = true;
    uv_poll_start(&l->poll, UV_READABLE | UV_DISCONNECT, on_readable);
    msec wait = worker_deadline(l->worker) - mono_now(l);
    uv_timer_start(&l->timer, on_timer, (uint64_t)MAX(wait, (msec)1), 0);
    return 0;
}

static void begin_next(struct lane *l)
{
    while (l->n > 0 && l->worker == NULL && !l->ev->closing) {
        struct err err = {0};
        if (start_worker(l, &l->queue[0], &err) < 0)
            answer(l, &err, NULL);
    }
    bool is_urgent = l == &l->ev->lanes[URGENT] || l == &l->ev->lanes[PLACEMENT];
    uint64_t idle = is_urgent ? STEM_IDLE_MS : PATIENT_STEM_IDLE_MS;
    if (l->worker == NULL && !l->ev->closing && fork_server_pid(l->stem) != 0)
        uv_timer_start(&l->timer, on_timer, idle, 0);
}

/* ---- the whole ---- */

struct evaluator *evaluator_open(const struct evaluator_conf *conf)
{
    struct evaluator *ev = xcalloc(1, sizeof *ev);
    ev->conf = *conf;
    for (size_t i = 0; i < LANES; i++) {
        struct lane *l = &ev->lanes[i];
        uv_timer_init(conf->loop, &l->timer);
        l->timer.data = l;
        l->ev = ev;
        l->stem = fork_server_new();
    }
    ev->open_handles = LANES;
    return ev;
}

void evaluator_run(struct evaluator *ev, uint64_t token, struct evaluation *e)
{
    struct pending p = {.token = token, .evaluation = e};
    struct lane *l = lane_of(ev, e, &p.introduced);
    enqueue(l, p);
    wake_lane(l);
}

static void lane_done(struct lane *l)
{
    if (l->worker != NULL) {
        struct worker_result result = {0};
        struct err err;
        worker_kill(l->worker, "the agent is stopping");
        if (worker_finish(l->worker, &result, &err) == 0)
            worker_result_done(&result);
    }
    for (size_t i = 0; i < l->n; i++)
        evaluation_free(l->queue[i].evaluation);
    free(l->queue);
    fork_server_free(l->stem);
}

static void handle_closed(uv_handle_t *handle)
{
    struct evaluator *ev = ((struct lane *)handle->data)->ev;
    if (--ev->open_handles > 0)
        return;
    for (size_t i = 0; i < LANES; i++)
        lane_done(&ev->lanes[i]);
    free(ev);
}

void evaluator_close(struct evaluator *ev)
{
    ev->closing = true;
    for (size_t i = 0; i < LANES; i++) {
        struct lane *l = &ev->lanes[i];
        if (l->polling) {
            ev->open_handles++;
            if (!uv_is_closing((uv_handle_t *)&l->poll))
                uv_close((uv_handle_t *)&l->poll, poll_closed);
        }
        uv_close((uv_handle_t *)&l->timer, handle_closed);
    }
}
