#include "planner/core/search/state.h"

#include <math.h>
#include <string.h>

#include "planner/core/search/kinds.h"
#include "planner/core/search/state_parts.h"
#include "proto/base/units.h"
#include "proto/base/util.h"

int64_t state_count(const struct state *s, int set, int domain)
{
    return counts_get(&s->counts[set], domain);
}

/* ---- costs ---- */

/* Estimates the change of one evenness term if `amount` goes from one host to another. Moves that
 * are made are counted exactly, by shift_evenness(). */
static int64_t even_estimate(const struct state *s, int i, int64_t amount, int from, int to)
{
    const struct inst_even *e = &s->in->even[i];
    const struct state_even *now = &s->even[i];
    size_t r = (size_t)e->resource, n_res = (size_t)s->in->n_resources;
    double sum = (double)now->sum, squares = (double)now->squares, n = now->n, d = (double)amount;
    if (amount == 0 || n == 0)
        return 0;
    if (e->base[from] > 0) {
        double unit = SHARE_UNIT / (double)e->base[from];
        double x = (double)s->use[(size_t)from * n_res + r] * unit, dx = d * unit;
        sum -= dx;
        squares += dx * (dx - 2 * x);
    }
    if (e->base[to] > 0) {
        double unit = SHARE_UNIT / (double)e->base[to];
        double x = (double)s->use[(size_t)to * n_res + r] * unit, dx = d * unit;
        sum += dx;
        squares += dx * (dx + 2 * x);
    }
    double variance = squares * n - sum * sum;
    double after = variance > 0 ? sqrt(variance) / (SHARE_UNIT * n) : 0;
    return (int64_t)(after * (double)e->weight) - now->cost;
}

/* ---- rules ---- */

/* May one of the set go between these domains without any of its rules noticing? A set may have
 * hundreds of them, where many depend on it. */
static inline bool goes_unnoticed(const struct state *s, int set, int from, int to)
{
    const struct state_counts *c = &s->counts[set];
    return c->by_presence && s->hard_violations == 0 && counts_get(c, to) > 0 &&
           counts_get(c, from) > 1;
}

/* Returns a list that includes all exclusive rules with members on either host. The list is in
 * `few`, unless several such rules share a host, which is rare because it usually violates them. */
static inline const int *exclusive_rules_on(const struct state *s, int a, int b, int few[2],
                                            int *ret_n)
{
    *ret_n = 0;
    if (s->n_alone_rules == 0)
        return few;
    if (s->alone_on[a] > 1 || s->alone_on[b] > 1) {
        *ret_n = s->n_alone_rules;
        return s->alone_rules;
    }
    if (s->alone_on[a] == 1)
        few[(*ret_n)++] = s->alone_xor[a];
    if (s->alone_on[b] == 1 && (*ret_n == 0 || few[0] != s->alone_xor[b]))
        few[(*ret_n)++] = s->alone_xor[b];
    return few;
}

/* Calls that need every rule a move changes share this loop: the soft cost's change is returned;
 * the first hard rule made worse goes to *ret_broken (-1: none), and ends the loop where stop is
 * set. */
