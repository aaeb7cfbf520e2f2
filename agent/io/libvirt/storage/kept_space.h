/* kept_space.h - decides when the kept copies in this host's pools give way
 * (agent/io/host/storage/kept_copies.h). Their space counts as free everywhere else, because they
 * are deleted, oldest first, before anything needs it. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_KEPT_SPACE_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_KEPT_SPACE_H

#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"

bool kept_space_can_keep_copies(const struct host_pools *pools, const struct host_pool *pool);

/* Returns the space of the kept copies on the file system of this pool. */
uint64_t kept_space_count_mib(const struct host_pools *pools, const struct host_pool *pool);

/* Deletes kept copies until that file system has this much free beyond its reserve. The copies of
 * the VM `arriving`, which may be NULL, stay and count as free. */
void kept_space_make_room(const struct host_pools *pools, const struct host_pool *pool,
                          uint64_t free_mib, const char *arriving);

/* Deletes the copies that the leader has named (agent/core/storage/unwanted_copies.h). */
void kept_space_delete_unwanted(const Skein__UnwantedCopies *unwanted);

/* Deletes the copies that are too old, or whose space the VMs may soon need, and lists the others.
 */
void kept_space_scan(const struct host_pools *pools, const Skein__HostDetail *detail,
                     Skein__HostCapability *ret);
/* Removes the spools of transfers that have ended. Requires the lock of the leftovers. */
void kept_space_remove_spools(virConnectPtr conn, const struct host_pools *pools);

#endif
