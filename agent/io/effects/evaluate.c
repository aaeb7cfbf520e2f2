#include "agent/io/effects/evaluate.h"

#include <malloc.h>
#include <stdio.h>

#include "planner/core/model/settings.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/planner.h"
#include "planner/core/site_waves.h"
#include "planner/worker/fork_server.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"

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
enum { URGENT, PATIENT, PLACEMENT /* only while URGENT is busy */, LANES };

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
    void (*closed)(void *arg);
    void *closed_arg;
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

/* ---- a person's own moves ---- */

static int find_move(const struct model *model, const char *uuid, const char *to,
                     struct planner_move *ret, struct err *err)
{
    *ret = (struct planner_move){model_find_vm(model, uuid), model_find_host(model, to)};
    if (ret->vm == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "unknown VM %s", uuid);
    if (ret->to == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "unknown host %s", to);
    return 0;
}

/* One that must be possible, or several as far as there is something to move. */
static int find_moves(const struct model *model, const struct evaluation *e,
                      struct planner_move **ret, int *ret_n, struct err *err)
{
    *ret = xcalloc(e->n_moves + 1, sizeof **ret);
    if (e->n_moves == 0) {
        *ret_n = 1;
        return find_move(model, e->uuid, e->to, *ret, err);
    }
    for (size_t i = 0; i < e->n_moves; i++) {
        struct planner_move *m = &(*ret)[*ret_n];
        if (find_move(model, e->moves[i].uuid, e->moves[i].to, m, err) == 0 &&
            model->vms[m->vm].host != m->to)
            ++*ret_n;
    }
    return *ret_n > 0 ? 0
                      : err_set(err, ERR_NOT_FOUND,
                                "there is nothing to migrate: every requested VM is either unknown "
                                "or already on its destination");
}

static int read_how(const char *text, struct migration_choice *ret, struct err *err)
{
    _cleanup_json_ json_t *parameters = NULL;
    if (canon_parse(text, strlen(text), "parameters", &parameters, err) < 0)
        return -(int)err->code;
    return migration_read(parameters, "parameters", ret, err);
}

/* A body of actions that need no search: after them, VMs are where they were. */
static int fixed_body(const struct evaluation *e, const struct model *model,
                      struct planner_action *actions, int n, struct evaluated *ret, struct err *err)
{
    struct planner_forecast *none = xcalloc((size_t)model->n_hosts + 1, sizeof *none);
    struct planner_result result = {.actions = actions,
                                    .n_actions = n,
                                    .n_steps = n,
                                    .stopped_by = "",
                                    .before = none,
                                    .after = none};
    struct plan_origin origin = {.class = e->class, .reason = e->reason, .seed = e->seed};
    _cleanup_json_ json_t *body = NULL;
    int rc = plan_body_new(model, &result, &origin, &body, err);
    free(none);
    return rc < 0 ? rc : canon_dump(body, &ret->body, &ret->body_len, err);
}

static bool has_pool(const struct model_host *h, const char *name)
{
    for (int i = 0; i < h->n_storage; i++)
        if (strcmp(h->storage[i].name, name) == 0)
            return true;
    return false;
}

/* One disk of a VM that stays. How large it is only its host can tell, which sees to the room. */
static int copy_body(const struct evaluation *e, const struct model *model,
                     const struct migration_choice *how, struct evaluated *ret, struct err *err)
{
    struct planner_move at;
    if (find_move(model, e->uuid, e->to, &at, err) < 0)
        return -(int)err->code;
    const struct model_vm *vm = &model->vms[at.vm];
    const struct model_host *host = &model->hosts[at.to];
    if (vm->host != at.to || vm->in_flight)
        ret->nothing =
            xasprintf("VM %s is not on %s, or is being migrated", vm_label(vm), host->name);
    else if (vm->state != VM_RUNNING)
        ret->nothing = xasprintf(
            "VM %s is %s, and only the disk of a running VM can move to another pool; %s",
            vm_label(vm), vm->state == VM_PAUSED ? "paused" : "not running",
            vm->state == VM_PAUSED ? "resume the VM first (virsh resume)" : "start the VM first");
    else if (!has_pool(host, how->pool))
        ret->nothing = xasprintf("host %s has no active pool %s", host->name, how->pool);
    if (ret->nothing != NULL)
        return 0;
    struct planner_action copy = {
        .type = PLAN_COPY_STORAGE, .vm = at.vm, .from = at.to, .to = at.to, .how = *how};
    snprintf(copy.reason, sizeof copy.reason, "disk %s goes to pool %s", how->disks, how->pool);
    return fixed_body(e, model, &copy, 1, ret, err);
}

