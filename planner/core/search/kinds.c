#include "planner/core/search/kinds.h"

#include <stdlib.h>

#include "planner/core/search/state_parts.h"
#include "proto/base/order.h"

/* How many of the members from i on share its domain. */
static int run_length(const struct kind_member *m, int i, int n)
{
    int k = i + 1;
    while (k < n && m[k].domain == m[i].domain)
        k++;
    return k - i;
}

static int64_t distinct(const struct kind_member *m, int n)
{
    int64_t count = 0;
    for (int i = 0; i < n; i += run_length(m, i, n))
        count++;
    return count;
}

/* ---- apart ---- */

static int64_t apart_count(const struct inst_rule *r _unused_, const struct kind_member *m, int n)
{
    return n - distinct(m, n);
}

static int64_t apart_change(const struct state *s, int rule, bool as_other _unused_, int from,
                            int to)
{
    const struct state_counts *c = &s->counts[s->in->rules[rule].set];
    return (counts_get(c, to) >= 1) - (counts_get(c, from) >= 2);
}

static int64_t apart_added(const struct state *s, int rule, bool as_other _unused_, int domain)
{
    return counts_get(&s->counts[s->in->rules[rule].set], domain) > 0;
}

/* ---- together: in so many domains at most ---- */

static int larger_first(const void *a, const void *b)
{
    return *(const int *)b - *(const int *)a;
}

/* Those outside the largest parts. Sorts. */
static int64_t outside(const struct inst_rule *r, int *parts, int n)
{
    int64_t left = 0, most = MAX(r->maximum, (int64_t)1);
    if (n <= most)
        return 0;
    qsort(parts, (size_t)n, sizeof *parts, larger_first);
    for (int64_t i = most; i < n; i++)
        left += parts[i];
    return left;
}

static int64_t together_count(const struct inst_rule *r, const struct kind_member *m, int n)
{
    _cleanup_(freep) int *parts = xcalloc((size_t)n + 1, sizeof *parts);
    int n_parts = 0;
    for (int i = 0; i < n; i += parts[n_parts++])
        parts[n_parts] = run_length(m, i, n);
    return outside(r, parts, n_parts);
}

static int64_t together_change(const struct state *s, int rule, bool as_other _unused_, int from,
                               int to)
{
    const struct inst_rule *r = &s->in->rules[rule];
    const struct state_counts *c = &s->counts[r->set];
    const struct inst_set *set = &s->in->sets[r->set];
    int after = c->distinct + (counts_get(c, to) == 0) - (counts_get(c, from) == 1), n = 0;
    if (after <= MAX(r->maximum, (int64_t)1))
        return -s->violations[rule];
    _cleanup_(freep) int *parts = xcalloc((size_t)after + 2, sizeof *parts);
    int slots = c->keys == NULL ? s->in->n_domains[set->scope] : (int)c->mask + 1;
    for (int i = 0; i < slots; i++) {
        int domain = c->keys == NULL ? i : c->keys[i];
        int left = c->counts[i] - (domain == from && c->counts[i] > 0);
        if (left > 0 && domain != to)
            parts[n++] = left;
    }
    parts[n++] = counts_get(c, to) + 1;
    return outside(r, parts, n) - s->violations[rule];
}

static int64_t together_added(const struct state *s, int rule, bool as_other _unused_, int domain)
{
    const struct inst_rule *r = &s->in->rules[rule];
    const struct state_counts *c = &s->counts[r->set];
    int slots = c->keys == NULL ? s->in->n_domains[s->in->sets[r->set].scope] : (int)c->mask + 1;
    int64_t most = MAX(r->maximum, (int64_t)1), there = counts_get(c, domain);
    int64_t larger = there == 0 ? c->distinct : 0; /* parts with more members than the domain */
    for (int i = 0; there > 0 && i < slots && larger < most; i++)
        larger += c->counts[i] > there;
    return larger >= most;
}

/* One of several leaves for a domain where none of the set is, and there are enough already:
 * whoever counts domains, rather than those outside the largest, finds that worse. */
static bool scatters(const struct state *s, const struct inst_rule *r, int from, int to)
{
    const struct state_counts *c = &s->counts[r->set];
    return r->kind == INST_TOGETHER && c->distinct >= r->maximum && counts_get(c, to) == 0 &&
           counts_get(c, from) > 1;
}

/* ---- spread ---- */

static int64_t spread_count(const struct inst_rule *r, const struct kind_member *m, int n)
{
    return MAX(r->minimum - distinct(m, n), (int64_t)0);
}

static int64_t spread_change(const struct state *s, int rule, bool as_other _unused_, int from,
                             int to)
{
    const struct inst_rule *r = &s->in->rules[rule];
    const struct state_counts *c = &s->counts[r->set];
    int after = c->distinct + (counts_get(c, to) == 0) - (counts_get(c, from) == 1);
    int64_t lack_now = r->minimum - c->distinct, lack = r->minimum - after;
    return MAX(lack, 0) - MAX(lack_now, 0);
}

