#include "planner/core/result.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/destinations.h"
#include "planner/core/constraints/fit_files.h"
#include "planner/core/plan/predict.h"
#include "planner/core/plan/tuning.h"
#include "planner/core/planner.h"
#include "proto/base/order.h"
#include "proto/base/util.h"

/* ---- hosts before and after ---- */

static void forecast(const struct lower *l, const struct state *s, struct planner_forecast *ret)
{
    const struct model *m = l->m;
    for (int h = 0; h < m->n_hosts; h++) {
        const int64_t *use = state_use(s, h);
        ret[h] = (struct planner_forecast){.vms = s->n_on[h],
                                           .vcpus = use[LOWER_VCPUS],
                                           .memory_mib = use[LOWER_MEMORY],
                                           .used_cores = use[LOWER_CPU],
                                           .load = use[LOWER_LOAD]};
        for (int r = LOWER_PAGES; r < l->first_limit; r++)
            ret[h].memory_mib += use[r] * l->page_kib[r] / 1024;
    }
    for (int v = 0; v < m->n_vms; v++)
        if (s->at[v] >= 0 && m->vms[v].cpu_used_cores == QUANTITY_UNKNOWN)
            ret[s->at[v]].used_cores = QUANTITY_UNKNOWN;
}

/* Twice the standard deviation of used shares, cpu and memory averaged: 0 to 100 %. */
static milli imbalance(const struct lower *l, const struct state *s)
{
    double sum = 0;
    const int resources[2] = {LOWER_CPU, LOWER_MEMORY};
    for (int k = 0; k < 2; k++) {
        double n = 0, x = 0, xx = 0;
        for (int h = 0; h < l->m->n_hosts; h++) {
            int64_t base = lower_even_base(l, h, resources[k]);
            if (base <= 0)
                continue;
            double share = MIN((double)state_use(s, h)[resources[k]] / (double)base, 1.0);
            n++;
            x += share;
            xx += share * share;
        }
        if (n > 0)
            sum += lower_even_halves(l, resources[k]) * sqrt(MAX(xx / n - x / n * (x / n), 0));
    }
    return (milli)(sum * 100000 + 0.5);
}

/* Of must rules: those between VMs, and VMs on a host that run-on or not-on forbids. */
static int64_t violations(const struct solve *x)
{
    int64_t n = 0;
    for (int i = 0; i < x->l->in.n_rules; i++)
        n += x->l->m->rules[x->l->in.rules[i].origin].must ? x->s->violations[i] : 0;
    for (int v = 0; v < x->l->in.n_vms; v++)
        n += x->s->at[v] >= 0 && lower_place_rule(x->l, v, x->s->at[v]) != MODEL_NONE;
    return n;
}

static int64_t hosts_used(const struct state *s)
{
    int64_t n = 0;
    for (int h = 0; h < s->in->n_hosts; h++)
        n += s->n_on[h] > 0;
    return n;
}

void result_measure_before(const struct solve *x, struct planner_result *r)
{
    r->before = xcalloc((size_t)x->l->m->n_hosts + 1, sizeof *r->before);
    r->after = xcalloc((size_t)x->l->m->n_hosts + 1, sizeof *r->after);
    r->cost_before = x->s->cost;
    r->violations_before = violations(x);
    r->imbalance_before = imbalance(x->l, x->s);
    r->hosts_used_before = hosts_used(x->s);
    forecast(x->l, x->s, r->before);
}

/* These functions estimate whether a plan is worth its migrations, in the search's cost units.
 *
 * Each migration costs the weight `move`, because it can fail and it slows the guest. It also costs
 * `move_gib` for each GiB sent, including resent pages, or for each ten seconds of its duration if
 * that is more. A 1 Gbit/s link carries about one GiB in ten seconds.
 *
 * The saving is the reduction in the placement's cost, plus the goals that the search does not
 * weigh. A freed host adds its own worth. A VM that leaves a host that it must leave, and a
 * repaired rule, each add the weight of a should rule. Restored N+k capacity adds a host's
 * worth. */

static int64_t spent(const struct solve *x, const struct planner_result *r)
{
    const struct planner_weights *w = &x->l->weights;
    int64_t sum = 0;
    for (int i = 0; i < r->n_actions; i++) {
        const struct planner_estimate *e = &r->actions[i].estimate;
        if (r->actions[i].type != PLAN_MIGRATE)
            continue;
        milli units = MAX(sat_mul(e->mib, 1000) / 1024, e->ms / 10);
        sum = sat_add(sum, sat_add(w->move, sat_mul(w->move_gib, units) / 1000));
    }
    return sum;
}

