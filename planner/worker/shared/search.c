#include "planner/worker/shared/search.h"

#include <stdio.h>

#include "planner/core/constraints/lower.h"
#include "planner/core/plan/applied.h"
#include "planner/core/planner.h"
#include "planner/core/power.h"
#include "planner/core/tiers.h"
#include "planner/worker/shared/groups.h"
#include "planner/worker/shared/scale.h"
#include "proto/base/texts.h"

/* The search caches answers and then orders the moves, so a move can turn out to be refused where
 * it stands in the plan. The search is repeated this often without such moves. */
#define SEARCHES_MAX 3
/* A VM that overrides a limit can displace another one, which then needs an override too. */
#define OVERRIDE_ROUNDS_MAX 3
/* Of a score, the planning policy's own `score` makes up this share, and so only breaks ties. */
#define OWN_SCORE_PERCENT 5
#define REFUSALS_NOTED 16

struct refused_pair {
    int vm, host;
    struct planner_verdict verdict;
};

struct vm_notes {
    struct scale *scale; /* made at its first use */
    bool may_override, has_ban;
    bool may_lose_points;
    milli least_loss; /* of the moves that its preference has prevented; 0: there was none */
};

struct search {
    struct shared *shared;
    const struct planner_problem *given;
    struct planner_problem problem; /* `given` with this file's judge */
    struct shared_terms terms;
    bool ranks, overrides;
    struct vm_notes *vms;
    const struct groups *groups; /* the VMs that move together in this search, or NULL */
    const int *at; /* the placement that the planner asks about; NULL: that of the model */
    bool is_shown;
    struct refused_pair *bans; /* moves that were refused in an earlier result */
    size_t n_bans, cap_bans;
    struct refused_pair noted[REFUSALS_NOTED]; /* the first refusal of each VM */
    int n_noted;
};

static void search_done(struct search *x)
{
    for (int v = 0; v < x->given->model->n_vms; v++)
        free(x->vms[v].scale);
    free(x->vms);
    free(x->bans);
    shared_show(x->shared, x->given->model, NULL);
}

/* ---- the judge ---- */

static bool leaves_urgent_host(const struct planner_problem *p, int vm)
{
    return p->urgent != NULL && p->urgent[p->model->vms[vm].host];
}

static bool may_pass(const struct search *x, int vm, const struct shared_objections *o)
{
    if (x->terms.authority == SHARED_ONLY_NAME)
        return true;
    if (o->is_own)
        return false;
    /* A plan that can never override must still relieve an urgent host if a policy is broken. */
    bool is_only_broken = o->refusals == 0 && x->shared->conf.why == WHY_POLICY &&
                          text_is(o->first.code, fit_code_name(FIT_POLICY_ERROR));
    return x->vms[vm].may_override || (is_only_broken && leaves_urgent_host(x->given, vm));
}

static milli preference(struct search *x, int vm, int host)
{
    return groups_preference(x->groups, x->shared, vm, host);
}

static bool is_less_preferred(struct search *x, int vm, int host, struct planner_verdict *ret)
{
    const struct model *m = x->given->model;
    int home = m->vms[vm].host;
    struct vm_notes *notes = &x->vms[vm];
    bool relieves = x->given->mode == PLANNER_RELIEVE;
    if (!x->shared->prefers || !(x->terms.is_optional || relieves))
        return false;
    bool must_leave = relieves || leaves_urgent_host(x->given, vm);
    if (must_leave && notes->may_lose_points)
        return false;
    milli here = preference(x, vm, home), there = preference(x, vm, host);
    bool is_known = here != QUANTITY_UNKNOWN && there != QUANTITY_UNKNOWN;
    if (is_known ? here - there < SHARED_POINT : !x->shared->is_exhausted)
        return false;
    if (notes->may_lose_points && shared_host_is_unfit(x->shared, vm, home))
        return false;
    milli loss = is_known ? here - there : SHARED_POINT;
    notes->least_loss = notes->least_loss > 0 ? MIN(notes->least_loss, loss) : loss;
    struct shared_policy *p = x->shared->policies;
    while (p->next != NULL &&
           shared_preference(x->shared, p, vm, home) <= shared_preference(x->shared, p, vm, host))
        p = p->next;
    *ret = (struct planner_verdict){.reject = true};
    snprintf(ret->code, sizeof ret->code, "%s",
             fit_code_name(is_known ? FIT_POLICY : FIT_NOT_ASKED));
    sandbox_text(ret->message, sizeof ret->message, "policy %s %s %s for %s", p->name,
                 is_known ? "prefers" : "may prefer", m->hosts[home].name, vm_label(&m->vms[vm]));
    return true;
}