static int64_t spread_added(const struct state *s, int rule, bool as_other _unused_, int domain)
{
    const struct inst_rule *r = &s->in->rules[rule];
    const struct state_counts *c = &s->counts[r->set];
    return counts_get(c, domain) == 0 && c->distinct < r->minimum ? -1 : 0;
}

/* ---- beside ---- */

static int64_t beside_count(const struct inst_rule *r _unused_, const struct kind_member *m, int n)
{
    int64_t without = 0;
    for (int i = 0; i < n; i++)
        without += m[i].beside == 0;
    return without;
}

static int64_t beside_change(const struct state *s, int rule, bool as_other, int from, int to)
{
    const struct inst_rule *r = &s->in->rules[rule];
    const struct state_counts *c = &s->counts[r->set], *o = &s->counts[r->other];
    if (!as_other)
        return (counts_get(o, to) == 0) - (counts_get(o, from) == 0);
    return (counts_get(o, from) == 1 ? counts_get(c, from) : 0) -
           (counts_get(o, to) == 0 ? counts_get(c, to) : 0);
}

static int64_t beside_added(const struct state *s, int rule, bool as_other, int domain)
{
    const struct inst_rule *r = &s->in->rules[rule];
    if (counts_get(&s->counts[r->other], domain) > 0)
        return 0;
    return as_other ? -counts_get(&s->counts[r->set], domain) : 1;
}

/* ---- separate ---- */

static int64_t separate_count(const struct inst_rule *r _unused_, const struct kind_member *m,
                              int n)
{
    int64_t pairs = 0;
    for (int i = 0; i < n; i++)
        pairs += m[i].beside;
    return pairs;
}

static int64_t separate_change(const struct state *s, int rule, bool as_other, int from, int to)
{
    const struct inst_rule *r = &s->in->rules[rule];
    const struct state_counts *opposite = &s->counts[as_other ? r->set : r->other];
    return counts_get(opposite, to) - counts_get(opposite, from);
}

static int64_t separate_added(const struct state *s, int rule, bool as_other, int domain)
{
    const struct inst_rule *r = &s->in->rules[rule];
    return counts_get(&s->counts[as_other ? r->set : r->other], domain);
}

/* Does one of the VMs come to a domain in which the opposite group is, or to which it comes? */
static bool groups_meet(const struct state *s, const struct inst_rule *r, const int *vms, int n,
                        int host)
{
    const int *domain = s->in->domain[s->in->sets[r->set].scope];
    bool first_comes = false, second_comes = false;
    for (int i = 0; i < n; i++) {
        if (domain[s->at[vms[i]]] == domain[host])
            continue;
        first_comes = first_comes || in_set(s, vms[i], r->set);
        second_comes = second_comes || in_set(s, vms[i], r->other);
    }
    return (first_comes && (second_comes || counts_get(&s->counts[r->other], domain[host]) > 0)) ||
           (second_comes && counts_get(&s->counts[r->set], domain[host]) > 0);
}

/* ---- alone ---- */

static int64_t alone_count(const struct inst_rule *r _unused_, const struct kind_member *m, int n)
{
    int64_t strangers = 0;
    for (int i = 0; i < n; i += run_length(m, i, n))
        strangers += m[i].on - run_length(m, i, n);
    return strangers;
}

static int64_t alone_change(const struct state *s, int rule, bool as_other _unused_, int from,
                            int to)
{
    const struct state_counts *c = &s->counts[s->in->rules[rule].set];
    int64_t leaves = counts_get(c, from) == 1 ? s->n_on[from] - 1 : 0;
    int64_t joins = counts_get(c, to) == 0 ? s->n_on[to] : 0;
    return joins - leaves;
}

static int64_t alone_added(const struct state *s, int rule, bool as_other _unused_, int domain)
{
    return counts_get(&s->counts[s->in->rules[rule].set], domain) == 0 ? s->n_on[domain] : 0;
}

int64_t kind_change_by_stranger(const struct state *s, int rule, int from, int to)
{
    const struct state_counts *c = &s->counts[s->in->rules[rule].set];
    return (counts_get(c, to) > 0) - (counts_get(c, from) > 0);
}

/* ---- all ---- */

static const struct kind kinds[] = {
    [INST_APART] = {.both_ends = true,
                    .only_grows = true,
                    .count = apart_count,
                    .change = apart_change,
                    .added = apart_added},
    [INST_TOGETHER] = {.only_grows = true,
                       .count = together_count,
                       .change = together_change,
                       .added = together_added},
    [INST_SPREAD] = {.by_presence = true,
                     .count = spread_count,
                     .change = spread_change,
                     .added = spread_added},
    [INST_BESIDE] = {.two_sets = true,
                     .by_presence = true,
                     .count = beside_count,
                     .change = beside_change,
                     .added = beside_added},
    [INST_SEPARATE] = {.two_sets = true,
                       .both_ends = true,
                       .only_grows = true,
                       .count = separate_count,
                       .change = separate_change,
                       .added = separate_added},
    [INST_ALONE] = {.of_hosts = true,
                    .both_ends = true,
                    .only_grows = true,
                    .count = alone_count,
                    .change = alone_change,
                    .added = alone_added},
};

