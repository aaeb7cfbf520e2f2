/* fitness.h - the definition of a fit destination, by CPU use, memory use, pressure and heat. Pure.
 *
 * This file judges one host. constraints/destinations.h applies the definition to a plan. */
#ifndef SKEIN_PLANNER_CORE_MODEL_FITNESS_H
#define SKEIN_PLANNER_CORE_MODEL_FITNESS_H

#include "planner/core/model/figures.h"

enum fitness_level {
    FITNESS_FIT,   /* the host has a margin below the thresholds of relief */
    FITNESS_TIGHT, /* it has no margin, but needs no relief */
    FITNESS_FULL,  /* it needs relief, but its VMs do not suffer yet */
    FITNESS_HARMED /* its VMs wait for CPU or memory, or it overheats */
};

enum fitness_resource {
    FITNESS_CPU,    /* thousandths of a core */
    FITNESS_MEMORY, /* thousandths of a MiB in use, without caches */
    FITNESS_HEAT,   /* thousandths of a core, because a core warms each host differently */
    FITNESS_REFILL, /* thousandths of a core that a host may take after it has overheated */
    FITNESS_RESOURCES
};

/* The upper bounds of a level, in thousandths of a percent and of a degree. */
struct fitness_bounds {
    milli cpu, memory;
    milli cpu_pressure, memory_pressure; /* exclusive */
    milli heat_margin;                   /* below overheating */
};

extern const struct fitness_bounds fitness_bounds[FITNESS_HARMED]; /* by level */

/* Returns how much more of the resource the host can take within the bounds. The result is negative
 * beyond the bounds, and QUANTITY_UNKNOWN if the host does not measure the resource. */
int64_t fitness_room(const struct model_host *h, const struct figures *f,
                     const struct fitness_bounds *bounds, enum fitness_resource resource);

/* Returns a reason code if the host is beyond the bounds whatever its load is, or NULL. `message`
 * may be NULL if `size` is 0. */
const char *fitness_check_condition(const struct model_host *h, const struct fitness_bounds *bounds,
                                    char *message, size_t size);

/* The bound of one level on CPU use or memory use. */
struct fitness_bound {
    enum fitness_level level;
    enum fitness_resource resource;
    milli percent; /* that of the level, unless a policy has raised it */
};

/* Says that the host would exceed the bound by `excess`, in the resource's unit. */
void fitness_describe_excess(const struct model_host *h, const struct fitness_bound *bound,
                             int64_t excess, char *message, size_t size);

/* Says that a VM does not get the host that it prefers. `policy` may be NULL. */
void fitness_describe_overruled(const char *vm, const char *host, const char *policy,
                                const char *obstacle, char *message, size_t size);

/* Returns the level of a host with the measured or projected figures f. */
enum fitness_level fitness_of_host(const struct model_host *h, const struct figures *f);

/* Returns the cores that a load asks for if it gets `used` cores on this host. */
milli fitness_estimate_demand(const struct model_host *h, milli used);

static inline bool fitness_is_in_hot_air(const struct model_host *h)
{
    return h->thermal.state == THERMAL_FAILING || h->thermal.air == THERMAL_AIR_HOT;
}

/* Returns true if a running host has normal air. Hosts in hot air then take no migrations. */
bool fitness_has_cool_host(const struct model_host *hosts, size_t n);

#endif
