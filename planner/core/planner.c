#include "planner/core/planner.h"

#include <stdio.h>
#include <string.h>

#include "planner/core/alternatives.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/even_out.h"
#include "planner/core/least_harm.h"
#include "planner/core/plan/applied.h"
#include "planner/core/plan/predict.h"
#include "planner/core/plan/sequence.h"
#include "planner/core/power.h"
#include "planner/core/refine/refine.h"
#include "planner/core/result.h"
#include "planner/core/solve.h"
#include "planner/core/spare_hosts.h"
#include "planner/core/tiers.h"
#include "planner/core/wake.h"
#include "proto/base/util.h"

/* The default budget, in evaluations. */
#define DEFAULT_EFFORT 5000000
#define DEFAULT_EFFORT_PER_HOST 2000
/* The effort limit for restoring N+k by migrations, if waking a host could also restore it. */
#define EFFORT_BEFORE_WAKING 100000

const char *planner_mode_name(enum planner_mode mode)
{
    static const char *const names[] = {
#define X(name, text) text,
        PLANNER_MODES(X)
#undef X
    };
    return names[mode];
}

/* ---- is the problem in order? ---- */

static int check_indices(const struct planner_problem *p, struct err *err)
{
    for (int i = 0; i < p->n_sources; i++)
        if (p->sources[i] < 0 || p->sources[i] >= p->model->n_hosts)
            return err_set(err, ERR_INVALID, "planner: sources[%d]: no such host", i);
    for (int i = 0; i < p->n_moves; i++)
        if (p->moves[i].vm < 0 || p->moves[i].vm >= p->model->n_vms || p->moves[i].to < 0 ||
            p->moves[i].to >= p->model->n_hosts)
            return err_set(err, ERR_INVALID, "planner: moves[%d]: no such VM or host", i);
    return 0;
}

static int check_loads(const struct planner_problem *p, struct err *err)
{
    if (p->mode == PLANNER_RESTART && p->copy_storage)
        return err_set(err, ERR_INVALID, "planner: the disks of a lost host cannot be copied");
    if (p->mode == PLANNER_RELIEVE && p->vm_load == NULL)
        return err_set(err, ERR_INVALID,
                       "planner: the goal \"relieve\" requires a load value for each VM");
    for (int v = 0; p->vm_load != NULL && v < p->model->n_vms; v++)
        if (p->vm_load[v] != QUANTITY_UNKNOWN &&
            (p->vm_load[v] < 0 || p->vm_load[v] > (int64_t)1 << 40))
            return err_set(err, ERR_INVALID, "planner: the load of %s is out of range",
                           vm_label(&p->model->vms[v]));
    return 0;
}

/* ---- what could not be done ---- */

static void add_left_out(struct solve *x, const struct sequence *q)
{
    for (int i = 0; i < q->n_left_out; i++)
        solve_refuse(x, q->left_out[i].vm, q->left_out[i].to,
                     fit_code_name(q->left_out[i].why.code))
            ->why = q->left_out[i].why;
}

static void say_nothing_to_do(const struct solve *x, struct planner_result *r)
{
    r->must_rules_hold = x->must_rules_hold;
    if (x->reason[0] != '\0')
        snprintf(r->reason, sizeof r->reason, "%s", x->reason);
    else if (r->n_refusals > 0)
        snprintf(r->reason, sizeof r->reason, "nothing can be moved: %.200s",
                 r->refusals[r->n_refusals - 1].why.message);
    else
        snprintf(
            r->reason, sizeof r->reason,
            "no migration within the capacity limits and placement rules improves the placement");
}

static void solve_mode(struct solve *x)
{
    static void (*const solvers[])(struct solve *) = {
        [PLANNER_RELIEVE] = solve_relieve,
        [PLANNER_BALANCE] = solve_balance,
        [PLANNER_CONSOLIDATE] = solve_consolidate,
        [PLANNER_DRAIN] = solve_drain,
        [PLANNER_ENFORCE] = solve_enforce,
        [PLANNER_SECURE] = solve_secure,
        [PLANNER_MOVES] = solve_moves,
        [PLANNER_RESTART] = solve_restart,
    };
    solvers[x->p->mode](x);
}

