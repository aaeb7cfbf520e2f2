#include "agent/core/archive/saving.h"

#include "agent/core/sensors/curve.h"

static bool has_curve(const struct archive_host *host)
{
    return host->capability != NULL && host->capability->n_curve_milliwatts == CURVE_LOADS &&
           host->summary != NULL && host->summary->cores > 0;
}

/* Returns milliwatts at a CPU utilisation from 0 to 1. */
static double power_at(const struct archive_host *host, double utilisation)
{
    const uint32_t *curve = host->capability->curve_milliwatts;
    double position = MIN(utilisation, 1.0) * (CURVE_LOADS - 1);
    size_t below = MIN((size_t)position, (size_t)CURVE_LOADS - 2);
    double fraction = position - (double)below;
    return curve[below] * (1 - fraction) + curve[below + 1] * fraction;
}

/* A cordoned or drained host would not take a share of the load in the baseline either. */
static bool shares_load(const struct archive_host *host)
{
    if (!has_curve(host))
        return false;
    return host->presence == PRESENCE_STANDBY ||
           (host->presence == PRESENCE_RUNNING && host->summary->has_used_millicores &&
            host->summary->state == SKEIN__HOST_STATE__HOST_UP);
}

/* Returns how many more milliwatts the load takes in the baseline, without the idle power. */
static double power_of_spreading(const struct archive_host *hosts, size_t n)
{
    double cores = 0, used_cores = 0, difference = 0;
    for (size_t i = 0; i < n; i++) {
        if (!shares_load(&hosts[i]))
            continue;
        const Skein__HostSummary *s = hosts[i].summary;
        double used = hosts[i].presence == PRESENCE_RUNNING ? s->used_millicores / 1000.0 : 0;
        cores += s->cores;
        used_cores += used;
        difference -= power_at(&hosts[i], used / s->cores);
    }
    for (size_t i = 0; i < n; i++)
        if (shares_load(&hosts[i]))
            difference += power_at(&hosts[i], used_cores / cores);
    return difference;
}

static struct host_saving find_idle_power(const struct archive_host *host)
{
    struct host_saving saving = {.source = SAVING_UNKNOWN, .idle_watts = QUANTITY_UNKNOWN};
    bool has_sensor = host->summary != NULL && host->summary->power_milliwatts > 0;
    if (has_curve(host))
        saving.idle_watts = host->capability->curve_milliwatts[0];
    else if (has_sensor && host->presence == PRESENCE_STANDBY)
        saving.idle_watts = host->summary->power_milliwatts;
    if (saving.idle_watts > 0)
        saving.source = has_sensor && has_curve(host) ? SAVING_MEASURED : SAVING_ESTIMATED;
    return saving;
}

struct host_saving *saving_compute(const struct archive_host *hosts, size_t n, milli standby_watts)
{
    struct host_saving *savings = xcalloc(n + 1, sizeof *savings);
    double standby_cores = 0;
    for (size_t i = 0; i < n; i++) {
        savings[i] = find_idle_power(&hosts[i]);
        if (hosts[i].presence == PRESENCE_STANDBY && has_curve(&hosts[i]))
            standby_cores += hosts[i].summary->cores;
    }
    double per_core = standby_cores > 0 ? power_of_spreading(hosts, n) / standby_cores : 0;
    for (size_t i = 0; i < n; i++) {
        if (hosts[i].presence != PRESENCE_STANDBY || savings[i].source == SAVING_UNKNOWN)
            continue;
        savings[i].watts = savings[i].idle_watts - standby_watts;
        if (has_curve(&hosts[i]))
            savings[i].watts += (milli)(per_core * hosts[i].summary->cores);
    }
    return savings;
}
