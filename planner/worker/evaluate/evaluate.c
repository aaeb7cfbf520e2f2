#include <stdio.h>

#include "planner/core/constraints/side_effects.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/drain_fallback.h"
#include "planner/core/model/network.h"
#include "planner/core/model/sites.h"
#include "planner/core/planner.h"
#include "planner/worker/api/policy_cache.h"
#include "planner/worker/evaluate/approval_groups.h"
#include "planner/worker/evaluate/approval_rules.h"
#include "planner/worker/evaluate/dense_hosts.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/guard.h"
#include "planner/worker/evaluate/kept_awake.h"
#include "planner/worker/evaluate/overruled.h"
#include "planner/worker/evaluate/stopping_vms.h"
#include "planner/worker/evaluate/thermal.h"
#include "planner/worker/evaluate/vm_power.h"
#include "planner/worker/evaluate/wishes.h"
#include "proto/base/clock.h"
#include "proto/base/order.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

/* The search stops early enough to say what it has found. */
#define SEARCH_SHARE_PCT 70

void evaluation_done(struct evaluation *e)
{
    planner_result_free(e->result);
    wishes_free(e->wishes);
    shared_free(e->shared);
    json_decref(e->memory);
    json_decref(e->guard_errors);
    json_decref(e->kept_awake);
    json_decref(e->unmet);
    json_decref(e->also_not_started);
    guards_free(e->guards);
    policy_api_free(e->api);
    policy_done(&e->policy);
    sandbox_free(e->sandbox);
    model_free(e->model);
    json_decref(e->settings);
    json_decref(e->approvals);
    approval_rules_free(e->approval_rules);
    json_decref(e->operation);
    free(e->is_source);
    free(e->candidate);
    free(e->nobody);
    free(e->sources);
    evaluation_objective_done(e);
    free(e->at_shown);
    free(e->refused);
    free(e->refused_of);
}

/* ---- preparing */

static struct sandbox_conf make_sandbox_conf(const struct worker_request *req,
                                             struct sandbox_clock *clock, uint64_t seed,
                                             struct sandbox_coverage *coverage)
{
    return (struct sandbox_conf){.memory_max = req->limits.lua_mib << 20,
                                 .lua_ms = req->limits.lua_ms,
                                 .seed = seed,
                                 .clock = clock,
                                 .coverage = coverage};
}

int evaluation_sandbox(const struct worker_request *req, struct sandbox_clock *clock, uint64_t seed,
                       struct sandbox_coverage *coverage, struct sandbox **ret, struct err *err)
{
    const struct sandbox_conf conf = make_sandbox_conf(req, clock, seed, coverage);
    return sandbox_new(&conf, ret, err);
}

/* Parameters: the snapshot's for the policy's name, and the request's for whatever it is called. */
static int load_settings(struct evaluation *e, struct err *err)
{
    const char *policies = e->model->policies_json, *params = e->req->params;
    int rc = 0;
    if (policies != NULL)
        rc = canon_parse(policies, strlen(policies), "snapshot: policies", &e->settings, err);
    if (rc < 0 || params == NULL)
        return rc;
    json_t *set = NULL;
    rc = canon_parse(params, strlen(params), "parameters", &set, err);
    if (rc < 0)
        return rc;
    if (e->settings == NULL)
        e->settings = json_array();
    json_array_append_new(e->settings, json_pack("{s:s, s:o}", "name", POLICY_ANY, "params", set));
    return 0;
}

void evaluation_drop_holds_after_moves(struct model *m)
{
    struct model_vm *vms = NULL;
    for (int v = 0; v < m->n_vms; v++) {
        if (m->vms[v].hold_after_move != TRI_YES)
            continue;
        if (vms == NULL) {
            vms = arena_array(&m->arena, (size_t)m->n_vms, sizeof *vms);
            m->vms = memcpy(vms, m->vms, (size_t)m->n_vms * sizeof *vms);
        }
        vms[v].hold_until = QUANTITY_UNKNOWN;
    }
}

