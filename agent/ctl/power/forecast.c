#include "agent/ctl/power/forecast.h"

#include "planner/core/standby_bound.h"
#include "proto/base/util.h"

bool power_forecast_host_may_sleep(const struct model_host *h)
{
    struct model_host ready = *h;
    ready.voter = TRI_NO;
    ready.can_wake = TRI_YES;
    return standby_find_obstacle(&ready) == STANDBY_POSSIBLE;
}

static void add_candidate(struct power_forecast *f, const struct model_host *h)
{
    milli idle = h->curve_watts[0] != QUANTITY_UNKNOWN ? h->curve_watts[0] : h->watts;
    f->candidates++;
    f->untested += h->can_wake != TRI_YES;
    f->watts += idle > 0 ? idle / 1000 : FORECAST_ASSUMED_WATTS;
    f->watts_assumed = f->watts_assumed || idle <= 0;
}

struct power_forecast power_forecast_compute(struct model *m, int released)
{
    size_t size = (size_t)m->n_hosts * sizeof *m->hosts;
    struct power_forecast f = {0};
    if (size == 0)
        return f;
    _cleanup_(freep) void *original = xmemdup(m->hosts, size);
    for (int i = m->n_hosts; i-- > 0;) {
        struct model_host *h = &m->hosts[i];
        if (!power_forecast_host_may_sleep(h) || (h->voter == TRI_YES && released-- <= 0))
            continue;
        add_candidate(&f, h);
        h->voter = TRI_NO;
        h->can_wake = TRI_YES;
    }
    f.watts /= MAX(f.candidates, 1);
    f.asleep_now = standby_compute_max_standby_hosts(m, QUANTITY_UNKNOWN);
    f.asleep_idle = standby_compute_max_standby_hosts(m, 0);
    memcpy(m->hosts, original, size);
    return f;
}
