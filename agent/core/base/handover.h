/* handover.h - safely completes the migration of a VM that has no disk locks. Pure.
 *
 * If the destination's last reply is lost, libvirt resumes the source VM although the copy may be
 * running, and relies on a disk lock to stop one of the two. Without locks, Skein therefore keeps
 * the copy paused, and resumes the copy only after the source VM has stopped. The source's agent
 * normally does this, and the destination's agent takes over if the source's agent has died.
 *
 * Fencing the source host does not make the copy safe to resume: the source VM may have run again
 * and changed the disks, so that the memory of the paused copy no longer matches the disks. */
#ifndef SKEIN_AGENT_CORE_BASE_HANDOVER_H
#define SKEIN_AGENT_CORE_BASE_HANDOVER_H

#include "agent/core/base/hv.h"

enum handover_step {
    HANDOVER_NOTHING, /* no paused copy exists, or libvirt has not finished */
    HANDOVER_RESUME,  /* the migration stopped the VM on the source: resume the copy */
    HANDOVER_DISCARD, /* the VM is still active on the source: remove the copy */
    HANDOVER_UNCLEAR, /* the source VM has stopped, but may have run after it was copied */
};

/* Returns true if a migration has stopped the source VM. Call this only right after the migration,
 * as the VM may move again later. `persistent` is true if the source domain was persistent. */
bool handover_source_has_stopped(const struct hv_seen *source, bool persistent);

enum handover_step handover_decide_paused_vm_action(const struct hv_seen *source,
                                                    const struct hv_seen *destination,
                                                    bool persistent);

#endif
