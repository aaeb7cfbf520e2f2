/* api/placements.c - POST /v1/placements: choose hosts for VMs, and reserve capacity for them.
 *
 * The leader answers one request at a time, so every request sees the reservations of all earlier
 * requests. Taking and parsing a snapshot and consulting the policies cost far more than a
 * placement. The parsed snapshot and the policies' terms are therefore cached for a short time. */
#include <inttypes.h>

#include "agent/core/api/api_priv.h"
#include "agent/core/leader/placement.h"
#include "agent/core/plan/plan.h"
#include "planner/core/place.h"
#include "proto/canon.h"

#define QUEUE_MAX 256
#define REQUEST_MAX (64u << 10) /* bytes */
/* The cache's lifetime grows with the cost of filling it: 10 s for 1,000 hosts. */
#define CACHE_MS 200
#define CACHE_MS_PER_HOST 10
#define CACHE_MS_MAX 20000
/* Up to this many hosts, the policies are consulted about every request. In a larger cluster, VMs
 * with the same tags and owner share the policies' terms. */
#define EXACT_HOSTS 32
#define TERMS_MAX 64

struct waiting {
    struct caller caller;
    json_t *request;
    bool may_reserve;
    bool refreshed; /* the snapshot was taken after the request arrived */
};

struct api_placements {
    struct waiting *queue;
    size_t n, cap;
    uint64_t token; /* of the worker's run for queue[0]; 0: none */

    char *snapshot; /* NULL: the cache is empty */
    size_t snapshot_len;
    struct model_base *base;
    json_t *terms; /* {key: terms} */
    uint64_t fingerprint;
    msec expires; /* mono */
};

/* ---- the cache ---- */

static void clear_cache(struct api_placements *p)
{
    free(TAKE_PTR(p->snapshot));
    model_base_free(TAKE_PTR(p->base));
    json_decref(TAKE_PTR(p->terms));
}

static void mix(uint64_t *hash, const void *data, size_t len)
{
    for (const uint8_t *byte = data; len-- > 0; byte++)
        *hash = (*hash ^ *byte) * 1099511628211U; /* FNV-1a */
}

/* Covers the changes that must take effect at once: rules, policies, the states of hosts, and
 * running migrations. */
static uint64_t fingerprint(const struct api_context *c)
{
    uint64_t hash = c->term + library_generation(state_library(c->state));
    Skein__Rule *const *rules;
    Skein__HostAdmin *const *hosts;
    struct plan *const *plans;
    for (size_t i = rulebook_rules(state_rulebook(c->state), &rules); i-- > 0;)
        mix(&hash, rules[i]->rule.data, rules[i]->rule.len);
    for (size_t i = admin_hosts(state_admin(c->state), &hosts); i-- > 0;) {
        mix(&hash, hosts[i]->host, strlen(hosts[i]->host));
        mix(&hash, &hosts[i]->state, sizeof hosts[i]->state);
    }
    for (size_t i = state_plans(c->state, &plans); i-- > 0;)
        for (size_t k = 0; plan_state_running(plans[i]->state) && k < plans[i]->body->n_moves; k++)
            if (plan_item_live(&plans[i]->items[k]))
                mix(&hash, plans[i]->items[k].move->uuid, strlen(plans[i]->items[k].move->uuid));
    for (size_t i = 0; i < view_count(c->view); i++)
        mix(&hash, &(bool){view_reachable(view_at(c->view, i))}, sizeof(bool));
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
    int rc = leader_placement_snapshot(c->duty, c->step, c->view, c->state, &p->snapshot,
                                       &p->snapshot_len, err);
    if (rc < 0 || (rc = model_base_parse(p->snapshot, p->snapshot_len, &p->base, err)) < 0)
        return rc;
    reservations_prune(leader_reservations(c->duty), c->view, c->step->now.mono);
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
    size_t known = reservations_started(leader_reservations(c->duty), c->view, name), running = 0;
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
        json_pack("[O, O?]", json_object_get(vm, "tags"), json_object_get(vm, "owner"));
    return json_dumps(key, JSON_COMPACT | JSON_SORT_KEYS);
}

/* ---- answers ---- */

static void dequeue(struct api_placements *p)
{
    json_decref(p->queue[0].request);
    memmove(p->queue, p->queue + 1, --p->n * sizeof *p->queue);
    p->token = 0;
}

static void fail(struct api_placements *p, struct api_context *c, const struct err *err)
{
    api_answer_err(c, &p->queue[0].caller, err);
    dequeue(p);
}

/* Takes answer. The request stays in the queue if the answer rests on an outdated snapshot. */
static void finish(struct api_placements *p, struct api_context *c, const struct place_job *job,
                   json_t *answer)
{
    const struct waiting *w = &p->queue[0];
    const json_t *hosts = json_object_get(answer, "hosts");
    size_t n = MIN(json_array_size(hosts), json_array_size(job->vms));
    for (size_t i = 0; i < n; i++) {
        const char *host = json_string_value(json_array_get(hosts, i));
        if (host == NULL) {
            n = 0;
        } else if (!w->refreshed && has_new_vms(p, c, host)) {
            clear_cache(p);
            json_decref(answer);
            return;
        }
    }
    int64_t seconds = n > 0 && w->may_reserve ? job->reserve_s : 0;
    for (size_t i = 0; i < n && seconds > 0; i++)
        reservations_add(leader_reservations(c->duty), c->view,
                         json_string_value(json_array_get(hosts, i)), json_array_get(job->vms, i),
                         c->step->now.mono + seconds * 1000);
    json_object_set_new(answer, "reserved_seconds", json_integer(seconds));
    api_answer(c, &w->caller, 200, answer);
    dequeue(p);
}