static int64_t rules_delta(const struct state *s, int vm, int to, bool stop, int *ret_broken)
{
    const struct instance *in = s->in;
    int from = s->at[vm];
    int64_t soft = 0;
    *ret_broken = -1;
    for (int i = s->vm_set_first[vm]; i < s->vm_set_first[vm + 1]; i++) {
        int set = s->vm_set[i];
        const int *domain = in->domain[in->sets[set].scope];
        int da = domain[from], db = domain[to];
        if (da == db || goes_unnoticed(s, set, da, db))
            continue;
        for (int k = s->set_rule_first[set]; k < s->set_rule_first[set + 1]; k++) {
            int rule = s->set_rule[k] < 0 ? ~s->set_rule[k] : s->set_rule[k];
            const struct inst_rule *r = &in->rules[rule];
            int64_t d = kind_of(r)->change(s, rule, s->set_rule[k] < 0, da, db);
            if (!r->hard)
                soft += d * r->weight;
            else if (kind_breaks(s, rule, s->set_rule[k] < 0, d, da, db)) {
                *ret_broken = *ret_broken < 0 ? rule : *ret_broken;
                if (stop)
                    return soft;
            }
        }
    }
    int few[2], n_exclusive;
    const int *exclusive = exclusive_rules_on(s, from, to, few, &n_exclusive);
    for (int k = 0; k < n_exclusive; k++) {
        int rule = exclusive[k];
        if (in_set(s, vm, in->rules[rule].set))
            continue;
        if (!in->rules[rule].hard)
            soft += kind_change_by_stranger(s, rule, from, to) * in->rules[rule].weight;
        else if (*ret_broken < 0 && kind_breaks_by_stranger(s, rule, to))
            *ret_broken = rule;
    }
    return soft;
}

int state_broken_rule(const struct state *s, int vm, int host)
{
    int broken;
    rules_delta(s, vm, host, true, &broken);
    return broken;
}

/* Lowers *first to the rule's index if the joint move breaks the rule. */
static void check_joint_move(const struct state *s, int rule, const int *vms, int n, int to,
                             int *first)
{
    if ((*first < 0 || rule < *first) && s->in->rules[rule].hard &&
        kind_breaks_together(s, rule, vms, n, to))
        *first = rule;
}

/* Only the VMs' own rules and the exclusive rules on the destination can break. */
int state_broken_during(const struct state *s, const int *vms, int n, int to)
{
    int first = -1, few[2], n_exclusive;
    const int *exclusive = exclusive_rules_on(s, to, to, few, &n_exclusive);
    for (int k = 0; k < n_exclusive; k++)
        check_joint_move(s, exclusive[k], vms, n, to, &first);
    for (const int *vm = vms; vm < vms + n; vm++)
        for (int i = s->vm_set_first[*vm]; i < s->vm_set_first[*vm + 1]; i++) {
            int set = s->vm_set[i];
            for (int k = s->set_rule_first[set]; k < s->set_rule_first[set + 1]; k++) {
                int rule = s->set_rule[k] < 0 ? ~s->set_rule[k] : s->set_rule[k];
                check_joint_move(s, rule, vms, n, to, &first);
            }
        }
    return first;
}

bool state_rule_covers(const struct state *s, int rule, int vm)
{
    const struct inst_rule *r = &s->in->rules[rule];
    return in_set(s, vm, r->set) || (kind_of(r)->two_sets && in_set(s, vm, r->other));
}

/* ---- judging a move ---- */

bool state_lacks(const struct state *s, int vm, int host, int resource)
{
    const struct instance *in = s->in;
    size_t r = (size_t)resource, at = (size_t)host * (size_t)in->n_resources + r;
    int64_t demand = in->demand[(size_t)vm * (size_t)in->n_resources + r];
    return demand != 0 && !(in->initial[vm] == host && in->resource[r].transient) &&
           s->use[at] + s->held[at] + demand > in->capacity[at];
}

bool state_has_room(const struct state *s, int vm, int host, int *ret_resource)
{
    for (int r = 0; r < s->in->n_resources; r++)
        if (state_lacks(s, vm, host, r)) {
            if (ret_resource != NULL)
                *ret_resource = r;
            return false;
        }
    return true;
}

bool state_host_fits(const struct state *s, int host)
{
    const struct instance *in = s->in;
    size_t n = (size_t)in->n_resources, base = (size_t)host * n;
    for (size_t r = 0; r < n; r++)
        if (s->use[base + r] + s->held[base + r] > in->capacity[base + r])
            return false;
    return true;
}

