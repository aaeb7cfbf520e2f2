/* overlay.h - the qcow2 file that takes a guest's writes while its disk is read for the last time
 * (migration/difference.h). Without it, the disk lacks those writes.
 *
 * An overlay is recorded before libvirt uses it (host/storage/file_records.h), and ends in one of
 * two ways. If the VM has moved, the overlay shares the disk's fate: the proof makes both obsolete,
 * and without it both are leftovers. Otherwise it is merged:
 *
 * | The VM                                            | Step                                      |
 * |---------------------------------------------------|-------------------------------------------|
 * | runs on the overlay                               | Commit into the disk, and then pivot.     |
 * | is shut off on the overlay                        | Commit it, and change the definition back.|
 * | has ended during the pivot, on the overlay        | The same, if the commit changes nothing.  |
 * | is shut off on the disk, which is still frozen    | Define it on the overlay again.           |
 * | names it nowhere, and it is merged or unwritten   | Delete it.                                |
 * | anything else                                     | Keep it, and report that as a finding.    |
 *
 * The functions are thread-safe. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_OVERLAY_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_OVERLAY_H

#include "agent/io/hypervisor/start_gate.h"
#include "agent/io/libvirt/storage/disks.h"

/* Follows the disk's path. AppArmor's helper reads only files with a known extension. */
#define OVERLAY_SUFFIX ".skein-overlay.qcow2"

/* Creates and records the empty file, with no more access than the disk has. */
int overlay_create(const struct hv_move *move, const char *disk, struct err *err);

/* Returns true if the path is that of a recorded overlay. */
bool overlay_is_recorded(const char *path);
/* Returns true if the VM has an overlay whose move has not ended. */
bool overlay_is_pending(const char *uuid);
/* Returns ERR_UNAVAILABLE while the VM has any overlay, because QEMU may be using it. */
int overlay_check_none(const char *uuid, struct err *err);

/* Removes the overlays of moves in progress from the chains, as if the VM used its disks. */
void overlay_hide(struct disk_chains *chains);

/* The VM has left, so the disk's overlay, if any, becomes an original like the disk. Unless the
 * copy is proven, it is never deleted. */
int overlay_retire(const char *disk, bool is_proven, struct err *err);

/* Ends the VM's move. If the VM has stayed, this merges its overlays as far as possible, and blocks
 * meanwhile. overlay_scan() takes over what remains. */
int overlay_end_move(struct libvirt *lv, const struct hv_move *move, struct err *err);

/* Call this before a start, because AppArmor forbids a commit after it. Merges the overlays of the
 * VM if it is shut off. Refuses if the VM would start without the writes in an overlay, or on an
 * overlay that may hide newer writes. */
int overlay_prepare_start(struct libvirt *lv, virConnectPtr conn, const char *uuid,
                          struct err *err);
/* The same refusal for any other start. It opens the records, and never calls libvirt. */
start_gate_overlay_check overlay_check_for_gate;

/* Takes the next step for each overlay, and adds a finding to cap for each one that remains. */
void overlay_scan(const struct libvirt_call *call, Skein__HostCapability *cap);

#endif
