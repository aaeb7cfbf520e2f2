/* evaluate/search.c - searches, with the policy's filter, score and permit asked about what comes
 * of it. */
#include <stdio.h>

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/model/rekey.h"
#include "planner/core/plan/predict.h"
#include "planner/core/planner.h"
#include "planner/core/tiers.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/guard.h"
#include "planner/worker/evaluate/wishes.h"
#include "proto/base/clock.h"

/* Searches at most: each round forbids what the filter refused in a projected state. */
#define ROUNDS_MAX 3

/* The budget of filter and score: Lua instructions for each millisecond of the time limit. That is
 * about a third of what Lua can do. Guards count as this many instructions for each pair. */
#define INSTRUCTIONS_PER_MS 12000
#define GUARD_INSTRUCTIONS 64
/* Hook calls during the search do not count against the Lua CPU limit, because their time varies
 * with the machine's load. As a safeguard, they are stopped after this multiple of the limit. */
#define SEARCH_LUA_FACTOR 10
/* Finding the cause of a refusal looks at every VM and undoes every move. */
#define CAUSE_WORK_PER_MOVE 500
#define CAUSES_WORK_MAX 20000000
/* The effort of the short search that a waiting plan is compared with, for each of its moves. This
 * is about a fifth of a full search. */
#define RECHECK_EFFORT_PER_MOVE 5000
/* Few VMs move between two questions, so placements are compared in blocks of this many VMs. */
#define SHOWN_BLOCK 64

const struct pair *evaluation_refused(const struct evaluation *e, int vm, int host)
{
    for (int i = e->refused_of[vm]; i >= 0; i = e->refused[i].next)
        if (e->refused[i].host == host)
            return &e->refused[i];
    return NULL;
}

void verdict_refuse(struct planner_verdict *ret, enum fit_code code, const char *message)
{
    *ret = (struct planner_verdict){.reject = true};
    snprintf(ret->code, sizeof ret->code, "%s", fit_code_name(code));
    snprintf(ret->message, sizeof ret->message, "%s", message);
}

/* A search that may leave any VM where it is does not say what it was refused. */
static void note_guarded(struct evaluation *e, int vm, int host, const struct planner_verdict *v)
{
    for (int i = 0; i < e->n_guarded; i++)
        if (e->guarded[i].vm == vm)
            return;
    if (e->n_guarded < EVALUATION_GUARDED_MAX)
        e->guarded[e->n_guarded++] = (struct pair){.vm = vm, .host = host, .verdict = *v};
}

void evaluation_place(struct evaluation *e, int vm, int host)
{
    const struct model *m = e->model;
    if (e->at_shown == NULL) {
        e->at_shown = xcalloc((size_t)m->n_vms, sizeof *e->at_shown);
        for (int v = 0; v < m->n_vms; v++)
            e->at_shown[v] = m->vms[v].host;
    }
    e->n_shown += (host != m->vms[vm].host) - (e->at_shown[vm] != m->vms[vm].host);
    e->at_shown[vm] = host;
    api_place(e->api, vm, host);
    guards_place(e->guards, vm, host);
}

void evaluation_show(struct evaluation *e, const int *at)
{
    const struct model *m = e->model;
    e->at_stale = false;
    for (int v = 0; at == NULL && e->n_shown > 0 && v < m->n_vms; v++)
        if (e->at_shown[v] != m->vms[v].host)
            evaluation_place(e, v, m->vms[v].host);
    for (int first = 0; at != NULL && first < m->n_vms; first += SHOWN_BLOCK) {
        int end = MIN(first + SHOWN_BLOCK, m->n_vms);
        if (e->at_shown != NULL &&
            memcmp(&at[first], &e->at_shown[first], (size_t)(end - first) * sizeof *at) == 0)
            continue;
        for (int v = first; v < end; v++)
            if (at[v] >= 0 && (e->at_shown == NULL || at[v] != e->at_shown[v]))
                evaluation_place(e, v, at[v]);
    }
}

/* Lua's view follows only when a question is asked. */
static void judge_state(void *ctx, const int *at)
{
    struct evaluation *e = ctx;
    e->at_wanted = at;
    e->at_stale = true;
}

