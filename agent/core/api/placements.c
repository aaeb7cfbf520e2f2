/* api/placements.c - POST /v1/placements: choose hosts for VMs, and reserve capacity for them.
 *
 * The leader answers one request at a time, so every request sees the reservations of all earlier
 * requests. Taking and parsing a snapshot and consulting the policies cost far more than a
 * placement. In a large cluster, the leader therefore keeps a model (planning/placement_model.h),
 * and consults the policies about a shortlist (placement_shortlist.h). In a small cluster, and if a
 * shortlist does not suffice, a whole snapshot is taken and cached with the policies' terms.
 * With thousands of VMs, a task takes that snapshot, and only the worker reads it. */

#include "agent/core/api/api_priv.h"
#include "agent/core/api/placement_shortlist.h"
#include "agent/core/api/restart_risk.h"
#include "agent/core/base/future_snapshot.h"
#include "agent/core/findings/defined_twice.h"
#include "agent/core/findings/duplicate_vm.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/plan/plan.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/placement_model.h"
#include "agent/core/sites/sites.h"
#include "planner/core/place.h"
#include "planner/core/wake.h"
#include "proto/canon.h"

#define QUEUE_MAX 256
#define REQUEST_MAX (64u << 10) /* bytes */
/* The cache's lifetime grows with the cost of filling it: 10 s for 1,000 hosts. */
#define CACHE_MS 200
#define CACHE_MS_PER_HOST 10
#define CACHE_MS_MAX 20000
/* Up to this cluster size, the policies evaluate every host for every placement request. In a
 * larger cluster, their results are cached per snapshot for VMs with equal size, tags and owner. */
#define EXACT_HOSTS 32
#define TERMS_MAX 64
/* Up to this many hosts, a model is built quickly, so it is kept only for a while after a request.
 */
#define ON_DEMAND_HOSTS 100
#define ON_DEMAND_MS (10 * 60000)

struct waiting {
    struct caller caller;
    json_t *request;
    struct placement_question question; /* if `done` is set, it gets the answer */
    msec deadline;                      /* mono */
    bool may_reserve;
    bool is_forced; /* it may leave protected VMs without a host for a restart */
    bool refreshed; /* the snapshot was taken after the request arrived */
    struct shortlist shortlist;
    bool restarted; /* a host changed while the policies were consulted; this counts only once */
    bool needs_cluster; /* a shortlist does not suffice */
};

struct api_placements {
    struct api *api;
    struct waiting *queue;
    size_t n, cap;
    uint64_t token;       /* of the worker's run for queue[0]; 0: none */
    bool checks_restarts; /* the previous request is waiting for restart_risk.h */

    struct placement_model *model; /* NULL in a small cluster */
    msec model_until;              /* mono: see ON_DEMAND_HOSTS */
    struct place_job job;          /* while the policies judge the shortlist of queue[0] */

    char *snapshot; /* NULL: the cache is empty */
    size_t snapshot_len;
    struct model_base *base;
    json_t *terms;  /* {key: terms} */
    json_t *traits; /* of the last shortlist, which saves the next request a consultation */
    uint64_t fingerprint;
    msec expires; /* mono */
};

static struct placement_source source_of(const struct api_context *c)
{
    return (struct placement_source){leader_get_planning(c->duty), c->step, c->view, c->state};
}

static bool has_many_vms(const struct api_context *c)
{
    return view_count_vms(c->view) >= task_get_turn_budget(c->step);
}

static bool may_keep_model(const struct api_context *c)
{
    return api_leads(c) && (view_count(c->view) > EXACT_HOSTS || has_many_vms(c));
}

/* ---- the cache ---- */

static void clear_cache(struct api_placements *p)
{
    free(TAKE_PTR(p->snapshot));
    model_base_free(TAKE_PTR(p->base));
    json_decref(TAKE_PTR(p->terms));
}

/* Covers the changes that must take effect at once: rules, policies, the states of hosts, and
 * running migrations. */
