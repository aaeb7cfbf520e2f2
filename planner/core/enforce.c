/* enforce.c - repair violated rules by one move after another, each the one that mends most, until
 * none is left or none can be lessened. Must rules first, also by moving other VMs out of the way
 * (repair_room.h); then should rules, by moves that are
 * worth it: for those, what people hold, or what has just moved, stays. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "planner/core/refine/wrongs.h"
#include "planner/core/repair_room.h"
#include "planner/core/solve.h"
#include "planner/core/wake.h"
#include "proto/base/util.h"

/* Pairs of VMs and hosts that are compared for one move. */
#define BATCH_PAIRS 5000
/* The policy scores this many of a batch's best repairs. */
#define SCORED_REPAIRS 200
#define SCORED_REPAIRS_LARGE_FLEET 32
#define ROOM_EFFORT 20000 /* hosts that repair_room_make() may examine for one plan */
#define HELD_NAMED 20     /* refusals for VMs that are on hold or in their cooldown */

struct repair {
    int vm, to;
    int64_t gain, cost;
};

struct enforce {
    struct solve *x;
    bool must;       /* which rules are being repaired */
    bool *concerned; /* [vm] its moving could mend one of them */
    int *menders;
    struct repair *repairs; /* of the current batch; owned */
    size_t n_repairs, cap_repairs;
};

static bool is_wrong(const struct enforce *e, struct wrongs w)
{
    return (e->must ? w.must : w.should) > 0;
}

/* Returns whether any of the rules is broken. */
static bool mark_concerned(struct enforce *e)
{
    const struct state *s = e->x->s;
    bool any = false;
    const int *first_rule = e->must ? e->x->l->place_rule_first : e->x->l->wish_rule_first;
    for (int v = 0; v < s->in->n_vms; v++) {
        e->concerned[v] = s->at[v] >= 0 && first_rule[v + 1] > first_rule[v] &&
                          is_wrong(e, wrongs_of_place(e->x->l, v, s->at[v]));
        any = any || e->concerned[v];
    }
    for (int i = 0; i < s->in->n_rules; i++) {
        if (s->violations[i] == 0 || s->in->rules[i].hard != e->must)
            continue;
        any = true;
        for (int k = 0, n = wrongs_menders(s, i, e->menders); k < n; k++)
            e->concerned[e->menders[k]] = true;
    }
    for (int v = 0; v < s->in->n_vms; v++) /* it moves with its block, which is known by one */
        e->concerned[e->x->l->block[v]] |= e->concerned[v];
    return any;
}

static bool is_held(const struct solve *x, const int *vms, int n)
{
    for (int i = 0; i < n; i++)
        if (fit_movable(x->l->m, vms[i], x->p->now, x->p->cooldown_ms, false, NULL) != FIT_OK)
            return true;
    return false;
}

/* What the move mends; for should rules, less its price. */
static int64_t gain_of(const struct enforce *e, const int *vms, int n, int host)
{
    struct solve *x = e->x;
    struct wrongs change = {0};
    int64_t price = 0;
    int from = x->s->at[vms[0]];
    for (int i = 0; i < n; i++) {
        wrongs_add(&change, wrongs_move(x->l, x->s, vms[i], host));
        price = sat_add(price, lower_move_price(x->l, vms[i]));
    }
    solve_move_block(x, vms[0], from);
    if (e->must || change.must > 0)
        return -change.must;
    return sat_sub(-price, change.should);
}

/* Add the VM's moves that repair a rule, without asking the policy. Returns true if
 * `sample` made it skip some hosts. */
