/* lower_objective.c - limits, host costs, tiers and should rules, as parts of the instance. */

#include "planner/core/constraints/lower.h"
#include "planner/core/search/kinds.h"
#include "proto/base/texts.h"

/* ---- limits ---- */

/* A limit is a capacity: the room in the snapshot, plus the load of the VMs that were there. Every
 * VM needs at least a little, so that a host above its limit takes not even an idle VM. */
static void lower_limit(struct lower *l, const struct planner_limit *limit, size_t r)
{
    struct instance *in = &l->in;
    size_t n = (size_t)in->n_resources;
    for (int h = 0; h < in->n_hosts; h++)
        in->capacity[(size_t)h * n + r] =
            limit->room[h] == QUANTITY_UNKNOWN ? LOWER_PLENTY : limit->room[h];
    for (int v = 0; v < in->n_vms; v++) {
        if (!l->runs[v])
            continue;
        int64_t load = MAX(known_or_zero(limit->load[v]), (int64_t)1);
        in->demand[(size_t)v * n + r] = load;
        in->capacity[(size_t)l->m->vms[v].home * n + r] += load;
    }
}

void lower_limits(struct lower *l)
{
    for (int i = 0; i < l->p->n_limits; i++)
        lower_limit(l, &l->p->limits[i], (size_t)l->first_limit + (size_t)i);
}

const struct planner_limit *lower_unknown_limit(const struct planner_problem *p, int vm, int host)
{
    for (int i = 0; i < p->n_limits; i++) {
        const struct planner_limit *limit = &p->limits[i];
        if (!limit->optional &&
            (limit->load[vm] == QUANTITY_UNKNOWN || limit->room[host] == QUANTITY_UNKNOWN))
            return limit;
    }
    return NULL;
}

enum fit_code lower_refuse_limit(const struct model *m, const struct planner_limit *limit, int vm,
                                 int host, int64_t left, struct fit_refusal *ret)
{
    const char *name = m->hosts[host].name, *who = vm_label(&m->vms[vm]);
    if (left == QUANTITY_UNKNOWN)
        return fit_refuse(ret, FIT_UNKNOWN_LOAD,
                          "the %s limit cannot be checked: the load of %s is unknown", limit->name,
                          limit->load[vm] == QUANTITY_UNKNOWN ? who : name);
    int64_t need = MAX(known_or_zero(limit->load[vm]), (int64_t)1);
    if (limit->scale != NULL && limit->scale[host] != QUANTITY_UNKNOWN) {
        need = sat_mul(need, limit->scale[host]) / 1000;
        left = sat_mul(left, limit->scale[host]) / 1000;
    }
    int64_t lack = MAX(need - left, (int64_t)1);
    enum fit_code c = fit_refuse(
        ret, FIT_LOAD, "%s would exceed its %s limit: %s needs %.1f %s, and the limit leaves %.1f",
        name, limit->name, who, (double)need / 1000, limit->unit,
        (double)MAX(left, (int64_t)0) / 1000);
    if (limit->bound != NULL && ret != NULL)
        fitness_describe_excess(&m->hosts[host], limit->bound, lack, ret->message,
                                sizeof ret->message);
    return fit_relax(ret, c, "load", lack, NULL, "make room for %.1f %s on %s%s%s",
                     (double)lack / 1000, limit->unit, name,
                     limit->advice[0] != '\0' ? ", or " : "", limit->advice);
}

/* ---- the cost of a host ---- */

/* The curve of busiest_first starts at the cost of a move, at the mean load, and doubles with every
 * two percent. Its sum over the hosts is then dominated by the busiest host. */
#define CURVE_START 1000
#define CURVE_STEP_PERMILLE 1414
#define CURVE_STEEP_POINTS 54 /* then it is linear, to stay within PLANNER_COST_MAX */

static const int64_t *busiest_first_curve(struct lower *l, const int64_t *base)
{
    int64_t *cost = arena_array(&l->arena, PLANNER_CURVE_POINTS, sizeof *cost);
    int64_t used = 0, cores = 1, step = CURVE_START;
    for (int h = 0; h < l->in.n_hosts; h++)
        cores += base[h];
    for (int v = 0; v < l->in.n_vms; v++)
        used += inst_demand(&l->in, v)[LOWER_CPU];
    int64_t mean = used * 100 / cores;
    for (int64_t i = mean + 1; i < PLANNER_CURVE_POINTS; i++) {
        cost[i] = MIN(cost[i - 1] + step, PLANNER_COST_MAX);
        if (i - mean < CURVE_STEEP_POINTS)
            step = step * CURVE_STEP_PERMILLE / 1000;
    }
    return cost;
}

/* The CPU use of each host that does not come from its VMs. */
static void find_own_load(const struct lower *l, int64_t *ret)
{
    for (int h = 0; h < l->in.n_hosts; h++)
        ret[h] = known_or_zero(l->m->hosts[h].used_cores);
    for (int v = 0; v < l->in.n_vms; v++)
        if (l->m->vms[v].home != MODEL_NONE)
            ret[l->m->vms[v].home] -= inst_demand(&l->in, v)[LOWER_CPU];
    for (int h = 0; h < l->in.n_hosts; h++)
        ret[h] = MAX(ret[h], (int64_t)0);
}