static uint64_t fingerprint(const struct api_context *c)
{
    uint64_t hash = c->term + library_generation(state_library(c->state));
    Skein__Rule *const *rules = NULL;
    for (size_t i = rulebook_rules(state_rulebook(c->state), &rules); i-- > 0;)
        placement_hash_rule(&hash, rules[i], c->step->now.wall);
    Skein__HostAdmin *const *hosts = NULL;
    for (size_t i = admin_hosts(state_admin(c->state), &hosts); i-- > 0;) {
        Skein__HostAdmin *host = hosts[i];
        placement_hash(&hash, host->host, strlen(host->host));
        placement_hash(&hash, &host->state, sizeof host->state);
    }
    for (struct running_cursor at = {0}; state_next_running_item(c->state, &at);)
        if (plan_item_live(at.item))
            placement_hash(&hash, at.item->move->uuid, strlen(at.item->move->uuid));
    FOR_EACH_VIEW_HOST (host, c->view)
        placement_hash(&hash, &(bool){view_reachable(host)}, sizeof(bool));
    return hash;
}

static void extend_cache(struct api_placements *p, const struct api_context *c)
{
    msec life = CACHE_MS + CACHE_MS_PER_HOST * (msec)model_base_model(p->base)->n_hosts;
    p->expires = c->step->now.mono + MIN(life, (msec)CACHE_MS_MAX);
}

static int fill_cache(struct api_placements *p, struct api_context *c, struct err *err)
{
    uint64_t now = fingerprint(c);
    if (p->base != NULL && p->fingerprint == now && c->step->now.mono < p->expires)
        return 0;
    clear_cache(p);
    int rc =
        planning_placement_ready(leader_get_planning(c->duty), c->step, c->view, c->state, err);
    if (rc < 0)
        return rc;
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        planning_placement_fleet(leader_get_planning(c->duty), c->step, c->view, c->state);
    rc = snapshot_text(fleet, c->view, c->step->now, &p->snapshot, &p->snapshot_len, err);
    if (rc < 0 || (rc = model_base_from_fleet(fleet, &p->base, err)) < 0)
        return rc;
    const struct placement_source from = source_of(c);
    struct model_base *model; /* must show the VMs whose reservations are dropped */
    if (p->model != NULL && (rc = placement_model_get(p->model, &from, &model, err)) < 0) {
        clear_cache(p);
        return rc;
    }
    reservations_prune(planning_reservations(leader_get_planning(c->duty)), c->view,
                       c->step->now.mono);
    p->terms = json_object();
    p->fingerprint = now;
    extend_cache(p, c);
    for (size_t i = 0; i < p->n; i++)
        p->queue[i].refreshed = true;
    return 0;
}

/* Does the host run a VM that is neither in the cached snapshot nor reserved? */
static bool has_new_vms(const struct api_placements *p, struct api_context *c, const char *name)
{
    const struct model *m = model_base_model(p->base);
    const struct view_host *host = view_find(c->view, name);
    int h = model_find_host(m, name);
    if (host == NULL || h == MODEL_NONE)
        return true;
    size_t known = reservations_started(planning_reservations(leader_get_planning(c->duty)),
                                        c->view, name),
           running = 0;
    for (int i = 0; i < m->hosts[h].n_vms; i++)
        known += vm_takes_resources(&m->vms[m->hosts[h].vms[i]]);
    for (size_t i = 0; i < host->n_vms; i++)
        running += host->vms[i]->state == SKEIN__VM_STATE__VM_RUNNING;
    return running > known;
}

/* NULL if the request's terms cannot be shared. To be freed. */
static char *terms_key(const struct place_job *job)
{
    const json_t *vm = json_array_get(job->vms, 0);
    if (job->kind != PLACE_NEW || job->base->n_hosts <= EXACT_HOSTS)
        return NULL;
    _cleanup_json_ json_t *key =
        json_pack("[O, O?, O?, O?, O?]", json_object_get(vm, "tags"), json_object_get(vm, "owner"),
                  json_object_get(vm, "priority"), json_object_get(vm, "vcpus"),
                  json_object_get(vm, "memory_mib"));
    return json_dumps(key, JSON_COMPACT | JSON_SORT_KEYS);
}

/* ---- answers ---- */

static void dequeue(struct api_placements *p)
{
    json_decref(p->queue[0].request);
    json_decref(p->queue[0].question.context);
    shortlist_done(&p->queue[0].shortlist);
    place_job_done(&p->job);
    memmove(p->queue, p->queue + 1, --p->n * sizeof *p->queue);
    p->token = 0;
}