/* The snapshot has the setting of the active version, but this may be another version. */
static void apply_power_settings(struct evaluation *e)
{
    if (e->policy.goal == PLANNER_CONSOLIDATE) {
        _cleanup_json_ json_t *manifest = policy_manifest(&e->policy);
        if (sleeping_reserve_is_requested(json_object_get(manifest, "params")))
            e->model->limits.reserve = SLEEPING_RESERVE_VALUE;
    }
    e->model->saves_power = e->policy.goal == PLANNER_CONSOLIDATE;
    e->model->policy_copies = e->policy.copies_storage;
    sleeping_reserve_mark_spare_voter(e->model);
}

int evaluation_load(struct evaluation *e, struct err *err)
{
    const struct worker_request *req = e->req;
    int rc = 0;
    if (e->model != NULL) { /* a shallow copy, since rules and limits may change */
        e->model = xmemdup(e->model, sizeof *e->model);
        e->model->arena = (struct arena){0};
    } else {
        rc = model_parse(req->snapshot, req->snapshot_len, &e->model, err);
    }
    if (rc < 0)
        return rc;
    e->now = req->has_at ? req->at : e->model->taken_at;
    e->seed = req->has_seed ? req->seed : e->model->seed;
    rc = load_settings(e, err);
    const struct sandbox_conf conf = make_sandbox_conf(req, e->clock, e->seed, e->coverage);
    if (rc == 0)
        rc = policy_open(&e->policy, &conf, req->policy, req->policy_len, req->policy_name,
                         e->settings, &e->sandbox, err);
    if (rc == 0 && strcmp(e->policy.class, "thermal") == 0)
        evaluation_drop_holds_after_moves(e->model);
    if (rc == 0 && strcmp(e->policy.class, "optimise") == 0)
        stopping_vms_keep(e->model);
    if (rc == 0)
        apply_power_settings(e);
    if (rc == 0)
        site_open_links(e->model, e->policy.name);
    if (rc == 0)
        e->model->is_automatic = strcmp(e->policy.class, "drain") != 0;
    if (rc == 0)
        rc = policy_api_new(&e->policy, e->model, e->now, e->seed, e->policy.cooldown_ms, &e->api,
                            err);
    hooks_init(&e->hooks, &e->policy, e->api, e->model);
    return rc;
}

void evaluation_allocate_sources(struct evaluation *e)
{
    const struct model *m = e->model;
    e->is_source = xcalloc((size_t)m->n_hosts, sizeof *e->is_source);
    e->candidate = xcalloc((size_t)m->n_vms, sizeof *e->candidate);
    e->nobody = xcalloc((size_t)m->n_vms, sizeof *e->nobody);
    e->sources = xcalloc((size_t)m->n_hosts, sizeof *e->sources);
    e->refused_of = xcalloc((size_t)m->n_vms, sizeof *e->refused_of);
    for (int v = 0; v < m->n_vms; v++)
        e->refused_of[v] = -1;
}

/* Hosts the policy names, and which of their VMs may leave. */
static int take_sources(struct evaluation *e, struct err *err)
{
    const struct model *m = e->model;
    evaluation_allocate_sources(e);
    if (e->policy.has[HOOK_SOURCES]) {
        int rc = hook_sources(&e->hooks, e->is_source, err);
        if (rc < 0)
            return rc;
    } else {
        for (int i = 0; i < m->n_hosts; i++)
            e->is_source[i] = m->hosts[i].n_vms > 0;
    }
    for (int i = 0; i < m->n_hosts; i++) {
        if (e->only_source != NULL && !text_is(m->hosts[i].name, e->only_source))
            e->is_source[i] = false;
        if (!e->is_source[i])
            continue;
        e->sources[e->n_sources++] = i;
        if (hook_select(&e->hooks, i, e->candidate, err) < 0 && sandbox_is_spent(e->sandbox))
            return -(int)err->code; /* a failing select leaves that host's VMs where they are */
    }
    for (int v = 0; v < m->n_vms; v++)
        if (e->candidate[v] && !policy_in_scope(&e->policy, &m->vms[v]))
            e->candidate[v] = false;
    return 0;
}

