#include "planner/core/constraints/spare_order.h"

#include "planner/core/constraints/disk_writes.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/power_policies.h"
#include "proto/base/texts.h"

#define SIMILAR_COST 0.9 /* a smaller difference in idle power is within the sensors' error */
#define SIMILAR_WRITES                                                                             \
    2 /* a smaller factor is paid once, whereas idle power is paid every night                     \
       */

struct candidate {
    int host;
    bool is_wished, is_tagged;
    int64_t memory_mib, writes_mib; /* of the VMs that run at night */
    double idle_cost;
};

static bool has_tag(const struct model_host *h)
{
    return text_is(model_tag(&h->tags, "standby"), SPARE_TAG_VALUE);
}

bool spare_order_host_is_chosen(const struct model_host *h)
{
    return h->has_standby_wish || has_tag(h);
}

bool spare_order_vm_stops_at_night(const struct model_vm *vm)
{
    return model_tag(&vm->tags, "hours") != NULL &&
           power_policies_allow(model_tag(&vm->tags, "power_policy"), "office_hours");
}

static bool may_sleep(const struct model_host *h)
{
    if (h->state != HOST_UP || h->can_wake != TRI_YES || h->standby_allowed != TRI_YES)
        return false;
    return !text_is(model_tag(&h->tags, "standby"), "never");
}

bool spare_order_host_could_sleep(const struct model *m, int host)
{
    return may_sleep(&m->hosts[host]) && !sleeping_reserve_host_has_pinned_vm(m, host, NULL);
}

static struct candidate describe(const struct model *m, int host)
{
    const struct model_host *h = &m->hosts[host];
    struct candidate c = {.host = host,
                          .is_wished = h->has_standby_wish,
                          .is_tagged = has_tag(h),
                          .idle_cost = sleeping_reserve_get_idle_cost(h)};
    for (int i = 0; i < h->n_vms; i++) {
        const struct model_vm *vm = &m->vms[h->vms[i]];
        if (!vm_takes_resources(vm) || spare_order_vm_stops_at_night(vm))
            continue;
        c.memory_mib = sat_add(c.memory_mib, known_or_zero(vm->memory_mib));
        c.writes_mib = sat_add(c.writes_mib, disk_writes_get_least_mib(m, h->vms[i]));
    }
    return c;
}

static bool is_better(const struct candidate *a, const struct candidate *b)
{
    if (a->is_wished != b->is_wished)
        return a->is_wished;
    if (a->is_tagged != b->is_tagged)
        return a->is_tagged;
    if ((a->memory_mib == 0) != (b->memory_mib == 0))
        return a->memory_mib == 0;
    if (MIN(a->writes_mib, b->writes_mib) < MAX(a->writes_mib, b->writes_mib) / SIMILAR_WRITES)
        return a->writes_mib < b->writes_mib;
    if (MIN(a->idle_cost, b->idle_cost) < SIMILAR_COST * MAX(a->idle_cost, b->idle_cost))
        return a->idle_cost > b->idle_cost;
    if (a->memory_mib != b->memory_mib)
        return a->memory_mib < b->memory_mib;
    return a->host > b->host;
}

/* Similar values count as equal, so the order is not transitive, and qsort() cannot be used. */
int spare_order_choose(const struct model *m, const bool *candidates, int n_wanted, int *ret)
{
    _cleanup_(freep) struct candidate *list = xcalloc((size_t)m->n_hosts + 1, sizeof *list);
    int n = 0, n_chosen = 0;
    for (int h = 0; h < m->n_hosts && n_wanted > 0; h++)
        if (candidates[h] && may_sleep(&m->hosts[h]))
            list[n++] = describe(m, h);
    while (n > 0 && n_chosen < n_wanted) {
        struct candidate *best = list;
        for (struct candidate *c = list + 1; c < list + n; c++)
            if (is_better(c, best))
                best = c;
        if (spare_order_host_could_sleep(m, best->host))
            ret[n_chosen++] = best->host;
        *best = list[--n];
    }
    return n_chosen;
}