int64_t state_even_delta(const struct state *s, int v, int host, int w)
{
    const struct instance *in = s->in;
    size_t n = (size_t)in->n_resources;
    int64_t delta = 0;
    for (int i = 0; i < in->n_even; i++) {
        size_t r = (size_t)in->even[i].resource;
        int64_t back = w >= 0 ? in->demand[(size_t)w * n + r] : 0;
        delta += even_estimate(s, i, in->demand[(size_t)v * n + r] - back, s->at[v], host);
    }
    return delta;
}

/* The change of cost, without soft rules, if v goes to the host and w (-1: none) goes to v's host.
 */
static inline int64_t exchange_delta(struct state *s, int v, int host, int w)
{
    const struct instance *in = s->in;
    int from = s->at[v], net_vms = w < 0;
    int64_t a[INSTANCE_RESOURCES_MAX], b[INSTANCE_RESOURCES_MAX];
    for (int r = 0; r < in->n_resources; r++) {
        int64_t net = inst_demand(in, v)[r] - (w >= 0 ? inst_demand(in, w)[r] : 0);
        a[r] = state_use(s, from)[r] - net;
        b[r] = state_use(s, host)[r] + net;
    }
    s->evaluations++;
    int64_t delta = cost_of_host(in, from, a, s->n_on[from] - net_vms) +
                    cost_of_host(in, host, b, s->n_on[host] + net_vms) - s->host_cost[from] -
                    s->host_cost[host];
    delta += state_travel_delta(s, v, host);
    if (w >= 0)
        delta += state_travel_delta(s, w, from);
    return delta + state_even_delta(s, v, host, w);
}

int64_t state_cost_delta(struct state *s, int vm, int host)
{
    return exchange_delta(s, vm, host, -1);
}

int64_t state_soft_delta(const struct state *s, int vm, int host)
{
    int broken;
    return rules_delta(s, vm, host, false, &broken);
}

/* What a VM's coming takes, or its going gives, of one resource on a host: nothing where it holds
 * it there all the time. */
static inline int64_t change_on(const struct instance *in, int vm, int host, size_t r)
{
    bool stays = in->resource[r].transient && in->initial[vm] == host;
    return stays ? 0 : in->demand[(size_t)vm * (size_t)in->n_resources + r];
}

bool state_swap_fits(const struct state *s, int v, int w)
{
    const struct instance *in = s->in;
    size_t n = (size_t)in->n_resources;
    int a = s->at[v], b = s->at[w];
    size_t at_a = (size_t)a * n, at_b = (size_t)b * n;
    for (size_t r = 0; r < n; r++) {
        int64_t more_a = change_on(in, w, a, r) - change_on(in, v, a, r);
        int64_t more_b = change_on(in, v, b, r) - change_on(in, w, b, r);
        if ((more_a > 0 &&
             s->use[at_a + r] + s->held[at_a + r] + more_a > in->capacity[at_a + r]) ||
            (more_b > 0 && s->use[at_b + r] + s->held[at_b + r] + more_b > in->capacity[at_b + r]))
            return false;
    }
    return true;
}

int64_t state_swap_delta(struct state *s, int v, int w)
{
    return exchange_delta(s, v, s->at[w], w);
}

int64_t state_delta(struct state *s, int vm, int host)
{
    const struct instance *in = s->in;
    if ((in->closed != NULL && in->closed[host] && host != in->initial[vm]) ||
        !state_has_room(s, vm, host, NULL))
        return STATE_INFEASIBLE;
    int broken;
    int64_t soft = rules_delta(s, vm, host, true, &broken);
    if (broken >= 0)
        return STATE_INFEASIBLE;
    if (in->allowed != NULL && host != in->initial[vm] && !in->allowed(in->allowed_ctx, vm, host))
        return STATE_INFEASIBLE;
    return state_cost_delta(s, vm, host) + soft;
}

/* ---- making it ---- */

