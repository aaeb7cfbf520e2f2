/* handover.h - safely completes the migration of a VM that has no disk locks. Pure.
 *
 * If the destination's last reply is lost, libvirt resumes the source although the destination may
 * be running, and relies on a lock to stop one of them. Without a lock, Skein therefore migrates
 * the VM so that it arrives paused, and resumes it only when the source has given the VM up.
 * The source's agent does that at once. The destination's agent does it if the source's has died.
 *
 * Fencing the source cannot replace that proof: a source that has resumed has changed the disks,
 * so the memory of the paused copy no longer matches them. */
#ifndef SKEIN_AGENT_CORE_BASE_HANDOVER_H
#define SKEIN_AGENT_CORE_BASE_HANDOVER_H

#include "agent/core/base/hv.h"

enum handover_step {
    HANDOVER_NOTHING, /* no paused copy exists, or libvirt has not finished */
    HANDOVER_RESUME,  /* the migration stopped the VM on the source: resume the copy */
    HANDOVER_DISCARD, /* the VM is still active on the source: remove the copy */
    HANDOVER_UNCLEAR, /* the source VM has stopped, but may have run after it was copied */
};

/* Returns true if a migration has stopped the VM on the source. This is valid only right after the
 * migration, as the VM may later move to a third host. persistent: the source had a definition. */
bool handover_source_has_ended(const struct hv_seen *source, bool persistent);

enum handover_step handover_decide(const struct hv_seen *source, const struct hv_seen *destination,
                                   bool persistent);

#endif