static milli preference_score(struct search *x, int vm, int host)
{
    const struct model *m = x->given->model;
    struct scale **scale = &x->vms[vm].scale;
    if (*scale == NULL) {
        *scale = xcalloc(1, sizeof **scale);
        for (int h = 0; h < m->n_hosts; h += 1 + (m->n_hosts - 1) / SCALE_SAMPLES)
            if (m->hosts[h].state == HOST_UP && h != m->vms[vm].host)
                scale_add_sample(*scale, preference(x, vm, h));
    }
    return scale_score(*scale, preference(x, vm, host));
}

static bool is_banned(const struct search *x, int vm, int host, struct planner_verdict *ret)
{
    for (size_t i = 0; x->vms[vm].has_ban && i < x->n_bans; i++)
        if (x->bans[i].vm == vm && x->bans[i].host == host) {
            *ret = x->bans[i].verdict;
            return true;
        }
    return false;
}

static void note_refusal(struct search *x, int refused, int host, const struct planner_verdict *v)
{
    if (x->n_noted < REFUSALS_NOTED && FIND_BY_VALUE(x->noted, x->n_noted, vm, refused) == NULL)
        x->noted[x->n_noted++] = (struct refused_pair){refused, host, *v};
}

static void judge_state(void *ctx, const int *at)
{
    struct search *x = ctx;
    x->at = at;
    x->is_shown = false;
    if (x->given->judge_state != NULL)
        x->given->judge_state(x->given->judge_ctx, at);
}

static void judge(void *ctx, int vm, int host, struct planner_verdict *ret)
{
    struct search *x = ctx;
    struct shared_objections objections;
    *ret = (struct planner_verdict){0};
    if (x->given->judge != NULL)
        x->given->judge(x->given->judge_ctx, vm, host, ret);
    if (ret->reject)
        return;
    if (!x->is_shown)
        shared_show(x->shared, x->given->model, x->at);
    x->is_shown = true;
    if (shared_objects(x->shared, vm, host, &objections) && !may_pass(x, vm, &objections))
        *ret = objections.first;
    if (ret->reject || is_banned(x, vm, host, ret) || is_less_preferred(x, vm, host, ret)) {
        note_refusal(x, vm, host, ret);
        return;
    }
    if (x->ranks)
        ret->score = (ret->score * OWN_SCORE_PERCENT +
                      preference_score(x, vm, host) * (100 - OWN_SCORE_PERCENT)) /
                     100;
    /* Each overridden policy halves the score, which outweighs all preferences. */
    if (x->overrides)
        ret->score = (SCALE_SCORE_MAX + ret->score) >>
                     MIN(1 + objections.refusals + objections.failures, 16);
}

/* ---- checking a result ---- */

static bool moves_vm(const struct planner_action *a)
{
    return a->type == PLAN_MIGRATE || a->type == PLAN_START;
}

/* Asks about each move after the moves before it. Bans the refused moves, names the overrides, and
 * lists the final host of each VM whose moves pass. Returns true if all moves pass. */
