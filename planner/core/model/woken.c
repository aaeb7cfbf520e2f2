#include "planner/core/model/woken.h"

#include "planner/core/model/figures.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"

typedef milli measurement(const struct model_host *h);

static milli inlet(const struct model_host *h)
{
    return h->inlet_celsius;
}

static milli outlet(const struct model_host *h)
{
    return h->outlet_celsius;
}

static milli inlet_max(const struct model_host *h)
{
    return h->inlet_max_celsius;
}

static milli cpu_max(const struct model_host *h)
{
    return h->cpu_max_celsius;
}

static milli idle_cpu(const struct model_host *h)
{
    milli per_core = figures_heat_per_core(h);
    if (per_core == QUANTITY_UNKNOWN)
        return h->cpu_celsius;
    milli idle = h->cpu_celsius - sat_mul(per_core, MAX(h->used_cores, 0)) / 1000;
    return MIN(MAX(idle, h->inlet_celsius), h->cpu_celsius);
}

/* domain is interned, or NULL for all hosts. */
static milli median(const struct model *m, const char *domain, measurement *get)
{
    _cleanup_(freep) milli *values = xcalloc((size_t)m->n_hosts, sizeof *values);
    size_t n = 0;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (h->state == HOST_STANDBY || h->state == HOST_OFFLINE || get(h) == QUANTITY_UNKNOWN)
            continue;
        if (domain == NULL || h->failure_domain == domain)
            values[n++] = get(h);
    }
    qsort(values, n, sizeof *values, compare_int64);
    return n > 0 ? values[(n - 1) / 2] : QUANTITY_UNKNOWN;
}

static void complete(milli *value, const struct model *m, const char *domain, measurement *get)
{
    if (*value == QUANTITY_UNKNOWN && domain != NULL)
        *value = median(m, domain, get);
    if (*value == QUANTITY_UNKNOWN)
        *value = median(m, NULL, get);
}

struct model_host woken_project(const struct model *m, int host)
{
    struct model_host h = m->hosts[host];
    complete(&h.inlet_celsius, m, h.failure_domain, inlet);
    complete(&h.outlet_celsius, m, h.failure_domain, outlet);
    complete(&h.inlet_max_celsius, m, NULL, inlet_max);
    complete(&h.cpu_max_celsius, m, NULL, cpu_max);
    /* One neighbour with a failed fan says nothing about this host's CPU. */
    complete(&h.cpu_celsius, m, NULL, idle_cpu);
    h.used_cores = h.net_mbps = h.trend_celsius_per_min = 0;
    h.pressure_cpu = h.pressure_memory = h.pressure_io = 0;
    h.used_mib = MAX(h.reserved_mib, 0);
    return h;
}
