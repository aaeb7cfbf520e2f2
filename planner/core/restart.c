/* restart.c - hosts are lost: each of their VMs starts on another, the most important first, where
 * it costs least and no rule gets worse. VMs that must be together start together. Of few VMs
 * every way to start them is tried. */
#include <stdio.h>
#include <string.h>

#include "planner/core/constraints/destinations.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/search/kinds.h"
#include "planner/core/solve.h"
#include "proto/base/util.h"

/* So many units, at most, are tried in every way, and for so many evaluations. */
#define FEW_UNITS 14
#define EFFORT_FEW 600000
#define EFFORT_FEW_JUDGED 5000 /* if each evaluation calls Lua */

struct unit {
    int first, n; /* in restart.vms */
    int64_t priority, size;
    int64_t weight; /* of its starting: more than that of all that are less important */
    bool done;
};

struct restart {
    struct solve *x;
    struct survive *survive; /* NULL: not asked */
    int *vms, n_vms;
    struct unit *units;
    int n_units;
};

static bool was_on_source(const struct solve *x, int vm)
{
    const struct model_vm *v = &x->l->m->vms[vm];
    return ARRAY_CONTAINS(x->p->sources, x->p->n_sources, v->host) && v->manager == NULL &&
           vm_takes_resources(v); /* else he starts it */
}

/* ---- who starts together ---- */

static void join_groups(const struct restart *r, int *parent)
{
    const struct instance *in = &r->x->l->in;
    for (int i = 0; i < in->n_rules; i++) {
        const struct inst_set *set = &in->sets[in->rules[i].set];
        int last = -1;
        if (!kind_moves_as_one(in, &in->rules[i]))
            continue;
        for (int k = 0; k < set->n; k++) {
            if (!was_on_source(r->x, set->members[k]))
                continue;
            if (last >= 0)
                parent[union_find_root(parent, set->members[k])] = union_find_root(parent, last);
            last = set->members[k];
        }
    }
}

static int by_importance(const void *a, const void *b, void *ctx)
{
    const struct unit *x = a, *y = b;
    const struct restart *r = ctx;
    if (x->priority != y->priority)
        return x->priority > y->priority ? -1 : 1;
    if (x->size != y->size)
        return x->size > y->size ? -1 : 1;
    return r->vms[x->first] - r->vms[y->first];
}

/* Adds the unit of lost[0], whose other members are among the n VMs in lost. */
static void add_unit(struct restart *r, int *parent, const int *lost, int n)
{
    const struct model *m = r->x->l->m;
    struct unit u = {.first = r->n_vms, .priority = INT64_MIN};
    int root = union_find_root(parent, lost[0]);
    for (int i = 0; i < n; i++) {
        int v = lost[i];
        if (union_find_root(parent, v) != root)
            continue;
        r->vms[r->n_vms++] = v;
        u.n++;
        u.priority = MAX(u.priority, m->vms[v].priority);
        u.size = sat_add(u.size, MAX(m->vms[v].memory_mib, 0));
    }
    r->units[r->n_units++] = u;
}

static void find_units(struct restart *r)
{
    const struct model *m = r->x->l->m;
    _cleanup_(freep) int *parent = xcalloc((size_t)m->n_vms + 1, sizeof *parent);
    _cleanup_(freep) bool *seen = xcalloc((size_t)m->n_vms + 1, sizeof *seen);
    _cleanup_(freep) int *lost = xcalloc((size_t)m->n_vms + 1, sizeof *lost);
    int n_lost = 0;
    for (int v = 0; v < m->n_vms; v++) {
        parent[v] = v;
        if (was_on_source(r->x, v))
            lost[n_lost++] = v;
    }
    join_groups(r, parent);
    for (int i = 0; i < n_lost; i++) {
        int root = union_find_root(parent, lost[i]);
        if (!seen[root])
            add_unit(r, parent, lost + i, n_lost - i);
        seen[root] = true;
    }
    qsort_r(r->units, (size_t)r->n_units, sizeof *r->units, by_importance, r);
}

/* ---- where ---- */

static void take_out(struct restart *r, const struct unit *u, int n)
{
    for (int i = 0; i < n; i++)
        state_put(r->x->s, r->vms[u->first + i], -1);
}