/* Takes placement. */
static void answer_question(struct api_placements *p, struct api_context *c, json_t *placement)
{
    const struct waiting *w = &p->queue[0];
    w->question.done(p->api, c, &w->caller, w->question.context, placement);
    json_decref(placement);
}

static void fail(struct api_placements *p, struct api_context *c, const struct err *err)
{
    if (p->queue[0].question.done != NULL)
        answer_question(p, c, json_pack("{s:o}", "error", api_text(err->msg)));
    else
        api_answer_err(c, &p->queue[0].caller, err);
    dequeue(p);
}

/* Reserves the answer's first n hosts. A repeated request keeps the reservation's ID, and shortens
 * the reservation only if the request has a duration. */
static void reserve(struct api_context *c, const json_t *request, json_t *vms, size_t n,
                    int64_t seconds, json_t *answer)
{
    struct reservations *r = planning_reservations(leader_get_planning(c->duty));
    msec now = c->step->now.mono, until = now + seconds * 1000;
    struct reservation_terms terms = {.id = (uint32_t)step_random(c->step)};
    bool renewed = reservations_find(r, json_array_get(vms, 0), now, &terms) != NULL;
    terms.until =
        json_object_get(request, "reserve_seconds") != NULL ? until : MAX(until, terms.until);
    terms.is_group = n > 1;
    for (size_t i = 0; i < n; i++) {
        json_t *vm = json_array_get(vms, i);
        const char *host = json_string_value(json_array_get(json_object_get(answer, "hosts"), i));
        const char *before = reservations_find(r, vm, now, NULL);
        if (before != NULL && strcmp(before, host) != 0)
            json_array_append_new(
                json_object_get(answer, "warnings"),
                json_sprintf("the reservation has moved from %s to %s; use the new host", before,
                             host));
        reservations_add(r, c->view, host, vm, terms);
        reservations_block_host_standby(r, host, 0); /* the reservation now keeps the host up */
    }
    if (renewed && n > 1) /* the group may have shrunk */
        reservations_keep_only(r, terms.id, vms, now);
    char id[RESERVATION_ID_SIZE];
    reservations_id_text(terms.id, id);
    json_object_set_new(answer, "reservation", json_string(id));
    json_object_set_new(answer, "renewed", json_boolean(renewed));
    json_object_set_new(answer, "reserved_seconds", json_integer((terms.until - now + 999) / 1000));
}

/* Returns the change for restart_risk.h, or NULL. In a large cluster, the check takes far longer
 * than the placement, so it is left out if it could not refuse. */
static json_t *describe_restart_risk(const struct api_context *c, const struct place_job *job,
                                     size_t n, const json_t *answer, bool only_warns)
{
    if (n == 0 || job->kind == PLACE_EXISTS)
        return NULL;
    if (only_warns && view_count(c->view) > ON_DEMAND_HOSTS)
        return NULL;
    _cleanup_json_ json_t *placed = json_array();
    for (size_t i = 0; i < n; i++) {
        json_t *vm = json_copy(json_array_get(job->vms, i));
        json_object_set(vm, "host", json_array_get(json_object_get(answer, "hosts"), i));
        if (json_object_get(vm, "name") == NULL)
            json_object_set_new(vm, "name", json_sprintf("new VM %zu", i + 1));
        json_array_append_new(placed, vm);
    }
    return restart_risk_describe_placement(c, placed);
}

/* `choice` has the "request", its "vms", the "answer" with their hosts, and the "seconds" for which
 * the first "n" hosts are reserved. */
static void send_answer(struct api *api, struct api_context *c, const struct caller *caller,
                        const json_t *choice)
{
    json_t *answer = json_incref(json_at(choice, "answer"));
    int64_t seconds = json_integer_at_path(choice, "seconds");
    if (seconds == 0) {
        api_answer(c, caller, 200, answer);
        return;
    }
    reserve(c, json_at(choice, "request"), json_at(choice, "vms"),
            (size_t)json_integer_at_path(choice, "n"), seconds, answer);
    api_answer_reserved(api, c, caller, answer);
}