const struct kind *kind_of(const struct inst_rule *r)
{
    return &kinds[r->kind];
}

DEFINE_NUMBER_ORDER(by_domain, struct kind_member, .domain)

int64_t kind_count(const struct inst_rule *r, struct kind_member *members, int n)
{
    enum { FEW = 8 }; /* most rules are this small, and a cluster may have thousands of rules */

    if (n > FEW)
        qsort(members, (size_t)n, sizeof *members, by_domain);
    for (int i = 1; n <= FEW && i < n; i++) {
        struct kind_member member = members[i];
        int at = i;
        for (; at > 0 && members[at - 1].domain > member.domain; at--)
            members[at] = members[at - 1];
        members[at] = member;
    }
    return kinds[r->kind].count(r, members, n);
}

static bool gets_worse(const struct state *s, int rule, int64_t change)
{
    return change > 0 && s->violations[rule] + change > s->violations_before[rule];
}

/* What VMs add where they come, which is not made good by what they leave as long as they are at
 * both ends. */
static int64_t arrival(const struct inst_rule *r, int there, int on, int members, int others)
{
    if (!kinds[r->kind].of_hosts)
        return MAX(there + members - 1, 0) - MAX(there - 1, 0);
    int strangers = on - there;
    return (there + members > 0 ? strangers + others : 0) - (there > 0 ? strangers : 0);
}

bool kind_breaks(const struct state *s, int rule, bool as_other, int64_t change, int from, int to)
{
    const struct inst_rule *r = &s->in->rules[rule];
    if (r->kind == INST_SEPARATE)
        return counts_get(&s->counts[as_other ? r->set : r->other], to) > 0;
    if (gets_worse(s, rule, change) || scatters(s, r, from, to))
        return true;
    if (!kinds[r->kind].both_ends)
        return false;
    int there = counts_get(&s->counts[r->set], to);
    int on = kinds[r->kind].of_hosts ? s->n_on[to] : 0;
    if (r->kind == INST_APART && s->in->evens_out &&
        there + 1 < counts_get(&s->counts[r->set], from))
        return false;
    return gets_worse(s, rule, arrival(r, there, on, 1, 0));
}

bool kind_breaks_by_stranger(const struct state *s, int rule, int to)
{
    return gets_worse(s, rule, counts_get(&s->counts[s->in->rules[rule].set], to) > 0);
}

bool kind_breaks_together(const struct state *s, int rule, const int *vms, int n, int host)
{
    const struct inst_rule *r = &s->in->rules[rule];
    const struct state_counts *c = &s->counts[r->set];
    const int *domain = s->in->domain[s->in->sets[r->set].scope];
    bool bounded = r->kind == INST_TOGETHER && r->maximum > 1;
    int members = 0, others = 0;
    if (r->kind == INST_SEPARATE)
        return groups_meet(s, r, vms, n, host);
    if (!kinds[r->kind].both_ends && !bounded)
        return false;
    for (int i = 0; i < n; i++) {
        bool is_member = in_set(s, vms[i], r->set);
        if (domain[s->at[vms[i]]] == domain[host])
            continue;
        members += is_member;
        others += !is_member;
    }
    int there = counts_get(c, domain[host]);
    if (bounded) /* the first arrives while others are still where they were */
        return members > 1 && there == 0 && c->distinct >= r->maximum &&
               gets_worse(s, rule, members);
    return gets_worse(s, rule, arrival(r, there, s->n_on[host], members, others));
}

bool kind_ties(const struct inst_rule *r)
{
    return r->hard && (r->kind == INST_BESIDE || (r->kind == INST_TOGETHER && r->maximum <= 1));
}

bool kind_moves_as_one(const struct instance *in, const struct inst_rule *r)
{
    return r->kind == INST_TOGETHER && r->maximum <= 1 && r->hard && in->sets[r->set].scope == 0;
}

/* With all coming to domains of the set, it is never in more of them than before, in whatever order
 * the moves end. Of a broken rule that says too little. */
enum kind_step kind_step(const struct state *s, int rule)
{
    const struct inst_rule *r = &s->in->rules[rule];
    if (r->kind == INST_APART)
        return r->hard && s->in->evens_out && s->violations[rule] > 0 ? STEP_EMPTY : STEP_APART;
    return r->kind == INST_TOGETHER && r->maximum > 1 && s->violations[rule] == 0 ? STEP_KNOWN
                                                                                  : STEP_ONE;
}