static int begin_job(struct api_placements *p, struct api_context *c, json_t *reserved,
                     struct place_job *job, struct err *err)
{
    int rc = place_job_init(p->base, p->queue[0].request, reserved, job, err);
    if (rc < 0 || job->reserve_s == 0)
        return rc;
    if (!p->queue[0].may_reserve)
        return err_set(err, ERR_DENIED,
                       "reserving capacity requires the operator or admin role; use --dry-run");
    if (reservations_count(leader_reservations(c->duty)) + (size_t)job->count > RESERVATIONS_MAX)
        return err_set(err, ERR_LIMIT,
                       "capacity is already reserved for the maximum of %d VMs; try again when "
                       "they have started",
                       RESERVATIONS_MAX);
    return 0;
}

static void consult_policies(struct api_placements *p, struct api_context *c, json_t *reserved,
                             json_t *policies)
{
    _cleanup_json_ json_t *task = json_pack("{s:O, s:O, s:O}", "request", p->queue[0].request,
                                            "reserved", reserved, "policies", policies);
    struct evaluation *e = xcalloc(1, sizeof *e);
    e->class = "placement";
    e->policy = xstrdup("placement");
    e->source = xstrdup("");
    e->validate = json_dumps(task, JSON_COMPACT);
    e->snapshot = xmemdup(p->snapshot, p->snapshot_len);
    e->snapshot_len = p->snapshot_len;
    e->at = moment_world(&c->step->now);
    p->token = effect_evaluate(c->step, OWNER_API, e);
}

/* Returns false if the first request has to wait. */
static bool serve_first(struct api_placements *p, struct api_context *c)
{
    _cleanup_(place_job_done) struct place_job job = {0};
    struct err err = {0};
    int rc = fill_cache(p, c, &err);
    if (rc == -ERR_UNAVAILABLE && c->step->now.mono < p->queue[0].caller.deadline - 1000)
        return false;
    _cleanup_json_ json_t *reserved = reservations_list(leader_reservations(c->duty));
    if (rc == 0)
        rc = begin_job(p, c, reserved, &job, &err);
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
        _cleanup_json_ json_t *policies = leader_placement_policies(c->duty, c->state);
        if (json_array_size(policies) > 0) {
            consult_policies(p, c, reserved, policies);
            return false;
        }
    }
    finish(p, c, &job, place_run(&job, &known));
    return true;
}

void api_placements_tick(struct api *api, struct api_context *c)
{
    struct api_placements *p = api->placements;
    struct err err;
    while (p != NULL && p->n > 0) {
        if (!api_leads(c)) {
            err_set(&err, ERR_UNAVAILABLE, "the leader changed during the placement; try again");
            fail(p, c, &err);
        } else if (c->step->now.mono >= p->queue[0].caller.deadline) {
            err_set(&err, ERR_TIMEOUT,
                    "the policies did not judge the placement in time; try again, or use "
                    "--ignore-policies");
            fail(p, c, &err);
        } else if (p->token != 0 || !serve_first(p, c)) {
            return;
        }
    }
    if (p != NULL && p->snapshot != NULL && c->step->now.mono >= p->expires)
        clear_cache(p);
}

static int take_result(struct api_placements *p, struct api_context *c,
                       const struct evaluated *evaluated, struct err *err)
{
    _cleanup_(place_job_done) struct place_job job = {0};
    _cleanup_json_ json_t *reserved = reservations_list(leader_reservations(c->duty));
    _cleanup_json_ json_t *result = evaluated != NULL && evaluated->refusals != NULL
                                        ? json_loads(evaluated->refusals, 0, NULL)
                                        : NULL;
    json_t *answer = json_object_get(result, "answer");
    if (!json_is_object(answer))
        return err_set(err, ERR_POLICY, "the policy worker returned no placement");
    int rc = begin_job(p, c, reserved, &job, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) char *key = terms_key(&job);
    if (key != NULL && json_is_true(json_object_get(result, "reusable")) &&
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
    if (err.code != ERR_OK || (api_leads(c) && take_result(p, c, evaluated, &err) < 0))
        fail(p, c, &err);
    api_placements_tick(api, c);
}

void api_placement(struct api *api, struct api_context *c, const struct caller *caller,
                   const struct api_request *r)
{
    struct waiting w = {.caller = *caller, .may_reserve = strcmp(r->query, API_READ_ONLY) != 0};
    struct err err = {0};
    if (!api_leads(c)) {
        if (api_hand_on(api, c, caller, r, false, &err) < 0)
            api_answer_err(c, caller, &err);
        return;
    }
    if (api->placements == NULL)
        api->placements = xcalloc(1, sizeof *api->placements);
    struct api_placements *p = api->placements;
    if (p->n >= QUEUE_MAX)
        err_set(&err, ERR_UNAVAILABLE, "%zu placements are already waiting; try again", p->n);
    else if (r->body_len == 0 || r->body_len > REQUEST_MAX)
        err_set(&err, ERR_INVALID, "the placement request must be a JSON object of at most 64 KiB");
    else
        canon_parse((const char *)r->body, r->body_len, "placement request", &w.request, &err);
    if (err.code != ERR_OK) {
        api_answer_err(c, caller, &err);
        return;
    }
    ARRAY_RESERVE(p->queue, p->cap, p->n + 1);
    p->queue[p->n++] = w;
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
    free(p->queue);
    free(p);
}
