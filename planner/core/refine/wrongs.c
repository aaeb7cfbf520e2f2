#include "planner/core/refine/wrongs.h"

#include "planner/core/search/kinds.h"
#include "proto/base/util.h"

#define VIOLATION ((int64_t)1 << 32)

void wrongs_add(struct wrongs *sum, struct wrongs more)
{
    sum->must = sat_add(sum->must, more.must);
    sum->should = sat_add(sum->should, more.should);
}

static struct wrongs weigh(const struct inst_rule *r, int64_t violations, int64_t pairs)
{
    if (r->hard)
        return (struct wrongs){.must = sat_add(sat_mul(violations, VIOLATION), pairs)};
    return (struct wrongs){.should =
                               sat_mul(r->weight, r->kind == INST_APART ? pairs : violations)};
}

/* Others of the set in the VM's domain. */
static int64_t beside(const struct state *s, int set, int vm)
{
    return state_count(s, set, s->in->domain[s->in->sets[set].scope][s->at[vm]]) - 1;
}

struct wrongs wrongs_of_rule(const struct state *s, int rule)
{
    const struct inst_rule *r = &s->in->rules[rule];
    const struct inst_set *set = &s->in->sets[r->set];
    int64_t ends = 0;
    for (int k = 0; r->kind == INST_APART && s->violations[rule] > 0 && k < set->n; k++)
        ends += beside(s, r->set, set->members[k]);
    return weigh(r, s->violations[rule], ends / 2);
}

struct wrongs wrongs_at_least(const struct state *s, int rule, int64_t violations)
{
    const struct inst_rule *r = &s->in->rules[rule];
    if (r->kind != INST_APART)
        return weigh(r, violations, 0);
    int64_t n = s->in->sets[r->set].n, domains = MAX(n - violations, (int64_t)1);
    int64_t each = n / domains, more = n % domains; /* spread evenly */
    return weigh(r, violations, domains * each * (each - 1) / 2 + more * each);
}

struct wrongs wrongs_of_place(const struct lower *l, int vm, int host)
{
    return (struct wrongs){.must = lower_place_rule(l, vm, host) != MODEL_NONE ? VIOLATION : 0,
                           .should = lower_wishes(l, vm, host)};
}

/* All that a move of this VM can change. */
static struct wrongs around(const struct lower *l, const struct state *s, int vm,
                            bool with_exclusive)
{
    struct wrongs sum = wrongs_of_place(l, vm, s->at[vm]);
    for (int i = s->vm_set_first[vm]; i < s->vm_set_first[vm + 1]; i++) {
        int set = s->vm_set[i];
        for (int k = s->set_rule_first[set]; k < s->set_rule_first[set + 1]; k++) {
            int rule = s->set_rule[k] < 0 ? ~s->set_rule[k] : s->set_rule[k];
            const struct inst_rule *r = &s->in->rules[rule];
            int64_t pairs = r->kind == INST_APART ? beside(s, set, vm) : 0;
            if (!kind_of(r)->of_hosts)
                wrongs_add(&sum, weigh(r, s->violations[rule], pairs));
        }
    }
    for (int k = 0; with_exclusive && k < s->n_alone_rules; k++)
        wrongs_add(&sum, wrongs_of_rule(s, s->alone_rules[k]));
    return sum;
}

struct wrongs wrongs_move(const struct lower *l, struct state *s, int vm, int host)
{
    bool with_exclusive = s->alone_on[s->at[vm]] > 0 || s->alone_on[host] > 0;
    struct wrongs before = around(l, s, vm, with_exclusive);
    state_move(s, vm, host);
    struct wrongs after = around(l, s, vm, with_exclusive);
    return (struct wrongs){sat_sub(after.must, before.must), sat_sub(after.should, before.should)};
}

int wrongs_menders(const struct state *s, int rule, int *ret)
{
    const struct instance *in = s->in;
    const struct inst_rule *r = &in->rules[rule];
    bool of_crowds = r->kind == INST_APART || r->kind == INST_SPREAD;
    int n = 0;
    if (kind_of(r)->of_hosts) {
        for (int v = 0; v < in->n_vms; v++)
            if (s->at[v] >= 0 && state_count(s, r->set, s->at[v]) > 0)
                ret[n++] = v;
        return n;
    }
    for (int k = 0; k < in->sets[r->set].n; k++)
        if (!of_crowds || beside(s, r->set, in->sets[r->set].members[k]) > 0)
            ret[n++] = in->sets[r->set].members[k];
    for (int k = 0; kind_of(r)->two_sets && k < in->sets[r->other].n; k++)
        ret[n++] = in->sets[r->other].members[k];
    return n;
}
