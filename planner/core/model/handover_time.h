/* handover_time.h - the downtime that the paused handover adds to a migration. Pure.
 *
 * A VM without disk locks resumes only after libvirt has seen the source's QEMU exit, and a process
 * exits only after the kernel has freed its memory. libvirt reports no earlier proof that the
 * source cannot run again, because it holds the domain's lock until then. */
#ifndef SKEIN_PLANNER_CORE_MODEL_HANDOVER_TIME_H
#define SKEIN_PLANNER_CORE_MODEL_HANDOVER_TIME_H

#include "planner/core/model/model.h"

/* Returns 0 if the VM migrates without a handover. */
int64_t handover_time_ms(const struct model_vm *vm);

/* Returns true if the handover leaves too little of the limit for the switchover. A limit that is
 * not positive means no limit. */
bool handover_time_exceeds(const struct model_vm *vm, int64_t limit_ms);

/* Returns the part of a downtime limit that QEMU may use. If the limit cannot be kept anyway, QEMU
 * gets all of it, so that the migration still converges. */
int64_t handover_time_deduct(const struct model_vm *vm, int64_t limit_ms);

#endif