/* ---- solving, and going on from there ---- */

/* Planning again after each plan finds what its moves made possible; so often, where that is cheap.
 */
#define ROUNDS_MAX 32
#define ROUNDS_PAIRS 4000000
/* So often what the rounds made is refined as a whole, and planned on from. */
#define REFINES_MAX 3

struct run {
    const struct planner_problem *p;
    struct verdicts *verdicts; /* borrowed */
    struct lower *l;
    struct state *s; /* of l; after each round at what the steps reach */
    struct solve x;  /* the newest whose moves were taken */
    struct sequence q;
    int64_t n_plus;         /* hosts whose loss stays survivable after each step */
    bool learnt;            /* where VMs cannot be sent; see learn() */
    int64_t effort, spent;  /* evaluations: allowed, of all rounds */
    bool refines;           /* rounds that find nothing look closer */
    bool stale;             /* the refusals are those of another plan */
    int n_taken;            /* rounds whose moves were taken */
    struct refined refined; /* of the plan as it is */
};

static int *copy_at(const struct state *s)
{
    return xmemdup(s->at, (size_t)MAX(s->in->n_vms, 1) * sizeof *s->at);
}

/* Steps from l's beginning to target; s ends at what they reach. */
static void sequence_to(const struct run *run, struct lower *l, struct state *s, const int *target,
                        msec elapsed_ms, struct sequence *ret)
{
    state_assign(s, l->in.initial);
    state_ratchet(s);
    sequence_make(l, s, target, run->n_plus, elapsed_ms, ret);
}

/* Each VM may go straight to where it ends. */
static bool straight(const struct run *run, const int *target)
{
    const struct instance *in = &run->l->in;
    for (int v = 0; v < in->n_vms; v++)
        if (in->initial[v] >= 0 && target[v] != in->initial[v] &&
            (in->closed[target[v]] || !in->allowed(in->allowed_ctx, v, target[v])))
            return false;
    return true;
}

/* Refinement relies on the policy's earlier answers. Ask again, in the state of each move. */
static bool policy_accepts(const struct lower *l, const struct sequence *q)
{
    const struct planner_problem *p = l->p;
    struct planner_verdict v = {0};
    if (p->judge == NULL || p->judge_state == NULL)
        return true;
    _cleanup_(freep) int *at = xmemdup(l->in.initial, (size_t)l->in.n_vms * sizeof *at);
    for (int i = 0; i < q->n_moves && !v.reject; i++) {
        p->judge_state(p->judge_ctx, at);
        p->judge(p->judge_ctx, q->moves[i].vm, q->moves[i].to, &v);
        at[q->moves[i].vm] = q->moves[i].to;
    }
    p->judge_state(p->judge_ctx, NULL);
    return !v.reject;
}

/* Replaces the plan with one that moves each VM directly to its target, or via a temporary host.
 * If there is no safe order, returns false and sets the state to `reached`. */
static bool merge(struct run *run, const int *target, const int *reached, bool asks_policy)
{
    struct sequence q = {0};
    bool is_valid = straight(run, target);
    if (is_valid) {
        sequence_to(run, run->l, run->s, target, 0, &q);
        is_valid = q.n_left_out == 0 && (!asks_policy || policy_accepts(run->l, &q));
    }
    if (!is_valid) {
        sequence_done(&q);
        state_assign(run->s, reached);
        return false;
    }
    sequence_done(&run->q);
    run->q = q;
    return true;
}

static void append(struct run *run, const struct sequence *more)
{
    struct sequence *q = &run->q;
    ARRAY_RESERVE(q->moves, q->cap_moves, (size_t)(q->n_moves + more->n_moves) + 1);
    for (int i = 0; i < more->n_moves; i++) {
        q->moves[q->n_moves] = more->moves[i];
        q->moves[q->n_moves++].step += q->n_steps;
        state_move(run->s, more->moves[i].vm, more->moves[i].to);
    }
    q->n_steps += more->n_steps;
    q->elapsed_ms = more->elapsed_ms;
}

