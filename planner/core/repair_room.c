#include "planner/core/repair_room.h"

#include "planner/core/refine/wrongs.h"
#include "proto/base/util.h"

#define DEPTH_MAX 2 /* a VM that makes room may displace others, but those may not */
#define CHAINS_COMPARED 8

struct link {
    int vm, from, to;
    int64_t gain; /* in violations of must rules */
};

struct chain {
    struct solve *x;
    const bool *concerned;
    bool *is_taken; /* [vm] it has moved in this chain, or room is being made for it */
    struct link *links;
    size_t n, cap;
    int64_t *budget;
};

static bool is_spent(const struct chain *c)
{
    return *c->budget <= 0 || solve_out_of_effort(c->x);
}

static void add_link(struct chain *c, int vm, int host)
{
    struct link link = {.vm = vm, .from = c->x->s->at[vm], .to = host};
    int n;
    const int *vms = solve_block(c->x->l, vm, &n);
    for (int i = 0; i < n; i++)
        link.gain = sat_sub(link.gain, wrongs_move(c->x->l, c->x->s, vms[i], host).must);
    c->is_taken[vm] = true;
    ARRAY_APPEND(c->links, c->n, c->cap, link);
}

static void shorten(struct chain *c, size_t n)
{
    while (c->n > n) {
        const struct link *link = &c->links[--c->n];
        solve_move_block(c->x, link->vm, link->from);
        c->is_taken[link->vm] = false;
    }
}

static int64_t sum_gains(const struct chain *c)
{
    int64_t sum = 0;
    for (size_t i = 0; i < c->n; i++)
        sum = sat_add(sum, c->links[i].gain);
    return sum;
}

/* Only a VM that violates a must rule moves against its hold or its cooldown. */
static bool may_move(const struct chain *c, int vm)
{
    const struct solve *x = c->x;
    if (x->l->block[vm] != vm || x->s->at[vm] < 0 || c->is_taken[vm] || !solve_may_move(x, vm))
        return false;
    int n;
    const int *vms = solve_block(x->l, vm, &n);
    for (int i = 0; i < n; i++) {
        if (x->s->in->fixed[vms[i]])
            return false;
        if (!c->concerned[vm] &&
            fit_movable(x->l->m, vms[i], x->p->now, x->p->cooldown_ms, false, NULL) != FIT_OK)
            return false;
    }
    return true;
}

/* Returns true if nothing but other VMs can keep the VM from the host. */
static bool suits(const struct chain *c, int vm, int host)
{
    const struct instance *in = c->x->s->in;
    (*c->budget)--;
    if (host == c->x->s->at[vm] || in->closed[host])
        return false;
    int n;
    const int *vms = solve_block(c->x->l, vm, &n);
    bool is_allowed = true;
    c->x->l->verdicts->deferred = true;
    for (int i = 0; i < n && is_allowed; i++)
        is_allowed = in->allowed(in->allowed_ctx, vms[i], host);
    c->x->l->verdicts->deferred = false;
    return is_allowed;
}

static bool fits(const struct chain *c, int vm, int host)
{
    c->x->l->verdicts->deferred = true;
    bool is_feasible = solve_block_delta(c->x, vm, host) != STATE_INFEASIBLE;
    c->x->l->verdicts->deferred = false;
    return is_feasible;
}

/* What keeps a VM from a host. */
struct obstacle {
    int vm, host;
    int rule; /* -1: the capacity */
};

static struct obstacle find_obstacle(const struct chain *c, int vm, int host)
{
    struct obstacle o = {.vm = vm, .host = host, .rule = -1};
    int n;
    const int *vms = solve_block(c->x->l, vm, &n);
    for (int i = 0; i < n && o.rule < 0; i++) {
        o.vm = vms[i];
        o.rule = state_broken_rule(c->x->s, vms[i], host);
    }
    return o;
}

/* Returns true if the other VM's block is a part of the obstacle while it is on that host. */
static bool is_in_the_way(const struct chain *c, struct obstacle o, int other, int host)
{
    const struct state *s = c->x->s;
    if (o.rule < 0)
        return host == o.host;
    const struct inst_rule *rule = &s->in->rules[o.rule];
    int n;
    const int *vms = solve_block(c->x->l, other, &n);
    bool is_covered = false;
    for (int i = 0; i < n; i++)
        is_covered = is_covered || state_rule_covers(s, o.rule, vms[i]);
    if (rule->kind == INST_ALONE)
        return host == o.host && is_covered != state_rule_covers(s, o.rule, o.vm);
    if (rule->kind == INST_TOGETHER || rule->kind == INST_BESIDE)
        return false;
    int scope = s->in->sets[rule->set].scope;
    if (scope == 0)
        return is_covered && host == o.host;
    return is_covered && s->in->domain[scope][host] == s->in->domain[scope][o.host];
}

static bool bring(struct chain *c, int vm, int host, int depth);

static bool move_aside(struct chain *c, struct obstacle o, int other, int depth)
{
    int n_hosts = c->x->s->in->n_hosts;
    *c->budget -= n_hosts;
    int best = solve_best_host(c->x, other);
    if (best != MODEL_NONE && !is_in_the_way(c, o, other, best)) {
        add_link(c, other, best);
        return true;
    }
    for (int h = 0; h < n_hosts && !is_spent(c); h++)
        if (!is_in_the_way(c, o, other, h) && suits(c, other, h) && bring(c, other, h, depth))
            return true;
    return false;
}