static bool check_result(struct search *x, struct planner_result *r, struct planner_move *passed,
                         int *ret_n_passed)
{
    struct shared *s = x->shared;
    size_t n_bans = x->n_bans;
    *ret_n_passed = 0;
    shared_show(s, x->given->model, NULL);
    s->n_questions = 0; /* the search may have used up the budget */
    for (int i = 0; i < r->n_actions; i++) {
        struct planner_action *a = &r->actions[i];
        struct shared_objections objections;
        if (!moves_vm(a))
            continue;
        if (shared_objects(s, a->vm, a->to, &objections) && !may_pass(x, a->vm, &objections)) {
            ARRAY_APPEND(x->bans, x->n_bans, x->cap_bans,
                         (struct refused_pair){a->vm, a->to, objections.first});
            x->vms[a->vm].has_ban = true;
            note_refusal(x, a->vm, a->to, &objections.first);
            continue;
        }
        shared_describe_objections(s, a->vm, a->to, a->overrides);
        shared_place(s, a->vm, a->to);
        struct planner_move *earlier = FIND_BY_VALUE(passed, *ret_n_passed, vm, a->vm);
        if (earlier != NULL)
            earlier->to = a->to;
        else if (!a->parking)
            passed[(*ret_n_passed)++] = (struct planner_move){a->vm, a->to};
    }
    return x->n_bans == n_bans;
}

/* Consolidation has no use for a host that is emptied only in part. Returns the new number. */
static int drop_futile_moves(const struct search *x, size_t first_ban, struct planner_move *moves,
                             int n)
{
    const struct model *m = x->given->model;
    _cleanup_(freep) bool *stays_in_use = xcalloc((size_t)m->n_hosts, sizeof *stays_in_use);
    int kept = 0;
    for (size_t i = first_ban; i < x->n_bans; i++)
        stays_in_use[m->vms[x->bans[i].vm].host] = true;
    for (int i = 0; i < n; i++)
        if (!stays_in_use[m->vms[moves[i].vm].host])
            moves[kept++] = moves[i];
    return kept;
}

/* Searches until a result passes the check. In the end, only the moves that have passed are planned
 * again. Each such round bans another move, so the loop ends. */
static int find_checked_result(struct search *x, struct planner_result **ret, struct err *err)
{
    struct planner_problem p = x->problem;
    _cleanup_(freep) struct planner_move *passed =
        xcalloc((size_t)p.model->n_vms + 1, sizeof *passed);
    x->n_bans = 0;
    for (int round = 1;; round++) {
        _cleanup_(planner_result_freep) struct planner_result *r = NULL;
        size_t first_ban = x->n_bans;
        int n_passed;
        judge_state(x, NULL);
        x->shared->n_questions = 0;
        if (planner_run(&p, &r, err) < 0)
            return -(int)err->code;
        if (check_result(x, r, passed, &n_passed)) {
            *ret = TAKE_PTR(r);
            return 0;
        }
        if (round < SEARCHES_MAX || p.mode == PLANNER_RESTART)
            continue;
        p.packed = p.packed || p.mode == PLANNER_CONSOLIDATE;
        p.mode = PLANNER_MOVES;
        p.moves = passed;
        p.n_moves = p.packed ? drop_futile_moves(x, first_ban, passed, n_passed) : n_passed;
    }
}

/* ---- the last resort ---- */

static int64_t missing_relief(const struct planner_problem *p, const struct planner_result *r,
                              int host)
{
    if (p->host_relief == NULL || p->host_relief[host] <= 0)
        return 0;
    return MAX(p->host_relief[host] - (r->before[host].load - r->after[host].load), (int64_t)0);
}