/* Does a VM come back to where it was before? Then rounds could go to and fro. */
static bool comes_back(const struct run *run, const struct sequence *more)
{
    for (int i = 0; i < more->n_moves; i++)
        for (int k = 0; k < run->q.n_moves; k++)
            if (run->q.moves[k].vm == more->moves[i].vm &&
                run->q.moves[k].from == more->moves[i].to)
                return true;
    return false;
}

static bool leaves_source(const struct planner_problem *p, const struct sequence *q)
{
    for (int i = 0; i < q->n_moves; i++)
        if (ARRAY_CONTAINS(p->sources, p->n_sources, q->moves[i].from))
            return true;
    return false;
}

/* Steps that reach only part of a target may not be worth their moves: for balance, where nothing
 * but the cost is asked for, they are not where it does not fall; nor is making way for a VM that
 * then does not leave its host, or half of the room for a lost one. */
static bool is_worth(const struct planner_problem *p, const struct sequence *q, int64_t before,
                     int64_t after)
{
    if (q->n_moves == 0 || q->n_left_out == 0)
        return q->n_moves > 0;
    if (p->mode == PLANNER_DRAIN || p->mode == PLANNER_RELIEVE)
        return leaves_source(p, q);
    return p->mode != PLANNER_SECURE && (p->mode != PLANNER_BALANCE || after < before);
}

/* What the steps so far have moved is asked for no more. */
static void ask_less(const struct run *run, struct planner_problem *p, int64_t *relief,
                     int64_t *room)
{
    const struct model *m = run->p->model;
    for (int v = 0; v < m->n_vms; v++) {
        int from = run->l->in.initial[v], to = run->s->at[v];
        if (from < 0 || from == to || p->vm_load == NULL || p->vm_load[v] == QUANTITY_UNKNOWN)
            continue;
        int64_t gain = p->host_gain != NULL ? p->host_gain[to] : 1000;
        relief[from] = MAX(relief[from] - p->vm_load[v], 0);
        if (room[to] != QUANTITY_UNKNOWN && gain != QUANTITY_UNKNOWN)
            room[to] = MAX(room[to] - sat_mul(p->vm_load[v], gain) / 1000, 0);
    }
    p->host_relief = p->host_relief != NULL ? relief : NULL;
    p->host_room = p->host_room != NULL ? room : NULL;
}

static bool is_cheap(const struct planner_problem *p)
{
    return (int64_t)p->model->n_hosts * p->model->n_vms <= ROUNDS_PAIRS;
}

static bool has_effort(const struct run *run)
{
    return !run->x.stopped && run->spent < run->effort;
}

static bool may_go_on(const struct run *run)
{
    const struct planner_problem *p = run->p;
    bool room = p->max_moves == 0 || run->q.n_moves < p->max_moves;
    bool searches = p->mode != PLANNER_MOVES && p->mode != PLANNER_RESTART;
    return run->stale || (is_cheap(p) && room && searches && (run->s->n_moved > 0 || run->learnt) &&
                          has_effort(run));
}

/* Where a VM would cost the room for lost hosts it is not sent again while nothing else has moved:
 * the search then finds it another. True when there is such a place. */
static bool learn(struct run *run, const struct sequence *q)
{
    bool any = false;
    for (int i = 0; i < q->n_left_out; i++) {
        const struct left_out *x = &q->left_out[i];
        if (x->why.code != FIT_N_PLUS)
            continue;
        verdicts_close(run->verdicts, x->vm, x->to, &x->why);
        any = true;
    }
    return any;
}

/* Better steps in q's place, from l's beginning, which is the plan's or (after) its end. A search
 * that is cut short counts for nothing, so that a replay with its effort finds the same. */
