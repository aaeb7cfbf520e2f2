#include "agent/core/saving/forecast.h"

#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/standby_bound.h"
#include "proto/base/util.h"

struct power_forecast power_forecast_compute(const struct model *m, const struct installation *how,
                                             int64_t n_plus)
{
    struct power_forecast f = {0};
    _cleanup_(installed_draft_done) struct model after = installed_draft(m);
    if (m->n_hosts == 0)
        return f;
    installed_assume(&after, how);
    for (int h = 0; h < m->n_hosts; h++) {
        if (standby_find_obstacle(&after.hosts[h]) != STANDBY_POSSIBLE)
            continue;
        if (after.hosts[h].spare_voter)
            f.voter = after.hosts[h].name;
        if (f.slowest == NULL || after.hosts[h].wake_seconds > f.slowest->wake_seconds)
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
    _cleanup_(installed_draft_done) struct model after = installed_draft(m);
    if (m->n_hosts == 0)
        return false;
    if (how->copies_disks)
        after.storage_local = STORAGE_LOCAL_POWER;
    for (int h = 0; h < m->n_hosts; h++)
        if (sleeping_reserve_host_has_pinned_vm(&after, h, NULL))
            after.hosts[h].standby_allowed = TRI_NO;
    return power_forecast_compute(&after, how, n_plus).asleep_idle > 0;
}