/* The budget counts work, so that a plan does not depend on the machine. The clock is a last
 * resort, for policies whose time goes into library functions. */
static bool has_budget(struct evaluation *e)
{
    int64_t work = sandbox_counted(e->sandbox) +
                   (e->guards != NULL ? e->policy.pairs_asked * GUARD_INSTRUCTIONS : 0);
    if (e->policy.pairs_asked >= e->req->limits.pairs ||
        work >= e->req->limits.search_ms * INSTRUCTIONS_PER_MS)
        return false;
    e->lua_ran_late = e->search_lua_ns / 1000000 >= e->req->limits.search_ms * SEARCH_LUA_FACTOR;
    return !e->lua_ran_late;
}

static void ask_as_shown(struct evaluation *e, int vm, int host, struct planner_verdict *ret)
{
    int64_t before = sandbox_get_cpu_time_ns(e->sandbox);
    sandbox_count(e->sandbox, true);
    hook_judge(&e->hooks, API_SNAPSHOT, vm, host, JUDGE_SCORE, ret);
    sandbox_count(e->sandbox, false);
    if (!ret->reject && guards_refuse(e->guards, API_SNAPSHOT, vm, host, ret))
        note_guarded(e, vm, host, ret);
    e->search_lua_ns += sandbox_exclude_cpu_time_from_limit(e->sandbox, before);
}

/* A refusal says whether the plan's other moves are its cause, as long as that is cheap to find. */
static void ask(struct evaluation *e, int vm, int host, struct planner_verdict *ret)
{
    struct planner_verdict alone;
    if (e->at_stale)
        evaluation_show(e, e->at_wanted);
    e->policy.pairs_asked++;
    ask_as_shown(e, vm, host, ret);
    if (!ret->reject || e->n_shown == 0)
        return;
    e->causes_work += e->model->n_vms + e->n_shown * CAUSE_WORK_PER_MOVE;
    if (e->causes_work > CAUSES_WORK_MAX) {
        e->depends_on_state = true;
        return;
    }
    evaluation_show(e, NULL);
    e->at_stale = true;
    ask_as_shown(e, vm, host, &alone);
    if (alone.reject)
        return;
    e->depends_on_state = true;
    sandbox_text(ret->message, sizeof ret->message, "%.200s, with the plan's other moves",
                 ret->message);
}

static void judge(void *ctx, int vm, int host, struct planner_verdict *ret)
{
    struct evaluation *e = ctx;
    const struct pair *p = evaluation_refused(e, vm, host);
    if (p == NULL && e->wishes != NULL) {
        wishes_judge(e->wishes, vm, host, ret);
        if (ret->reject)
            return;
    }
    if (p != NULL) {
        *ret = p->verdict;
    } else if (sandbox_is_spent(e->sandbox)) {
        verdict_refuse(ret, FIT_POLICY_ERROR, "the policy reached its time limit");
    } else if (!has_budget(e)) {
        e->policy.pairs_not_asked++;
        verdict_refuse(
            ret, FIT_NOT_ASKED,
            "the policy reached the limit of VM and host pairs that one run may evaluate");
    } else {
        ask(e, vm, host, ret);
    }
}

static bool stop_search(void *ctx)
{
    const struct evaluation *e = ctx;
    return sandbox_is_spent(e->sandbox) || clock_mono() >= e->search_until;
}

/* The policy's own bound, or what may move this hour: whichever is less. */
static void set_bounds(const struct evaluation *e, struct planner_problem *p)
{
    int64_t left = e->allowance.left;
    p->max_moves = e->objective.max_moves;
    if (e->part_moves > 0 && (p->max_moves == 0 || p->max_moves > e->part_moves))
        p->max_moves = e->part_moves;
    if (e->none_moves)
        p->candidate = e->nobody;
    if (left == INT64_MAX || (p->max_moves > 0 && p->max_moves <= left))
        return;
    p->max_moves = left;
    p->max_moves_code = FIT_MOVES_PER_HOUR;
}

/* A drain of urgent hosts gives up its comfort limits before it breaks a should rule. It also
 * returns a VM to its previous host before it uses one on which an approval rule delays the VM. */