/* Returns how much of the goal the result misses. Only comparisons are meaningful. */
static int64_t unmet_goal(const struct planner_problem *p, const struct planner_result *r)
{
    struct planner_problem as_drain = *p;
    int64_t unmet = 0;
    switch (p->mode) {
    case PLANNER_DRAIN:
        return tiers_unmet(p, r);
    case PLANNER_RESTART:
        as_drain.mode = PLANNER_DRAIN;
        return tiers_unmet(&as_drain, r) - r->n_actions;
    case PLANNER_RELIEVE:
        for (int i = 0; i < p->n_sources; i++)
            unmet += missing_relief(p, r, p->sources[i]);
        return unmet;
    case PLANNER_ENFORCE:
        return r->violations_after;
    case PLANNER_MOVES:
        return MAX(p->n_moves - r->n_actions, 0);
    case PLANNER_BALANCE:
    case PLANNER_CONSOLIDATE:
    case PLANNER_SECURE:
        break;
    }
    return 0;
}

/* Returns true if moving the VM would serve the part of the goal that the result misses. */
static bool is_left_behind(const struct planner_problem *p, const struct planner_result *r,
                           int left)
{
    const struct model *m = p->model;
    int host = m->vms[left].host;
    if (host == MODEL_NONE || (p->urgent != NULL && !p->urgent[host]) ||
        FIND_BY_VALUE(r->actions, r->n_actions, vm, left) != NULL)
        return false;
    if (p->mode == PLANNER_MOVES)
        return FIND_BY_VALUE(p->moves, p->n_moves, vm, left) != NULL;
    if (p->mode == PLANNER_RELIEVE)
        return missing_relief(p, r, host) > 0;
    if (p->mode != PLANNER_ENFORCE)
        return ARRAY_CONTAINS(p->sources, p->n_sources, host);
    for (int i = 0; i < m->n_rules; i++)
        if (m->rules[i].must && ARRAY_CONTAINS(m->rules[i].vms, m->rules[i].n_vms, left))
            return true;
    return false;
}

static bool permit_overrides(struct search *x, const struct planner_result *r)
{
    bool any = false;
    for (int v = 0; v < x->given->model->n_vms; v++)
        if (!x->vms[v].may_override && is_left_behind(x->given, r, v))
            x->vms[v].may_override = any = true;
    return any;
}

static void enable_scores(struct search *x)
{
    x->problem.judge_only_filters = false;
    if (lower_weights(x->given).score == 0)
        x->problem.weights.score = lower_default_weights(x->given->mode).score;
}

/* Appends the result's migrations to p->moves, which is `moves`, and records them in at and order.
 */
static void append_moves(const struct planner_result *r, struct planner_problem *p,
                         struct planner_move *moves, int *at, int64_t *order)
{
    for (int i = 0; i < r->n_actions; i++) {
        const struct planner_action *a = &r->actions[i];
        if (a->type != PLAN_MIGRATE || a->parking || at[a->vm] != MODEL_NONE)
            continue;
        at[a->vm] = a->to;
        order[a->vm] = p->n_moves;
        moves[p->n_moves++] = (struct planner_move){a->vm, a->to};
    }
}

/* The planner lists the actions of one step by VM, but they are checked in the listed order. */
static int by_step_and_order(const void *a, const void *b, void *vm_order)
{
    const struct planner_action *x = a, *y = b;
    const int64_t *order = vm_order;
    if (x->step != y->step)
        return x->step - y->step;
    if (x->vm == MODEL_NONE || y->vm == MODEL_NONE)
        return x->vm != y->vm ? x->vm - y->vm : x->to - y->to;
    return (int)(order[x->vm] - order[y->vm]);
}

static void copy_reasons(struct planner_result *to, const struct planner_result *from)
{
    for (int i = 0; i < from->n_actions; i++) {
        struct planner_action *a =
            FIND_BY_VALUE(to->actions, to->n_actions, vm, from->actions[i].vm);
        if (a != NULL && a->type == PLAN_MIGRATE)
            memcpy(a->reason, from->actions[i].reason, sizeof a->reason);
    }
}

/* A VM that is allowed only near another one has no host until that VM has moved. Replaces *best
 * if the drain is complete once such VMs follow the others. */
