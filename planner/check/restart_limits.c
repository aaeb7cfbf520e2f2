#include "planner/check/restart_limits.h"

#include <string.h>

#include "proto/base/util.h"

struct rule_list {
    const struct w_rule **items;
    size_t n, cap;
};

struct restart_limits {
    const struct world *w;
    struct rule_list *of_vm; /* [vm] */
    struct rule_list exclusive;
    bool links_vms;
};

static bool names_hosts(const struct w_rule *r)
{
    return rule_is(r, "run-on") || rule_is(r, "not-on");
}

static bool in_service(const struct w_host *h)
{
    static const char *const withdrawn[] = {"cordoned", "draining", "maintenance", "quarantine"};
    for (size_t i = 0; h->state != NULL && i < ARRAY_SIZE(withdrawn); i++)
        if (strcmp(h->state, withdrawn[i]) == 0)
            return false;
    return true;
}

/* Are these n hosts (-1: none; NULL: all that are in service) in at least `wanted` domains of the
 * rule? */
static bool span(const struct world *w, const struct w_rule *r, const int *hosts, int n,
                 int64_t wanted)
{
    _cleanup_(freep) int *found = xcalloc((size_t)n + 1, sizeof *found);
    int n_found = 0;
    for (int i = 0; i < n && n_found < wanted; i++) {
        int host = hosts != NULL ? hosts[i] : i;
        bool is_new = host >= 0 && (hosts != NULL || in_service(&w->hosts[host]));
        for (int k = 0; is_new && k < n_found; k++)
            is_new = !world_same_domain(w, r, found[k], host);
        if (is_new)
            found[n_found++] = host;
    }
    return n_found >= wanted;
}

static int64_t minimum_of(const struct world *w, const struct w_rule *r)
{
    return MIN(r->minimum, rule_count_running_vms(w, r, 0, r->n_vms));
}

static bool can_be_kept(const struct world *w, const struct w_rule *r, int64_t k)
{
    int64_t spare = strcmp(r->scope, "host") == 0 ? k : 0, allowed = 0;
    if (names_hosts(r)) {
        for (int h = 0; h < w->n_hosts; h++)
            allowed += in_service(&w->hosts[h]) && r->hosts[h] == rule_is(r, "run-on");
        return allowed > k;
    }
    if (rule_is(r, "keep") || r->n_vms < (rule_is(r, "exclusive") ? 1 : 2) ||
        rule_count_running_vms(w, r, 0, r->n_vms) == 0)
        return false;
    if (rule_is(r, "anti-affinity"))
        return span(w, r, NULL, w->n_hosts, rule_count_running_vms(w, r, 0, r->n_vms) + spare);
    if (rule_is(r, "separate"))
        return rule_count_running_vms(w, r, 0, r->n_first) > 0 &&
               rule_count_running_vms(w, r, r->n_first, r->n_vms) > 0 &&
               span(w, r, NULL, w->n_hosts, 2 + spare);
    if (rule_is(r, "spread"))
        return span(w, r, NULL, w->n_hosts, minimum_of(w, r) + spare);
    return !rule_is(r, "depends-on") || (rule_count_running_vms(w, r, 0, 1) > 0 &&
                                         rule_count_running_vms(w, r, 1, r->n_vms) > 0);
}

static void append(struct rule_list *list, const struct w_rule *r)
{
    ARRAY_APPEND(list->items, list->n, list->cap, r);
}

struct restart_limits *restart_limits_new(const struct world *w, int64_t k, bool between_vms)
{
    struct restart_limits *x = xcalloc(1, sizeof *x);
    x->w = w;
    x->of_vm = xcalloc((size_t)w->n_vms + 1, sizeof *x->of_vm);
    for (const struct w_rule *r = w->rules; r < w->rules + w->n_rules; r++) {
        if (!r->must || !(between_vms || names_hosts(r)) || !can_be_kept(w, r, k))
            continue;
        x->links_vms |= !names_hosts(r);
        for (int i = 0; i < r->n_vms; i++)
            append(&x->of_vm[r->vms[i]], r);
        if (rule_is(r, "exclusive"))
            append(&x->exclusive, r);
    }
    return x;
}