static bool comfort_gives_way_first(const struct evaluation *e)
{
    const struct objective *o = &e->objective;
    bool can_give_way = e->n_firm_limits < e->n_limits || (e->avoids_delays && o->no_return_s > 0);
    bool all = o->goal == PLANNER_DRAIN && o->urgent != NULL && !e->emergency && can_give_way;
    for (int i = 0; all && i < e->n_sources; i++)
        all = o->urgent[e->sources[i]];
    return all;
}

bool evaluation_vm_is_compatible_with_host(const struct evaluation *e, int vm, int host)
{
    const struct planner_problem p = {.model = e->model,
                                      .mode = e->objective.goal,
                                      .copy_storage = e->objective.copy_storage,
                                      .job_class = e->policy.class,
                                      .urgent = e->objective.urgent};
    return copy_rule_check_host_compatibility(&p, vm, host, NULL) == FIT_OK;
}

void evaluation_problem(struct evaluation *e, struct planner_problem *p)
{
    const struct objective *o = &e->objective;
    bool may_return = e->emergency || e->allows_returns;
    *p = (struct planner_problem){.model = e->model,
                                  .mode = o->goal,
                                  .now = e->now,
                                  .cooldown_ms = e->policy.cooldown_ms,
                                  .override_holds = policy_overrides_holds(&e->policy),
                                  .is_for_wishes = e->wishes != NULL,
                                  .copy_storage = o->copy_storage,
                                  .job_class = e->policy.class,
                                  .power = e->req->power,
                                  .wake = e->req->power ? o->wake : NULL,
                                  .alternatives = true,
                                  .sources = e->sources,
                                  .n_sources = e->n_sources,
                                  .candidate = e->candidate,
                                  .destination = o->among,
                                  .among = o->among,
                                  .even = o->even,
                                  .vm_load = e->vm_load,
                                  .host_room = e->host_room,
                                  .host_relief = e->host_relief,
                                  .host_gain = e->host_gain,
                                  .vm_cost = e->vm_cost,
                                  .vm_order = e->vm_order,
                                  .awake = o->awake,
                                  .fitness = evaluation_fitness_terms(e),
                                  .limits = e->limits,
                                  .n_limits = e->emergency ? e->n_firm_limits : e->n_limits,
                                  .excluded = e->excluded,
                                  .cpu_cost = o->cpu_cost,
                                  .memory_cost = o->memory_cost,
                                  .vm_tier = e->vm_tier,
                                  .host_tier = e->host_tier,
                                  .urgent = o->urgent,
                                  .exchange = o->exchange,
                                  .empty_spares = o->empty_spares,
                                  .no_return_ms = may_return ? 0 : o->no_return_s * 1000,
                                  .load_unit = o->unit[0] != '\0' ? o->unit : NULL,
                                  .weights = o->weights,
                                  .safety_pct = o->safety_pct,
                                  .min_gain = o->min_gain,
                                  .min_return = evaluation_min_gain(e),
                                  .deadline_ms = sat_mul(o->deadline_s, 1000),
                                  .n_plus = o->n_plus,
                                  .seed = e->seed,
                                  .effort = e->req->effort > 0 ? e->req->effort : o->effort,
                                  .stop = stop_search,
                                  .stop_ctx = e};
    set_bounds(e, p);
    /* With c:standby(), a host that the policy's own moves leave empty may enter standby. */
    p->packed = e->wishes != NULL && o->goal == PLANNER_DRAIN && o->awake != NULL;
    /* If a wish broke a should rule, enforce_rules would move the VM back. */
    if (comfort_gives_way_first(e) || e->wishes != NULL)
        p->should = tiers_first_pass(p);
    if (e->policy.has[HOOK_FILTER] || e->policy.has[HOOK_SCORE] || e->policy.has[HOOK_PERMIT] ||
        (e->policy.has[HOOK_MIGRATION] && o->deadline_s > 0) || e->guards != NULL ||
        e->wishes != NULL) {
        p->judge = judge;
        p->judge_state = judge_state;
        p->judge_only_filters = !e->policy.has[HOOK_SCORE];
        p->judge_ctx = e;
    }
}