static void add_curve(struct lower *l, int resource, const int64_t *cost)
{
    struct instance *in = &l->in;
    int64_t *base = arena_array(&l->arena, (size_t)in->n_hosts, sizeof *base);
    int64_t *offset = arena_array(&l->arena, (size_t)in->n_hosts, sizeof *offset);
    for (int h = 0; h < in->n_hosts; h++)
        base[h] = lower_even_base(l, h, resource);
    if (resource == LOWER_CPU)
        find_own_load(l, offset);
    in->curves[in->n_curves++] =
        (struct inst_curve){.resource = resource,
                            .n_points = PLANNER_CURVE_POINTS,
                            .base = base,
                            .offset = offset,
                            .cost = cost != NULL ? cost : busiest_first_curve(l, base)};
}

void lower_curves(struct lower *l)
{
    if (l->p->cpu_cost != NULL || l->p->busiest_first)
        add_curve(l, LOWER_CPU, l->p->cpu_cost);
    if (l->p->memory_cost != NULL)
        add_curve(l, LOWER_MEMORY, l->p->memory_cost);
}

/* ---- should rules ---- */

bool lower_rule_is_firm(const struct model_rule *r)
{
    return !r->must && r->weight >= 1000 && !starts_with(r->name, PLANNER_ROLL_RULE);
}

static bool is_unmet(const struct lower *l, int rule, int vm, int host)
{
    return l->m->rules[rule].type == RULE_KEEP ? host != l->m->vms[vm].home
                                               : lower_rule_forbids(l, rule, host);
}

int lower_kept_wish(const struct lower *l, int vm, int host)
{
    if (l->p->should != PLANNER_SHOULD_KEEP)
        return MODEL_NONE;
    for (int i = l->wish_rule_first[vm]; i < l->wish_rule_first[vm + 1]; i++) {
        int rule = l->wish_rule[i];
        if (lower_rule_is_firm(&l->m->rules[rule]) && is_unmet(l, rule, vm, host) &&
            !is_unmet(l, rule, vm, l->m->vms[vm].home))
            return rule;
    }
    return MODEL_NONE;
}

/* ---- groups ---- */

#define SPLIT_COST (10 * PLANNER_COST_MAX) /* more than any move saves */

bool lower_vm_set_is_on_one_host(const struct inst_set *set, const int *at)
{
    for (int i = 1; i < set->n; i++)
        if (at[set->members[i]] != at[set->members[0]])
            return false;
    return true;
}

static void join_rings(int *next, int a, int b)
{
    int v = next[a];
    while (v != a && v != b)
        v = next[v];
    if (v == b)
        return;
    v = next[a];
    next[a] = next[b];
    next[b] = v;
}

void lower_groups(struct lower *l)
{
    struct instance *in = &l->in;
    if (l->p->mode != PLANNER_BALANCE)
        return;
    in->partner = arena_array(&l->arena, (size_t)in->n_vms, sizeof *in->partner);
    for (int v = 0; v < in->n_vms; v++)
        in->partner[v] = v;
    for (struct inst_rule *r = in->rules; r < in->rules + in->n_rules; r++) {
        const struct inst_set *set = &in->sets[r->set];
        if (!kind_moves_as_one(in, r) || !lower_vm_set_is_on_one_host(set, in->initial))
            continue;
        for (int i = 1; i < set->n; i++)
            join_rings(in->partner, set->members[0], set->members[i]);
        if (!l->m->rules[r->origin].must) {
            r->hard = false;
            r->weight = SPLIT_COST;
        }
    }
}

void lower_groups_harden(struct lower *l)
{
    for (struct inst_rule *r = l->in.rules; r < l->in.rules + l->in.n_rules; r++)
        r->hard = r->hard || r->weight == SPLIT_COST;
}

/* ---- precedence ---- */

static bool has_member_on(const struct model *m, const struct model_rule *r, int host)
{
    for (int i = 0; i < r->n_vms; i++)
        if (m->vms[r->vms[i]].host == host)
            return true;
    return false;
}

static bool has_must_rule(const struct model *m, int vm)
{
    for (const struct model_rule *r = m->rules; r < m->rules + m->n_rules; r++) {
        if (!r->must)
            continue;
        if (ARRAY_CONTAINS(r->vms, r->n_vms, vm))
            return true;
        /* An exclusive rule also binds the other VMs on its hosts. */
        if (r->type == RULE_EXCLUSIVE && has_member_on(m, r, m->vms[vm].host))
            return true;
    }
    return false;
}

/* Returns true if a rolling update prefers this host, because it will not drain the host later. */
static bool roll_prefers(const struct model *m, int host)
{
    for (const struct model_rule *r = m->rules; r < m->rules + m->n_rules; r++)
        if (starts_with(r->name, PLANNER_ROLL_RULE))
            return !ARRAY_CONTAINS(r->hosts, r->n_hosts, host);
    return false;
}

bool lower_is_return(const struct lower *l, int vm, int host)
{
    const struct model_vm *v = &l->m->vms[vm];
    if (l->p->no_return_ms == 0 || v->previous_host != l->m->hosts[host].name /* interned */ ||
        v->last_move == QUANTITY_UNKNOWN || l->p->now - v->last_move >= l->p->no_return_ms)
        return false;
    /* Allow the return: on a host that still awaits its update, the VM would have to move again. */
    if (roll_prefers(l->m, host))
        return false;
    return l->p->mode != PLANNER_ENFORCE || !has_must_rule(l->m, vm);
}

msec lower_cooldown(const struct planner_problem *p, int vm)
{
    int home = p->model->vms[vm].home;
    return p->urgent != NULL && home != MODEL_NONE && p->urgent[home] ? 0 : p->cooldown_ms;
}

int64_t lower_tier(const struct planner_problem *p, int vm)
{
    return p->vm_tier != NULL ? p->vm_tier[vm] : p->model->vms[vm].priority;
}
