#include "planner/worker/evaluate/wishes.h"

#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/guard.h"
#include "planner/worker/evaluate/need.h"
#include "planner/worker/evaluate/power_wishes.h"
#include "planner/worker/evaluate/unmet.h"
#include "planner/worker/evaluate/vm_power.h"
#include "planner/worker/shared/points.h"
#include "planner/worker/shared/shared.h"
#include "proto/base/texts.h"

static void drop_wish(struct wishes *w, int vm)
{
    if (w->of[vm] == NULL)
        return;
    free(w->of[vm]->hosts);
    free(TAKE_PTR(w->of[vm]));
    w->n_wishes--;
}

void wishes_free(struct wishes *w)
{
    if (w == NULL)
        return;
    for (int v = 0; v < w->e->model->n_vms; v++) {
        drop_wish(w, v);
        free(w->vm_power_why[v]);
    }
    free(w->vm_power_why);
    json_decref(w->next_stops);
    json_decref(w->next_starts);
    search_state_freep(&w->solve.s);
    lower_freep(&w->solve.l);
    destinations_free(w->destinations);
    for (int h = 0; h < w->e->model->n_hosts; h++)
        free(w->power_why[h]);
    free(w->power_why);
    free(w->waiting);
    free(w->of);
    free(w);
}

/* ---- choosing a destination ---- */

static void prepare_solve(struct wishes *w)
{
    if (w->solve.l != NULL)
        return;
    evaluation_problem(w->e, &w->problem);
    w->problem.judge = NULL;
    w->problem.candidate = NULL;
    w->destinations = destinations_new(&w->problem);
    w->solve.p = &w->problem;
    w->solve.l = lower_new(&w->problem, NULL);
    w->solve.s = search_state_new(&w->solve.l->in);
    w->n_waiting = waiting_moves(w->e, &w->waiting);
}

/* Lists the hosts that capacity and rules allow, the cheapest first. The destination in a waiting
 * plan comes before all others, so that the plan does not change with every measurement. */
static int list_hosts(struct wishes *w, int moving, const bool *hosts, struct host_value *ret)
{
    const struct planner_move *waiting = FIND_BY_VALUE(w->waiting, w->n_waiting, vm, moving);
    int n = 0;
    for (int h = 0; h < w->e->model->n_hosts; h++) {
        if ((hosts != NULL && !hosts[h]) || w->solve.l->in.closed[h])
            continue;
        int64_t cost = solve_block_delta(&w->solve, moving, h);
        if (cost == STATE_INFEASIBLE)
            continue;
        /* In a large cluster, one move hardly changes the cost. The emptier host wins a tie. */
        int64_t fill = state_use(w->solve.s, h)[LOWER_MEMORY] * 1000 /
                       MAX(inst_capacity(&w->solve.l->in, h)[LOWER_MEMORY], (int64_t)1);
        ret[n++] = (struct host_value){h, waiting != NULL && waiting->to == h
                                              ? INT64_MIN
                                              : sat_add(sat_mul(cost, 1000), fill)};
    }
    qsort(ret, (size_t)n, sizeof *ret, solve_compare_hosts_by_value);
    return n;
}

/* The VMs of a must affinity rule move together, so their preferences add up. */
static milli block_preference(struct wishes *w, int vm, int host)
{
    int n;
    const int *vms = solve_block(w->solve.l, vm, &n);
    milli sum = 0;
    for (int i = 0; i < n; i++) {
        milli points = shared_preference(w->e->shared, NULL, vms[i], host);
        if (points == QUANTITY_UNKNOWN)
            return QUANTITY_UNKNOWN;
        sum = sat_add(sum, points);
    }
    return sum;
}

static bool policies_refuse(struct wishes *w, int vm, int host, struct planner_verdict *ret)
{
    struct shared *s = w->e->shared;
    struct shared_objections objections;
    int n;
    const int *vms = solve_block(w->solve.l, vm, &n);
    ret->reject = false;
    for (int i = 0; i < n && !ret->reject; i++) {
        if (shared_objects(s, vms[i], host, &objections))
            *ret = objections.first;
        else if (!guards_refuse(w->e->guards, API_SNAPSHOT, vms[i], host, ret) && i + 1 < n)
            shared_place(s, vms[i], host);
    }
    for (int i = 0; i + 1 < n; i++)
        shared_place(s, vms[i], w->solve.s->at[vms[i]]);
    return ret->reject;
}