static struct refined refine(struct run *run, struct lower *l, bool after, struct sequence *q)
{
    const struct planner_problem *p = run->p;
    bool bounded = p->max_moves > 0 && p->mode != PLANNER_MOVES;
    struct refine_conf conf = {.n_plus = run->n_plus,
                               .elapsed_ms = after ? run->q.elapsed_ms : 0,
                               .moves_max = bounded ? p->max_moves - (after ? run->q.n_moves : 0)
                                                    : INT64_MAX,
                               .effort = run->effort - run->spent};
    struct sequence better = {0};
    if (!is_cheap(p) || !has_effort(run) || conf.moves_max <= 0)
        return (struct refined){0};
    run->verdicts->lenient = true;
    struct refined r = refine_plan(l, &conf, q, &better);
    run->verdicts->lenient = false;
    run->spent += r.effort;
    run->x.stopped = r.stopped;
    if (!has_effort(run))
        r = (struct refined){0};
    if (r.better && !(tiers_allow(l, q, &better) && policy_accepts(l, &better)))
        r = (struct refined){.effort = r.effort};
    sequence_done(r.better ? q : &better);
    if (r.better)
        *q = better;
    return r;
}

/* What the round refuses is what the plan refuses. */
static void take_refusals(struct run *run, struct solve *x)
{
    free(run->x.refusals);
    run->x = *x;
    run->x.l = run->l;
    run->x.s = run->s;
    run->x.p = run->p;
    run->x.moved_before = 0;
    x->refusals = NULL;
}

static void take_left_out(struct run *run, struct sequence *from)
{
    free(run->q.left_out);
    run->q.left_out = TAKE_PTR(from->left_out);
    run->q.n_left_out = from->n_left_out;
    run->q.cap_left_out = from->cap_left_out;
}

/* What a closer look finds where a round found nothing. */
static bool look_closer(struct run *run, struct lower *l)
{
    _cleanup_(sequence_done) struct sequence more = {0};
    if (!run->refines || run->p->mode == PLANNER_MOVES || !refine(run, l, true, &more).better)
        return false;
    append(run, &more);
    return run->stale = true;
}

/* One more round, in the model as the steps leave it; false: it finds nothing, and learns nothing.
 */
static bool take_round(struct run *run, const struct planner_problem *p)
{
    _cleanup_(lower_freep) struct lower *l = lower_new(p, run->verdicts);
    _cleanup_(search_state_freep) struct state *s = search_state_new(&l->in);
    _cleanup_(sequence_done) struct sequence more = {0};
    int64_t before = s->cost;
    struct solve x = {.l = l,
                      .s = s,
                      .p = p,
                      .effort = run->effort - run->spent,
                      .moved_before = run->q.n_moves,
                      .n_plus = run->n_plus,
                      .relief_asked = run->p->host_relief};
    solve_mode(&x);
    run->spent += s->evaluations;
    _cleanup_(freep) int *target = copy_at(s), *reached = copy_at(run->s);
    bool found = memcmp(target, reached, (size_t)p->model->n_vms * sizeof *target) != 0;
    bool learnt = false;
    if (found && !merge(run, target, reached, false)) {
        sequence_to(run, l, s, target, run->q.elapsed_ms, &more);
        /* Part of a consolidation cannot free a host that the exhaustive search left in use. */
        bool is_futile =
            p->mode == PLANNER_CONSOLIDATE && run->refined.proven && more.n_left_out > 0;
        found = !is_futile && is_worth(p, &more, before, s->cost) &&
                (p->mode == PLANNER_BALANCE || !comes_back(run, &more));
        if (found)
            append(run, &more);
        learnt = !found && learn(run, &more);
    }
    run->x.limited = x.limited = x.limited || (run->x.limited && !run->stale);
    run->x.stopped = x.stopped = x.stopped || run->x.stopped;
    if (run->stale)
        take_left_out(run, &more);
    if (found || run->stale)
        take_refusals(run, &x);
    free(x.refusals);
    run->stale = false;
    found = found || (!learnt && look_closer(run, l));
    run->n_taken += found;
    if (found)
        verdicts_reopen(run->verdicts);
    return found || learnt;
}

