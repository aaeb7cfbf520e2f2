#include "planner/core/spare_hosts.h"

#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/constraints/spare_order.h"
#include "planner/core/standby_bound.h"
#include "proto/base/util.h"

void spare_hosts_mark(const struct model *m, milli used_cores, bool *ret)
{
    _cleanup_(freep) bool *candidates = xcalloc((size_t)m->n_hosts + 1, sizeof *candidates);
    _cleanup_(freep) int *chosen = xcalloc((size_t)m->n_hosts + 1, sizeof *chosen);
    int spare_voter = sleeping_reserve_find_spare_voter(m);
    int n_wanted = standby_compute_max_standby_hosts(m, used_cores);
    for (int h = 0; h < m->n_hosts; h++) {
        candidates[h] = m->hosts[h].voter != TRI_YES || h == spare_voter;
        n_wanted -= m->hosts[h].state == HOST_STANDBY;
    }
    for (int i = spare_order_choose(m, candidates, n_wanted, chosen); i-- > 0;)
        ret[chosen[i]] = true;
}

bool spare_hosts_include_after_restore(const struct model *m, int host)
{
    _cleanup_(freep) bool *spare = xcalloc((size_t)m->n_hosts, sizeof *spare);
    _cleanup_(freep) struct model_host *hosts =
        xmemdup(m->hosts, (size_t)m->n_hosts * sizeof *hosts);
    struct model after = *m;
    after.hosts = hosts;
    hosts[host].state = HOST_UP;
    hosts[host].reserve_obstacle = NULL; /* the drain is one */
    int spare_voter = sleeping_reserve_find_spare_voter(&after);
    for (int h = 0; h < m->n_hosts; h++)
        hosts[h].spare_voter = h == spare_voter;
    spare_hosts_mark(&after, SPARE_HOSTS_QUIET_NIGHT, spare);
    return spare[host];
}

int spare_hosts_find_best(const struct model *m, const bool *among)
{
    _cleanup_(freep) bool *candidates = xcalloc((size_t)m->n_hosts + 1, sizeof *candidates);
    int best = MODEL_NONE;
    /* A voter's reserve_obstacle does not count, because a rolling update is one while it lasts. */
    for (int h = 0; h < m->n_hosts; h++)
        candidates[h] = among[h] && (m->hosts[h].voter != TRI_YES || sleeping_reserve_is_on(m));
    /* The host's drain takes the disks away, even if power saving may not copy them. */
    struct model drained = *m;
    if (m->storage_local == STORAGE_LOCAL_DRAIN)
        drained.storage_local = STORAGE_LOCAL_POWER;
    spare_order_choose(&drained, candidates, 1, &best);
    return best;
}

static bool has_local_disks(const struct model *m)
{
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++)
        if (vm->local_disk_mib > 0 && vm_takes_resources(vm))
            return true;
    return false;
}

bool spare_hosts_are_bad_for_vm(const struct model *m, int v)
{
    const struct model_vm *vm = &m->vms[v];
    if (spare_order_vm_stops_at_night(vm))
        return false;
    if (vm->storage.n == 0 || vm->host == MODEL_NONE)
        return has_local_disks(m);
    return fit_has_local_disk(vm, &m->hosts[vm->host]);
}

bool *spare_hosts_list_for_plan(const struct planner_problem *p)
{
    const struct model *m = p->model;
    if (p->mode == PLANNER_CONSOLIDATE || p->mode == PLANNER_MOVES || p->mode == PLANNER_RESTART)
        return NULL;
    if (FIND_BY_VALUE(m->hosts, m->n_hosts, can_wake, TRI_YES) == NULL || !has_local_disks(m))
        return NULL;
    _cleanup_(freep) bool *spare = xcalloc((size_t)m->n_hosts + 1, sizeof *spare);
    spare_hosts_mark(m, SPARE_HOSTS_QUIET_NIGHT, spare);
    return ARRAY_CONTAINS(spare, m->n_hosts, true) ? TAKE_PTR(spare) : NULL;
}

static bool has_chosen_host(const struct model *m)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->state == HOST_UP && spare_order_host_is_chosen(h))
            return true;
    return false;
}

bool *spare_hosts_list_others(const struct planner_problem *p, int n)
{
    const struct model *m = p->model;
    if (p->awake == NULL || (!has_chosen_host(m) && !has_local_disks(m)))
        return NULL;
    _cleanup_(freep) bool *candidates = xcalloc((size_t)m->n_hosts + 1, sizeof *candidates);
    _cleanup_(freep) int *chosen = xcalloc((size_t)m->n_hosts + 1, sizeof *chosen);
    for (int h = 0; h < m->n_hosts; h++)
        candidates[h] = !p->awake[h];
    int n_chosen = spare_order_choose(m, candidates, n, chosen);
    if (n_chosen == 0)
        return NULL;
    bool *others = memset(xmalloc((size_t)m->n_hosts * sizeof *others), true,
                          (size_t)m->n_hosts * sizeof *others);
    for (int i = 0; i < n_chosen; i++)
        others[chosen[i]] = false;
    return others;
}