static bool list_repairs(struct enforce *e, int vm, bool sample)
{
    struct solve *x = e->x;
    int n;
    const int *vms = solve_block(x->l, vm, &n);
    if (!e->must && is_held(x, vms, n))
        return false;
    x->l->verdicts->deferred = true;
    struct host_scan scan = solve_scan_hosts(x, vm);
    size_t enough = sample ? e->n_repairs + (size_t)scan.enough : SIZE_MAX;
    while (scan.left > 0 && e->n_repairs < enough) {
        int h = solve_next_host(x, &scan);
        int64_t cost = solve_block_delta(x, vm, h);
        x->s->evaluations += cost != STATE_INFEASIBLE ? 3 : 0; /* gain_of() moves it twice */
        int64_t gain = cost != STATE_INFEASIBLE ? gain_of(e, vms, n, h) : 0;
        if (gain > 0)
            ARRAY_APPEND(e->repairs, e->n_repairs, e->cap_repairs,
                         (struct repair){vm, h, gain, cost});
    }
    x->l->verdicts->deferred = false;
    return scan.left > 0;
}

static int by_merit(const void *a, const void *b)
{
    const struct repair *x = a, *y = b;
    if (x->gain != y->gain)
        return x->gain > y->gain ? -1 : 1;
    if (x->cost != y->cost)
        return x->cost < y->cost ? -1 : 1;
    return x->vm != y->vm ? x->vm - y->vm : x->to - y->to;
}

/* Empty the list, and return its best repair that the policy accepts in the present state. */
static struct repair choose_repair(struct enforce *e)
{
    struct solve *x = e->x;
    struct repair best = {.vm = MODEL_NONE};
    bool scores = x->p->judge != NULL && !x->p->judge_only_filters;
    size_t n = e->n_repairs, wanted = scores ? SCORED_REPAIRS : 1;
    if (scores && x->s->in->n_hosts > LOWER_LARGE_FLEET_HOSTS)
        wanted = SCORED_REPAIRS_LARGE_FLEET;
    e->n_repairs = 0;
    ARRAY_SORT(e->repairs, n, by_merit);
    verdicts_enter(x->l->verdicts, x->s->at);
    for (size_t i = 0; i < n && wanted > 0 && e->repairs[i].gain >= best.gain; i++) {
        struct repair r = e->repairs[i];
        if (!solve_policy_accepts(x, r.vm, r.to))
            continue;
        wanted--;
        if (scores)
            r.cost = solve_block_delta(x, r.vm, r.to);
        if (r.cost != STATE_INFEASIBLE && by_merit(&r, &best) < 0)
            best = r;
    }
    return best;
}

/* The best of all repairs, or in a large fleet the best of a batch of VMs. *first: the VM at which
 * the next batch begins. */
static struct repair best_repair(struct enforce *e, int *first)
{
    struct solve *x = e->x;
    int n = x->s->in->n_vms;
    int64_t pairs = 0;
    for (int i = 0; i < n && !solve_out_of_effort(x); i++) {
        int v = (*first + i) % n;
        if (!e->concerned[v] || x->l->block[v] != v || !solve_may_move(x, v))
            continue;
        bool has_more_hosts = list_repairs(e, v, true);
        pairs += x->s->in->n_hosts;
        if (pairs < BATCH_PAIRS && !has_more_hosts)
            continue;
        struct repair best = choose_repair(e);
        if (best.vm == MODEL_NONE && has_more_hosts) {
            list_repairs(e, v, false);
            best = choose_repair(e);
        }
        if (best.vm != MODEL_NONE) {
            *first = best.vm;
            return best;
        }
    }
    return choose_repair(e);
}

/* Returns whether all held at the start. */
static bool repair(struct enforce *e, bool must)
{
    struct solve *x = e->x;
    e->must = must;
    bool held = !mark_concerned(e);
    int64_t budget = ROOM_EFFORT;
    for (int first = 0; !solve_out_of_effort(x);) {
        struct repair best = best_repair(e, &first);
        if (best.vm != MODEL_NONE)
            solve_move_block(x, best.vm, best.to);
        else if (!must || !repair_room_make(x, e->concerned, &budget))
            break;
        mark_concerned(e);
    }
    return held;
}

