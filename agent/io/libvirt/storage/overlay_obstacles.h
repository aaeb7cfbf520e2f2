/* overlay_obstacles.h - the reasons against an overlay (overlay.h) that only the VM's host can see.
 * agent/core/storage/difference.h has the others. The functions are thread-safe. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_OVERLAY_OBSTACLES_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_OVERLAY_OBSTACLES_H

#include "agent/io/libvirt/storage/disks.h"

/* Sets vm->overlay_obstacle if the VM is active and has local disks, and adds a blocker if an
 * overlay has remained. The disks must have been described. */
void overlay_obstacles_describe(virDomainPtr dom, const char *text,
                                const Skein__HostCapability *home, const struct host_pools *pools,
                                struct domain_xml *d);

/* Notes how a move with an overlay has ended. After repeated failures, the overlay may be their
 * cause, so the VM's next moves use the full mirror. */
void overlay_obstacles_note_result(struct libvirt *lv, const char *uuid, bool has_failed);

/* Notes that the start gate has not been seen to work before an overlay was needed. If *err is
 * ERR_INCOMPATIBLE, the host's next moves use the full mirror. Turns *err into the error of the
 * move, which lets the leader try again, and returns its negative code. */
int overlay_obstacles_note_gate_failure(struct libvirt *lv, const char *uuid, struct err *err);

/* Returns why AppArmor or SELinux may keep QEMU from merging the overlays again, or NULL. `text` is
 * the VM's live definition. */
const char *overlay_obstacles_judge_confinement(const char *text, unsigned long libvirt,
                                                size_t n_disks);

#endif
