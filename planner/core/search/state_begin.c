/* state_begin.c - an assignment counted as a whole, or anew around one VM; state.c keeps the counts
 * as VMs move. */
#include "planner/core/search/kinds.h"
#include "planner/core/search/state_parts.h"

#include <string.h>

#include "proto/base/err.h"

/* Returns the number of words that the counts take. With `words`, also sets up the counts there. */
static size_t counts_init(struct state_counts *c, int members, int domains, int32_t *words)
{
    uint32_t size = 4;
    while (size < 2 * (uint32_t)members)
        size *= 2;
    c->counts = words;
    if (size >= (uint32_t)domains)
        return (size_t)domains + 1;
    c->mask = size - 1;
    if (words != NULL)
        c->keys = memset(words + size, 0xff, size * sizeof *c->keys);
    return 2 * (size_t)size;
}

/* A large cluster has thousands of sets, so their counts share one allocation. */
static void allocate_counts(struct state *s)
{
    const struct instance *in = s->in;
    size_t n = 0;
    s->counts = xcalloc((size_t)in->n_sets + 1, sizeof *s->counts);
    for (int i = 0; i < in->n_sets; i++)
        n += counts_init(&s->counts[i], in->sets[i].n, in->n_domains[in->sets[i].scope], NULL);
    int32_t *words = s->count_words = xcalloc(n + 1, sizeof *words);
    for (int i = 0; i < in->n_sets; i++)
        words += counts_init(&s->counts[i], in->sets[i].n, in->n_domains[in->sets[i].scope], words);
}

static void index_sets(struct state *s)
{
    const struct instance *in = s->in;
    s->vm_set_first = xcalloc((size_t)in->n_vms + 2, sizeof(int));
    for (int i = 0; i < in->n_sets; i++)
        for (int k = 0; k < in->sets[i].n; k++)
            s->vm_set_first[in->sets[i].members[k] + 1]++;
    for (int v = 0; v < in->n_vms; v++)
        s->vm_set_first[v + 1] += s->vm_set_first[v];
    s->vm_set = xcalloc((size_t)s->vm_set_first[in->n_vms] + 1, sizeof(int));
    _cleanup_(freep) int *fill = xmemdup(s->vm_set_first, ((size_t)in->n_vms + 1) * sizeof(int));
    for (int i = 0; i < in->n_sets; i++)
        for (int k = 0; k < in->sets[i].n; k++)
            s->vm_set[fill[in->sets[i].members[k]]++] = i;
}

static void index_rules(struct state *s)
{
    const struct instance *in = s->in;
    s->set_rule_first = xcalloc((size_t)in->n_sets + 2, sizeof(int));
    for (int i = 0; i < in->n_rules; i++) {
        s->set_rule_first[in->rules[i].set + 1]++;
        if (kind_of(&in->rules[i])->two_sets)
            s->set_rule_first[in->rules[i].other + 1]++;
    }
    for (int i = 0; i < in->n_sets; i++)
        s->set_rule_first[i + 1] += s->set_rule_first[i];
    s->set_rule = xcalloc((size_t)s->set_rule_first[in->n_sets] + 1, sizeof(int));
    s->alone_rules = xcalloc((size_t)in->n_rules + 1, sizeof(int));
    _cleanup_(freep) int *fill = xmemdup(s->set_rule_first, ((size_t)in->n_sets + 1) * sizeof(int));
    for (int i = 0; i < in->n_rules; i++) {
        s->set_rule[fill[in->rules[i].set]++] = i;
        if (kind_of(&in->rules[i])->two_sets)
            s->set_rule[fill[in->rules[i].other]++] = ~i;
        s->has_soft = s->has_soft || !in->rules[i].hard;
        if (kind_of(&in->rules[i])->of_hosts)
            s->alone_rules[s->n_alone_rules++] = i;
    }
}

static void count_sets(struct state *s)
{
    const struct instance *in = s->in;
    allocate_counts(s);
    for (int i = 0; i < in->n_sets; i++) {
        const struct inst_set *set = &in->sets[i];
        struct state_counts *c = &s->counts[i];
        c->by_presence = true;
        for (int k = s->set_rule_first[i]; k < s->set_rule_first[i + 1]; k++) {
            const struct inst_rule *r =
                &in->rules[s->set_rule[k] < 0 ? ~s->set_rule[k] : s->set_rule[k]];
            c->by_presence = c->by_presence && r->hard && kind_of(r)->by_presence;
        }
        for (int k = 0; k < set->n; k++) {
            int at = s->at[set->members[k]];
            if (at >= 0)
                counts_add(c, in->domain[set->scope][at], 1);
        }
    }
}

/* `list` has room for the members. */
static int64_t count_rule(const struct state *s, const struct inst_rule *r,
                          struct kind_member *list)
{
    const struct inst_set *set = &s->in->sets[r->set];
    const int *domain = s->in->domain[set->scope];
    int n = 0;
    for (int k = 0; k < set->n; k++) {
        int at = s->at[set->members[k]];
        if (at < 0)
            continue;
        list[n] = (struct kind_member){.domain = domain[at], .on = s->n_on[at]};
        if (kind_of(r)->two_sets)
            list[n].beside = counts_get(&s->counts[r->other], domain[at]);
        n++;
    }
    return kind_count(r, list, n);
}