/* A result with no moves, from the core, so that it has all its parts. */
int evaluation_propose_nothing(struct evaluation *e, const char *reason, struct err *err)
{
    struct planner_result *none = NULL;
    struct planner_problem p = {.model = e->model,
                                .mode = PLANNER_MOVES,
                                .now = e->now,
                                .n_plus = QUANTITY_UNKNOWN,
                                .seed = e->seed};
    int rc = planner_run(&p, &none, err);
    if (rc < 0)
        return rc;
    json_array_clear(e->approvals);
    sandbox_text(none->reason, sizeof none->reason, "%s", reason);
    planner_result_free(e->result);
    e->result = none;
    return 0;
}

void evaluation_refuse(struct evaluation *e, const struct pair *p)
{
    if (evaluation_refused(e, p->vm, p->host) != NULL)
        return;
    ARRAY_APPEND(e->refused, e->n_refused, e->cap_refused, *p)->next = e->refused_of[p->vm];
    e->refused_of[p->vm] = (int)e->n_refused - 1;
}

static void refuse_late(struct evaluation *e, const struct planner_action *a)
{
    char text[FIT_TEXT_MAX];
    struct pair p = {.vm = a->vm, .host = a->to};
    sandbox_text(text, sizeof text,
                 "with the settings from the `migration` hook, the migration of %s to %s would not "
                 "finish before the deadline",
                 vm_label(&e->model->vms[a->vm]), e->model->hosts[a->to].name);
    verdict_refuse(&p.verdict, FIT_DEADLINE, text);
    evaluation_refuse(e, &p);
}

/* Ask `migration` about each move, once for each result: a cap makes moves longer, and permit and
 * accept shall see that. Returns how many would then end after the deadline; they are refused. */
static int ask_migration(struct evaluation *e)
{
    struct planner_result *r = e->result;
    msec deadline = sat_mul(e->objective.deadline_s, 1000), begins = 0;
    int late = 0;
    for (int first = 0, end = 0; first < r->n_actions; first = end) {
        msec was = 0, is = 0;
        while (end < r->n_actions && r->actions[end].step == r->actions[first].step)
            end++;
        bool is_rolling = r->actions[first].how.concurrent > 0;
        if (is_rolling)
            was = predict_step_duration_ms(e->model, &r->actions[first], end - first);
        for (struct planner_action *a = &r->actions[first]; a < &r->actions[end]; a++) {
            if (!is_move(a))
                continue;
            was = MAX(was, a->estimate.ms);
            hook_migration(&e->hooks, a);
            bool needs_one_connection = rekey_needs_one_connection(&a->how);
            predict_again(e->model, &r->actions[first], end - first, a);
            a->has_replaced_settings = needs_one_connection && a->how.parallel > 1;
            if (deadline > 0 && sat_add(begins, a->estimate.ms) > deadline) {
                refuse_late(e, a);
                late++;
            } else {
                is = MAX(is, a->estimate.ms);
            }
        }
        if (is_rolling)
            is = predict_step_duration_ms(e->model, &r->actions[first], end - first);
        begins = sat_add(begins, is);
        r->makespan_ms = sat_add(r->makespan_ms, is - was);
    }
    return late;
}

/* Ask permit about each move: what it denies is refused, what it lets wait is kept for the answer.
 */
static int ask_permit(struct evaluation *e)
{
    const struct planner_result *r = e->result;
    int denied = 0;
    json_array_clear(e->approvals);
    for (int i = 0, number = 0; i < r->n_actions; i++) {
        const struct planner_action *x = &r->actions[i];
        struct permit permit;
        number = i > 0 && x->step == r->actions[i - 1].step ? number + 1 : 1;
        if (!is_move(x))
            continue;
        hook_permit(&e->hooks, x, &permit);
        if (permit.answer == PERMIT_DENY) {
            struct pair p = {.vm = x->vm, .host = x->to, .verdict = permit.denied};
            evaluation_refuse(e, &p);
            denied++;
        } else if (permit.answer == PERMIT_WAIT) {
            char id[32];
            snprintf(id, sizeof id, "s%d-%d", x->step + 1, number); /* as plan_body_new() counts */
            json_array_append_new(e->approvals,
                                  json_pack("{s:s, s:s, s:I, s:s}", "action", id, "approvers",
                                            permit.approvers, "timeout_ms",
                                            (json_int_t)permit.timeout_s * 1000, "reason",
                                            permit.reason));
        }
    }
    return denied;
}