static void answer_with_restart_risks(struct api *api, struct api_context *c,
                                      const struct caller *caller, json_t *choice,
                                      const struct restart_verdict *verdict)
{
    bool is_refused = verdict->refusal.code != ERR_OK && !json_path_is_true(choice, "only_warns");
    api->placements->checks_restarts = false;
    if (is_refused || verdict->refusal.code == ERR_NOT_LEADER) {
        api_answer_err(c, caller, &verdict->refusal);
        return;
    }
    json_array_extend(json_at(choice, "answer.warnings"), json_unconst(verdict->warnings));
    send_answer(api, c, caller, choice);
}

/* The lookup of an existing VM reserves nothing, but it still needs the VM's host. */
static bool may_wake_hosts(const struct waiting *w, const struct place_job *job)
{
    if (job->kind != PLACE_EXISTS)
        return w->may_reserve && job->reserve_s > 0;
    const json_t *seconds = json_object_get(w->request, "reserve_seconds");
    bool is_dry_run = seconds != NULL && json_integer_value(seconds) == 0;
    return w->may_reserve && !is_dry_run;
}

/* The model has the VM in the state that its host last reported. */
static void mark_unknown_state(const struct api_context *c, json_t *vm)
{
    const char *host = text_of(vm, "host");
    enum host_condition condition = reports_judge_by_name(c->view, c->state, c->step, host);
    if (condition == CONDITION_UNREACHABLE || condition == CONDITION_OFF ||
        condition == CONDITION_HYPERVISOR_SILENT)
        json_object_set_new(vm, "doubt",
                            json_sprintf("its host %s %s", host, reports_describe(condition)));
}

/* Takes answer. */
static void reserve_and_answer(struct api_placements *p, struct api_context *c,
                               const struct place_job *job, json_t *answer)
{
    const struct waiting *w = &p->queue[0];
    const json_t *hosts = json_object_get(answer, "hosts");
    size_t n = MIN(json_array_size(hosts), json_array_size(job->vms));
    for (size_t i = 0; i < n; i++)
        if (!json_is_string(json_array_get(hosts, i)))
            n = 0;
    struct reservations *r = planning_reservations(leader_get_planning(c->duty));
    int64_t seconds = n > 0 && w->may_reserve ? job->reserve_s : 0;
    const char *plan = n == 1 ? reservations_holder(r, json_array_get(job->vms, 0)) : NULL;
    if (plan != NULL) { /* the VM keeps the reservation of that plan */
        seconds = 0;
        json_object_set_new(answer, "plan", json_string(plan));
    }
    if (job->kind == PLACE_MIGRATE)
        mark_unknown_state(c, json_object_get(answer, "vm"));
    json_t *wake = json_object_get(answer, "wake");
    if (json_is_object(wake) && may_wake_hosts(w, job))
        planning_wake_hosts_for_placement(leader_get_planning(c->duty), c->step, c->view, c->state,
                                          wake);
    json_object_set_new(answer, "reserved_seconds", json_integer(0));
    if (w->question.done != NULL) {
        answer_question(p, c, answer);
        dequeue(p);
        return;
    }
    /* A migration adds no load to the cluster, and its plan needs an approval. */
    bool only_warns = seconds == 0 || w->is_forced || job->kind == PLACE_MIGRATE;
    _cleanup_json_ json_t *choice = json_pack(
        "{s:O, s:O, s:o, s:I, s:I, s:b}", "request", w->request, "vms", job->vms, "answer", answer,
        "n", (json_int_t)n, "seconds", (json_int_t)seconds, "only_warns", only_warns);
    json_t *change = describe_restart_risk(c, job, n, answer, only_warns);
    p->checks_restarts = change != NULL;
    if (change != NULL)
        restart_risk_judge(p->api, c, &w->caller, change, TAKE_PTR(choice),
                           answer_with_restart_risks);
    else
        send_answer(p->api, c, &w->caller, choice);
    dequeue(p);
}