/* A VM that only makes room never overrides a hold or a cooldown, and never loses its network. */
static bool may_make_room(const struct evaluation *e, int vm)
{
    const struct model_vm *v = &e->model->vms[vm];
    if (v->host == MODEL_NONE || e->is_source[v->host] || !policy_in_scope(&e->policy, v))
        return false;
    return fit_movable(e->model, vm, e->now, e->policy.cooldown_ms, false, NULL) == FIT_OK &&
           side_effects_check_networks(e->model, v, NULL) == FIT_OK;
}

void evaluation_let_vms_make_room(struct evaluation *e)
{
    for (int v = 0; v < e->model->n_vms; v++)
        e->candidate[v] = e->candidate[v] || may_make_room(e, v);
}

static int take_objective(struct evaluation *e, struct err *err)
{
    int rc = hook_objective(&e->hooks, &e->objective, err);
    if (rc == 0 && e->objective.at_once > 0) { /* a policy only tightens */
        struct model_limits *limits = &e->model->limits;
        limits->total = MIN(limits->total, e->objective.at_once);
        limits->drain_concurrency = MIN(limits->drain_concurrency, e->objective.at_once);
    }
    if (rc == 0 && e->objective.make_room)
        evaluation_let_vms_make_room(e);
    for (int v = 0; rc == 0 && e->objective.among != NULL && v < e->model->n_vms; v++)
        e->candidate[v] = e->candidate[v] && e->objective.among[e->model->vms[v].host];
    if (e->objective.is_emergency)
        evaluation_delay_probes(e);
    /* Broken connections or a longer downtime are better than losing the VM. */
    if (e->objective.is_emergency) {
        static const char *all[] = {NETWORK_MOVABLE_ALL};
        e->model->is_automatic = false;
        e->model->movable_networks = (struct model_strings){all, 1, true};
    }
    return rc;
}

/* ---- what is found, in words */

/* Without words of the policy: the destination's load after the step. */
static void word_figures(const struct evaluation *e, const char *goal, struct planner_action *a)
{
    const struct model_host *h = &e->model->hosts[a->to];
    const struct figures *f = api_figures(e->api, a->to);
    int64_t memory = host_memory_for_vms_mib(h);
    if (f->used_cores != QUANTITY_UNKNOWN && h->cores > 0 && f->memory_mib != QUANTITY_UNKNOWN &&
        memory > 0)
        sandbox_text(a->reason, sizeof a->reason,
                     "%s: %s is at %.0f %% CPU and %.0f %% memory after this step", goal, h->name,
                     100.0 * (double)f->used_cores / (double)h->cores,
                     100.0 * (double)f->memory_mib / (double)memory);
    else
        sandbox_text(a->reason, sizeof a->reason, "%s: %s can take it", goal, h->name);
}

/* The policy's words for a move, under its goal; a detour keeps the core's. Lua sees the state
 * after the move's step. The score is asked with this one VM still on its source. */
static void word_action(struct evaluation *e, struct planner_action *a)
{
    struct planner_verdict v = {0};
    const char *goal = planner_mode_name(e->objective.goal);
    if (a->parking)
        return;
    if (e->wishes != NULL) {
        sandbox_text(a->reason, sizeof a->reason, "%s", wishes_explain_move(e->wishes, a->vm));
        return;
    }
    if (e->policy.has[HOOK_SCORE]) {
        evaluation_place(e, a->vm, a->from);
        hook_judge(&e->hooks, API_SNAPSHOT, a->vm, a->to, JUDGE_REASON, &v);
        evaluation_place(e, a->vm, a->to);
    }
    if (!v.reject && v.reason[0] != '\0') {
        sandbox_text(a->reason, sizeof a->reason, "%s: %s", goal, v.reason);
        return;
    }
    word_figures(e, goal, a);
    size_t n = strlen(a->reason);
    if (a->over_hold || a->over_cooldown)
        sandbox_text(a->reason + n, sizeof a->reason - n, "; this plan overrides the VM's %s",
                     a->over_hold ? "hold" : "cooldown");
}