int evaluation_fail_if_spent(const struct evaluation *e, struct err *err)
{
    if (!sandbox_is_spent(e->sandbox))
        return 0;
    const struct err *why = &e->policy.spent;
    if (why->code != ERR_OK)
        return err_set(err, why->code, "%s", why->msg);
    return err_set(err, ERR_POLICY, "%s: over the time limit of %lld ms", e->req->policy_name,
                   (long long)e->req->limits.lua_ms);
}

static int run_search(struct evaluation *e, const struct planner_problem *p, struct err *err)
{
    struct planner_result *r = NULL;
    int rc = shared_search(e->shared, p, evaluation_shared_terms(e), &r, err);
    evaluation_show(e, NULL);
    if (rc < 0)
        return rc;
    planner_result_free(e->result);
    e->result = r;
    if (p->mode == e->objective.goal) {
        e->saved = r->saved;
        e->spent = r->spent;
        e->limited = r->limited && p->max_moves_code == FIT_MOVES_PER_HOUR;
    }
    return evaluation_fail_if_spent(e, err);
}

/* 1: the policy accepts the result as it stands, in each of its states. */
static int accepts_states(struct evaluation *e, struct err *err)
{
    int refused =
        e->policy.has[HOOK_FILTER] || e->guards != NULL ? evaluation_ask_states(e, err) : 0;
    if (refused == 0 && e->policy.has[HOOK_MIGRATION])
        refused = ask_migration(e);
    if (refused == 0)
        refused = ask_permit(e);
    return refused < 0 ? refused : refused == 0;
}

/* Copies a new search's refusals into the kept plan, for the VMs that the plan does not move. */
static void take_refusals(const struct model *m, struct planner_result *kept,
                          struct planner_result *found)
{
    _cleanup_(freep) bool *moves = xcalloc((size_t)m->n_vms, sizeof *moves);
    for (int i = 0; i < kept->n_actions; i++)
        if (is_move(&kept->actions[i]))
            moves[kept->actions[i].vm] = true;
    free(kept->refusals);
    kept->refusals = TAKE_PTR(found->refusals);
    kept->n_refusals = 0;
    for (int i = 0; i < found->n_refusals; i++)
        if (kept->refusals[i].vm == MODEL_NONE || !moves[kept->refusals[i].vm])
            kept->refusals[kept->n_refusals++] = kept->refusals[i];
}

/* Instead of what the search found, what waits already, where it is as good and still allowed.
 * Returns 1 if the waiting plan is kept. */
static int keep_waiting(struct evaluation *e, struct err *err)
{
    _cleanup_(freep) struct planner_move *moves = NULL;
    struct planner_result *found = e->result, *old = NULL;
    struct planner_problem p;
    int n = found->n_actions > 0 ? waiting_moves(e, &moves) : 0;
    if (n == 0 || n > e->allowance.left || e->none_moves)
        return 0;
    evaluation_problem(e, &p);
    p.mode = PLANNER_MOVES;
    p.should = PLANNER_SHOULD_AUTO;
    p.moves = moves;
    p.n_moves = n;
    struct shared_terms terms = evaluation_shared_terms(e);
    terms.authority = SHARED_OBEY; /* only a new search can show that an override is needed */
    int rc = shared_search(e->shared, &p, terms, &old, err);
    evaluation_show(e, NULL);
    if (rc < 0)
        return rc;
    bool is_as_fit = old->fitness <= FITNESS_TIGHT || old->fitness <= found->fitness;
    if (old->n_actions == n && is_as_fit && waiting_is_as_good(e, &p, old, found)) {
        e->result = old;
        old = found;
        rc = accepts_states(e, err);
        if (rc > 0)
            take_refusals(e->model, e->result, found);
        if (rc == 0) { /* not as it stands now: back to what was found */
            old = e->result;
            e->result = found;
            ask_permit(e);
        }
    }
    planner_result_free(old);
    return rc;
}