/* Takes answer. The request stays in the queue if the answer rests on an outdated snapshot. */
static void finish(struct api_placements *p, struct api_context *c, const struct place_job *job,
                   json_t *answer)
{
    const json_t *hosts = json_object_get(answer, "hosts");
    for (size_t i = 0; i < json_array_size(hosts) && !p->queue[0].refreshed; i++) {
        const char *host = json_string_value(json_array_get(hosts, i));
        if (host != NULL && has_new_vms(p, c, host)) {
            clear_cache(p);
            json_decref(answer);
            return;
        }
    }
    reserve_and_answer(p, c, job, answer);
}

/* Refuses a second writer, and restricts the request to the host on which a VM with several
 * definitions last ran. */
static int restrict_start(const struct api_context *c, json_t *request, struct place_job *job,
                          struct err *err)
{
    const char *to = json_string_value(json_object_get(request, "host")), *only;
    const char *uuid = job->base->vms[job->existing].id;
    _cleanup_json_ json_t *sites = sites_read(state_settings(c->state));
    if (duplicate_vm_check_start(c->view, sites, uuid, err) < 0 ||
        duplicate_vm_find_allowed_start_host(c->view, state_ha(c->state), uuid, to, &only, err) < 0)
        return -(int)err->code;
    if (only != NULL) {
        job->only_host = model_find_host(job->base, only);
        json_object_set_new(request, "host", json_string(only));
    }
    return 0;
}

static int begin_job(struct api_placements *p, struct api_context *c, struct model_base *base,
                     json_t *reserved, struct place_job *job, struct err *err)
{
    int rc = place_job_init(base, p->queue[0].request, reserved, job, err);
    if (rc == 0 && job->kind == PLACE_START)
        rc = restrict_start(c, p->queue[0].request, job, err);
    if (rc < 0 || job->reserve_s == 0)
        return rc;
    if (!p->queue[0].may_reserve)
        return err_set(err, ERR_DENIED,
                       "reserving capacity requires the operator or admin role; use --dry-run");
    if (reservations_count(planning_reservations(leader_get_planning(c->duty))) +
            (size_t)job->count >
        RESERVATIONS_MAX)
        return err_set(err, ERR_LIMIT,
                       "capacity is already reserved for the maximum of %d VMs; try again when "
                       "they have started",
                       RESERVATIONS_MAX);
    if (json_dumpb(job->vms, NULL, 0, JSON_COMPACT) > RESERVATIONS_REQUEST_BYTES)
        return err_set(err, ERR_LIMIT,
                       "the descriptions of the %d VMs exceed %u KiB; place fewer VMs at a time",
                       job->count, RESERVATIONS_REQUEST_BYTES >> 10);
    return 0;
}

static int write_snapshot(void *context, struct buf *result, struct err *err)
{
    const struct api_context *c = context;
    struct evaluation e = {0};
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        planning_placement_fleet(leader_get_planning(c->duty), c->step, c->view, c->state);
    int rc = snapshot_text(fleet, c->view, c->step->now, &e.snapshot, &e.snapshot_len, err);
    if (rc == 0)
        future_snapshot_pack(&e, result);
    return rc;
}

/* Takes snapshot. If that is NULL, a task takes a snapshot of the whole cluster. */
static void consult_policies(struct api_placements *p, struct api_context *c, json_t *reserved,
                             json_t *policies, char *snapshot, size_t len)
{
    _cleanup_json_ json_t *task = json_pack(
        "{s:O, s:O, s:O, s:b, s:O*}", "request", p->queue[0].request, "reserved", reserved,
        "policies", policies, "partial", p->job.model != NULL && snapshot != NULL, "whole_racks",
        p->queue[0].shortlist.racks);
    struct evaluation *e = xcalloc(1, sizeof *e);
    e->class = "placement";
    e->policy = xstrdup("placement");
    e->source = xstrdup("");
    e->validate = json_dumps(task, JSON_COMPACT);
    e->snapshot = snapshot;
    e->snapshot_len = len;
    if (snapshot == NULL)
        e->future = future_snapshot_start(c->step, view_count_vms(c->view), write_snapshot, c);
    e->at = moment_world(&c->step->now);
    p->token = effect_evaluate(c->step, OWNER_API, e);
}

/* ---- with the model and a shortlist ---- */

static bool lags(struct api_placements *p, struct api_context *c, const char *host)
{
    const struct placement_source from = source_of(c);
    return !p->queue[0].restarted && placement_model_lags(p->model, &from, host);
}