static int try_followers(struct search *x, struct planner_result **best, struct err *err)
{
    const struct model *m = x->given->model;
    _cleanup_(planner_result_freep) struct planner_result *rest = NULL, *whole = NULL;
    _cleanup_(freep) struct planner_move *moves = xcalloc((size_t)m->n_vms, sizeof *moves);
    _cleanup_(freep) int64_t *order = xcalloc((size_t)m->n_vms, sizeof *order);
    _cleanup_(freep) int *at = xcalloc((size_t)m->n_vms, sizeof *at);
    struct planner_problem later = *x->given, both = *x->given;
    for (int v = 0; v < m->n_vms; v++)
        at[v] = MODEL_NONE;
    both.mode = PLANNER_MOVES;
    both.moves = moves;
    both.n_moves = 0;
    both.vm_order = order;
    append_moves(*best, &both, moves, at, order);

    _cleanup_(model_freep) struct model *after = applied_new(m, at);
    later.model = after;
    if (shared_search(x->shared, &later, (struct shared_terms){.authority = SHARED_OBEY}, &rest,
                      err) < 0)
        return -(int)err->code;
    if (rest->n_actions == 0 || unmet_goal(&later, rest) > 0)
        return 0;
    append_moves(rest, &both, moves, at, order);
    /* The planner would judge each of these moves alone, so the hooks are only asked afterwards. */
    judge_state(x, NULL);
    if (planner_run(&both, &whole, err) < 0)
        return -(int)err->code;
    if (unmet_goal(x->given, whole) > 0)
        return 0;
    qsort_r(whole->actions, (size_t)whole->n_actions, sizeof *whole->actions, by_step_and_order,
            order);
    if (!check_result(x, whole, moves, &both.n_moves))
        return 0;
    copy_reasons(whole, *best);
    copy_reasons(whole, rest);
    whole->proven = whole->cheapest = false;
    planner_result_free(*best);
    *best = TAKE_PTR(whole);
    return 0;
}

/* Replaces *best if overrides achieve more of the goal. */
static int try_overrides(struct search *x, struct planner_result **best, struct err *err)
{
    /* A plan that was cut short has a successor, which may need no override. */
    bool continues = (*best)->n_actions > 0 && ((*best)->limited || x->shared->is_exhausted);
    if (continues || unmet_goal(x->given, *best) == 0)
        return 0;
    if (x->given->mode == PLANNER_DRAIN && (*best)->n_actions > 0) {
        int rc = try_followers(x, best, err);
        if (rc < 0 || unmet_goal(x->given, *best) == 0)
            return rc;
    }
    x->overrides = true;
    enable_scores(x);
    bool has_more = permit_overrides(x, *best);
    for (int round = 0; has_more && round < OVERRIDE_ROUNDS_MAX; round++) {
        _cleanup_(planner_result_freep) struct planner_result *r = NULL;
        if (find_checked_result(x, &r, err) < 0)
            return -(int)err->code;
        has_more = permit_overrides(x, r);
        if (unmet_goal(x->given, r) < unmet_goal(x->given, *best)) {
            planner_result_free(*best);
            *best = TAKE_PTR(r);
        }
    }
    return 0;
}

/* ---- relief at the cost of points ---- */

static bool moves_vm_off(const struct planner_result *r, int host)
{
    for (int i = 0; i < r->n_actions; i++)
        if (r->actions[i].type == PLAN_MIGRATE && r->actions[i].from == host)
            return true;
    return false;
}

/* Balancing takes the VMs without a preference first. Those with one follow in a later plan, if the
 * host is still not fit by then. An urgent host does not wait for that. */
static bool permit_losses_in_balancing(struct search *x, const struct planner_result *r)
{
    const struct model *m = x->given->model;
    bool any = false;
    shared_show(x->shared, m, NULL);
    for (int v = 0; v < m->n_vms; v++) {
        int home = m->vms[v].host;
        if (x->vms[v].least_loss == 0)
            continue;
        bool is_needed = !moves_vm_off(r, home);
        if (leaves_urgent_host(x->given, v))
            is_needed |= sat_mul(r->after[home].used_cores, 100000) >
                         sat_mul(m->hosts[home].cores, fitness_bounds[FITNESS_TIGHT].cpu);
        else if (x->given->mode == PLANNER_CONSOLIDATE || !shared_host_is_unfit(x->shared, v, home))
            is_needed = false;
        x->vms[v].may_lose_points = is_needed;
        any |= is_needed;
    }
    return any;
}