#define UNFIT INT64_MAX

/* Returns the cost of the block's arrival for the host's fitness, or UNFIT if the host would be
 * worse than `level`. ret may be NULL. */
static int64_t block_harm(struct wishes *w, int vm, int host, enum fitness_level level,
                          struct planner_verdict *ret)
{
    int n, moved = 0, from = w->solve.s->at[vm];
    const int *vms = solve_block(w->solve.l, vm, &n);
    int64_t cost = 0;
    for (; moved < n && !destinations_refuse(w->destinations, vms[moved], host, level, ret);
         moved++) {
        cost += destinations_arrival_cost(w->destinations, vms[moved], host);
        destinations_move(w->destinations, vms[moved], from, host);
    }
    for (int i = 0; i < moved; i++)
        destinations_move(w->destinations, vms[i], host, from);
    return moved == n ? cost : UNFIT;
}

/* Returns the most points that a host can get for the wish, or INT64_MAX if that is not known. */
static milli highest_points(const struct wishes *w, int vm, const struct wish *wish)
{
    const struct shared *s = w->e->shared;
    int n_vms;
    solve_block(w->solve.l, vm, &n_vms);
    if (wish->strength != WISH_PREFER || n_vms > 1)
        return INT64_MAX;
    for (const struct shared_policy *p = s->policies; p != NULL; p = p->next)
        if (p != s->own && p->policy.has[HOOK_PREFER])
            return INT64_MAX;
    return w->best_own_points;
}

/* Returns the least harmful host. Points decide between hosts that are equal in that. */
static int choose_host(struct wishes *w, int vm, const bool *hosts, const struct wish *wish)
{
    _cleanup_(freep) struct host_value *list = xcalloc((size_t)w->e->model->n_hosts, sizeof *list);
    int n = list_hosts(w, vm, hosts, list), best = MODEL_NONE;
    milli needed = QUANTITY_UNKNOWN, most_points = QUANTITY_UNKNOWN; /* lower than any preference */
    int64_t least_harm = UNFIT;
    if (wish->strength == WISH_PREFER) {
        needed = block_preference(w, vm, w->solve.s->at[vm]);
        if (needed == QUANTITY_UNKNOWN)
            return MODEL_NONE;
        needed += SHARED_POINT;
    }
    for (int i = 0; i < n; i++) {
        struct planner_verdict verdict;
        int host = list[i].host;
        int64_t harm = block_harm(w, vm, host, destinations_worst_level(wish->need), NULL);
        if (harm == UNFIT || harm > least_harm)
            continue;
        milli points = block_preference(w, vm, host);
        bool is_better = harm < least_harm || points > most_points;
        if (points < needed || !is_better || policies_refuse(w, vm, host, &verdict))
            continue;
        best = host;
        least_harm = harm;
        most_points = points;
        if (harm == 0 && points >= highest_points(w, vm, wish))
            break;
    }
    return best;
}

static enum planner_need need_of_wish(struct wishes *w, int vm, enum wish_strength strength)
{
    if (strength == WISH_PREFER)
        return NEED_OPTIONAL;
    if (strength == WISH_TRY) /* only allow and limits make such wishes */
        return NEED_NECESSARY;
    return evaluation_need_of_move(w->e, w->destinations, vm);
}

/* ---- collecting ---- */

static void record_wish(struct wishes *w, int vm, struct wish wish, const bool *hosts,
                        const char *why)
{
    struct evaluation *e = w->e;
    drop_wish(w, vm);
    if (hosts != NULL)
        wish.hosts = xmemdup(hosts, (size_t)e->model->n_hosts * sizeof *hosts);
    sandbox_text(wish.why, sizeof wish.why, "%s", why);
    w->of[vm] = xmemdup(&wish, sizeof wish);
    w->n_wishes++;
    w->need = MAX(w->need, wish.need);
    if (wish.to == MODEL_NONE)
        return;
    w->n_moves++;
    destinations_move(w->destinations, vm, e->model->vms[vm].host, wish.to);
    shared_place(e->shared, vm, wish.to);
    evaluation_place(e, vm, wish.to);
}

