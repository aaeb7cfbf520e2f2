/* file_patch.h - makes a file on another host equal to a local one, and sends only the blocks that
 * differ (agent/io/host/storage/patch.h). The memory does not depend on the file's size. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_FILE_PATCH_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_FILE_PATCH_H

#include "agent/io/libvirt/host/file_copy.h"
#include "proto/base/hash.h"

struct file_patch; /* opaque */

/* Returns NULL if the destination does not accept patches for its file `to`. Borrows `c`. With
 * is_direct, the local file is read without the page cache. */
struct file_patch *file_patch_open(const struct file_copy *c, const char *path, const char *to,
                                   bool is_direct);
void file_patch_free(struct file_patch *p); /* NULL is fine */
DEFINE_CLEANUP(struct file_patch, file_patch_free)

/* Sends what differs now, while a guest may still write to the file. Does nothing if samples show
 * that little differs, because reading the file twice would then cost more than it saves. */
int file_patch_send_early(struct file_patch *p, struct err *err);

/* Sends all that differs now, and waits until the destination has written it. No proof follows. */
int file_patch_send_only_pass(struct file_patch *p, struct err *err);

/* Sends the rest of a file that is at rest, and returns its checksum. Only the destination's proof
 * shows that its copy has the same one. */
int file_patch_send_last(struct file_patch *p, char ret[HASH_HEX_SIZE], struct err *err);

/* Destination: removes the transient pool that an interrupted source has left for a spool. */
void file_patch_remove_pool(virConnectPtr conn, const char *spool);

#endif
