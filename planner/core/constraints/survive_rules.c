#include "planner/core/constraints/survive_rules.h"

#include "proto/base/util.h"

struct restart_rules {
    const struct lower *l;
    bool *place_counts; /* [rule of the model] */
    int *first, *rule;  /* [vm] its rules of the instance that count, CSR */
    int *exclusive, n_exclusive;
};

static bool in_service(const struct model_host *h)
{
    return h->state != HOST_CORDONED && h->state != HOST_DRAINING && h->state != HOST_MAINTENANCE &&
           h->state != HOST_QUARANTINE;
}

static bool place_rule_counts(const struct lower *l, int rule, int k)
{
    const struct model_rule *r = &l->m->rules[rule];
    if (!r->must || (r->type != RULE_RUN_ON && r->type != RULE_NOT_ON))
        return false;
    int allowed = 0;
    for (int h = 0; h < l->m->n_hosts && allowed <= k; h++)
        allowed += in_service(&l->m->hosts[h]) && !lower_rule_forbids(l, rule, h);
    return allowed > k;
}

/* [scope] the domains that remain after the loss; to be freed. */
static int *domains_left(const struct lower *l, int k)
{
    const struct instance *in = &l->in;
    int *left = xcalloc((size_t)in->n_scopes + 1, sizeof *left);
    for (int scope = 0; scope < in->n_scopes; scope++) {
        _cleanup_(freep) bool *seen = xcalloc((size_t)in->n_domains[scope] + 1, sizeof *seen);
        for (int h = 0; h < in->n_hosts; h++) {
            if (!in_service(&l->m->hosts[h]) || seen[in->domain[scope][h]])
                continue;
            seen[in->domain[scope][h]] = true;
            left[scope]++;
        }
    }
    left[0] -= k;
    return left;
}

static bool vm_rule_counts(const struct lower *l, const struct inst_rule *r, const int *domains)
{
    const struct instance *in = &l->in;
    const struct inst_set *set = &in->sets[r->set];
    if (!l->m->rules[r->origin].must)
        return false;
    if (r->kind == INST_APART)
        return set->n <= domains[set->scope];
    if (r->kind == INST_SPREAD)
        return r->minimum <= domains[set->scope];
    if (r->kind == INST_SEPARATE)
        return domains[set->scope] >= 2 && in->sets[r->other].n > 0;
    return r->kind != INST_BESIDE || in->sets[r->other].n > 0;
}

static int n_members(const struct instance *in, const struct inst_rule *r)
{
    return in->sets[r->set].n + (r->other >= 0 ? in->sets[r->other].n : 0);
}

static int member(const struct instance *in, const struct inst_rule *r, int i)
{
    const struct inst_set *set = &in->sets[r->set];
    return i < set->n ? set->members[i] : in->sets[r->other].members[i - set->n];
}

static void index_vm_rules(struct restart_rules *r, int k)
{
    const struct instance *in = &r->l->in;
    _cleanup_(freep) int *domains = domains_left(r->l, k);
    for (int i = 0; i < in->n_rules; i++)
        for (int j = 0;
             vm_rule_counts(r->l, &in->rules[i], domains) && j < n_members(in, &in->rules[i]); j++)
            r->first[member(in, &in->rules[i], j) + 1]++;
    for (int v = 0; v < in->n_vms; v++)
        r->first[v + 1] += r->first[v];
    _cleanup_(freep) int *fill = xmemdup(r->first, ((size_t)in->n_vms + 1) * sizeof *fill);
    r->rule = xcalloc((size_t)r->first[in->n_vms] + 1, sizeof *r->rule);
    r->exclusive = xcalloc((size_t)in->n_rules + 1, sizeof *r->exclusive);
    for (int i = 0; i < in->n_rules; i++) {
        if (!vm_rule_counts(r->l, &in->rules[i], domains))
            continue;
        for (int j = 0; j < n_members(in, &in->rules[i]); j++)
            r->rule[fill[member(in, &in->rules[i], j)]++] = i;
        if (in->rules[i].kind == INST_ALONE)
            r->exclusive[r->n_exclusive++] = i;
    }
}

struct restart_rules *restart_rules_new(const struct lower *l, int k, bool between_vms)
{
    struct restart_rules *r = xcalloc(1, sizeof *r);
    bool any = false;
    r->l = l;
    r->place_counts = xcalloc((size_t)l->m->n_rules + 1, sizeof *r->place_counts);
    r->first = xcalloc((size_t)l->in.n_vms + 1, sizeof *r->first);
    for (int i = 0; i < l->m->n_rules; i++)
        any |= r->place_counts[i] = place_rule_counts(l, i, k);
    if (between_vms)
        index_vm_rules(r, k);
    if (any || restart_rules_link_vms(r))
        return r;
    restart_rules_free(r);
    return NULL;
}

void restart_rules_free(struct restart_rules *r)
{
    if (r == NULL)
        return;
    free(r->place_counts);
    free(r->first);
    free(r->rule);
    free(r->exclusive);
    free(r);
}

bool restart_rules_link_vms(const struct restart_rules *r)
{
    return r != NULL && r->first[r->l->in.n_vms] > 0;
}

bool restart_rules_has_peers(const struct restart_rules *r, int vm)
{
    return r != NULL && r->first[vm + 1] > r->first[vm];
}

bool restart_rules_allow_host(const struct restart_rules *r, int vm, int host)
{
    if (r == NULL)
        return true;
    const struct lower *l = r->l;
    for (int i = l->place_rule_first[vm]; i < l->place_rule_first[vm + 1]; i++)
        if (r->place_counts[l->place_rule[i]] && lower_rule_forbids(l, l->place_rule[i], host))
            return false;
    return true;
}