/* No VM that starts later can mend them. */
static bool is_beyond_repair(const struct state *s)
{
    for (int i = 0; i < s->in->n_rules && !state_rules_hold(s); i++)
        if (s->in->rules[i].hard && kind_of(&s->in->rules[i])->only_grows &&
            s->violations[i] > s->violations_before[i])
            return true;
    return false;
}

/* A judge that follows the placement sees the VMs that have started so far. */
static bool is_allowed_now(struct restart *r, int vm, int host)
{
    const struct instance *in = r->x->s->in;
    if (r->x->p->judge_state != NULL) {
        verdicts_enter(r->x->l->verdicts, r->x->s->at);
        verdicts_ask_now(r->x->l->verdicts, vm, host);
    }
    return in->allowed(in->allowed_ctx, vm, host);
}

/* All of u on host; false, and none of them, where that is not allowed. last: no more follow. */
static bool put(struct restart *r, const struct unit *u, int host, bool last)
{
    struct state *s = r->x->s;
    const struct instance *in = s->in;
    int i = 0;
    for (; i < u->n; i++) {
        int vm = r->vms[u->first + i];
        s->evaluations++;
        if (in->fixed[vm] || in->closed[host] || !state_has_room(s, vm, host, NULL) ||
            !is_allowed_now(r, vm, host))
            break;
        state_put(s, vm, host);
    }
    if (i == u->n && (last ? state_rules_hold(s) : !is_beyond_repair(s)))
        return true;
    take_out(r, u, i);
    return false;
}

/* Returns the state's cost plus the score and thermal costs for the n VMs from r->vms[first] on. */
static int64_t cost_with_scores(const struct restart *r, int first, int n)
{
    const struct state *s = r->x->s;
    int64_t cost = s->cost;
    bool has_scores = r->x->p->judge != NULL && !r->x->p->judge_only_filters;
    for (int i = first; i < first + n; i++) {
        int vm = r->vms[i], host = s->at[vm];
        if (host >= 0 && has_scores)
            cost += s->in->pair_cost(s->in->pair_ctx, vm, host);
        else if (host >= 0)
            cost += lower_thermal_cost(r->x->l, vm, host) + lower_drawback_cost(r->x->l, vm, host) +
                    destinations_condition_cost(r->x->p->fitness_costs, host);
    }
    return cost;
}

static int best_host(struct restart *r, const struct unit *u)
{
    int best = MODEL_NONE;
    int64_t least = INT64_MAX;
    for (int h = 0; h < r->x->s->in->n_hosts; h++) {
        if (!put(r, u, h, true))
            continue;
        int64_t cost = cost_with_scores(r, u->first, u->n);
        take_out(r, u, u->n);
        if (cost < least) {
            least = cost;
            best = h;
        }
    }
    return best;
}

static void refuse_n_plus(struct restart *r, const struct unit *u)
{
    for (int i = 0; i < u->n; i++) {
        int vm = r->vms[u->first + i];
        struct planner_refusal *x = solve_refuse(r->x, vm, MODEL_NONE, fit_code_name(FIT_N_PLUS));
        fit_refuse(&x->why, FIT_N_PLUS,
                   "with %s started, too little would be left were one more "
                   "host lost",
                   vm_label(&r->x->l->m->vms[vm]));
    }
}

/* One after another, and again while that helps: a VM may want to be beside one that comes later.
 */
static void start_all(struct restart *r)
{
    for (bool progress = true; progress;) {
        progress = false;
        for (int i = 0; i < r->n_units; i++) {
            struct unit *u = &r->units[i];
            int host = u->done ? MODEL_NONE : best_host(r, u);
            if (host == MODEL_NONE || !put(r, u, host, true))
                continue;
            u->done = true;
            if (r->survive != NULL && !survive_step(r->survive)) {
                take_out(r, u, u->n);
                refuse_n_plus(r, u);
                continue;
            }
            progress = true;
            state_ratchet(r->x->s);
        }
    }
}

/* ---- every way ---- */

struct ways {
    struct restart *r;
    int host[FEW_UNITS], best[FEW_UNITS]; /* [unit] or MODEL_NONE */
    int64_t missing, cost;                /* of the best: weights of those that do not start */
    int64_t end;                          /* evaluations */
    bool by_cost;                         /* so few ways that the cheapest can be found */
};