static void start_again(struct api_placements *p)
{
    place_job_done(&p->job);
    shortlist_done(&p->queue[0].shortlist);
    p->queue[0].restarted = true;
}

/* Takes answer. The request stays in the queue if a change of a host could alter the answer. */
static void finish_from_model(struct api_placements *p, struct api_context *c, json_t *answer)
{
    const json_t *hosts = json_object_get(answer, "hosts");
    bool outdated = json_array_size(hosts) == 0 && lags(p, c, NULL);
    JSON_EACH (host, hosts)
        outdated = outdated || lags(p, c, json_string_value(host));
    if (outdated) {
        json_decref(answer);
        start_again(p);
    } else {
        reserve_and_answer(p, c, &p->job, answer);
    }
}

static int begin_model_job(struct api_placements *p, struct api_context *c, json_t **ret_reserved,
                           struct err *err)
{
    const struct placement_source from = source_of(c);
    struct model_base *base;
    int rc = placement_model_get(p->model, &from, &base, err);
    if (rc < 0)
        return rc;
    if (p->base == NULL)
        reservations_prune(planning_reservations(leader_get_planning(c->duty)), c->view,
                           c->step->now.mono);
    *ret_reserved = reservations_current(planning_reservations(leader_get_planning(c->duty)),
                                         c->view, c->step->now.mono);
    return begin_job(p, c, base, *ret_reserved, &p->job, err);
}

static int consult_about_shortlist(struct api_placements *p, struct api_context *c,
                                   json_t *reserved, json_t *policies, struct err *err)
{
    const struct placement_source from = source_of(c);
    _cleanup_json_ json_t *names = shortlist_context(&p->queue[0].shortlist, &p->job);
    char *text;
    size_t len;
    int rc = placement_model_excerpt(p->model, &from, names, reserved, &text, &len, err);
    if (rc == 0)
        consult_policies(p, c, reserved, policies, text, len);
    return rc;
}

/* Returns false if the first request has to wait. */
static bool serve_from_model(struct api_placements *p, struct api_context *c)
{
    struct waiting *w = &p->queue[0];
    struct place_job *job = &p->job;
    struct err err = {0};
    _cleanup_json_ json_t *reserved = NULL;
    int rc = begin_model_job(p, c, &reserved, &err);
    if (rc == -ERR_UNAVAILABLE && c->step->now.mono < w->deadline - 1000)
        return false;
    if (rc < 0) {
        fail(p, c, &err);
        return true;
    }
    _cleanup_json_ json_t *policies =
        planning_placement_policies(leader_get_planning(c->duty), c->state);
    bool consults =
        !job->skip_policies && job->kind != PLACE_EXISTS && json_array_size(policies) > 0;
    if (consults && w->needs_cluster) {
        consult_policies(p, c, reserved, policies, NULL, 0);
        return true;
    }
    if (w->shortlist.hosts == NULL && w->shortlist.traits == NULL)
        w->shortlist.traits = json_incref(p->traits);
    /* Use the whole cluster if no shortlist is possible, or if only standby hosts could help. */
    if (consults &&
        (!shortlist_begin(&w->shortlist, job) ||
         (json_array_size(w->shortlist.hosts) == 0 && wake_any_host_may_be_woken(job->base)))) {
        place_job_done(job);
        w->needs_cluster = true;
    } else if (!consults || json_array_size(w->shortlist.hosts) == 0) {
        finish_from_model(p, c, place_run(job, &(struct place_policies){0}));
    } else if (consult_about_shortlist(p, c, reserved, policies, &err) < 0) {
        fail(p, c, &err);
    }
    return true;
}

/* If the worker failed, notes is NULL, and the consultation about all hosts reports the error. */
static void take_shortlist_result(struct api_placements *p, struct api_context *c,
                                  const json_t *notes)
{
    json_t *answer = NULL;
    enum shortlist_outcome outcome =
        shortlist_decide(&p->queue[0].shortlist, &p->job, notes, &answer);
    if (outcome == SHORTLIST_DECIDED) {
        json_decref(p->traits);
        p->traits = json_incref(p->queue[0].shortlist.traits);
        finish_from_model(p, c, answer);
        return;
    }
    p->queue[0].needs_cluster = outcome == SHORTLIST_TOO_SHORT;
    place_job_done(&p->job);
}