/* Chooses the VMs that lose the fewest points, until their load covers the missing relief. */
static bool permit_losses_on(struct search *x, int host, int64_t missing)
{
    const struct model_host *h = &x->given->model->hosts[host];
    bool any = false;
    while (missing > 0 && x->given->vm_load != NULL) {
        int best = MODEL_NONE;
        for (int i = 0; i < h->n_vms; i++) {
            const struct vm_notes *notes = &x->vms[h->vms[i]];
            if (notes->least_loss == 0 || notes->may_lose_points)
                continue;
            if (best == MODEL_NONE || notes->least_loss < x->vms[best].least_loss)
                best = h->vms[i];
        }
        if (best == MODEL_NONE)
            break;
        x->vms[best].may_lose_points = any = true;
        missing -= known_or_zero(x->given->vm_load[best]);
    }
    return any;
}

static bool wakes_host(const struct planner_result *r)
{
    return FIND_BY_VALUE(r->actions, r->n_actions, type, PLAN_WAKE) != NULL;
}

/* No preference is worth an unrelieved host, an overloaded destination or a wake-up. */
static bool is_poor_relief(const struct planner_problem *p, const struct planner_result *r)
{
    return unmet_goal(p, r) > 0 || r->fitness > FITNESS_TIGHT || wakes_host(r);
}

static bool is_better_relief(const struct planner_problem *p, const struct planner_result *a,
                             const struct planner_result *b)
{
    if (unmet_goal(p, a) != unmet_goal(p, b))
        return unmet_goal(p, a) < unmet_goal(p, b);
    if (MAX(a->fitness, FITNESS_TIGHT) != MAX(b->fitness, FITNESS_TIGHT))
        return a->fitness < b->fitness;
    return wakes_host(b) && !wakes_host(a);
}

static int search_with_losses(struct search *x, struct planner_result **best, struct err *err)
{
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    x->n_noted = 0;
    if (find_checked_result(x, &r, err) < 0)
        return -(int)err->code;
    /* Of two results that achieve nothing, only the later one names the real obstacles. */
    if (x->terms.is_optional || (*best)->n_actions == 0 || is_better_relief(x->given, r, *best)) {
        planner_result_free(*best);
        *best = TAKE_PTR(r);
    }
    return 0;
}

/* The first search has cost no VM a point. Replaces *best if a host needs more relief than that. */
static int try_losses(struct search *x, struct planner_result **best, struct err *err)
{
    const struct planner_problem *p = x->given;
    bool any = false;
    if (!x->shared->prefers)
        return 0;
    if (x->terms.is_optional)
        return permit_losses_in_balancing(x, *best) ? search_with_losses(x, best, err) : 0;
    if (p->mode != PLANNER_RELIEVE)
        return 0;
    for (int i = 0; i < p->n_sources; i++)
        any |= permit_losses_on(x, p->sources[i], missing_relief(p, *best, p->sources[i]));
    if (any && search_with_losses(x, best, err) < 0)
        return -(int)err->code;
    any = false;
    if (!is_poor_relief(p, *best))
        return 0;
    for (int v = 0; v < p->model->n_vms; v++) {
        any |= x->vms[v].least_loss > 0;
        x->vms[v].may_lose_points = true;
    }
    return any ? search_with_losses(x, best, err) : 0;
}

/* ---- related VMs ---- */

