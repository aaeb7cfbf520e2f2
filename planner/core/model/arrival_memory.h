/* arrival_memory.h - the physical memory that a VM takes on the destination of a migration. Pure.
 *
 * A VM can grow on the way. Its swapped pages arrive in RAM, and QEMU touches every page of shared
 * or file-backed memory, which allocates that page. */
#ifndef SKEIN_PLANNER_CORE_MODEL_ARRIVAL_MEMORY_H
#define SKEIN_PLANNER_CORE_MODEL_ARRIVAL_MEMORY_H

#include "proto/base/units.h"
#include "proto/base/util.h"

#define QEMU_OWN_MIB 40 /* the part of QEMU's resident memory that is not the guest's */

/* Only a host that measures the guest apart from its QEMU reports a growth. If the growth is
 * QUANTITY_UNKNOWN, the resident memory therefore stands for the whole process. */
static inline int64_t arrival_memory_mib(int64_t resident_mib, int64_t growth_mib,
                                         int64_t maximum_mib)
{
    if (growth_mib == QUANTITY_UNKNOWN)
        return resident_mib;
    return sat_add(MIN(sat_add(resident_mib, growth_mib), maximum_mib), QEMU_OWN_MIB);
}

#endif
