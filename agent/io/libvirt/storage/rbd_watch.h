/* rbd_watch.h - finds the Ceph clients that belong to the destination of a migration.
 *
 * The destination's address on the storage network is unknown. However, its QEMU opens the images
 * before any data is sent, so a client that appears later, such as a backup, is not the copy. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_RBD_WATCH_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_RBD_WATCH_H

#include <libvirt/libvirt.h>

struct rbd_watch;

/* Call this before the migration. Borrows dom. Returns NULL if Ceph lists no client of the VM. */
struct rbd_watch *rbd_watch_new(virDomainPtr dom);
/* Call this after a failed migration, and only while the VM is running on this host. */
void rbd_watch_blocklist_destination(struct rbd_watch *w);
void rbd_watch_free(struct rbd_watch *w); /* NULL is fine */

#endif