/* ---- rules between VMs ---- */

static int host_of(const struct restart_view *view, int vm)
{
    return view->at[vm] >= 0 && view->lost[view->at[vm]] ? view->restarted[vm] : view->at[vm];
}

/* Running members of the set in the host's domain, or anywhere if host is -1. */
static int members_near(const struct instance *in, const struct restart_view *view,
                        const struct inst_set *set, int host)
{
    const int *domain = in->domain[set->scope];
    int n = 0;
    for (int i = 0; i < set->n; i++) {
        int at = host_of(view, set->members[i]);
        n += at >= 0 && (host < 0 || domain[at] == domain[host]);
    }
    return n;
}

static bool spans_at_least(const struct instance *in, const struct restart_view *view,
                           const struct inst_set *set, int64_t wanted)
{
    const int *domain = in->domain[set->scope];
    _cleanup_(freep) bool *seen = xcalloc((size_t)in->n_domains[set->scope], sizeof *seen);
    for (int i = 0; i < set->n && wanted > 0; i++) {
        int at = host_of(view, set->members[i]);
        if (at < 0 || seen[domain[at]])
            continue;
        seen[domain[at]] = true;
        wanted--;
    }
    return wanted <= 0;
}

/* The dependent VM joins a provider that runs. If none runs, the first provider joins that VM. */
static bool allows_beside(const struct instance *in, const struct restart_view *view,
                          const struct inst_rule *rule, int vm, int host)
{
    const struct inst_set *dependent = &in->sets[rule->set], *providers = &in->sets[rule->other];
    bool provided = members_near(in, view, providers, -1) > 0;
    if (vm == dependent->members[0])
        return !provided || members_near(in, view, providers, host) > 0;
    return provided || members_near(in, view, dependent, -1) == 0 ||
           members_near(in, view, dependent, host) > 0;
}

static bool allows_separate(const struct instance *in, const struct restart_view *view,
                            const struct inst_rule *rule, int vm, int host)
{
    const struct inst_set *first = &in->sets[rule->set];
    bool is_first = ARRAY_CONTAINS(first->members, first->n, vm);
    return members_near(in, view, is_first ? &in->sets[rule->other] : first, host) == 0;
}

static bool allows_member(const struct instance *in, const struct restart_view *view,
                          const struct inst_rule *rule, int vm, int host)
{
    const struct inst_set *set = &in->sets[rule->set];
    int near = members_near(in, view, set, host);
    switch (rule->kind) {
    case INST_APART:
        return near == 0;
    case INST_TOGETHER:
        return near > 0 || !spans_at_least(in, view, set, MAX(rule->maximum, (int64_t)1));
    case INST_SPREAD:
        return near == 0 || spans_at_least(in, view, set, rule->minimum);
    case INST_BESIDE:
        return allows_beside(in, view, rule, vm, host);
    case INST_SEPARATE:
        return allows_separate(in, view, rule, vm, host);
    case INST_ALONE:
        return near == view->n_on[host] + view->took[host];
    case INST_PLACE:
        break;
    }
    return true;
}

static bool is_member(const struct restart_rules *r, int vm, int rule)
{
    return ARRAY_CONTAINS(&r->rule[r->first[vm]], r->first[vm + 1] - r->first[vm], rule);
}

/* Returns true if a VM that already runs on the host has an exclusive rule that shuts vm out. */
static bool resident_excludes(const struct restart_rules *r, const struct restart_view *view,
                              int vm, int host)
{
    for (int v = view->head[host]; v >= 0; v = view->next[v])
        for (int i = r->first[v]; i < r->first[v + 1]; i++)
            if (r->l->in.rules[r->rule[i]].kind == INST_ALONE && !is_member(r, vm, r->rule[i]))
                return true;
    return false;
}

bool restart_rules_allow(const struct restart_rules *r, const struct restart_view *view, int vm,
                         int host)
{
    if (r == NULL)
        return true;
    const struct instance *in = &r->l->in;
    for (int i = r->first[vm]; i < r->first[vm + 1]; i++)
        if (!allows_member(in, view, &in->rules[r->rule[i]], vm, host))
            return false;
    if (view->took[host] == 0 || !view->any_linked) /* no exclusive VM has restarted there */
        return view->exclusive_on[host] == 0 || !resident_excludes(r, view, vm, host);
    for (int i = 0; i < r->n_exclusive; i++)
        if (!is_member(r, vm, r->exclusive[i]) &&
            members_near(in, view, &in->sets[in->rules[r->exclusive[i]].set], host) > 0)
            return false;
    return true;
}

bool restart_rules_order_matters(const struct restart_rules *r, const int *at, int vm)
{
    if (r == NULL)
        return false;
    const struct instance *in = &r->l->in;
    for (int i = r->first[vm]; i < r->first[vm + 1]; i++) {
        const struct inst_rule *rule = &in->rules[r->rule[i]];
        if (rule->kind == INST_ALONE || rule->kind == INST_SEPARATE)
            return true;
        for (int j = 0; j < n_members(in, rule); j++)
            if (member(in, rule, j) != vm && at[member(in, rule, j)] == at[vm])
                return true;
    }
    return false;
}

void restart_rules_mark_peers(const struct restart_rules *r, const int *at, int vm, bool *marks)
{
    if (r == NULL)
        return;
    const struct instance *in = &r->l->in;
    for (int i = r->first[vm]; i < r->first[vm + 1]; i++) {
        const struct inst_rule *rule = &in->rules[r->rule[i]];
        for (int j = 0; j < n_members(in, rule); j++)
            if (at[member(in, rule, j)] >= 0)
                marks[at[member(in, rule, j)]] = true;
    }
}