static bool is_better_with_groups(const struct planner_problem *p,
                                  const struct planner_result *with,
                                  const struct planner_result *without)
{
    if (p->mode == PLANNER_CONSOLIDATE)
        return !power_plan_saves_at_least_as_much(without, with);
    if (with->fitness > without->fitness)
        return false;
    if (p->mode == PLANNER_BALANCE)
        return with->n_actions > 0 && with->cost_after < without->cost_after;
    return unmet_goal(p, with) <= unmet_goal(p, without);
}

/* The VMs of an affinity rule share a step, even beyond the limits on concurrent migrations. A
 * group has no such right, so its moves are ordered again without the rule. *r becomes NULL if they
 * are not all possible then. */
static int order_without_groups(struct search *x, struct planner_result **r, struct err *err)
{
    const struct model *m = x->given->model;
    _cleanup_(planner_result_freep) struct planner_result *grouped = TAKE_PTR(*r), *ordered = NULL;
    _cleanup_(freep) struct planner_move *moves = xcalloc((size_t)m->n_vms, sizeof *moves);
    _cleanup_(freep) bool *wake = xcalloc((size_t)m->n_hosts, sizeof *wake);
    struct planner_problem p = *x->given;
    p.packed = p.mode == PLANNER_CONSOLIDATE;
    p.mode = PLANNER_MOVES;
    p.moves = moves;
    check_result(x, grouped, moves, &p.n_moves);
    for (int i = 0; i < grouped->n_actions; i++)
        if (grouped->actions[i].type == PLAN_WAKE) {
            wake[grouped->actions[i].to] = true;
            p.wake = wake;
        }
    judge_state(x, NULL);
    if (planner_run(&p, &ordered, err) < 0)
        return -(int)err->code;
    int n_passed;
    if (!check_result(x, ordered, moves, &n_passed) || n_passed < p.n_moves)
        return 0;
    copy_reasons(ordered, grouped);
    const struct planner_result old = *grouped;
    grouped->actions = ordered->actions;
    grouped->n_actions = ordered->n_actions;
    grouped->n_steps = ordered->n_steps;
    grouped->makespan_ms = ordered->makespan_ms;
    ordered->actions = old.actions;
    ordered->n_actions = old.n_actions;
    *r = TAKE_PTR(grouped);
    return 0;
}

/* Gives r the refusals of `from` for all that r does not move. They name no rule of a group. */
static void inherit_refusals(struct planner_result *r, struct planner_result *from)
{
    free(r->refusals);
    r->refusals = TAKE_PTR(from->refusals);
    r->n_refusals = 0;
    for (int i = 0; i < from->n_refusals; i++) {
        int refused = r->refusals[i].vm;
        if (refused == MODEL_NONE || FIND_BY_VALUE(r->actions, r->n_actions, vm, refused) == NULL)
            r->refusals[r->n_refusals++] = r->refusals[i];
    }
}

/* Replaces *best if it is better to move related VMs together. */
static int try_groups(struct search *x, struct planner_result **best, struct err *err)
{
    const struct planner_problem *p = x->given;
    bool has_chosen_hosts = p->mode == PLANNER_MOVES || p->exchange;
    bool may_improve = x->terms.is_optional ? x->n_noted > 0 : (*best)->n_actions > 0;
    if (!x->shared->prefers || x->shared->is_exhausted || has_chosen_hosts || !may_improve)
        return 0;
    _cleanup_(groups_freep) struct groups *groups = groups_find(x->shared, p);
    if (groups == NULL || (!x->terms.is_optional && !groups_are_split(groups, *best)))
        return 0;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_(search_done) struct search grouped = {
        .shared = x->shared,
        .given = p,
        .problem = x->problem,
        .terms = x->terms,
        .ranks = x->ranks,
        .groups = groups,
        .vms = xcalloc((size_t)p->model->n_vms + 1, sizeof *grouped.vms)};
    for (int v = 0; v < p->model->n_vms; v++)
        grouped.vms[v].may_lose_points = x->vms[v].may_lose_points;
    grouped.problem.model = &groups->model;
    grouped.problem.judge_ctx = &grouped;
    if (find_checked_result(&grouped, &r, err) < 0)
        return -(int)err->code;
    if (p->mode != PLANNER_RESTART && order_without_groups(&grouped, &r, err) < 0)
        return -(int)err->code;
    if (r == NULL || !is_better_with_groups(p, r, *best))
        return 0;
    inherit_refusals(r, *best);
    r->proven = r->cheapest = false;
    r->effort = MAX(r->effort, (*best)->effort);
    planner_result_free(*best);
    *best = TAKE_PTR(r);
    x->n_noted = grouped.n_noted;
    memcpy(x->noted, grouped.noted, sizeof x->noted);
    return 0;
}