static bool go_on(struct run *run)
{
    size_t hosts = (size_t)run->p->model->n_hosts + 1;
    struct planner_problem p = *run->p;
    if (!may_go_on(run))
        return false;
    _cleanup_(model_freep) struct model *m = applied_new(p.model, run->s->at);
    _cleanup_(freep) int64_t *relief = xcalloc(hosts, sizeof *relief);
    _cleanup_(freep) int64_t *room = xcalloc(hosts, sizeof *room);
    if (p.host_relief != NULL)
        memcpy(relief, p.host_relief, (hosts - 1) * sizeof *relief);
    if (p.host_room != NULL)
        memcpy(room, p.host_room, (hosts - 1) * sizeof *room);
    ask_less(run, &p, relief, room);
    p.model = m;
    return take_round(run, &p);
}

static void go_all_rounds(struct run *run)
{
    for (int i = 1; i < ROUNDS_MAX && go_on(run); i++)
        ;
}

static void drop_refusals_of_moved(struct run *run)
{
    struct solve *x = &run->x;
    size_t n = 0;
    for (size_t i = 0; i < x->n_refusals; i++) {
        int vm = x->refusals[i].vm;
        if (vm == MODEL_NONE || run->s->at[vm] == run->l->in.initial[vm])
            x->refusals[n++] = x->refusals[i];
    }
    x->n_refusals = n;
}

/* The plan as a whole; then on from its end. False: nothing more was found there. */
static bool refine_all(struct run *run)
{
    int taken = run->n_taken;
    run->refined = refine(run, run->l, false, &run->q);
    if (run->refined.better) {
        state_assign(run->s, run->l->in.initial);
        for (int i = 0; i < run->q.n_moves; i++)
            state_move(run->s, run->q.moves[i].vm, run->q.moves[i].to);
        state_ratchet(run->s);
        drop_refusals_of_moved(run);
        verdicts_reopen(run->verdicts);
        run->stale = !run->refined.was_done;
    }
    run->refines = true;
    if (run->refined.effort > 0 && (run->q.n_moves > 0 || run->stale))
        go_all_rounds(run);
    if (run->n_taken > taken)
        run->refined = (struct refined){0};
    return run->n_taken > taken;
}

static void solve_rounds(struct run *run)
{
    int64_t before = run->s->cost;
    solve_mode(&run->x);
    run->spent = run->s->evaluations;
    if (run->p->mode == PLANNER_RESTART)
        return; /* all start at once: nothing has to make room for another */
    _cleanup_(freep) int *target = copy_at(run->s);
    sequence_to(run, run->l, run->s, target, 0, &run->q);
    if (!is_worth(run->p, &run->q, before, run->s->cost)) {
        run->q.n_moves = run->q.n_steps = 0; /* what was left out stays said */
        run->q.elapsed_ms = 0;
        state_assign(run->s, run->l->in.initial);
    }
    run->learnt = run->q.n_moves == 0 && learn(run, &run->q);
    go_all_rounds(run);
    for (int i = 0; i < REFINES_MAX && refine_all(run); i++)
        ;
}

/* Adds migrations so that an empty host no longer has to stay up for the N+k reserve. */
static void free_spare_hosts(struct run *run, const struct planner_result *r)
{
    _cleanup_(freep) int *reached = copy_at(run->s);
    if (!power_repack_vms_to_free_spare_hosts(&run->x, r))
        return;
    _cleanup_(freep) int *target = copy_at(run->s);
    if (!merge(run, target, reached, true))
        return;
    run->refined = (struct refined){0};
    drop_refusals_of_moved(run);
}

