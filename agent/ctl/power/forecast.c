#include "agent/ctl/power/forecast.h"

#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/standby_bound.h"
#include "proto/base/util.h"

struct power_forecast power_forecast_compute(const struct model *m, const struct installation *how,
                                             int64_t n_plus)
{
    struct power_forecast f = {0};
    struct model after = *m;
    if (m->n_hosts == 0)
        return f;
    _cleanup_(freep) struct model_host *hosts =
        xmemdup(m->hosts, (size_t)m->n_hosts * sizeof *hosts);
    after.hosts = hosts;
    installed_assume(&after, how);
    for (int h = 0; h < m->n_hosts; h++) {
        if (standby_find_obstacle(&hosts[h]) != STANDBY_POSSIBLE)
            continue;
        if (hosts[h].spare_voter)
            f.voter = hosts[h].name;
        if (f.slowest == NULL || hosts[h].wake_seconds > f.slowest->wake_seconds)
            f.slowest = &m->hosts[h];
        f.candidates++;
        f.untested += m->hosts[h].can_wake != TRI_YES;
    }
    f.asleep_now = standby_compute_bound(&after, QUANTITY_UNKNOWN, n_plus);
    f.asleep_idle = standby_compute_bound(&after, 0, n_plus);
    return f;
}

bool power_forecast_any_host_sleeps(const struct model *m, const struct installation *how,
                                    int64_t n_plus)
{
    struct model after = *m;
    if (m->n_hosts == 0)
        return false;
    _cleanup_(freep) struct model_host *hosts =
        xmemdup(m->hosts, (size_t)m->n_hosts * sizeof *hosts);
    after.hosts = hosts;
    if (how->copies_disks)
        after.storage_local = STORAGE_LOCAL_POWER;
    for (int h = 0; h < m->n_hosts; h++)
        if (sleeping_reserve_host_has_pinned_vm(&after, h, NULL))
            hosts[h].standby_allowed = TRI_NO;
    return power_forecast_compute(&after, how, n_plus).asleep_idle > 0;
}
