/* pool_refresh.h - the only place that refreshes a storage pool.
 *
 * libvirt learns of files that others have created or deleted only by a refresh. It refuses a
 * refresh while it creates, clones or wipes any volume of the pool, and stops the pool if a refresh
 * fails. The functions for single volumes therefore refresh only if they must. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_POOL_REFRESH_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_POOL_REFRESH_H

#include "agent/io/libvirt/libvirt.h"

/* Waits for a busy pool, and returns ERR_UNAVAILABLE if it stays busy. Starts the pool again if the
 * refresh has stopped it. */
int pool_refresh(virStoragePoolPtr pool, struct err *err);

/* From now on, this thread waits for a busy pool until the VM's migration is cancelled, for ten
 * minutes at most. With lv NULL, it waits for two seconds again. Both arguments are borrowed. */
void pool_refresh_wait_for_migration(struct libvirt *lv, const char *uuid);

/* Sets *ret to the volume, which the caller frees, or to NULL if the pool has no such file. */
int pool_find_volume(virStoragePoolPtr pool, const char *name, virStorageVolPtr *ret,
                     struct err *err);

/* Looks a pool up, and makes sure that it lists no deleted volume with the base name of this path,
 * which would forbid the creation. libvirt itself refuses to create a volume over a file. */
int pool_open_for_creation(virConnectPtr conn, const char *name, const char *path,
                           virStoragePoolPtr *ret, struct err *err);

#endif