static void word_actions(struct evaluation *e)
{
    struct planner_action *actions = e->result->actions;
    for (int first = 0, end = 0; first < e->result->n_actions; first = end) {
        for (; end < e->result->n_actions && actions[end].step == actions[first].step; end++)
            if (is_move(&actions[end]))
                evaluation_place(e, actions[end].vm, actions[end].to);
        for (int i = first; i < end; i++)
            if (is_move(&actions[i]))
                word_action(e, &actions[i]);
    }
    evaluation_show(e, NULL);
}

static int ask_accept(struct evaluation *e, struct err *err)
{
    if (!e->policy.has[HOOK_ACCEPT] || e->result->n_actions == 0)
        return 0;
    char why[FIT_TEXT_MAX], text[FIT_TEXT_MAX];
    bool yes;
    struct err failure;
    if (hook_accept(&e->hooks, e->result, &yes, why, &failure) < 0) {
        if (evaluation_fail_if_spent(e, err) < 0)
            return -(int)err->code;
        sandbox_text(text, sizeof text, "accept failed: %.200s", failure.msg);
    } else if (yes) {
        return 0;
    } else {
        sandbox_text(text, sizeof text, "not accepted: %.200s",
                     why[0] != '\0' ? why : "not worth it");
    }
    e->decision = DECISION_DECLINED;
    return evaluation_propose_nothing(e, text, err);
}

/* If the plan has no migrations, prefixes its reason with the VMs that a cooldown excluded. */
static void name_cooldowns(struct evaluation *e)
{
    const struct model *m = e->model;
    struct fit_refusal why, first = {.amount = INT64_MAX};
    int n = 0;
    for (int v = 0; v < m->n_vms && e->result->n_actions == 0 && !e->none_moves; v++) {
        int host = m->vms[v].host;
        if (host == MODEL_NONE || !e->is_source[host] ||
            (e->candidate[v] && e->objective.urgent != NULL && e->objective.urgent[host]) ||
            fit_movable(m, v, e->now, e->policy.cooldown_ms, policy_overrides_holds(&e->policy),
                        &why) != FIT_COOLDOWN)
            continue;
        n++;
        if (why.amount < first.amount)
            first = why;
    }
    e->n_in_cooldown = n;
    if (n == 0 || strstr(e->result->reason, "cooldown") != NULL)
        return;
    sandbox_text(e->result->reason, sizeof e->result->reason,
                 "the cooldown holds back %d VM%s for at least %lld min; otherwise: %.190s", n,
                 n == 1 ? "" : "s", (long long)(first.amount + 59999) / 60000, e->result->reason);
}

/* What the policy says of VMs that should have left and find no host, or none in time. */
static void ask_unplaceable(struct evaluation *e)
{
    struct planner_result *r = e->result;
    for (int i = 0; i < r->n_refusals && e->policy.has[HOOK_UNPLACEABLE]; i++)
        if (r->refusals[i].vm != MODEL_NONE &&
            (r->refusals[i].host == MODEL_NONE || r->refusals[i].why.code == FIT_DEADLINE) &&
            e->candidate[r->refusals[i].vm] && e->is_source[e->model->vms[r->refusals[i].vm].host])
            hook_unplaceable(&e->hooks, &r->refusals[i]);
}

bool evaluation_is_refusal_temporary(const struct planner_refusal *r)
{
    return r->passes || !refusal_is_final(fit_code_name(r->why.code));
}