/* Evens out the hosts that cannot sleep, unless the N+k reserve would then need another host. */
static void even_out(struct run *run, const struct planner_result *r)
{
    _cleanup_(freep) int *reached = copy_at(run->s);
    if (!even_out_packed_hosts(&run->x))
        return;
    _cleanup_(freep) int *target = copy_at(run->s);
    int n_standbys = power_count_standbys(&run->x, r);
    state_assign(run->s, reached);
    if (n_standbys >= power_count_standbys(&run->x, r) && merge(run, target, reached, true))
        run->refined.cheapest = run->refined.settled = false;
}

static void take_result(struct run *run, struct planner_result *r)
{
    if (run->p->mode == PLANNER_RESTART)
        result_add_starts(run->l, run->s, r);
    else
        result_add_actions(run->l, &run->q, r);
    add_left_out(&run->x, &run->q);
    result_measure_after(&run->x, r);
    lower_groups_harden(run->l);
    if (run->p->alternatives)
        alternatives_find(&run->x, run->refined.settled, r);
    if (run->p->power && (run->p->mode == PLANNER_CONSOLIDATE || run->p->packed))
        power_add_standby(&run->x, r);
    r->effort = run->spent;
    r->proven = run->refined.proven && run->p->mode != PLANNER_MOVES; /* nobody chose those */
    r->cheapest = run->refined.cheapest;
    r->refusals = run->x.refusals;
    r->n_refusals = (int)run->x.n_refusals;
    r->relief_missing = run->x.relief_missing;
    r->limited = run->x.limited;
    r->stopped_by = run->x.stopped ? "clock" : r->effort >= run->effort ? "effort" : "done";
    if (r->n_actions > 0)
        return;
    say_nothing_to_do(&run->x, r);
    if (run->p->mode == PLANNER_CONSOLIDATE && r->n_refusals == 0)
        solve_name_obstacle(&run->x, r->reason, sizeof r->reason);
}

static int64_t effort_of(const struct planner_problem *p)
{
    if (p->effort > 0)
        return p->effort;
    if (p->mode == PLANNER_SECURE && p->power && wake_any_host_may_be_woken(p->model))
        return EFFORT_BEFORE_WAKING;
    return DEFAULT_EFFORT + (int64_t)DEFAULT_EFFORT_PER_HOST * p->model->n_hosts;
}

static bool is_done(const struct planner_result *r)
{
    return strcmp(r->stopped_by, "done") == 0;
}

/* *ret_awake, where it is asked for: see power_in_vain(). */
static struct planner_result *run_once(const struct planner_problem *p, struct verdicts *verdicts,
                                       bool **ret_awake)
{
    struct run run = {.p = p, .verdicts = verdicts, .effort = effort_of(p)};
    struct planner_result *r = xcalloc(1, sizeof *r);
    run.l = lower_new(p, verdicts);
    run.s = search_state_new(&run.l->in);
    run.x = (struct solve){.l = run.l, .s = run.s, .p = p, .effort = run.effort};
    result_measure_before(&run.x, r);
    r->n_plus = lower_n_plus(p);
    r->n_plus_kept = run.x.n_plus = run.n_plus = survive_most(run.l, run.s, r->n_plus);
    solve_rounds(&run);
    if (p->power && p->mode == PLANNER_CONSOLIDATE && !p->empty_spares)
        free_spare_hosts(&run, r);
    /* A plan that has a successor leaves the large gaps for it. */
    if (p->power && p->mode == PLANNER_CONSOLIDATE && p->awake != NULL && !run.x.limited)
        even_out(&run, r);
    take_result(&run, r);
    if (ret_awake != NULL && p->power && p->mode == PLANNER_CONSOLIDATE)
        *ret_awake = power_in_vain(&run.x, r);
    sequence_done(&run.q);
    search_state_free(run.s);
    lower_free(run.l);
    return r;
}

/* Packing emptied a host that must stay awake: once more, with those hosts left in use. Both share
 * the effort, and one that is cut short counts for nothing, so that a replay finds the same. */
