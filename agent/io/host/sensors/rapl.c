#include "agent/io/host/sensors/rapl.h"

#include <unistd.h>

#include "proto/base/util.h"

#define SHORTEST 200 /* ms: what the counter's own steps leave of the error */
#define PARTS 4      /* core, uncore, dram, psys */

static bool read_counter(const char *folder, const char *name, uint64_t *ret)
{
    char text[64];
    if (!hwmon_line(folder, name, text, sizeof text) || text[0] < '0' || text[0] > '9')
        return false;
    *ret = strtoull(text, NULL, 10);
    return true;
}

/* Two readings tell the power between them; one that comes at once tells it again. */
static void measure(struct rapl_domain *d, const char *folder, msec now)
{
    uint64_t energy, range = 0, before = d->microjoules;
    msec passed = now - d->read_at;
    if ((d->read_at != 0 && passed < SHORTEST) || !read_counter(folder, "energy_uj", &energy))
        return;
    bool first = d->read_at == 0;
    d->microjoules = energy;
    d->read_at = now;
    if (energy < before && read_counter(folder, "max_energy_range_uj", &range))
        energy += range; /* it begins anew */
    d->milliwatts = first || energy < before ? 0 : (milli)((energy - before) / (uint64_t)passed);
}

static void read_domain(struct rapl_domain *d, const char *folder, msec now,
                        struct sensor_list *list)
{
    char label[64];
    if (!hwmon_line(folder, "name", label, sizeof label))
        return;
    measure(d, folder, now);
    const struct sensor s = {.chip = "rapl",
                             .label = label,
                             .kind = SENSOR_WATTS,
                             .value = d->milliwatts,
                             .max = QUANTITY_UNKNOWN,
                             .crit = QUANTITY_UNKNOWN};
    if (d->milliwatts > 0)
        sensor_list_add(list, &s);
}

/* The memory of a processor, which that does not count itself. */
static void read_memory(struct rapl_domain *d, const char *processor, msec now,
                        struct sensor_list *list)
{
    for (int part = 0; part < PARTS; part++) {
        char label[64];
        _cleanup_(freep) char *folder = xasprintf("%s:%d", processor, part);
        if (hwmon_line(folder, "name", label, sizeof label) && strcmp(label, "dram") == 0)
            read_domain(d, folder, now, list);
    }
}

void rapl_read(struct rapl *rapl, const char *root, msec now, struct sensor_list *list)
{
    for (size_t i = 0; i < RAPL_PROCESSORS; i++) {
        _cleanup_(freep) char *folder = xasprintf("%s/intel-rapl:%zu", root, i);
        if (access(folder, F_OK) < 0)
            break;
        read_domain(&rapl->processors[i], folder, now, list);
        read_memory(&rapl->memories[i], folder, now, list);
    }
}