/* Only the leader of a large cluster has a model. A job in progress refers to the model. */
static void tend_model(struct api_placements *p, struct api_context *c)
{
    const struct placement_source from = source_of(c);
    if (p->job.model != NULL)
        return;
    if (p->n > 0)
        p->model_until = c->step->now.mono + ON_DEMAND_MS;
    bool wanted = has_many_vms(c) || view_count(c->view) > ON_DEMAND_HOSTS ||
                  c->step->now.mono < p->model_until;
    if (!may_keep_model(c) || !wanted)
        placement_model_free(TAKE_PTR(p->model));
    else if (p->model == NULL)
        p->model = placement_model_new();
    if (p->model != NULL && !task_should_yield(c->step))
        placement_model_tick(p->model, &from);
}

/* ---- with a whole snapshot ---- */

/* Returns false if the first request has to wait. */
static bool serve_from_snapshot(struct api_placements *p, struct api_context *c)
{
    _cleanup_(place_job_done) struct place_job job = {0};
    struct err err = {0};
    int rc = fill_cache(p, c, &err);
    if (rc == -ERR_UNAVAILABLE && c->step->now.mono < p->queue[0].deadline - 1000)
        return false;
    _cleanup_json_ json_t *reserved =
        reservations_list(planning_reservations(leader_get_planning(c->duty)));
    if (rc == 0)
        rc = begin_job(p, c, p->base, reserved, &job, &err);
    /* The state of an existing VM must be current. */
    bool about_existing = rc == -ERR_NOT_FOUND || (rc == 0 && job.kind != PLACE_NEW);
    if (about_existing && !p->queue[0].refreshed) {
        clear_cache(p);
        return true;
    }
    if (rc < 0) {
        fail(p, c, &err);
        return true;
    }
    _cleanup_(freep) char *key = terms_key(&job);
    struct place_policies known = {0};
    if (!job.skip_policies && job.kind != PLACE_EXISTS &&
        (key == NULL || (known.terms = json_object_get(p->terms, key)) == NULL)) {
        _cleanup_json_ json_t *policies =
            planning_placement_policies(leader_get_planning(c->duty), c->state);
        if (json_array_size(policies) > 0) {
            consult_policies(p, c, reserved, policies, xmemdup(p->snapshot, p->snapshot_len),
                             p->snapshot_len);
            return false;
        }
    }
    finish(p, c, &job, place_run(&job, &known));
    return true;
}

/* ---- the queue ---- */

static bool serve_first(struct api_placements *p, struct api_context *c)
{
    planning_load_reservations(leader_get_planning(c->duty), c->step, c->state);
    if (p->model != NULL && (!p->queue[0].needs_cluster || has_many_vms(c)))
        return serve_from_model(p, c);
    return serve_from_snapshot(p, c);
}

static struct api_placements *placements_of(struct api *api)
{
    if (api->placements == NULL) {
        api->placements = xcalloc(1, sizeof *api->placements);
        api->placements->api = api;
    }
    return api->placements;
}

void api_placements_tick(struct api *api, struct api_context *c)
{
    if (may_keep_model(c))
        placements_of(api);
    struct api_placements *p = api->placements;
    struct err err;
    if (p != NULL)
        tend_model(p, c);
    while (p != NULL && p->n > 0) {
        if (!api_leads(c)) {
            err_set(&err, ERR_NOT_LEADER, "the leader changed during the placement; try again");
            fail(p, c, &err);
        } else if (c->step->now.mono >= p->queue[0].deadline) {
            err_set(&err, ERR_TIMEOUT,
                    "the policies did not judge the placement in time; try again, or use "
                    "--ignore-policies");
            fail(p, c, &err);
        } else if (p->token != 0 || p->checks_restarts || !serve_first(p, c)) {
            return;
        }
    }
    if (p != NULL && p->snapshot != NULL && c->step->now.mono >= p->expires)
        clear_cache(p);
}