static void spare_moves(const struct planner_problem *p, struct verdicts *verdicts,
                        const bool *awake, struct planner_result **r)
{
    struct planner_problem fewer = *p;
    fewer.awake = awake;
    fewer.effort = effort_of(p) - (*r)->effort;
    verdicts_reopen(verdicts);
    struct planner_result *other = run_once(&fewer, verdicts, NULL);
    other->effort = (*r)->effort += other->effort;
    (*r)->stopped_by = other->stopped_by;
    if (!is_done(other) || !power_saves_moves(other, *r)) {
        planner_result_free(other);
        return;
    }
    other->proven = other->cheapest = false; /* it had fewer choices */
    if (other->n_actions == 0)
        snprintf(other->reason, sizeof other->reason,
                 "an emptied host would have to stay awake, for the loss of others (n_plus = %lld)",
                 (long long)other->n_plus);
    planner_result_free(*r);
    *r = other;
}

static int run_with_power(const struct planner_problem *p, struct planner_result **ret,
                          struct err *err)
{
    if (p->wake != NULL)
        return wake_make_plan_that_wakes_hosts(p, ret, err);
    struct verdicts verdicts;
    _cleanup_(freep) bool *awake = NULL;
    verdicts_init(&verdicts, p);
    struct planner_result *r = run_once(p, &verdicts, &awake);
    if (awake != NULL && is_done(r) && !(p->empty_spares && power_has_standby(r)))
        spare_moves(p, &verdicts, awake, &r);
    verdicts_done(&verdicts);
    int rc = p->power ? wake_replan_with_woken_hosts_if_better(p, &r, err) : 0;
    if (rc < 0)
        planner_result_free(r);
    else
        *ret = r;
    return rc;
}

/* Repeats the consolidation with weak anti-affinity rules between failure domains enforced. The new
 * plan replaces *r if it frees as many hosts. Both searches share one effort budget. */
static int keep_domains_apart(const struct planner_problem *p, struct planner_result **r,
                              struct err *err)
{
    struct model firm_model = *p->model;
    _cleanup_(freep) struct model_rule *rules = tiers_copy_rules_enforcing_anti_affinity(p->model);
    _cleanup_(planner_result_freep) struct planner_result *other = NULL;
    if (rules == NULL)
        return 0;
    firm_model.rules = rules;
    struct planner_problem firm = *p;
    firm.model = &firm_model;
    firm.should = tiers_first_pass(&firm);
    firm.effort = effort_of(p) - (*r)->effort;
    int rc = run_with_power(&firm, &other, err);
    if (rc < 0)
        return rc;
    other->effort = (*r)->effort += other->effort;
    (*r)->stopped_by = other->stopped_by;
    if (is_done(other) && other->n_actions > 0 && power_plan_saves_at_least_as_much(other, *r)) {
        other->proven = other->cheapest = false; /* it had fewer choices */
        planner_result_free(*r);
        *r = TAKE_PTR(other);
    }
    return 0;
}

/* Returns a migration penalty for each VM, as an array that the caller frees. The penalty is high
 * for a VM that barely converges, and low for a VM whose cooldown is being overridden. */
static uint8_t *count_extra_moves(const struct planner_problem *p)
{
    enum { HARDLY_CONVERGES = 9, IN_COOLDOWN = 1 };

    uint8_t *extra = xcalloc((size_t)p->model->n_vms + 1, sizeof *extra);
    for (int v = 0; v < p->model->n_vms; v++) {
        if (predict_migration_converges_slowly(p->model, v))
            extra[v] = HARDLY_CONVERGES;
        if (lower_cooldown(p, v) < p->cooldown_ms &&
            fit_movable(p->model, v, p->now, p->cooldown_ms, p->override_holds, NULL) ==
                FIT_COOLDOWN)
            extra[v] += IN_COOLDOWN;
    }
    return extra;
}

void planner_result_reject_trial(struct planner_result *kept, const struct planner_result *trial)
{
    if (!is_done(kept) || is_done(trial))
        return;
    kept->stopped_by = trial->stopped_by;
    kept->effort = MAX(kept->effort, trial->effort);
    kept->proven = kept->cheapest = false;
}