/* Prefers the smallest VM that frees enough memory, and otherwise the largest one. */
static int64_t rank_by_size(const struct chain *c, struct obstacle o, int other)
{
    const struct state *s = c->x->s;
    int64_t size = inst_demand(s->in, other)[LOWER_MEMORY];
    int64_t lacking = inst_demand(s->in, o.vm)[LOWER_MEMORY] - state_room(s, o.host, LOWER_MEMORY);
    return size >= lacking ? size : INT64_MAX - size;
}

static bool remove_one(struct chain *c, struct obstacle o, int depth)
{
    const struct state *s = c->x->s;
    _cleanup_(freep) struct host_value *others = NULL; /* `host` is the VM here */
    size_t n = 0, cap = 0;
    *c->budget -= 1 + s->in->n_vms / 64;
    for (int v = 0; v < s->in->n_vms; v++)
        if (s->at[v] >= 0 && is_in_the_way(c, o, v, s->at[v]) && may_move(c, v))
            ARRAY_APPEND(others, n, cap, (struct host_value){v, rank_by_size(c, o, v)});
    ARRAY_SORT(others, n, solve_compare_hosts_by_value);
    for (int d = 0; d <= depth; d++)
        for (size_t i = 0; i < n && !is_spent(c); i++)
            if (move_aside(c, o, others[i].host, d))
                return true;
    return false;
}

/* Moves the VM to a host that suits it, after the VMs that are in its way if depth is positive. If
 * it returns false, the chain is unchanged. */
static bool bring(struct chain *c, int vm, int host, int depth)
{
    size_t n_before = c->n;
    c->is_taken[vm] = true;
    bool has_room = fits(c, vm, host);
    while (!has_room && depth > 0 && remove_one(c, find_obstacle(c, vm, host), depth - 1))
        has_room = fits(c, vm, host);
    c->is_taken[vm] = false;
    if (has_room && solve_may_move(c->x, vm)) {
        verdicts_enter(c->x->l->verdicts, c->x->s->at);
        if (solve_policy_accepts(c->x, vm, host)) {
            add_link(c, vm, host);
            return true;
        }
    }
    shorten(c, n_before);
    return false;
}

/* Builds a chain that takes the VM to the host. A rule that keeps VMs together may gain nothing
 * until the other VMs of that source have followed. Returns true if the chain repairs a rule. */
static bool try_chain(struct chain *c, int vm, int host)
{
    const struct state *s = c->x->s;
    int source = s->at[vm];
    if (!suits(c, vm, host) || !bring(c, vm, host, DEPTH_MAX))
        return false;
    *c->budget -= s->in->n_vms / 64;
    for (int v = 0; v < s->in->n_vms && sum_gains(c) <= 0; v++) {
        if (s->at[v] != source || !c->concerned[v] || !may_move(c, v))
            continue;
        if (!suits(c, v, host) || !bring(c, v, host, DEPTH_MAX))
            continue;
        if (c->links[c->n - 1].gain < 0)
            return false;
    }
    return sum_gains(c) > 0;
}

bool repair_room_make(struct solve *x, const bool *concerned, int64_t *budget)
{
    const struct instance *in = x->s->in;
    struct chain c = {.x = x, .concerned = concerned, .budget = budget};
    _cleanup_(freep) struct link *best = NULL;
    size_t n_best = SIZE_MAX;
    int n_found = 0;
    c.is_taken = xcalloc((size_t)in->n_vms + 1, sizeof *c.is_taken);
    for (int v = 0; v < in->n_vms; v++) {
        if (!concerned[v] || !may_move(&c, v))
            continue;
        for (int h = 0; h < in->n_hosts && n_found < CHAINS_COMPARED && !is_spent(&c); h++) {
            bool repairs = try_chain(&c, v, h);
            n_found += repairs;
            if (repairs && c.n < n_best) {
                free(best);
                best = xmemdup(c.links, c.n * sizeof *c.links);
                n_best = c.n;
            }
            shorten(&c, 0);
        }
    }
    for (size_t i = 0; n_found > 0 && i < n_best; i++)
        solve_move_block(x, best[i].vm, best[i].to);
    free(c.is_taken);
    free(c.links);
    return n_found > 0;
}

bool repair_room_admit(struct solve *x, int vm, int64_t *budget)
{
    const struct instance *in = x->s->in;
    if (in->n_rules == 0 || *budget <= 0)
        return false;
    _cleanup_(freep) bool *none = xcalloc((size_t)in->n_vms + 1, sizeof *none);
    struct chain c = {.x = x, .concerned = none, .budget = budget};
    bool has_moved = false;
    c.is_taken = xcalloc((size_t)in->n_vms + 1, sizeof *c.is_taken);
    for (int h = 0; h < in->n_hosts && !has_moved && !is_spent(&c); h++)
        if (suits(&c, vm, h) && find_obstacle(&c, vm, h).rule >= 0)
            has_moved = bring(&c, vm, h, DEPTH_MAX);
    free(c.is_taken);
    free(c.links);
    return has_moved;
}