/* A plan can wait for days, and annealing is expensive. The full search therefore runs only if a
 * short search beats the waiting plan. A policy that judges pairs always gets the full search,
 * because both searches would share its budget. Returns 1 if the waiting plan is kept. */
static int recheck_waiting(struct evaluation *e, struct planner_problem p, struct err *err)
{
    _cleanup_(freep) struct planner_move *moves = NULL;
    bool anneals = p.mode == PLANNER_BALANCE && (p.cpu_cost != NULL || p.memory_cost != NULL);
    if (!anneals || p.judge != NULL || e->objective.effort > 0 || e->none_moves)
        return 0;
    p.effort = (int64_t)RECHECK_EFFORT_PER_MOVE * waiting_moves(e, &moves);
    if (p.effort == 0)
        return 0;
    int rc = run_search(e, &p, err);
    return rc < 0 || !evaluation_is_worth(e) ? rc : keep_waiting(e, err);
}

/* The result's moves that the policy does not refuse. Packing has no use for a host that is emptied
 * in part: none of its VMs leaves. Returns how many. */
static int moves_left(const struct evaluation *e, struct planner_move *ret)
{
    const struct planner_result *r = e->result;
    const struct planner_action *end = r->actions + r->n_actions;
    _cleanup_(freep) bool *kept = xcalloc((size_t)e->model->n_hosts, sizeof *kept);
    int n = 0;
    for (const struct planner_action *a = r->actions; a < end; a++)
        if (is_move(a) && evaluation_refused(e, a->vm, a->to) != NULL)
            kept[a->from] = e->objective.goal == PLANNER_CONSOLIDATE;
    for (const struct planner_action *a = r->actions; a < end; a++)
        if (is_move(a) && !kept[a->from] && evaluation_refused(e, a->vm, a->to) == NULL)
            ret[n++] = (struct planner_move){a->vm, a->to};
    return n;
}

int evaluation_search_once(struct evaluation *e, const struct planner_problem *p, struct err *err)
{
    int rc = run_search(e, p, err);
    if (rc == 0)
        rc = accepts_states(e, err);
    return rc >= 0 && evaluation_fail_if_spent(e, err) < 0 ? -(int)err->code : rc;
}

/* The rounds are over: what is left of the plan without the moves that the policy refuses. Fewer
 * moves mean fuller sources only, so that this comes to an end; it gives up all the same. */
static int prune(struct evaluation *e, struct err *err)
{
    for (int round = 0; round < ROUNDS_MAX; round++) {
        const struct planner_result *r = e->result;
        _cleanup_(freep) struct planner_move *moves = xcalloc((size_t)r->n_actions, sizeof *moves);
        struct planner_problem p;
        evaluation_problem(e, &p);
        p.mode = PLANNER_MOVES;
        p.packed = e->objective.goal == PLANNER_CONSOLIDATE;
        p.moves = moves;
        p.n_moves = moves_left(e, moves);
        int rc = evaluation_search_once(e, &p, err);
        if (rc != 0)
            return MIN(rc, 0);
    }
    return evaluation_propose_nothing(
        e, "the policy's filter rejects each move once the plan's earlier moves are applied", err);
}

int evaluation_search(struct evaluation *e, struct err *err)
{
    struct planner_problem p;
    size_t refused = e->n_refused;
    evaluation_problem(e, &p);
    int rc = recheck_waiting(e, p, err);
    if (rc == 0) {
        for (int round = 0; round < ROUNDS_MAX && rc == 0; round++)
            rc = evaluation_search_once(e, &p, err);
        if (rc >= 0)
            rc = rc > 0 ? keep_waiting(e, err) : prune(e, err);
    }
    rc = MIN(rc, 0);
    if (rc >= 0 && e->lua_ran_late)
        e->result->stopped_by = "clock";
    else if (rc >= 0 && e->policy.pairs_not_asked > 0 &&
             strcmp(e->result->stopped_by, "clock") != 0)
        e->result->stopped_by = "pairs";
    if (rc < 0 ||
        (e->n_refused == refused && !e->depends_on_state && e->policy.pairs_not_asked == 0))
        return rc;
    /* What was refused beside some moves may do beside others. */
    e->result->proven = e->result->cheapest = false;
    return rc;
}
