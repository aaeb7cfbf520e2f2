/* patch_target.h - the destination's copy of a file while it is patched (patch.h).
 *
 * The checksums always come from reading the disk, and never from the data that was received. They
 * stay valid only if nothing else writes to the file, so any other writer is an error. The errors
 * continue the words "the copy PATH". Not thread-safe. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_PATCH_TARGET_H
#define SKEIN_AGENT_IO_HOST_STORAGE_PATCH_TARGET_H

#include "agent/io/host/storage/file_records.h"
#include "agent/io/host/storage/patch.h"

struct patch_target; /* opaque */

/* Creates the file of sums. */
int patch_target_open(const char *path, const char *sums, const struct checksum_key *key,
                      struct patch_target **ret, struct err *err);
void patch_target_free(struct patch_target *t); /* NULL is fine */

int patch_target_resize(struct patch_target *t, uint64_t size, bool is_allocated, struct err *err);
/* With data NULL, the range becomes zeros. */
int patch_target_write(struct patch_target *t, uint64_t offset, uint64_t length, const void *data,
                       struct err *err);
/* Syncs the file, and updates the checksums of the blocks that were written. */
int patch_target_read_back(struct patch_target *t, struct err *err);
/* Adds the checksums of the next few blocks. Returns 0 if there are no more. */
int patch_target_read_ahead(struct patch_target *t, struct err *err);

/* Seals the record, and sets its checksum. All blocks must have been read. */
int patch_target_finish(struct patch_target *t, struct file_record *record, struct err *err);

#endif