static bool is_wish_unmet(const struct solve *x, int rule)
{
    const struct model_rule *r = &x->l->m->rules[rule];
    if (r->must || rule_type_info(r->type)->needs != NEEDS_HOSTS)
        return false;
    for (int k = 0; k < r->n_vms; k++)
        if (x->s->at[r->vms[k]] >= 0 && lower_rule_forbids(x->l, rule, x->s->at[r->vms[k]]))
            return true;
    return false;
}

int64_t solve_count_broken_should_rules(const struct solve *x)
{
    int64_t left = 0;
    for (int i = 0; i < x->s->in->n_rules; i++)
        left += !x->s->in->rules[i].hard && x->s->violations[i] > 0;
    for (int i = 0; i < x->l->m->n_rules; i++)
        left += is_wish_unmet(x, i);
    return left;
}

static void say_what_holds(struct solve *x)
{
    int64_t left = solve_count_broken_should_rules(x);
    if (x->l->m->n_rules == 0)
        snprintf(x->reason, sizeof x->reason, "there are no rules; `skein rule add` makes one");
    else if (left == 0)
        snprintf(x->reason, sizeof x->reason, "every rule holds");
    else
        snprintf(x->reason, sizeof x->reason,
                 "every must rule holds; of the should rules %" PRId64
                 " cannot be kept better by moves that are worth it%s",
                 left,
                 wake_any_host_may_be_woken(x->l->m) ? ", and a should rule wakes no host" : "");
}

/* The name of a violated should rule about the VM, or NULL. */
static const char *broken_should_rule(const struct solve *x, int vm)
{
    const struct lower *l = x->l;
    for (int i = l->wish_rule_first[vm]; i < l->wish_rule_first[vm + 1]; i++)
        if (is_wish_unmet(x, l->wish_rule[i]))
            return l->m->rules[l->wish_rule[i]].name;
    for (int i = 0; i < l->in.n_rules; i++) {
        const struct model_rule *r = &l->m->rules[l->in.rules[i].origin];
        if (!r->must && x->s->violations[i] > 0 && ARRAY_CONTAINS(r->vms, r->n_vms, vm))
            return r->name;
    }
    return NULL;
}

/* Name the VMs that could repair a should rule once their hold or cooldown has ended. */
static void refuse_held(const struct enforce *e)
{
    struct solve *x = e->x;
    for (int v = 0, n = 0; v < x->s->in->n_vms && n < HELD_NAMED; v++) {
        struct fit_refusal why;
        if (!e->concerned[v] || x->l->movable[v] != FIT_OK || x->s->at[v] != x->l->m->vms[v].home ||
            fit_movable(x->l->m, v, x->p->now, x->p->cooldown_ms, false, &why) == FIT_OK)
            continue;
        const char *rule = broken_should_rule(x, v);
        if (rule == NULL)
            continue;
        struct planner_refusal *r = solve_refuse(x, v, MODEL_NONE, fit_code_name(why.code));
        r->why = why;
        snprintf(r->why.message, sizeof r->why.message,
                 "should rule %.60s is not repaired yet: %.150s", rule, why.message);
        size_t len = strlen(x->reason);
        if (n++ == 0 && len > 0)
            snprintf(x->reason + len, sizeof x->reason - len, " (%.40s: %.100s)", rule,
                     why.message);
    }
}

void solve_enforce(struct solve *x)
{
    size_t vms = (size_t)x->s->in->n_vms + 1;
    struct enforce e = {.x = x,
                        .concerned = xcalloc(vms, sizeof *e.concerned),
                        .menders = xcalloc(2 * vms, sizeof *e.menders)};
    bool all_hold = repair(&e, true);
    for (int v = 0; v < x->s->in->n_vms; v++)
        if (e.concerned[v] && !solve_may_move(x, v))
            solve_refuse_limit(x, v);
        else if (e.concerned[v])
            solve_explain_vm(x, v);
    repair(&e, false);
    x->must_rules_hold = all_hold;
    if (all_hold)
        say_what_holds(x);
    refuse_held(&e);
    free(e.concerned);
    free(e.menders);
    free(e.repairs);
}
