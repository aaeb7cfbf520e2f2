/* kept_disks.h - saves a source disk under another name before a returning VM's copy replaces it.
 *
 * The pool's directory may belong to another user, and libvirt cannot rename a volume. A background
 * thread therefore copies the file into a new volume of the same pool, byte for byte and with its
 * holes. It writes the file itself, because libvirtd can deadlock if this process dies during an
 * upload (tls/transport/relay.h).
 * The saved file stays until an operator releases it. All functions are thread-safe. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_KEPT_DISKS_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_KEPT_DISKS_H

#include "agent/io/libvirt/storage/disks.h"

/* Does an intact saved copy of the kept disk exist? */
bool kept_disks_is_saved(const struct file_record *kept);

/* Starts to save the kept disk. Requires the lock of the leftovers. */
int kept_disks_save(virConnectPtr conn, const struct host_pool *pool,
                    const struct file_record *kept, struct err *err);

/* Returns ERR_UNAVAILABLE if a disk of the VM is still being saved after a short wait. A failure to
 * save a disk is returned once. */
int kept_disks_wait(const char *uuid, struct err *err);

/* Is the path that of a saved file that is still being written? */
bool kept_disks_is_writing(const char *path);

/* Adds an offer for each VM whose disk is being saved, so that the leader delays the migration. */
void kept_disks_offer(Skein__HostCapability *cap);

#endif
