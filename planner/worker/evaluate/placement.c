/* placement.c - a placement that consults the active policies.
 *
 * As in a plan, the hooks allow and limits and the filter of a guard are binding. The objective's
 * limits, exclusions and filters of all other policies mark hosts from which a policy would move
 * VMs away, so these hosts rank last. */
#include "planner/worker/evaluate/handlers.h"

#include <stdio.h>

#include "planner/core/constraints/lower.h"
#include "planner/core/model/policy_traits.h"
#include "planner/core/model/shipped.h"
#include "planner/core/place.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/shared/partial.h"
#include "planner/worker/shared/points.h"
#include "proto/canon.h"

struct consulted {
    struct worker_request req;
    struct evaluation e;
    const char *name;
    char *file;
    bool binding; /* it guards, and has a filter */
};

struct consultation {
    const struct worker_request *req;
    struct sandbox_clock *clock;
    struct place_job job;
    struct model model; /* the job's, without the guards that each evaluation would load again */
    struct consulted *policies;
    size_t n_policies;
    struct shared *shared;
    json_t *terms;
    bool is_partial;
    const json_t *whole_racks;
};

static void add_term(struct consultation *c, const char *list, json_t *term)
{
    json_array_append_new(json_object_get(c->terms, list), term);
}

static void warn_failed(struct consultation *c, const struct consulted *p, const char *why)
{
    _cleanup_(freep) char *text =
        xasprintf("policy %s failed, so the placement ignores it: %s", p->name, why);
    add_term(c, "warnings", clean_json(text));
}

static int take_rules(struct consultation *c, struct consulted *p, struct err *err)
{
    struct tag_rule rules[TAG_RULES_MAX];
    int n, rc = hook_rules(&p->e.hooks, rules, &n, err);
    for (int i = 0; rc == 0 && i < n; i++) {
        const char *value = model_tag(&c->model.vms[c->job.first].tags, rules[i].tag);
        if (value == NULL || value[0] == '\0')
            continue;
        _cleanup_json_ json_t *rule =
            json_pack("{s:o, s:o, s:s, s:s, s:I}", "tag", clean_json(rules[i].tag), "value",
                      clean_json(value), "type", rule_type_name(rules[i].type), "scope",
                      rules[i].scope == SCOPE_HOST ? "host" : "failure_domain", "weight",
                      (json_int_t)rules[i].weight);
        const json_t *known = json_object_get(c->terms, "rules");
        size_t k = 0;
        while (k < json_array_size(known) && !json_equal(json_array_get(known, k), rule))
            k++;
        if (k == json_array_size(known))
            add_term(c, "rules", json_incref(rule));
    }
    return rc;
}

/* "cpu" or "memory" if a VM's load follows from its size, otherwise NULL. */
static const char *sized_resource(const struct planner_limit *limit)
{
    if (strcmp(limit->name, "CPU") == 0)
        return "cpu";
    return strncmp(limit->name, "memory", strlen("memory")) == 0 ? "memory" : NULL;
}

static void take_limits(struct consultation *c, const struct consulted *p)
{
    for (const struct planner_limit *l = p->e.limits; l < p->e.limits + p->e.n_limits; l++) {
        if (sized_resource(l) == NULL)
            continue;
        json_t *room = json_array();
        for (int h = 0; h < c->job.base->n_hosts; h++)
            json_array_append_new(room, l->room[h] == QUANTITY_UNKNOWN ? json_null()
                                                                       : json_integer(l->room[h]));
        add_term(c, "limits",
                 json_pack("{s:o, s:s, s:o}", "policy", clean_json(p->name), "of",
                           sized_resource(l), "room", room));
    }
}

/* A missing measurement is no objection: a new VM has none, and a host may lack a sensor. */
static bool objects(struct consultation *c, struct consulted *p, int host,
                    struct planner_verdict *ret)
{
    struct evaluation *e = &p->e;
    int vm = c->job.first;
    if (e->excluded != NULL && e->excluded[host].reject) {
        *ret = e->excluded[host];
        return strncmp(ret->code, "UNKNOWN", strlen("UNKNOWN")) != 0;
    }
    for (const struct planner_limit *l = e->limits; l < e->limits + e->n_limits; l++) {
        struct fit_refusal why;
        if (sized_resource(l) != NULL || l->room[host] == QUANTITY_UNKNOWN ||
            MAX(known_or_zero(l->load[vm]), (int64_t)1) <= l->room[host])
            continue;
        lower_refuse_limit(e->model, l, vm, host, l->room[host], &why);
        const struct model_host *h = &e->model->hosts[host];
        if (l->room[host] <= 0 && strcmp(l->unit, "°C") == 0 && h->cpu_celsius != QUANTITY_UNKNOWN)
            snprintf(why.message, sizeof why.message,
                     "%s is too warm for another VM: its CPU is at %.1f °C", h->name,
                     (double)h->cpu_celsius / 1000);
        else if (l->room[host] <= 0)
            snprintf(why.message, sizeof why.message,
                     "%s has reached the policy's limit %s (in %s)", h->name, l->code, l->unit);
        memcpy(ret->message, why.message, sizeof ret->message);
        return true;
    }
    if (p->binding || !e->policy.has[HOOK_FILTER])
        return false;
    hook_judge(&e->hooks, API_SNAPSHOT, vm, host, JUDGE_FILTER, ret);
    return ret->reject;
}