/* Of a VM that is shut off only the definition goes: no search is needed. */
static int offline_body(const struct evaluation *e, const struct model *model,
                        struct planner_move at, const struct migration_choice *how,
                        struct evaluated *ret, struct err *err)
{
    struct fit_refusal why = {0};
    const struct model_vm *vm = &model->vms[at.vm];
    if (vm->state != VM_STOPPED)
        ret->nothing = xasprintf("VM %s is not shut off; an offline migration moves only the "
                                 "definition of a VM that is shut off",
                                 vm_label(vm));
    else if (fit_offline(model, at.vm, at.to, &why) != FIT_OK)
        ret->nothing = fit_sentence(fit_code_name(why.code), &why);
    if (ret->nothing != NULL)
        return 0;
    struct planner_action move = {
        .type = PLAN_MIGRATE, .vm = at.vm, .from = vm->host, .to = at.to, .how = *how};
    snprintf(move.reason, sizeof move.reason, "requested by a user");
    return fixed_body(e, model, &move, 1, ret, err);
}

/* A rollback takes home what was moved while it was shut off, and is so still. */
static bool goes_back_offline(const struct evaluation *e, const struct model *model,
                              const struct planner_move *moves, int n)
{
    return strcmp(e->class, "rollback") == 0 && n == 1 &&
           model->vms[moves[0].vm].state == VM_STOPPED;
}

/* One host sleeps and wakes, or only wakes where it sleeps already: two steps, and no search. */
static int drill_body(const struct evaluation *e, const struct model *model, struct evaluated *ret,
                      struct err *err)
{
    int host = model_find_host(model, e->to);
    if (host == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "unknown host %s", e->to);
    const struct model_host *h = &model->hosts[host];
    struct planner_action actions[2] = {
        {.type = PLAN_STANDBY, .vm = MODEL_NONE, .from = MODEL_NONE, .to = host},
        {.type = PLAN_WAKE, .vm = MODEL_NONE, .from = MODEL_NONE, .to = host, .step = 1}};
    bool sleeps = h->state == HOST_STANDBY;
    if (h->wake_seconds != QUANTITY_UNKNOWN)
        actions[1].estimate.ms = h->wake_seconds * 1000;
    for (size_t i = 0; i < ARRAY_SIZE(actions); i++)
        snprintf(actions[i].reason, sizeof actions[i].reason, "%s",
                 i == 0 ? "does it sleep?" : "does it wake?");
    actions[1].step = sleeps ? 0 : 1;
    return fixed_body(e, model, sleeps ? &actions[1] : actions, sleeps ? 1 : 2, ret, err);
}

/* The next wave of the site drain whose order is in e->parameters. */
static int wave_body(const struct evaluation *e, struct model *model, struct evaluated *ret,
                     struct err *err)
{
    _cleanup_json_ json_t *order = json_loads(e->parameters, 0, NULL), *body = NULL;
    _cleanup_(site_waves_freep) struct site_waves *waves = site_waves_new(model, order);
    _cleanup_(planner_result_freep) struct planner_result *wave = NULL;
    struct plan_origin origin = {.class = e->class, .reason = e->reason, .seed = e->seed};
    msec retry_at;
    int rc = site_waves_next(waves, e->at, &wave, &retry_at, err);
    if (rc == 0 && wave == NULL)
        ret->nothing = site_waves_explain(waves, e->at, retry_at);
    if (rc < 0 || wave == NULL || (rc = plan_body_new(model, wave, &origin, &body, err)) < 0)
        return rc;
    return canon_dump(body, &ret->body, &ret->body_len, err);
}

/* A user has named these destinations, so they may be in any site. */
static void allow_other_sites(struct model *model, const struct planner_move *moves, int n)
{
    for (int i = 0; i < n; i++)
        model->vms[moves[i].vm].reach = REACH_ANY_SITE;
}

