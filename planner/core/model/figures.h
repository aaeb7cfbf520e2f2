/* figures.h - what policies ask about hosts beside what was observed: sums over their VMs, and the
 * same after a move. Pure; unknown parts make unknown sums. */
#ifndef SKEIN_PLANNER_CORE_MODEL_FIGURES_H
#define SKEIN_PLANNER_CORE_MODEL_FIGURES_H

#include "planner/core/model/model.h"

/* One host, as observed and then with the moves of a projection. */
struct figures {
    milli used_cores;
    int64_t memory_mib; /* committed to VMs */
    int64_t memory_used_mib;
    int64_t memory_needed_mib; /* of it: what is no cache that the host would give back */
    int64_t vcpus;             /* committed */
    milli cpu_celsius;
    bool is_woken; /* a host in standby counts as running, even without VMs */
};

void figures_of_host(const struct model *m, int host, struct figures *ret);

/* Returns the host's memory use without caches, if its VMs use vms_mib. */
int64_t figures_memory_needed(const struct model_host *h, int64_t vms_mib);

/* sign +1: the VM arrives, -1: it leaves. heat: what it adds to this host's CPU temperature, milli
 * degrees. */
void figures_move(struct figures *f, const struct model_vm *vm, milli heat, int sign);

/* The host's measured watts, changed by as much as the load of f changes them: by its power curve,
 * or without one along a line from 40 % when idle. */
milli figures_watts(const struct model_host *h, const struct figures *f);

/* What each VM adds to its host's CPU temperature, in milli-degrees: the part of the rise over the
 * inlet that load causes (all but the idle part of the power curve, or 60 % without a curve),
 * shared among the running VMs by CPU use. One of unknown use is taken to be as busy as the others.
 * QUANTITY_UNKNOWN where the host's temperature is. A linear model: dissipated power through a
 * constant thermal resistance. ret has n_vms elements. */
void figures_heat(const struct model *m, milli *ret);

/* How much one more core in use warms the host's CPU, in milli-degrees, or QUANTITY_UNKNOWN. The
 * estimate follows from the host's present temperature, so it is high if a fan has failed. */
milli figures_heat_per_core(const struct model_host *h);

/* The CPU use that warms the VM's destination. If the use is not measured, it follows from
 * `heat`, which is the VM's entry of figures_heat(). */
milli figures_heating_cores(const struct model *m, int vm, milli heat);

/* What the VM adds to the CPU temperature of any host in a projection. `heat` is its entry of
 * figures_heat(). The result is never less than that, because released policies count on it. */
milli figures_heat_on(const struct model *m, int vm, milli heat, int host);

#endif