static void take_objections(struct consultation *c, struct consulted *p)
{
    for (int h = 0; h < c->job.base->n_hosts; h++) {
        struct planner_verdict v = {0};
        if (c->model.hosts[h].state != HOST_UP || h == c->model.vms[c->job.first].host ||
            !objects(c, p, h, &v))
            continue;
        if (strcmp(v.code, fit_code_name(FIT_POLICY_ERROR)) == 0) {
            warn_failed(c, p, v.message);
            return;
        }
        add_term(c, "objections",
                 json_pack("{s:i, s:o, s:o}", "host", h, "policy", clean_json(p->name), "message",
                           clean_json(v.message)));
    }
}

static int consult(struct consultation *c, struct consulted *p, struct err *err)
{
    struct evaluation *e = &p->e;
    int rc = evaluation_load(e, err);
    if (rc < 0)
        return rc;
    if (e->policy.goal == PLANNER_CONSOLIDATE) /* see evaluation_plan_wakeups() */
        add_term(c, "waking_policies", clean_json(p->name));
    if (c->is_partial)
        api_set_partial(e->api, c->whole_racks);
    bool in_scope = policy_in_scope(&e->policy, &c->model.vms[c->job.first]);
    p->binding = e->policy.guards && e->policy.has[HOOK_FILTER] && in_scope;
    _cleanup_(freep) bool *wanted = xcalloc((size_t)c->model.n_vms, sizeof *wanted);
    wanted[c->job.first] = true;
    if ((rc = evaluation_prepare_may_move(e, wanted, err)) < 0 || (rc = take_rules(c, p, err)) < 0)
        return rc;
    json_t *n_plus = json_object_get(c->terms, "n_plus");
    if (e->policy.shares_rules && e->objective.n_plus > json_integer_value(n_plus))
        json_integer_set(n_plus, e->objective.n_plus);
    if (!in_scope)
        return 0;
    take_limits(c, p);
    if (e->triggered && e->objective.goal == PLANNER_CONSOLIDATE)
        add_term(c, "packing_policies", clean_json(p->name));
    for (int i = 0; !p->binding && i < c->job.n_reserved; i++)
        api_place(e->api, c->job.base->n_vms + i, c->job.reserved_host[i]);
    for (int i = 0; !p->binding && i < c->job.n_arrivals; i++)
        api_place(e->api, c->job.arrivals[i].vm, c->job.arrivals[i].host);
    take_objections(c, p);
    return 0;
}

/* All policies share Lua's clock. Guards come last and may use all remaining time. The others
 * share half of the time, so that one slow policy cannot starve the rest. */
static int consult_all(struct consultation *c, const json_t *list, bool guards, struct err *err)
{
    JSON_EACH (item, list) {
        const char *name = text_at(item, "name"), *source = text_at(item, "source");
        size_t len = source != NULL ? strlen(source) : 0;
        if (name != NULL && source == NULL)
            source = shipped_policy(name, &len);
        if (name == NULL || source == NULL)
            continue;
        const struct policy_traits traits = json_at(item, "hooks") != NULL
                                                ? policy_traits_from_json(item)
                                                : policy_traits_from_source(source, len);
        /* A policy without a trigger has only the hooks in c->shared. */
        if (traits.guards != guards || !traits.has_trigger)
            continue;
        struct consulted *p = &c->policies[c->n_policies++];
        p->name = name;
        p->file = xasprintf("%.48s.lua", name);
        p->req = *c->req;
        p->req.policy = source;
        p->req.policy_len = len;
        p->req.policy_name = p->file;
        if (!guards && c->clock != NULL)
            p->req.limits.lua_ms = c->clock->used_ns / 1000000 +
                                   c->req->limits.lua_ms / (2 * (msec)json_array_size(list));
        p->e = (struct evaluation){.req = &p->req, .clock = c->clock, .model = &c->model};
        if (consult(c, p, err) == 0)
            continue;
        if (p->binding)
            return err_wrap(err, "policy %s guards placements, but failed", name);
        warn_failed(c, p, err->msg);
    }
    return 0;
}

static milli prefer(void *ctx, int vm, int host)
{
    struct consultation *c = ctx;
    return shared_preference(c->shared, NULL, vm, host);
}