void restart_limits_free(struct restart_limits *x)
{
    if (x == NULL)
        return;
    for (int v = 0; v < x->w->n_vms; v++)
        free(x->of_vm[v].items);
    free(x->of_vm);
    free(x->exclusive.items);
    free(x);
}

bool restart_limits_link_vms(const struct restart_limits *x)
{
    return x != NULL && x->links_vms;
}

bool restart_limits_allow_host(const struct restart_limits *x, int vm, int host)
{
    for (size_t i = 0; x != NULL && i < x->of_vm[vm].n; i++) {
        const struct w_rule *r = x->of_vm[vm].items[i];
        if (names_hosts(r) && r->hosts[host] != rule_is(r, "run-on"))
            return false;
    }
    return true;
}

static bool allows_exclusive(const struct w_rule *r, const int *at, const int *n_on, int vm,
                             int host)
{
    int members = 0;
    for (int i = 0; i < r->n_vms; i++)
        members += at[r->vms[i]] == host;
    return members == (rule_has_member(r, vm) ? n_on[host] : 0);
}

/* Whichever of the dependent VM and its providers restarts later joins the other. */
static bool allows_dependency(const struct world *w, const struct w_rule *r, const int *hosts,
                              int vm, int host)
{
    bool provider_runs = false, provider_near = false;
    for (int i = 1; i < r->n_vms; i++) {
        provider_runs |= hosts[i] >= 0;
        provider_near |= hosts[i] >= 0 && world_same_domain(w, r, hosts[i], host);
    }
    if (vm == r->vms[0])
        return !provider_runs || provider_near;
    return provider_runs || hosts[0] < 0 || world_same_domain(w, r, hosts[0], host);
}

static bool allows_separation(const struct world *w, const struct w_rule *r, const int *hosts,
                              int vm, int host)
{
    bool is_first = ARRAY_CONTAINS(r->vms, r->n_first, vm);
    for (int i = 0; i < r->n_vms; i++)
        if ((i < r->n_first) != is_first && hosts[i] >= 0 &&
            world_same_domain(w, r, hosts[i], host))
            return false;
    return true;
}

static bool allows_member(const struct world *w, const struct w_rule *r, const int *at, int vm,
                          int host)
{
    _cleanup_(freep) int *hosts = xcalloc((size_t)r->n_vms, sizeof *hosts);
    bool joins = false;
    for (int i = 0; i < r->n_vms; i++) {
        hosts[i] = at[r->vms[i]];
        joins |= hosts[i] >= 0 && world_same_domain(w, r, hosts[i], host);
    }
    if (rule_is(r, "anti-affinity"))
        return !joins;
    if (rule_is(r, "spread"))
        return !joins || span(w, r, hosts, r->n_vms, minimum_of(w, r));
    if (rule_is(r, "separate"))
        return allows_separation(w, r, hosts, vm, host);
    if (rule_is(r, "depends-on"))
        return allows_dependency(w, r, hosts, vm, host);
    return joins ||
           !span(w, r, hosts, r->n_vms, rule_is(r, "at-most") ? MAX(r->maximum, (int64_t)1) : 1);
}

bool restart_limits_allow(const struct restart_limits *x, const int *at, const int *n_on, int vm,
                          int host)
{
    if (x == NULL)
        return true;
    for (size_t i = 0; i < x->of_vm[vm].n; i++) {
        const struct w_rule *r = x->of_vm[vm].items[i];
        if (!names_hosts(r) && !rule_is(r, "exclusive") && !allows_member(x->w, r, at, vm, host))
            return false;
    }
    for (size_t i = 0; i < x->exclusive.n; i++)
        if (!allows_exclusive(x->exclusive.items[i], at, n_on, vm, host))
            return false;
    return true;
}