static bool ways_are_over(const struct ways *w)
{
    return w->r->x->s->evaluations >= w->end || solve_out_of_effort(w->r->x);
}

static void try_ways(struct ways *w, int i, int64_t missing)
{
    struct restart *r = w->r;
    struct state *s = r->x->s;
    if (missing > w->missing || (missing == w->missing && !w->by_cost) || ways_are_over(w))
        return;
    if (i == r->n_units) {
        int64_t cost = cost_with_scores(r, 0, r->n_vms);
        if ((missing == w->missing && cost >= w->cost) || !state_rules_hold(s))
            return;
        s->evaluations += r->survive != NULL ? s->in->n_vms : 0;
        if (r->survive != NULL && !survive_step(r->survive))
            return;
        memcpy(w->best, w->host, sizeof w->best);
        w->missing = missing;
        w->cost = cost;
        return;
    }
    const struct unit *u = &r->units[i];
    for (w->host[i] = 0; w->host[i] < s->in->n_hosts; w->host[i]++)
        if (put(r, u, w->host[i], false)) {
            try_ways(w, i + 1, missing);
            take_out(r, u, u->n);
        }
    w->host[i] = MODEL_NONE;
    try_ways(w, i + 1, sat_add(missing, u->weight));
}

static void weigh_units(struct restart *r)
{
    int64_t below = 0, sum = 0;
    for (int i = r->n_units - 1; i >= 0; i--) {
        if (i + 1 < r->n_units && r->units[i].priority != r->units[i + 1].priority)
            below = sum;
        r->units[i].weight = sat_mul(sat_add(below, 1), r->units[i].n);
        sum = sat_add(sum, r->units[i].weight);
    }
}

/* Instead of what start_all() found: the way in which most start, the important ones first. */
static void start_best(struct restart *r)
{
    struct state *s = r->x->s;
    struct ways w = {.r = r, .cost = cost_with_scores(r, 0, r->n_vms)};
    int64_t n_ways = 1;
    weigh_units(r);
    for (int i = 0; i < r->n_units; i++) {
        w.best[i] = s->at[r->vms[r->units[i].first]];
        w.missing = sat_add(w.missing, w.best[i] < 0 ? r->units[i].weight : 0);
        n_ways = sat_mul(n_ways, s->in->n_hosts - r->x->p->n_sources);
        if (w.best[i] >= 0)
            take_out(r, &r->units[i], r->units[i].n);
    }
    state_ratchet(s);
    int64_t effort = r->x->p->judge_state != NULL ? EFFORT_FEW_JUDGED : EFFORT_FEW;
    w.by_cost = n_ways <= effort / 4;
    w.end = s->evaluations + effort;
    try_ways(&w, 0, 0);
    for (int i = 0; i < r->n_units; i++) {
        r->units[i].done = w.best[i] >= 0;
        for (int k = 0; r->units[i].done && k < r->units[i].n; k++)
            state_put(s, r->vms[r->units[i].first + k], w.best[i]);
    }
    state_ratchet(s);
    r->x->n_refusals = 0;
    start_all(r); /* it says which would leave too little room */
}

void solve_restart(struct solve *x)
{
    size_t vms = (size_t)x->l->m->n_vms + 1;
    struct restart r = {
        .x = x, .vms = xcalloc(vms, sizeof *r.vms), .units = xcalloc(vms, sizeof *r.units)};
    int64_t k = lower_n_plus(x->p);
    r.survive = k > 0 ? survive_new(x->l, x->s, (int)k) : NULL;
    find_units(&r);
    start_all(&r);
    if (r.n_units <= FEW_UNITS)
        start_best(&r);
    for (int i = 0; i < r.n_units; i++)
        for (int k2 = 0; !r.units[i].done && k2 < r.units[i].n; k2++)
            solve_explain_vm(x, r.vms[r.units[i].first + k2]);
    if (r.n_vms == 0)
        snprintf(x->reason, sizeof x->reason, "nothing ran there");
    survive_free(r.survive);
    free(r.vms);
    free(r.units);
}