static const char *find_advocate(void *ctx, int vm, int host, int other)
{
    struct consultation *c = ctx;
    return points_find_advocate(c->shared, vm, host, other);
}

static void judge(void *ctx, int vm, int host, struct planner_verdict *ret)
{
    struct consultation *c = ctx;
    struct shared_objections objections;
    if (shared_objects(c->shared, vm, host, &objections)) {
        *ret = objections.first;
        return;
    }
    for (struct consulted *p = c->policies; p < c->policies + c->n_policies; p++) {
        struct planner_verdict v;
        if (!p->binding)
            continue;
        hook_judge(&p->e.hooks, API_SNAPSHOT, vm, host, JUDGE_FILTER, &v);
        if (!v.reject)
            continue;
        *ret = v;
        sandbox_text(ret->message, sizeof ret->message, "policy %.40s: %.200s", p->name, v.message);
        return;
    }
}

static void moved(void *ctx, int vm, int host)
{
    struct consultation *c = ctx;
    shared_place(c->shared, vm, host);
    for (struct consulted *p = c->policies; p < c->policies + c->n_policies; p++)
        if (p->binding)
            api_place(p->e.api, vm, host);
}

static void take_vetoes(struct consultation *c)
{
    json_t *vetoes = json_array();
    int vm = c->job.first;
    for (int i = 0; i < c->job.n_reserved; i++)
        moved(c, c->job.base->n_vms + i, c->job.reserved_host[i]);
    for (int h = 0; h < c->job.base->n_hosts; h++) {
        struct planner_verdict v = {0};
        if (c->model.hosts[h].state == HOST_UP && h != c->model.vms[vm].host)
            judge(c, vm, h, &v);
        if (v.reject)
            json_array_append_new(vetoes,
                                  json_pack("{s:i, s:o, s:o}", "host", h, "code",
                                            clean_json(v.code), "message", clean_json(v.message)));
    }
    json_object_set_new(c->terms, "vetoes", vetoes);
}

/* Returns true if the policy can reject a host or lower its rank. An objective always counts: it
 * may set limits for the whole cluster even if it sets none for a subset of the hosts. */
static bool judges_hosts(const struct evaluation *e)
{
    return e->policy.shares_rules || e->policy.has[HOOK_FILTER] || e->policy.has[HOOK_RULES] ||
           e->policy.has[HOOK_OBJECTIVE];
}

/* Could the policy's terms differ if it saw all hosts? The shipped policies read all hosts to find
 * the sources of migrations, which hardly affects how they judge a destination. */
static bool needs_cluster(const struct consulted *p)
{
    if (p->e.api == NULL || !judges_hosts(&p->e) ||
        shipped_is_unchanged(p->name, p->req.policy, p->req.policy_len))
        return false;
    unsigned reads = api_cluster_reads(p->e.api);
    return reads > p->e.trigger_reads || (reads > 0 && placement_hooks_keep_state(&p->e.policy));
}

static void warn_of_shared_errors(const struct consultation *c, json_t *warnings)
{
    _cleanup_json_ json_t *errors = json_object();
    shared_list_errors(c->shared, errors);
    JSON_EACH_MEMBER (name, message, errors)
        json_array_append_new(
            warnings, json_sprintf("policy %s failed: %s", name, json_string_value(message)));
}

static json_t *partial_notes(struct consultation *c)
{
    json_t *names = json_array();
    bool guarded = false, incomplete = false, racks_may_help = true;
    for (int h = 0; h < c->job.base->n_hosts; h++)
        json_array_append_new(names, json_string(c->job.base->hosts[h].name));
    json_object_set_new(c->terms, "hosts", names);
    bool has_preferences = partial_add_preferences(c->shared, c->job.first, c->terms);
    take_vetoes(c);
    partial_add_traits(c->shared, c->terms);
    warn_of_shared_errors(c, json_object_get(c->terms, "warnings"));
    guarded = c->shared->policies != NULL;
    if (!has_preferences || partial_needs_cluster(c->shared, &racks_may_help)) {
        incomplete = true;
        racks_may_help = racks_may_help && has_preferences;
    }
    for (size_t i = 0; i < c->n_policies; i++) {
        guarded = guarded || c->policies[i].binding;
        if (!needs_cluster(&c->policies[i]))
            continue;
        incomplete = true;
        racks_may_help = racks_may_help && api_missed_neighbours(c->policies[i].e.api);
    }
    return json_pack("{s:{s:O, s:b, s:b, s:b}}", "notes", "terms", c->terms, "guarded", guarded,
                     "needs_cluster", incomplete, "needs_racks", incomplete && racks_may_help);
}