/* ---- the whole ---- */

/* A search in which every VM may stay does not report refusals, but they may explain its result. */
static void report_refusals(const struct search *x, struct planner_result *r)
{
    for (const struct refused_pair *pair = x->noted; pair < x->noted + x->n_noted; pair++) {
        if (FIND_BY_VALUE(r->actions, r->n_actions, vm, pair->vm) != NULL ||
            FIND_BY_VALUE(r->refusals, r->n_refusals, vm, pair->vm) != NULL)
            continue;
        r->refusals = xrealloc(r->refusals, (size_t)r->n_refusals + 1, sizeof *r->refusals);
        struct planner_refusal *refusal = &r->refusals[r->n_refusals++];
        *refusal =
            (struct planner_refusal){.vm = pair->vm, .host = pair->host, .nearest = pair->host};
        fit_refuse(&refusal->why, FIT_POLICY, "%s", pair->verdict.message);
        memcpy(refusal->code, pair->verdict.code, sizeof refusal->code);
    }
}

static bool constrains_search(const struct shared *s, struct shared_terms terms)
{
    for (const struct shared_policy *p = s->policies; p != NULL; p = p->next)
        if (p->api == NULL || policy_has_shared_hooks(&p->policy))
            return terms.authority != SHARED_ONLY_NAME;
    return false;
}

int shared_search(struct shared *s, const struct planner_problem *p, struct shared_terms terms,
                  struct planner_result **ret, struct err *err)
{
    if (s == NULL || s->policies == NULL)
        return planner_run(p, ret, err);
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_(search_done) struct search x = {
        .shared = s,
        .given = p,
        .problem = *p,
        .terms = terms,
        .ranks = s->prefers && !terms.is_optional && p->mode != PLANNER_MOVES,
        .vms = xcalloc((size_t)p->model->n_vms + 1, sizeof *x.vms)};
    s->is_exhausted = false;
    for (int i = 0; p->mode == PLANNER_RESTART && i < p->n_sources; i++)
        shared_mark_failed(s, p->sources[i]);
    if (constrains_search(s, terms)) {
        x.problem.judge = judge;
        x.problem.judge_state = judge_state;
        x.problem.judge_ctx = &x;
        x.problem.judge_only_filters = p->judge == NULL || p->judge_only_filters;
        x.problem.judge_adds_no_cost = p->judge == NULL || p->judge_adds_no_cost;
    }
    if (x.ranks)
        enable_scores(&x);
    if (find_checked_result(&x, &r, err) < 0 || try_losses(&x, &r, err) < 0 ||
        try_groups(&x, &r, err) < 0 ||
        (terms.authority == SHARED_LAST_RESORT && x.n_noted > 0 && try_overrides(&x, &r, err) < 0))
        return -(int)err->code;
    report_refusals(&x, r);
    if (x.n_noted > 0) /* what was refused beside some moves may pass beside others */
        r->proven = r->cheapest = false;
    if (s->is_exhausted && strcmp(r->stopped_by, "clock") != 0)
        r->stopped_by = "pairs";
    *ret = TAKE_PTR(r);
    return 0;
}

int shared_search_urgently(void *shared, const struct planner_problem *problem,
                           struct planner_result **ret, struct err *err)
{
    return shared_search(shared, problem, (struct shared_terms){.authority = SHARED_LAST_RESORT},
                         ret, err);
}