/* What of the cost after the moves is about their way, or about who scores best: no part of how
 * good the placement is. */
static int64_t of_the_way(const struct solve *x)
{
    const struct instance *in = &x->l->in;
    int64_t sum = in->service != NULL ? sat_mul(in->service_weight, x->s->most_moves) : 0;
    for (int v = 0; v < in->n_vms; v++) {
        int at = x->s->at[v];
        if (in->initial[v] >= 0 && at != in->initial[v])
            sum = sat_add(sum, state_away_cost(in, v, at) - lower_wish_cost(x->l, v, at));
    }
    return sat_add(sum, destinations_added_cost(x->l, x->s));
}

static int64_t worth_of_wish(const struct solve *x)
{
    int64_t weight = lower_weights(x->p).soft_rule;
    return weight > 0 ? weight : lower_default_weights(x->p->mode).soft_rule;
}

static int64_t left_sources(const struct solve *x)
{
    const struct instance *in = &x->l->in;
    int64_t n = 0;
    for (int i = 0; i < x->p->n_sources; i++) {
        const struct model_host *h = &x->l->m->hosts[x->p->sources[i]];
        for (int k = 0; k < h->n_vms; k++)
            n += in->initial[h->vms[k]] >= 0 && x->s->at[h->vms[k]] != in->initial[h->vms[k]];
    }
    return n;
}

/* Less what others are worth that came into use. */
static int64_t freed(const struct solve *x, const struct planner_result *r)
{
    int64_t usual = lower_default_weights(PLANNER_CONSOLIDATE).host_used, sum = 0;
    for (int h = 0; h < x->l->m->n_hosts; h++) {
        int64_t worth = lower_host_worth(x->l, h);
        int less = (r->before[h].vms > 0) - (r->after[h].vms > 0);
        sum = sat_add(sum, less * (worth > 0 ? worth : usual));
    }
    return sum;
}

static int64_t worth_of_goal(const struct solve *x, const struct planner_result *r)
{
    switch (x->p->mode) {
    case PLANNER_RELIEVE:
    case PLANNER_DRAIN:
        return sat_mul(left_sources(x), worth_of_wish(x));
    case PLANNER_ENFORCE:
        return sat_mul(r->violations_before - r->violations_after, worth_of_wish(x));
    case PLANNER_SECURE: /* it moves nothing where that would not suffice */
        return r->n_actions > 0 ? lower_default_weights(PLANNER_CONSOLIDATE).host_used : 0;
    case PLANNER_CONSOLIDATE:
        return freed(x, r);
    case PLANNER_BALANCE:
    case PLANNER_MOVES:
    case PLANNER_RESTART:
        break;
    }
    return 0;
}

void result_measure_after(const struct solve *x, struct planner_result *r)
{
    r->cost_after = x->s->cost;
    r->violations_after = violations(x);
    r->broken_should_rules = solve_count_broken_should_rules(x);
    r->imbalance_after = imbalance(x->l, x->s);
    r->hosts_used_after = hosts_used(x->s);
    forecast(x->l, x->s, r->after);
    if (x->p->mode == PLANNER_RESTART)
        return; /* nothing has a place before it */
    int64_t better = sat_sub(r->cost_before, sat_sub(r->cost_after, of_the_way(x)));
    r->saved = sat_add(better, worth_of_goal(x, r));
    r->spent = spent(x, r);
}

/* ---- actions ---- */

static void describe(const struct lower *l, const struct sequence_move *move,
                     struct planner_action *a)
{
    const struct model *m = l->m;
    const char *to = m->hosts[move->to].name, *from = m->hosts[move->from].name;
    const struct planner_verdict *v = verdicts_known(l->verdicts, move->vm, move->to);
    a->parking = move->parking;
    if (move->parking)
        snprintf(a->reason, sizeof a->reason,
                 "moves to %s temporarily, to free capacity for another VM on %s", to, from);
    else if (v != NULL && v->reason[0] != '\0')
        snprintf(a->reason, sizeof a->reason, "%s: %s", planner_mode_name(l->p->mode), v->reason);
    else if (l->p->mode == PLANNER_MOVES)
        snprintf(a->reason, sizeof a->reason, "%s is the requested destination", to);
    else
        snprintf(a->reason, sizeof a->reason,
                 "%s: %s is the best destination among the hosts that can accept the VM",
                 planner_mode_name(l->p->mode), to);
}

