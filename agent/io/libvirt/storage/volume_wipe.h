/* volume_wipe.h - zeroes a logical volume before it is deleted.
 *
 * LVM gives the extents of a deleted volume to the next one as they are, so another VM could read
 * the old data. Zeroing takes as long as writing the whole volume, and runs in its own thread. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_VOLUME_WIPE_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_VOLUME_WIPE_H

#include "agent/io/libvirt/libvirt.h"

/* Zeroes and deletes the volume at `path`, and waits a moment for that. Returns ERR_UNAVAILABLE if
 * the work continues in the background. A volume that cannot be zeroed is not deleted. */
int volume_wipe_and_delete(virStorageVolPtr volume, const char *path, struct err *err);

/* Returns ERR_UNAVAILABLE while the volume is being zeroed, when nothing else may write to it. */
int volume_wipe_check_idle(const char *path, struct err *err);

#endif