static int take_result(struct api_placements *p, struct api_context *c, const json_t *result,
                       struct err *err)
{
    _cleanup_(place_job_done) struct place_job job = {0};
    _cleanup_json_ json_t *reserved =
        reservations_list(planning_reservations(leader_get_planning(c->duty)));
    json_t *answer = json_object_get(result, "answer");
    if (!json_is_object(answer))
        return err_set(err, ERR_POLICY, "the policy worker returned no placement");
    if (p->job.model != NULL) {
        finish_from_model(p, c, json_incref(answer));
        return 0;
    }
    int rc = begin_job(p, c, p->base, reserved, &job, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) char *key = terms_key(&job);
    if (key != NULL && json_path_is_true(result, "reusable") &&
        json_object_size(p->terms) < TERMS_MAX) {
        if (json_object_size(p->terms) == 0)
            extend_cache(p, c);
        json_object_set(p->terms, key, json_object_get(result, "terms"));
    }
    if (p->fingerprint == fingerprint(c) || p->queue[0].refreshed)
        finish(p, c, &job, json_incref(answer));
    return 0;
}

void api_evaluated(struct api *api, struct api_context *c, uint64_t token,
                   const struct err *failure, const struct evaluated *evaluated)
{
    struct api_placements *p = api->placements;
    struct err err = *failure;
    if (p == NULL || token != p->token)
        return;
    p->token = 0;
    _cleanup_json_ json_t *result = evaluated != NULL && evaluated->refusals != NULL
                                        ? json_loads(evaluated->refusals, 0, NULL)
                                        : NULL;
    if (p->job.model != NULL && api_leads(c) && !p->queue[0].needs_cluster)
        take_shortlist_result(p, c, result);
    else if (err.code != ERR_OK || (api_leads(c) && take_result(p, c, result, &err) < 0))
        fail(p, c, &err);
    api_placements_tick(api, c);
}

int api_placement(struct api *api, struct api_context *c, const struct caller *caller,
                  const struct api_request *r, struct err *err)
{
    struct waiting w = {.caller = *caller,
                        .deadline = caller->deadline,
                        .may_reserve = strcmp(r->query, API_READ_ONLY) != 0};
    if (!api_can_take_routine_work(api, err))
        return -(int)err->code;
    if (!api_leads(c))
        return api_hand_on(api, c, caller, r, false, err);
    struct api_placements *p = placements_of(api);
    if (p->n >= QUEUE_MAX)
        return err_set(err, ERR_UNAVAILABLE, "%zu placements are already waiting; try again", p->n);
    if (r->body_len == 0 || r->body_len > REQUEST_MAX)
        return err_set(err, ERR_INVALID,
                       "the placement request must be a JSON object of at most 64 KiB");
    if (canon_parse((const char *)r->body, r->body_len, "placement request", &w.request, err) < 0)
        return -(int)err->code;
    w.is_forced = json_path_is_true(w.request, "force");
    if (json_is_boolean(json_at(w.request, "force"))) /* the planner refuses any other value */
        json_object_del(w.request, "force");
    ARRAY_APPEND(p->queue, p->n, p->cap, w);
    api_placements_tick(api, c);
    return 0;
}

void api_ask_placement(struct api *api, struct api_context *c, const struct caller *caller,
                       const struct placement_question *question)
{
    struct api_placements *p = placements_of(api);
    struct waiting w = {.caller = *caller,
                        .request = question->request,
                        .question = *question,
                        .deadline = question->deadline};
    /* Questions must not crowd out the placements of new VMs. */
    if (p->n >= QUEUE_MAX / 2) {
        _cleanup_json_ json_t *refusal = json_pack("{s:s}", "error", "too many placements wait");
        question->done(api, c, caller, question->context, refusal);
        json_decref(question->request);
        json_decref(question->context);
        return;
    }
    ARRAY_APPEND(p->queue, p->n, p->cap, w);
    api_placements_tick(api, c);
}

bool api_placements_wait(const struct api *api)
{
    return api->placements != NULL && api->placements->n > 0;
}

void api_placements_free(struct api_placements *p)
{
    if (p == NULL)
        return;
    while (p->n > 0)
        dequeue(p);
    clear_cache(p);
    placement_model_free(p->model);
    json_decref(p->traits);
    free(p->queue);
    free(p);
}