/* Counts the plan's standbys, except those of the hosts in `except`, which may be NULL. */
static int count_standbys(const struct planner_result *r, const bool *except)
{
    int n = 0;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        n += a->type == PLAN_STANDBY && (except == NULL || !except[a->to]);
    return n;
}

/* If the search has emptied other hosts than the best ones, packs once more with those. The new
 * plan replaces *r if as many hosts sleep. Both searches share one effort budget. */
static int prefer_spare_hosts(const struct planner_problem *p, struct planner_result **r,
                              struct err *err)
{
    int n = p->mode == PLANNER_CONSOLIDATE ? count_standbys(*r, NULL) : 0;
    _cleanup_(planner_result_freep) struct planner_result *other = NULL;
    _cleanup_(freep) bool *others = n > 0 ? spare_hosts_list_others(p, n) : NULL;
    if (others == NULL || count_standbys(*r, others) == n)
        return 0;
    struct planner_problem spare = *p;
    spare.awake = others;
    spare.effort = effort_of(p) - (*r)->effort;
    int rc = run_with_power(&spare, &other, err);
    if (rc < 0)
        return rc;
    other->effort = (*r)->effort += other->effort;
    (*r)->stopped_by = other->stopped_by;
    if (is_done(other) && count_standbys(other, NULL) >= n) {
        other->proven = other->cheapest = false; /* it had fewer choices */
        planner_result_free(*r);
        *r = TAKE_PTR(other);
    }
    return 0;
}

int planner_run(const struct planner_problem *p, struct planner_result **ret, struct err *err)
{
    struct planner_problem with = *p;
    _cleanup_(planner_result_freep) struct planner_result *kept = NULL, *broken = NULL;
    int rc;
    if ((rc = check_indices(p, err)) < 0 || (rc = check_loads(p, err)) < 0)
        return rc;
    if (p->fitness.need != NEED_UNCHECKED)
        return least_harm_plan(p, ret, err);
    _cleanup_(freep) bool *awake = power_list_hosts_to_fill(p);
    if (awake != NULL)
        with.awake = awake;
    _cleanup_(freep) uint8_t *extra_moves = count_extra_moves(p);
    with.extra_moves = extra_moves;
    _cleanup_(freep) bool *spare = p->spare == NULL ? spare_hosts_list_for_plan(p) : NULL;
    if (spare != NULL) /* otherwise the caller's choice applies */
        with.spare = spare;
    if (p->should == PLANNER_SHOULD_AUTO)
        with.should = tiers_first_pass(p);
    if ((rc = run_with_power(&with, &kept, err)) < 0)
        return rc;
    if (p->mode == PLANNER_CONSOLIDATE && p->should == PLANNER_SHOULD_AUTO && kept->n_actions > 0 &&
        is_done(kept) && (rc = keep_domains_apart(&with, &kept, err)) < 0)
        return rc;
    if (is_done(kept) && (rc = prefer_spare_hosts(&with, &kept, err)) < 0)
        return rc;
    if (p->should == PLANNER_SHOULD_AUTO && with.should == PLANNER_SHOULD_KEEP &&
        tiers_unmet(p, kept) > 0) {
        with.should = PLANNER_SHOULD_LAST_RESORT;
        if ((rc = run_with_power(&with, &broken, err)) < 0)
            return rc;
        if (tiers_unmet(p, broken) < tiers_unmet(p, kept)) {
            *ret = TAKE_PTR(broken);
            return 0;
        }
        planner_result_reject_trial(kept, broken);
    }
    *ret = TAKE_PTR(kept);
    return 0;
}

void planner_result_free(struct planner_result *r)
{
    if (r == NULL)
        return;
    for (int i = 0; i < r->n_actions; i++)
        free(r->actions[i].alternatives);
    free(r->actions);
    free(r->refusals);
    free(r->before);
    free(r->after);
    free(r);
}