/* What holds others, and does not hold this class. */
static void note_overrides(const struct lower *l, struct planner_action *a)
{
    const struct planner_problem *p = l->p;
    if (!p->override_holds)
        return;
    enum fit_code c = fit_movable(l->m, a->vm, p->now, p->cooldown_ms, false, NULL);
    a->over_hold = c == FIT_HOLD;
    a->over_cooldown = c == FIT_COOLDOWN;
    size_t n = strlen(a->reason);
    if (a->over_hold || a->over_cooldown)
        snprintf(a->reason + n, sizeof a->reason - n, "; this plan overrides the VM's %s",
                 a->over_hold ? "hold" : "cooldown");
}

/* Moves of the step that begins at move `first`, counted by the hosts at their ends. */
static int count_ends(const struct sequence *q, int first, int *out, int *in, int by)
{
    int i = first;
    for (; i < q->n_moves && q->moves[i].step == q->moves[first].step; i++) {
        out[q->moves[i].from] += by;
        in[q->moves[i].to] += by;
    }
    return i;
}

DEFINE_NUMBER_ORDER(by_vm, struct planner_action, .vm)

static void add_action(const struct lower *l, const struct sequence_move *move, int64_t out,
                       int64_t in, struct planner_action *a)
{
    bool copies = copy_rule_allows_disk_copy(l->p, move->vm) &&
                  fit_vm_needs_file_copy(&l->m->vms[move->vm], &l->m->hosts[move->from],
                                         &l->m->hosts[move->to]);
    *a = (struct planner_action){.type = PLAN_MIGRATE,
                                 .vm = move->vm,
                                 .from = move->from,
                                 .to = move->to,
                                 .step = move->step};
    predict_action(l->p, copies, out, in, a);
    a->has_requested_settings = l->p->how != NULL;
    if (l->p->how != NULL)
        predict_as_asked(l->m, move->vm, move->from, move->to, l->p->how, &a->how, &a->estimate);
    describe(l, move, a);
    note_overrides(l, a);
}

void result_add_actions(const struct lower *l, const struct sequence *q, struct planner_result *r)
{
    size_t hosts = (size_t)l->m->n_hosts + 1;
    _cleanup_(freep) int *out = xcalloc(hosts, sizeof *out), *in = xcalloc(hosts, sizeof *in);
    r->actions = xcalloc((size_t)q->n_moves + 1, sizeof *r->actions);
    r->n_actions = q->n_moves;
    r->n_steps = q->n_steps;
    for (int first = 0, end; first < q->n_moves; first = end) {
        end = count_ends(q, first, out, in, 1);
        for (int i = first; i < end; i++) {
            const struct sequence_move *move = &q->moves[i];
            if (move->is_rolling) /* tuning.c predicts link sharing for queued migrations */
                add_action(l, move, 1, 1, &r->actions[i]);
            else
                add_action(l, move, out[move->from], in[move->to], &r->actions[i]);
        }
        count_ends(q, first, out, in, -1);
        struct planner_action *step = &r->actions[first];
        tuning_choose_migration_params(l->p, step, end - first, q->moves[first].is_rolling);
        r->makespan_ms = sat_add(r->makespan_ms, predict_step_duration_ms(l->m, step, end - first));
        if (!q->moves[first].is_rolling) /* queued migrations keep their order of urgency */
            qsort(step, (size_t)(end - first), sizeof *step, by_vm);
    }
}

void result_add_starts(const struct lower *l, const struct state *s, struct planner_result *r)
{
    r->actions = xcalloc((size_t)l->m->n_vms + 1, sizeof *r->actions);
    for (int v = 0; v < l->m->n_vms; v++) {
        const struct model_vm *vm = &l->m->vms[v];
        if (l->in.initial[v] >= 0 || s->at[v] < 0)
            continue;
        struct planner_action *a = &r->actions[r->n_actions++];
        *a = (struct planner_action){.type = PLAN_START, .vm = v, .from = vm->host, .to = s->at[v]};
        snprintf(a->reason, sizeof a->reason, "%s: %s is lost; %s is the best that can take it",
                 planner_mode_name(l->p->mode), l->m->hosts[a->from].name, l->m->hosts[a->to].name);
    }
    r->n_steps = r->n_actions > 0;
}