/* What its host's drain orders of a VM that finds no place; PLAN_MIGRATE: nothing. */
static enum plan_action_type fallback_of(const struct evaluation *e,
                                         const struct planner_refusal *r)
{
    if (strcmp(e->policy.class, "drain") != 0 || r->vm == MODEL_NONE || r->host != MODEL_NONE ||
        !e->candidate[r->vm] || evaluation_is_refusal_temporary(r))
        return PLAN_MIGRATE;
    const struct model_vm *vm = &e->model->vms[r->vm];
    const struct model_host *host = vm->host != MODEL_NONE ? &e->model->hosts[vm->host] : NULL;
    if (host == NULL || vm->manager != NULL || vm->state != VM_RUNNING ||
        host->state != HOST_DRAINING)
        return PLAN_MIGRATE;
    /* The refusal names a lasting obstacle first, even if a plan already takes care of the VM. */
    if (vm->keep_rule != MODEL_NONE &&
        starts_with(e->model->rules[vm->keep_rule].name, MODEL_CLAIM))
        return PLAN_MIGRATE;
    const char *ordered = vm->drain_fallback != NULL ? vm->drain_fallback : host->drain_fallback;
    if (!drain_fallback_stops(ordered))
        return PLAN_MIGRATE;
    /* A shutdown deletes a transient VM, so it could not start again. */
    if (text_is(ordered, "restart") && vm->persistent == TRI_NO)
        return PLAN_MIGRATE;
    return text_is(drain_fallback_get_action(ordered), "suspend") ? PLAN_SUSPEND : PLAN_SHUTDOWN;
}

static bool acts_on(const struct planner_result *r, int vm)
{
    return FIND_BY_VALUE(r->actions, r->n_actions, vm, vm) != NULL;
}

DEFINE_NUMBER_ORDER(by_vm, struct planner_action, .vm)

/* The drain's fallback, in a step of its own behind all moves: they may fail, and these need them
 * not. Why the VM cannot move stays said among the refusals. */
static void add_fallbacks(struct evaluation *e)
{
    struct planner_result *r = e->result;
    int before = r->n_actions;
    for (int i = 0; i < r->n_refusals; i++) {
        enum plan_action_type type = fallback_of(e, &r->refusals[i]);
        int vm = r->refusals[i].vm;
        if (type == PLAN_MIGRATE || acts_on(r, vm))
            continue;
        r->actions = xrealloc(r->actions, (size_t)r->n_actions + 1, sizeof *r->actions);
        struct planner_action *a = &r->actions[r->n_actions++];
        int host = e->model->vms[vm].host;
        *a = (struct planner_action){
            .type = type, .vm = vm, .from = host, .to = host, .step = r->n_steps};
        sandbox_text(a->reason, sizeof a->reason, "the drain's fallback: %.200s",
                     r->refusals[i].why.message);
        r->refusals[i].fallback = type == PLAN_SHUTDOWN ? "shutdown" : "suspend";
    }
    if (r->n_actions == before)
        return;
    qsort(&r->actions[before], (size_t)(r->n_actions - before), sizeof *r->actions, by_vm);
    r->n_steps++;
}

/* More hosts than a third that say what cannot be: something measures wrongly, and then it is wise
 * to leave alone what works. Only what people wait for, or what protects them, goes on. */
#define IMPLAUSIBLE_SHARE 3

static bool data_is_implausible(const struct evaluation *e, char *why, size_t size)
{
    const struct model *m = e->model;
    int n = 0, first = MODEL_NONE;
    for (int h = 0; h < m->n_hosts; h++)
        if (m->hosts[h].implausible != NULL) {
            first = first == MODEL_NONE ? h : first;
            n++;
        }
    if (policy_overrides_holds(&e->policy) || n < 2 || n * IMPLAUSIBLE_SHARE <= m->n_hosts)
        return false;
    snprintf(why, size,
             "%d of %d hosts report implausible data (%s: %.100s), so no migration is planned", n,
             m->n_hosts, m->hosts[first].name, m->hosts[first].implausible);
    return true;
}

/* Sets e->triggered and e->reason. */
static int ask_trigger(struct evaluation *e, struct err *err)
{
    char why[FIT_TEXT_MAX];
    if (!e->policy.has[HOOK_TRIGGER]) {
        evaluation_load_shared(e);
        return wishes_collect(e, err);
    }
    int rc = hook_trigger(&e->hooks, &e->triggered, why, err);
    if (rc < 0)
        return rc;
    if (!e->triggered)
        e->decision = e->hooks.trigger_code;
    if (e->triggered)
        sandbox_text(e->reason, sizeof e->reason, "%s", why[0] != '\0' ? why : e->policy.name);
    else
        sandbox_text(e->reason, sizeof e->reason, "not triggered%s%.200s",
                     why[0] != '\0' ? ": " : "", why);
    return 0;
}