static void name_opponent(struct wishes *w, struct pair *pair)
{
    milli loss;
    const char *policy = points_find_opponent(w->e->shared, pair->vm, pair->host, &loss);
    verdict_refuse(&pair->verdict, FIT_POLICY,
                   "other preferences or rules keep the VM on its host");
    if (policy != NULL)
        sandbox_text(pair->verdict.message, sizeof pair->verdict.message,
                     "policy %s prefers the present host by %.12g points", policy,
                     (double)loss / 1000);
}

/* A mere preference wakes no host, so the planner is not asked, and cannot explain the obstacle. */
static void explain_preference(struct wishes *w, int vm, const bool *hosts)
{
    const struct model *m = w->e->model;
    struct pair pair = {.vm = vm};
    struct fit_refusal why;
    while (!hosts[pair.host])
        pair.host++;
    struct shared_objections objections;
    shared_objects(w->e->shared, vm, pair.host, &objections);
    if (objections.is_own)
        pair.verdict = objections.first;
    else if (lower_explain(w->solve.l, w->solve.s, vm, pair.host, NULL, &why) != FIT_OK)
        verdict_refuse(&pair.verdict, why.code, why.message);
    else if (!policies_refuse(w, vm, pair.host, &pair.verdict) &&
             block_harm(w, vm, pair.host, FITNESS_FIT, &pair.verdict) != UNFIT)
        name_opponent(w, &pair);
    evaluation_refuse(w->e, &pair);
    sandbox_text(w->remark, sizeof w->remark, "%s cannot move to its preferred host %s: %s",
                 vm_label(&m->vms[vm]), m->hosts[pair.host].name, pair.verdict.message);
    if (!objections.is_own) /* the policy's own allow and limits are meant to win */
        unmet_add(w->e, m->vms[vm].id, "%s", w->remark);
}

int wishes_add(struct wishes *w, int vm, const bool *hosts, enum wish_strength strength,
               const char *why)
{
    const struct model_vm *v = &w->e->model->vms[vm];
    if (w->n_moves >= WISHES_MOVES_MAX || v->host == MODEL_NONE || !vm_takes_resources(v) ||
        (w->of[vm] != NULL && w->of[vm]->to != MODEL_NONE))
        return MODEL_NONE;
    prepare_solve(w);
    struct wish wish = {.strength = strength, .need = need_of_wish(w, vm, strength)};
    wish.to = choose_host(w, vm, hosts, &wish);
    if (wish.to != MODEL_NONE) {
        wish.is_provisional = block_harm(w, vm, wish.to, FITNESS_TIGHT, NULL) == UNFIT;
        solve_move_block(&w->solve, vm, wish.to);
    } else if (strength == WISH_TRY || w->of[vm] != NULL || w->n_stuck++ >= WISHES_STUCK_MAX) {
        return MODEL_NONE;
    } else if (strength == WISH_PREFER) {
        explain_preference(w, vm, hosts);
        return MODEL_NONE;
    }
    int n;
    const int *vms = solve_block(w->solve.l, vm, &n);
    for (int i = 0; i < n; i++)
        record_wish(w, vms[i], wish, hosts, why);
    return wish.to;
}

/* c:move(). The VM's present host is never a destination, unless it is the only host given. */
static int on_move(void *ctx, const struct api_move *move)
{
    struct wishes *w = ctx;
    struct evaluation *e = w->e;
    const struct model_vm *vm = &e->model->vms[move->vm];
    int at = e->shared->at[move->vm], n_others = 0;
    for (int h = 0; h < e->model->n_hosts; h++)
        n_others += move->hosts[h] && h != at;
    if (at == MODEL_NONE || !policy_in_scope(&e->policy, vm) || (n_others == 0 && move->hosts[at]))
        return MODEL_NONE;
    if (n_others == 0) {
        struct pair pair = {.vm = move->vm, .host = at};
        if (move->unknown_host[0] != '\0')
            sandbox_text(w->remark, sizeof w->remark,
                         "%s cannot move, because there is no host named \"%s\"", vm_label(vm),
                         move->unknown_host);
        else
            sandbox_text(w->remark, sizeof w->remark,
                         "%s cannot move, because c:move got an empty list of hosts", vm_label(vm));
        unmet_add(e, vm->id, "%s", w->remark);
        verdict_refuse(&pair.verdict, FIT_NO_HOST, w->remark);
        if (w->n_stuck++ < WISHES_STUCK_MAX)
            evaluation_refuse(e, &pair);
        return MODEL_NONE;
    }
    power_wishes_spare_hosts(w, at, move->hosts);
    /* Choosing a host is not the policy's work. The exclusion is bounded, so a loop still ends. */
    int64_t before = sandbox_get_cpu_time_ns(e->sandbox);
    int host = wishes_add(w, move->vm, move->hosts, WISH_MUST,
                          move->why[0] != '\0' ? move->why : "the policy requests the move");
    if (w->n_requests++ < e->model->n_vms)
        sandbox_exclude_cpu_time_from_limit(e->sandbox, before);
    return host;
}

