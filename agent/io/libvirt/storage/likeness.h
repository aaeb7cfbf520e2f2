/* likeness.h - makes the files that Skein creates match their originals in owner, group, mode, ACL,
 * preallocation and nocow, and reports what would differ (planner/core/constraints/file_changes.h).
 *
 * A destination creates the copies of disks itself, so it can map names and set ACLs. The source
 * creates UEFI variables and saved memory through the destination's libvirt, which takes numbers
 * only, so only root and QEMU's account can be mapped for those. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_LIKENESS_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_LIKENESS_H

#include "agent/io/libvirt/host/host.h"

/* Adds this host's users, its groups, and the pools in which it cannot set ACLs to cap. */
void likeness_offer(const struct host_pools *pools, Skein__HostCapability *cap);

/* Adds the current attributes of the VM's local files to vm, and the needs that follow from them.
 */
void likeness_describe(const Skein__HostCapability *home, Skein__VmDetail *vm);

/* Refuses a copy at this path that would lose an owner, a group or an ACL. `a` may be NULL. */
int likeness_check(const char *path, const Skein__FileAttributes *a,
                   const Skein__HostCapability *here, struct err *err);

/* Returns how much of a mirrored copy must be allocated after the move, or 0 for a thin disk. */
uint64_t likeness_get_allocated_bytes(const Skein__DiskImage *original);

/* Returns <permissions> and <nocow/> for the <target> of a copy on this host. The caller frees it.
 */
char *likeness_permissions_xml(const Skein__FileAttributes *a, const Skein__HostCapability *here);
/* Completes a copy that was created with those permissions. */
int likeness_complete(const char *path, const Skein__FileAttributes *a,
                      const Skein__HostCapability *here, struct err *err);

/* Gives an existing file that will hold a copy the owner, group, mode and ACL in `a`, which may be
 * NULL. The path comes from the unprivileged agent, so a file outside the pools is only compared.
 * Fails if a difference remains, unless accepts_loss is set. */
int likeness_adopt(const char *path, bool is_in_pool, const Skein__FileAttributes *a,
                   const Skein__HostCapability *here, bool accepts_loss, struct err *err);

/* Prepares the copy of a running VM's disk in a pool move. libvirt fills an empty file and keeps
 * its attributes, but gives a file that it creates to QEMU. Creates nothing if the original is no
 * file, or if a file server does not let root choose the owner. Fails if the path exists, or if
 * the copy would lose an owner, a group or an ACL and accepts_loss is not set. */
int likeness_create_empty(virConnectPtr conn, const struct host_pool *pool, const char *path,
                          const Skein__DiskImage *original, const Skein__HostCapability *here,
                          bool accepts_loss, struct err *err);

/* Sets *ret to the <permissions> element for a copy of a local file on the host of `there`. */
int likeness_remote_permissions_xml(const char *path, virConnectPtr here, virConnectPtr there,
                                    char **ret, struct err *err);

#endif