/* Calls the hooks that describe the search of a policy with a trigger. */
static int describe_search(struct evaluation *e, struct err *err)
{
    int rc = evaluation_add_rules(e, &e->hooks, err);
    if (rc < 0)
        return rc;
    guards_load(e);
    if ((rc = take_sources(e, err)) < 0 || (rc = take_objective(e, err)) < 0)
        return rc;
    e->model->policy_copies = e->objective.copy_storage;
    evaluation_load_shared(e); /* after the objective, which can change the goal */
    return evaluation_numbers(e, e->candidate, err);
}

static int evaluate(struct evaluation *e, struct kept_awake *kept, struct err *err)
{
    char why[FIT_TEXT_MAX];
    kept_awake_begin(e, kept);
    int rc = ask_trigger(e, err);
    if (rc < 0)
        return rc;
    if (!e->triggered) {
        rc = evaluation_propose_nothing(e, e->reason, err);
        if (rc == 0)
            kept_awake_explain_no_trigger(e, kept);
        return rc;
    }
    if (data_is_implausible(e, why, sizeof why)) {
        e->triggered = false;
        e->decision = DECISION_NO_DATA;
        sandbox_text(e->reason, sizeof e->reason, "%s", why);
        return evaluation_propose_nothing(e, why, err);
    }
    if (e->wishes == NULL && (rc = describe_search(e, err)) < 0)
        return rc;
    approval_groups_prepare(e);
    if (!e->objective.is_emergency && (e->objective.stop != NULL || e->objective.start != NULL)) {
        rc = vm_power_plan(e, err);
        if (rc < 0 || e->wishes == NULL || e->result->n_actions > 0)
            return rc;
        if (!wishes_turn_to_moves(e->wishes))
            return 0;
    }
    rc = e->wishes != NULL ? wishes_plan(e, err) : evaluation_plan(e, err);
    if (rc == 0)
        rc = kept_awake_check_result(e, kept, err);
    if (rc < 0 || kept->must_repeat)
        return rc;
    if (e->objective.is_emergency && (rc = evaluation_finish_emergency(e, err)) < 0)
        return rc;
    if ((rc = dense_hosts_plan_whole_job(e, err)) < 0 || (rc = ask_accept(e, err)) < 0 ||
        (rc = dense_hosts_keep_first_part(e, err)) < 0)
        return rc;
    if (e->wishes == NULL) /* the refusal of a wish already names the cooldown */
        name_cooldowns(e);
    word_actions(e);
    overruled_explain_actions(e);
    ask_unplaceable(e);
    add_fallbacks(e);
    if (!e->is_preview && approval_groups_keep_first(e, err) < 0)
        return -(int)err->code;
    json_t *figures = e->result->n_actions > 0 ? hook_verify(&e->hooks, e->result) : NULL;
    if (figures != NULL)
        api_note(e->api, "verify", figures);
    return evaluation_fail_if_spent(e, err);
}

/* Returns to the state that the caller gave, but keeps the hosts that must stay awake. */
static void discard_attempt(struct evaluation *e, const struct evaluation *given)
{
    json_t *kept_awake = TAKE_PTR(e->kept_awake);
    evaluation_done(e);
    *e = *given;
    e->kept_awake = kept_awake;
}

int evaluation_run(struct evaluation *e, struct err *err)
{
    e->search_until = clock_mono() + e->req->limits.run_ms * SEARCH_SHARE_PCT / 100;
    const struct evaluation given = *e;
    struct kept_awake kept = {0};
    int rc;
    do {
        if (kept.must_repeat)
            discard_attempt(e, &given);
        e->approvals = json_array();
        rc = evaluation_load(e, err);
        if (rc == 0)
            rc = evaluate(e, &kept, err);
    } while (rc >= 0 && kept.must_repeat);
    if (rc < 0 || (rc = api_save_memory(e->api, &e->memory, err)) < 0)
        return rc;
    return evaluation_plan_wakeups(e, err);
}