static void count_rules(struct state *s)
{
    const struct instance *in = s->in;
    int most = 0;
    for (int i = 0; i < in->n_sets; i++)
        most = MAX(most, in->sets[i].n);
    _cleanup_(freep) struct kind_member *list = xcalloc((size_t)most + 1, sizeof *list);
    s->violations = xcalloc((size_t)in->n_rules + 1, sizeof *s->violations);
    s->alone_on = xcalloc((size_t)in->n_hosts + 1, sizeof *s->alone_on);
    s->alone_xor = xcalloc((size_t)in->n_hosts + 1, sizeof *s->alone_xor);
    for (int i = 0; i < in->n_rules; i++) {
        const struct inst_rule *r = &in->rules[i];
        s->violations[i] = count_rule(s, r, list);
        if (r->hard)
            s->hard_violations += s->violations[i];
        else
            s->cost += s->violations[i] * r->weight;
        if (!kind_of(r)->of_hosts)
            continue;
        for (int h = 0; h < in->n_hosts; h++)
            if (counts_get(&s->counts[r->set], h) > 0)
                count_exclusive_rule(s, i, h, 1);
    }
    s->violations_before = xmemdup(s->violations, ((size_t)in->n_rules + 1) * sizeof(int64_t));
}

static void count_use(struct state *s)
{
    const struct instance *in = s->in;
    size_t n = (size_t)in->n_resources, hosts = (size_t)in->n_hosts;
    s->use = xcalloc(hosts * n + 1, sizeof *s->use);
    s->held = xcalloc(hosts * n + 1, sizeof *s->held);
    s->n_on = xcalloc(hosts + 1, sizeof *s->n_on);
    s->host_cost = xcalloc(hosts + 1, sizeof *s->host_cost);
    for (int v = 0; v < in->n_vms; v++) {
        if (s->at[v] < 0)
            continue;
        s->n_on[s->at[v]]++;
        for (size_t r = 0; r < n; r++)
            s->use[(size_t)s->at[v] * n + r] += in->demand[(size_t)v * n + r];
    }
    for (int h = 0; h < in->n_hosts; h++)
        update_host_cost(s, h);
}

static void count_even(struct state *s)
{
    const struct instance *in = s->in;
    for (int i = 0; i < in->n_even; i++) {
        const struct inst_even *e = &in->even[i];
        struct state_even *x = &s->even[i];
        for (int h = 0; h < in->n_hosts; h++) {
            if (e->base[h] <= 0)
                continue;
            int64_t p = share(state_use(s, h)[e->resource], e->base[h]);
            x->n++;
            x->sum += p;
            x->squares += (__int128)p * p;
        }
        cost_even(e, x);
        s->cost += x->cost;
    }
}

/* by is 1 if the VM is put on the host, and -1 if it is taken back. s->n_on excludes the VM. */
static void count_in_sets(struct state *s, int vm, int host, int by)
{
    const struct instance *in = s->in;
    for (int i = s->vm_set_first[vm]; i < s->vm_set_first[vm + 1]; i++) {
        int set = s->vm_set[i], domain = in->domain[in->sets[set].scope][host];
        if (by < 0)
            counts_add(&s->counts[set], domain, by);
        for (int k = s->set_rule_first[set]; k < s->set_rule_first[set + 1]; k++) {
            bool as_other = s->set_rule[k] < 0;
            int rule = as_other ? ~s->set_rule[k] : s->set_rule[k];
            add_violations(s, rule,
                           by * kind_of(&in->rules[rule])->added(s, rule, as_other, domain));
        }
        if (by > 0)
            counts_add(&s->counts[set], domain, by);
    }
    for (int k = 0; k < s->n_alone_rules; k++) {
        int set = in->rules[s->alone_rules[k]].set;
        int32_t n = counts_get(&s->counts[set], host);
        bool is_member = in_set(s, vm, set);
        if (is_member && n == (by > 0 ? 1 : 0))
            count_exclusive_rule(s, s->alone_rules[k], host, by);
        else if (!is_member && n > 0)
            add_violations(s, s->alone_rules[k], by);
    }
}

void state_put(struct state *s, int vm, int host)
{
    const struct instance *in = s->in;
    int there = host >= 0 ? host : s->at[vm], by = host >= 0 ? 1 : -1;
    size_t n = (size_t)in->n_resources;
    REQUIRE((host >= 0) != (s->at[vm] >= 0));
    shift_evenness(s, vm, s->at[vm], host);
    s->at[vm] = host;
    s->n_on[there] -= by < 0;
    count_in_sets(s, vm, there, by);
    s->n_on[there] += by > 0;
    for (size_t r = 0; r < n; r++)
        s->use[(size_t)there * n + r] += by * in->demand[(size_t)vm * n + r];
    update_host_cost(s, there);
}

static void count_services(struct state *s)
{
    const struct instance *in = s->in;
    if (in->service == NULL)
        return;
    s->service_moves = xcalloc((size_t)in->n_services + 1, sizeof(int));
    s->moves_histogram = xcalloc((size_t)in->n_vms + 2, sizeof(int));
    s->moves_histogram[0] = in->n_services;
}

struct state *search_state_new(const struct instance *in)
{
    struct state *s = xcalloc(1, sizeof *s);
    s->in = in;
    s->at = xmemdup(in->initial, (size_t)MAX(in->n_vms, 1) * sizeof *s->at);
    index_sets(s);
    index_rules(s);
    count_use(s);
    count_sets(s);
    count_rules(s);
    count_even(s);
    count_services(s);
    return s;
}

void search_state_free(struct state *s)
{
    if (s == NULL)
        return;
    void *const owned[] = {s->at,
                           s->use,
                           s->held,
                           s->n_on,
                           s->host_cost,
                           s->service_moves,
                           s->moves_histogram,
                           s->counts,
                           s->count_words,
                           s->violations,
                           s->violations_before,
                           s->alone_on,
                           s->alone_xor,
                           s->vm_set_first,
                           s->vm_set,
                           s->set_rule_first,
                           s->set_rule,
                           s->alone_rules,
                           s};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
}