static void describe_wishes(struct wishes *w)
{
    struct evaluation *e = w->e;
    int first = MODEL_NONE;
    for (int v = e->model->n_vms - 1; v >= 0; v--)
        if (w->of[v] != NULL && (w->of[v]->to != MODEL_NONE || w->n_moves == 0))
            first = v;
    bool is_cut_off = w->n_stuck >= WISHES_STUCK_MAX || w->n_moves >= WISHES_MOVES_MAX;
    e->triggered = first != MODEL_NONE || power_wishes_reason(w) != NULL;
    if (!e->triggered)
        sandbox_text(e->reason, sizeof e->reason, "%s",
                     w->remark[0] != '\0' ? w->remark : "no VM needs to move");
    else if (first == MODEL_NONE)
        sandbox_text(e->reason, sizeof e->reason, "%s", power_wishes_reason(w));
    else if (w->n_wishes == 1)
        sandbox_text(e->reason, sizeof e->reason, "%s", w->of[first]->why);
    else
        sandbox_text(e->reason, sizeof e->reason, "%s%d VMs should move, such as %s: %s",
                     is_cut_off ? "at least " : "", w->n_wishes, vm_label(&e->model->vms[first]),
                     w->of[first]->why);
}

/* Shutdowns and starts go before the other wishes. */
static void describe_vm_power(struct wishes *w)
{
    struct evaluation *e = w->e;
    const char *first = NULL;
    int n = 0;
    for (int v = e->model->n_vms - 1; v >= 0; v--)
        if (w->vm_power_why[v] != NULL) {
            first = w->vm_power_why[v];
            n++;
        }
    if (n == 0)
        return;
    e->triggered = true;
    if (n == 1)
        sandbox_text(e->reason, sizeof e->reason, "%s", first);
    else
        sandbox_text(e->reason, sizeof e->reason, "%s (and %d more)", first, n - 1);
}

static void select_sources(struct wishes *w)
{
    struct evaluation *e = w->e;
    for (int v = 0; v < e->model->n_vms; v++) {
        e->candidate[v] = w->of[v] != NULL;
        if (e->candidate[v])
            e->is_source[e->model->vms[v].host] = true;
    }
    for (int h = 0; h < e->model->n_hosts; h++)
        if (e->is_source[h])
            e->sources[e->n_sources++] = h;
}

int wishes_collect(struct evaluation *e, struct err *err)
{
    struct wishes *w = e->wishes = xcalloc(1, sizeof *w);
    w->e = e;
    w->of = xcalloc((size_t)e->model->n_vms + 1, sizeof(struct wish *));
    w->power_why = xcalloc((size_t)e->model->n_hosts + 1, sizeof(char *));
    w->vm_power_why = xcalloc((size_t)e->model->n_vms + 1, sizeof(char *));
    evaluation_allocate_sources(e);
    memset(e->candidate, true, (size_t)e->model->n_vms * sizeof *e->candidate);
    int rc = hook_objective(&e->hooks, &e->objective, err); /* only sets the defaults */
    e->objective.exchange = true;
    e->objective.copy_storage = e->policy.copies_storage;
    e->allowance.left = INT64_MAX;
    guards_load(e);

    const struct shared_policy *own = e->shared->own;
    if (own != NULL && own->failure.code != ERR_OK)
        return err_set(err, ERR_POLICY, "%s", own->failure.msg);
    if (!hooks_are_scheduled(&e->hooks)) {
        sandbox_text(w->remark, sizeof w->remark, "the policy is outside its schedule");
    } else if (rc == 0) {
        evaluation_show(e, e->shared->at);
        const struct api_mover mover = {on_move, power_wishes_add, vm_power_add_wish,
                                        vm_power_announce, w};
        rc = hook_plan(&e->hooks, &mover, err);
    }
    if (rc == 0) {
        power_wishes_exchange_voter(w);
        vm_power_regain_room(w);
    }
    if (rc == 0 && own != NULL)
        wishes_add_repairs(w);
    if (rc == 0 && own != NULL && sandbox_is_spent(own->sandbox))
        rc = err_set(err, ERR_POLICY, "%s", own->policy.spent.msg);
    evaluation_show(e, NULL);
    shared_show(e->shared, e->model, NULL);
    e->shared->n_questions = 0;
    select_sources(w);
    describe_wishes(w);
    describe_vm_power(w);
    return rc;
}

