/* overlay_offline.h - merges the overlay of a VM that is shut off, which libvirt cannot do.
 *
 * The overlay is not changed, so the VM can start on it again if the merge is interrupted.
 * Not thread-safe: overlay.c holds its lock. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_OVERLAY_OFFLINE_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_OVERLAY_OFFLINE_H

#include "agent/io/libvirt/storage/disks.h"

#define OVERLAY_OFFLINE_UNDECIDED                                                                  \
    "the VM ended during the switch back to the disk, which may have newer writes"

/* Runs qemu-img commit in the background. Returns 1 until it has ended. If the record is marked as
 * merged, the disk must already have the same contents, or the error is OVERLAY_OFFLINE_UNDECIDED.
 * Then it returns an error once, or 0 with the record sealed as the overlay was when it began. */
int overlay_offline_commit(struct file_record *record, const char *format, struct err *err);

/* Makes the definition name the disk in place of the overlay. */
int overlay_offline_redefine(virDomainPtr dom, const struct file_record *record, const char *format,
                             struct err *err);

/* Returns true if nothing has written to the disk since the overlay took the guest's writes. */
bool overlay_offline_is_current(const struct file_record *record);
/* Makes the definition name the overlay again, on top of the disk. */
int overlay_offline_restore(virDomainPtr dom, const struct file_record *record, const char *format,
                            struct err *err);

#endif