static int explicit_body(const struct evaluation *e, struct evaluated *ret, struct err *err)
{
    _cleanup_(model_freep) struct model *model = NULL;
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    _cleanup_json_ json_t *body = NULL;
    int rc = model_parse(e->snapshot, e->snapshot_len, &model, err);
    if (rc < 0)
        return rc;
    if (e->drill)
        return drill_body(e, model, ret, err);
    if (strcmp(e->class, "drain") == 0)
        return wave_body(e, model, ret, err);
    struct migration_choice how = {0};
    if (e->parameters != NULL && read_how(e->parameters, &how, err) < 0)
        return -(int)err->code;
    if (how.mode == MIGRATE_STORAGE)
        return copy_body(e, model, &how, ret, err);
    int n_moves = 0;
    _cleanup_(freep) struct planner_move *moves = NULL;
    if ((rc = find_moves(model, e, &moves, &n_moves, err)) < 0)
        return rc;
    allow_other_sites(model, moves, n_moves);
    /* A VM with a local disk has left with a copy, so it returns with one. */
    bool is_restore = strcmp(e->class, "restore") == 0;
    bool copies_back = is_restore || strcmp(e->class, "rollback") == 0;
    if (how.accepted != 0) /* only a request for one VM has parameters */
        fit_accept_losses(&model->vms[moves[0].vm], how.accepted);
    if (goes_back_offline(e, model, moves, n_moves))
        how = (struct migration_choice){.mode = MIGRATE_OFFLINE};
    if (how.mode == MIGRATE_OFFLINE)
        return offline_body(e, model, moves[0], &how, ret, err);
    struct planner_problem problem = {
        .model = model,
        .mode = PLANNER_MOVES,
        .how = e->parameters != NULL ? &how : NULL,
        .copy_storage = how.storage != MIGRATE_STORAGE_NONE || copies_back,
        .job_class = is_restore ? e->class : NULL,
        .deadline_ms = (msec)how.deadline_s * 1000, /* what cannot end by then is not begun */
        .now = e->at,
        /* what comes home does so without those that are held: the checker would refuse them all */
        .override_holds = !is_restore,
        .moves = moves,
        .n_moves = n_moves,
        .n_plus = QUANTITY_UNKNOWN,
        .seed = e->seed,
    };
    if ((rc = planner_run(&problem, &result, err)) < 0)
        return rc;
    if (result->n_actions == 0) {
        const struct planner_refusal *why = result->n_refusals > 0 ? &result->refusals[0] : NULL;
        ret->nothing = why != NULL ? fit_sentence(why->code, &why->why) : xstrdup(result->reason);
        return 0;
    }
    struct plan_origin origin = {.class = e->class, .reason = e->reason, .seed = e->seed};
    if ((rc = plan_body_new(model, result, &origin, &body, err)) < 0)
        return rc;
    return canon_dump(body, &ret->body, &ret->body_len, err);
}

static void run_explicit(struct lane *l)
{
    struct evaluated evaluated = {0};
    struct err err = {0};
    explicit_body(l->queue[0].evaluation, &evaluated, &err);
    answer(l, &err, &evaluated);
    free(evaluated.body);
    free(evaluated.nothing);
}

/* ---- a policy's run ---- */

/* A number of the policy's description, from an enemy: within bounds. */
static json_int_t described(const json_t *manifest, const char *key, json_int_t max)
{
    return MIN(MAX(json_integer_value(json_object_get(manifest, key)), (json_int_t)0), max);
}

/* A body without steps is an answer, too: it says why there is nothing to do. */
static int body_of(const struct worker_result *result, struct evaluated *ret, struct err *err)
{
    int rc = 0;
    ret->agreement = (unsigned)described(result->manifest, "agreement", 100);
    ret->hold = described(result->manifest, "hold_ms", (json_int_t)7 * 86400000);
    if (result->health != NULL)
        rc = canon_dump(result->health, &ret->health, NULL, err);
    return rc < 0 ? rc : canon_dump(result->body, &ret->body, &ret->body_len, err);
}

/* ---- who goes where ---- */