bool wishes_turn_to_moves(struct wishes *w)
{
    struct evaluation *e = w->e;
    if (w->n_wishes == 0 && power_wishes_reason(w) == NULL)
        return false;
    free(TAKE_PTR(e->objective.stop));
    free(TAKE_PTR(e->objective.start));
    planner_result_free(TAKE_PTR(e->result));
    describe_wishes(w);
    return true;
}

/* ---- planning ---- */

void wishes_judge(const struct wishes *w, int vm, int host, struct planner_verdict *ret)
{
    const struct wish *wish = w->of[vm];
    *ret = (struct planner_verdict){0};
    if (w->is_power_only || (wish == NULL && w->makes_room))
        return;
    if (wish == NULL || (wish->hosts != NULL && !wish->hosts[host]))
        verdict_refuse(ret, FIT_NOT_DESTINATION, "the policy does not offer this host to the VM");
    else if (wish->to == MODEL_NONE && wish->need < w->need) /* this search may overfill hosts */
        verdict_refuse(ret, FIT_NOT_DESTINATION, "the VM waits for moves that are more urgent");
    else if (wish->to != MODEL_NONE && wish->to != host && !wish->is_provisional)
        verdict_refuse(ret, FIT_NOT_DESTINATION, "another host suits the VM at least as well");
}

static int plan_moves(struct wishes *w, struct err *err)
{
    struct evaluation *e = w->e;
    bool has_other_choices = false;
    int rc = evaluation_plan(e, err);
    if (rc < 0 || e->none_moves || e->limited)
        return rc;
    /* A destination can fail a later check, such as N+1. The search may then choose another. */
    for (int v = 0; v < e->model->n_vms; v++) {
        struct wish *wish = w->of[v];
        if (wish == NULL || wish->to == MODEL_NONE || wish->strength == WISH_PREFER ||
            FIND_BY_VALUE(e->result->actions, e->result->n_actions, vm, v) != NULL)
            continue;
        wish->to = MODEL_NONE;
        has_other_choices = true;
    }
    return has_other_choices ? evaluation_plan(e, err) : 0;
}

/* If nothing else can move, other VMs make room for one that violates allow or limits. Without a
 * success, the first result stays, because its refusals name the obstacle. */
static int plan_with_room(struct wishes *w, struct err *err)
{
    struct evaluation *e = w->e;
    if (e->result->n_actions > 0 || e->none_moves || e->limited)
        return 0;
    if (wishes_find_stranded_vm(w) == MODEL_NONE)
        return 0;
    _cleanup_(planner_result_freep) struct planner_result *stuck = TAKE_PTR(e->result);
    w->makes_room = true;
    evaluation_let_vms_make_room(e);
    int rc = evaluation_plan(e, err);
    for (int i = 0; rc == 0 && i < e->result->n_actions; i++)
        if (is_move(&e->result->actions[i]) && w->of[e->result->actions[i].vm] != NULL)
            return 0;
    w->makes_room = false;
    planner_result_free(e->result);
    e->result = TAKE_PTR(stuck);
    return rc;
}

int wishes_plan(struct evaluation *e, struct err *err)
{
    struct wishes *w = e->wishes;
    if (w->n_wishes > 0 && !w->is_power_only) {
        if (plan_moves(w, err) < 0 || plan_with_room(w, err) < 0)
            return -(int)err->code;
    }
    if (e->result != NULL && w->is_out_of_time)
        e->result->stopped_by = "clock";
    return power_wishes_plan(w, err);
}

const char *wishes_explain_move(const struct wishes *w, int vm)
{
    if (w->is_power_only)
        return or_empty(w->power_why[w->e->model->vms[vm].host]);
    return w->of[vm] != NULL ? w->of[vm]->why : "it makes room for a VM that must move";
}