/* Updates alone_on after a member of the set has moved and has been counted. */
static void move_exclusive_rules(struct state *s, int set, int from, int to)
{
    for (int k = s->set_rule_first[set]; k < s->set_rule_first[set + 1]; k++) {
        int rule = s->set_rule[k];
        if (rule < 0 || !kind_of(&s->in->rules[rule])->of_hosts)
            continue;
        if (counts_get(&s->counts[set], from) == 0)
            count_exclusive_rule(s, rule, from, -1);
        if (counts_get(&s->counts[set], to) == 1)
            count_exclusive_rule(s, rule, to, 1);
    }
}

/* One move's effect on every rule, the counts being those before it. */
static void move_rules(struct state *s, int vm, int to)
{
    const struct instance *in = s->in;
    int from = s->at[vm];
    int few[2], n_exclusive;
    const int *exclusive = exclusive_rules_on(s, from, to, few, &n_exclusive);
    for (int k = 0; k < n_exclusive; k++)
        if (!in_set(s, vm, in->rules[exclusive[k]].set))
            add_violations(s, exclusive[k], kind_change_by_stranger(s, exclusive[k], from, to));
    for (int i = s->vm_set_first[vm]; i < s->vm_set_first[vm + 1]; i++) {
        int set = s->vm_set[i];
        const int *domain = in->domain[in->sets[set].scope];
        int da = domain[from], db = domain[to];
        if (da == db)
            continue;
        int end = goes_unnoticed(s, set, da, db) ? 0 : s->set_rule_first[set + 1];
        for (int k = s->set_rule_first[set]; k < end; k++) {
            int rule = s->set_rule[k] < 0 ? ~s->set_rule[k] : s->set_rule[k];
            add_violations(s, rule,
                           kind_of(&in->rules[rule])->change(s, rule, s->set_rule[k] < 0, da, db));
        }
        counts_add(&s->counts[set], da, -1);
        counts_add(&s->counts[set], db, 1);
        if (s->n_alone_rules > 0)
            move_exclusive_rules(s, set, from, to);
    }
}

static void move_service(struct state *s, int vm, int to)
{
    const struct instance *in = s->in;
    int change = (to != in->initial[vm]) - (s->at[vm] != in->initial[vm]);
    s->n_moved += change;
    if (change == 0 || in->service == NULL)
        return;
    int service = in->service[vm];
    s->moves_histogram[s->service_moves[service]]--;
    s->service_moves[service] += change;
    s->moves_histogram[s->service_moves[service]]++;
    if (s->service_moves[service] > s->most_moves)
        s->most_moves = s->service_moves[service];
    while (s->most_moves > 0 && s->moves_histogram[s->most_moves] == 0)
        s->most_moves--;
}

static void move_use(struct state *s, int vm, int to)
{
    const struct instance *in = s->in;
    int from = s->at[vm], home = in->initial[vm];
    size_t n = (size_t)in->n_resources;
    const int64_t *demand = &in->demand[(size_t)vm * n];
    for (size_t r = 0; r < n; r++) {
        s->use[(size_t)from * n + r] -= demand[r];
        s->use[(size_t)to * n + r] += demand[r];
        if (!in->resource[r].transient)
            continue;
        if (from == home)
            s->held[(size_t)home * n + r] += demand[r];
        if (to == home)
            s->held[(size_t)home * n + r] -= demand[r];
    }
    s->n_on[from]--;
    s->n_on[to]++;
    update_host_cost(s, from);
    update_host_cost(s, to);
}

void state_move(struct state *s, int vm, int host)
{
    if (s->at[vm] == host)
        return;
    s->cost += state_travel_delta(s, vm, host);
    shift_evenness(s, vm, s->at[vm], host);
    move_rules(s, vm, host);
    move_service(s, vm, host);
    move_use(s, vm, host);
    s->at[vm] = host;
}

void state_ratchet(struct state *s)
{
    memcpy(s->violations_before, s->violations, (size_t)s->in->n_rules * sizeof(int64_t));
    s->n_worse = 0;
}

void state_assign(struct state *s, const int *at)
{
    for (int v = 0; v < s->in->n_vms; v++)
        if (at[v] >= 0 && at[v] != s->at[v])
            state_move(s, v, at[v]);
}