static struct version *find_version(struct evaluator *ev, const struct evaluation *e,
                                    char digest[HASH_HEX_SIZE])
{
    settings_digest(e->source, e->source_len, digest);
    for (size_t i = 0; i < VERSIONS; i++)
        if (strcmp(ev->versions[i].digest, digest) == 0)
            return &ev->versions[i];
    return NULL;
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

/* A version not seen yet is asked for its class first, which takes some milliseconds. */
static struct lane *lane_of(struct evaluator *ev, const struct evaluation *e, bool *ret_introduced)
{
    char digest[HASH_HEX_SIZE];
    *ret_introduced = true;
    if (e->validate != NULL && strcmp(e->class, "placement") == 0 && ev->lanes[URGENT].n > 0)
        return &ev->lanes[PLACEMENT];
    if (e->policy == NULL || e->validate != NULL)
        return &ev->lanes[URGENT];
    if (e->shadow || e->source == NULL)
        return &ev->lanes[PATIENT];
    const struct version *v = find_version(ev, e, digest);
    *ret_introduced = v != NULL;
    return &ev->lanes[v == NULL || v->urgent ? URGENT : PATIENT];
}

static bool same_question(const struct evaluation *a, const struct evaluation *b)
{
    return a->policy != NULL && b->policy != NULL && strcmp(a->policy, b->policy) == 0 &&
           a->shadow == b->shadow && a->validate == NULL && b->validate == NULL;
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
    ARRAY_RESERVE(l->queue, l->cap, l->n + 1);
    l->queue[l->n++] = p;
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
    } else if (l->queue[0].evaluation->validate != NULL) {
        if (rc == 0)
            canon_dump(result.pairs != NULL ? result.pairs : result.notes, &evaluated.refusals,
                       NULL, &err);
        answer(l, &err, &evaluated);
    } else {
        if (rc == 0) /* again: a version may run well and not have been able to say what it is */
            learn_class(l->ev, l->queue[0].evaluation, result.manifest);
        if (rc == 0)
            body_of(&result, &evaluated, &err);
        answer(l, &err, &evaluated);
    }
    worker_result_done(&result);
    free(evaluated.body);
    free(evaluated.nothing);
    free(evaluated.health);
    free(evaluated.refusals);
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

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct lane *l = poll->data;
    (void)status;
    (void)events;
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
    const struct evaluation *e = p->evaluation;
    _cleanup_(freep) char *file = xasprintf("%s.lua", e->policy);
    int rc;
    if (e->source == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "policy %s: the cluster stores no version of this policy; try: skein policy "
                       "promote FILE",
                       e->policy);
    struct worker_request request = {
        .stem = l->stem,
        .task = p->introduced ? WORKER_PLAN : WORKER_CHECK,
        .snapshot = p->introduced ? e->snapshot : NULL,
        .snapshot_len = p->introduced ? e->snapshot_len : 0,
        .policy = e->source,
        .policy_len = e->source_len,
        .policy_name = file,
        .moves = e->validate,
        .has_seed = true,
        .seed = e->seed,
        .has_at = true,
        .at = e->at,
        .power = true,
        .limits = {.lua_ms = l->ev->conf.lua_ms},
    };
    if (e->validate != NULL)
        request.task = strcmp(e->class, "placement") == 0 ? WORKER_PLACE : WORKER_VALIDATE;
    if ((rc = worker_start(&request, &l->worker, err)) < 0)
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
        if (l->queue[0].evaluation->policy == NULL)
            run_explicit(l);
        else if (start_worker(l, &l->queue[0], &err) < 0)
            answer(l, &err, NULL);
    }
    uint64_t idle = l == &l->ev->lanes[PATIENT] ? PATIENT_STEM_IDLE_MS : STEM_IDLE_MS;
    if (l->worker == NULL && !l->ev->closing && fork_server_pid(l->stem) != 0)
        uv_timer_start(&l->timer, on_timer, idle, 0);
}

/* ---- the whole ---- */

int evaluator_open(const struct evaluator_conf *conf, struct evaluator **ret, struct err *err)
{
    struct evaluator *ev = xcalloc(1, sizeof *ev);
    ev->conf = *conf;
    if (uv_timer_init(conf->loop, &ev->lanes[URGENT].timer) != 0 ||
        uv_timer_init(conf->loop, &ev->lanes[PATIENT].timer) != 0 ||
        uv_timer_init(conf->loop, &ev->lanes[PLACEMENT].timer) != 0) {
        free(ev);
        return err_set(err, ERR_INTERNAL, "cannot create the timer for policy evaluations");
    }
    for (size_t i = 0; i < LANES; i++) {
        struct lane *l = &ev->lanes[i];
        l->timer.data = l;
        l->ev = ev;
        l->stem = fork_server_new();
    }
    ev->open_handles = LANES;
    *ret = ev;
    return 0;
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
    if (ev->closed != NULL)
        ev->closed(ev->closed_arg);
    free(ev);
}

void evaluator_close(struct evaluator *ev, void (*closed)(void *arg), void *arg)
{
    ev->closing = true;
    ev->closed = closed;
    ev->closed_arg = arg;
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
