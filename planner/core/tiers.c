#include "planner/core/tiers.h"

#include "proto/base/order.h"
#include "proto/base/util.h"

/* How much more one plan achieves than the other, for one VM or one source. */
struct difference {
    int64_t tier, more;
};

DEFINE_DESCENDING_ORDER(by_tier, struct difference, .tier)

static int *destinations(const struct lower *l, const struct sequence *q)
{
    int *at = xmemdup(l->in.initial, (size_t)MAX(l->in.n_vms, 1) * sizeof *at);
    for (int i = 0; i < q->n_moves; i++)
        at[q->moves[i].vm] = q->moves[i].to;
    return at;
}

static int64_t relief_of(const struct lower *l, const int *at, int source)
{
    const struct model_host *h = &l->m->hosts[source];
    int64_t sum = 0;
    for (int i = 0; i < h->n_vms; i++)
        if (at[h->vms[i]] >= 0 && at[h->vms[i]] != source)
            sum += known_or_zero(l->p->vm_load[h->vms[i]]);
    return MIN(sum, MAX(l->p->host_relief[source], (int64_t)0));
}

bool tiers_splits(const struct lower *l, const struct inst_rule *r, const int *at)
{
    const struct inst_set *set = &l->in.sets[r->set];
    const struct model_rule *origin = &l->m->rules[r->origin];
    return origin->type == RULE_AFFINITY && set->scope == 0 && lower_rule_is_firm(origin) &&
           lower_vm_set_is_on_one_host(set, l->in.initial) && !lower_vm_set_is_on_one_host(set, at);
}

static int count_splits(const struct lower *l, const struct sequence *q)
{
    _cleanup_(freep) int *at = destinations(l, q);
    int n = 0;
    for (int i = 0; i < l->in.n_rules; i++)
        n += tiers_splits(l, &l->in.rules[i], at);
    return n;
}

bool tiers_allow(const struct lower *l, const struct sequence *plan, const struct sequence *other)
{
    const struct planner_problem *p = l->p;
    bool by_host = p->mode == PLANNER_RELIEVE && p->host_tier != NULL && p->host_relief != NULL;
    if (p->mode == PLANNER_RELIEVE && p->should == PLANNER_SHOULD_LAST_RESORT &&
        plan->n_moves > 0 && count_splits(l, other) > count_splits(l, plan))
        return false;
    if (p->mode != PLANNER_DRAIN && !by_host)
        return true;
    _cleanup_(freep) int *a = destinations(l, plan), *b = destinations(l, other);
    _cleanup_(freep) struct difference *list =
        xcalloc((size_t)l->in.n_vms + (size_t)p->n_sources + 1, sizeof *list);
    size_t n = 0;
    for (int i = 0; i < p->n_sources; i++) {
        int source = p->sources[i];
        const struct model_host *h = &l->m->hosts[source];
        if (by_host)
            list[n++] = (struct difference){p->host_tier[source],
                                            relief_of(l, b, source) - relief_of(l, a, source)};
        for (int k = 0; !by_host && k < h->n_vms; k++)
            list[n++] = (struct difference){lower_tier(p, h->vms[k]),
                                            (a[h->vms[k]] == source) - (b[h->vms[k]] == source)};
    }
    qsort(list, n, sizeof *list, by_tier);
    int64_t more = 0;
    for (size_t i = 0; i < n && (more == 0 || list[i].tier == list[i - 1].tier); i++)
        more += list[i].more;
    return more >= 0;
}

enum planner_should tiers_first_pass(const struct planner_problem *p)
{
    bool chooses = p->mode == PLANNER_DRAIN || p->mode == PLANNER_RELIEVE ||
                   p->mode == PLANNER_BALANCE || p->mode == PLANNER_CONSOLIDATE;
    if (!chooses || p->weights.soft_rule > 0)
        return PLANNER_SHOULD_WEIGH;
    for (int i = 0; i < p->model->n_rules; i++)
        if (lower_rule_is_firm(&p->model->rules[i]))
            return PLANNER_SHOULD_KEEP;
    return PLANNER_SHOULD_WEIGH;
}

struct model_rule *tiers_copy_rules_enforcing_anti_affinity(const struct model *m)
{
    struct model_rule *rules = NULL;
    bool has_domains = false;
    for (int h = 0; h < m->n_hosts; h++)
        has_domains = has_domains || m->hosts[h].failure_domain != NULL;
    for (int i = 0; i < m->n_rules && has_domains; i++) {
        const struct model_rule *r = &m->rules[i];
        if (r->must || r->type != RULE_ANTI_AFFINITY || r->scope == SCOPE_HOST || r->weight <= 0 ||
            lower_rule_is_firm(r))
            continue;
        if (rules == NULL)
            rules = xmemdup(m->rules, (size_t)m->n_rules * sizeof *rules);
        rules[i].weight = 1000;
    }
    return rules;
}

int64_t tiers_unmet(const struct planner_problem *p, const struct planner_result *r)
{
    if (p->mode != PLANNER_DRAIN)
        return p->mode == PLANNER_RELIEVE ? r->relief_missing : 0;
    _cleanup_(freep) bool *moves = xcalloc((size_t)p->model->n_vms + 1, sizeof *moves);
    int64_t n = 0;
    for (int i = 0; i < r->n_actions; i++)
        if (r->actions[i].type == PLAN_MIGRATE)
            moves[r->actions[i].vm] = true;
    for (int i = 0; i < p->n_sources; i++) {
        const struct model_host *h = &p->model->hosts[p->sources[i]];
        for (int k = 0; k < h->n_vms; k++)
            n += !moves[h->vms[k]] && vm_takes_resources(&p->model->vms[h->vms[k]]) &&
                 (p->candidate == NULL || p->candidate[h->vms[k]]);
    }
    return n;
}