static void consultation_done(struct consultation *c)
{
    if (c->clock != NULL) /* the worker's process ends next, which frees the sandboxes faster */
        return;
    for (size_t i = 0; i < c->n_policies; i++) {
        evaluation_done(&c->policies[i].e);
        free(c->policies[i].file);
    }
    shared_free(c->shared);
    free(c->policies);
    json_decref(c->terms);
    place_job_done(&c->job);
}

static void load_shared(struct consultation *c, const json_t *list,
                        struct sandbox_coverage *coverage)
{
    struct shared_conf conf = evaluation_shared_conf(
        c->req, &c->model, c->job.kind == PLACE_MIGRATE ? WHY_REQUEST : WHY_PLACEMENT);
    conf.questions_max = INT64_MAX; /* the placement's own effort bounds them */
    conf.sandbox.coverage = coverage;
    conf.is_partial = c->is_partial;
    conf.whole_racks = c->whole_racks;
    c->shared = shared_new(&conf);
    shared_add_list(c->shared, list, NULL, false);
}

int placement_run(const struct worker_request *req, struct sandbox_clock *clock, json_t **ret,
                  struct err *err)
{
    return placement_run_with_coverage(req, clock, NULL, ret, err);
}

/* *ret_placed, unless that is NULL, gets the first VM as a reservation stores it. */
static int run_task(const struct worker_request *req, struct sandbox_clock *clock,
                    struct sandbox_coverage *coverage, struct model_base *base, const json_t *task,
                    json_t **ret, json_t **ret_placed, struct err *err)
{
    _cleanup_(consultation_done) struct consultation c = {.req = req, .clock = clock};
    int rc = place_job_init(base, json_object_get(task, "request"),
                            json_object_get(task, "reserved"), &c.job, err);
    if (rc < 0)
        return rc;
    const json_t *list = c.job.kind != PLACE_EXISTS ? json_object_get(task, "policies") : NULL;
    c.terms = json_pack("{s:i, s:[], s:[], s:[], s:[], s:[], s:[]}", "n_plus", 0, "warnings",
                        "rules", "objections", "limits", "waking_policies", "packing_policies");
    c.policies = xcalloc(json_array_size(list) + 1, sizeof *c.policies);
    if (list != NULL)
        c.model = *c.job.model;
    c.model.guards_json = NULL;
    c.is_partial = list != NULL && json_is_true(json_object_get(task, "partial"));
    c.whole_racks = json_object_get(task, "whole_racks");
    if ((rc = consult_all(&c, list, false, err)) < 0 || (rc = consult_all(&c, list, true, err)) < 0)
        return rc;
    load_shared(&c, list, coverage);
    if (c.is_partial) {
        *ret = partial_notes(&c);
        return 0;
    }
    bool reusable = c.job.kind == PLACE_NEW && c.shared->policies == NULL;
    for (size_t i = 0; i < c.n_policies; i++)
        reusable = reusable && !c.policies[i].binding;
    const struct place_policies policies = {.terms = c.terms,
                                            .judge = judge,
                                            .moved = moved,
                                            .prefer = prefer,
                                            .find_advocate = find_advocate,
                                            .ctx = &c};
    *ret = json_pack("{s:{s:o, s:O, s:b}}", "notes", "answer", place_run(&c.job, &policies),
                     "terms", c.terms, "reusable", reusable);
    warn_of_shared_errors(&c, c.job.warnings);
    if (ret_placed != NULL)
        *ret_placed = json_incref(json_array_get(c.job.vms, 0));
    return 0;
}

int placement_run_with_coverage(const struct worker_request *req, struct sandbox_clock *clock,
                                struct sandbox_coverage *coverage, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *task = NULL;
    _cleanup_(model_base_freep) struct model_base *base = NULL;
    int rc;
    if (req->moves == NULL || req->snapshot == NULL)
        return err_set(err, ERR_INVALID, "the request describes no placement");
    if ((rc = canon_parse(req->moves, strlen(req->moves), "placement", &task, err)) < 0)
        return rc;
    /* A partial snapshot may lack the source of a reserved migration, and therefore its VM. */
    if (json_path_is_true(task, "partial"))
        JSON_EACH (item, json_object_get(task, "reserved"))
            json_object_del(json_object_get(item, "vm"), "host");
    if ((rc = model_base_parse(req->snapshot, req->snapshot_len, &base, err)) < 0)
        return rc;
    return run_task(req, clock, coverage, base, task, ret, NULL, err);
}

int placement_choose_host(const struct worker_request *req, struct model_base *base,
                          const json_t *task, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *result = NULL, *placed = NULL;
    struct worker_request for_others = *req;
    for_others.params = NULL; /* they belong to the policy that is being evaluated */
    if (run_task(&for_others, NULL, NULL, base, task, &result, &placed, err) < 0)
        return -(int)err->code;
    *ret = json_incref(json_at(result, "notes.answer"));
    json_object_set(*ret, "placed", placed);
    return 0;
}
