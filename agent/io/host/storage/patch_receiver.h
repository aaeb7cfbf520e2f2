/* patch_receiver.h - the destination's threads that apply a source's patches (patch.h).
 *
 * A receiver belongs to one copy of one move, and ends with the process. The next attempt then
 * compares the same file again. The functions are thread-safe. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_PATCH_RECEIVER_H
#define SKEIN_AGENT_IO_HOST_STORAGE_PATCH_RECEIVER_H

#include "agent/io/host/storage/checksum.h"
#include "agent/io/host/storage/file_records.h"

/* Offers a spool directory for the file, and waits for the source in the background. */
int patch_receiver_start(const char *path, const char *uuid, struct err *err);
/* The same for the VM's kept copy of the disk, which is created if necessary and keeps its notice.
 * Such a receiver ends if its file is deleted, or without patch_receiver_renew_kept(). */
int patch_receiver_start_kept(const char *disk, const char *uuid, struct err *err);
void patch_receiver_renew_kept(const char *uuid);
/* Ends the VM's receivers. Returns ERR_UNAVAILABLE if one is still waiting for its disk. */
int patch_receiver_stop(const char *uuid, struct err *err);

/* Call this regularly, because a receiver ends if its source seems to be gone. Returns the error
 * that has ended the file's receiver, which continues the words "the copy PATH". */
int patch_receiver_poll(const char *path, struct err *err);
/* Returns the key of the file's checksums, or false if the file has no receiver. */
bool patch_receiver_get_key(const char *path, struct checksum_key *ret);
/* Returns true if the disks of an arriving VM are being patched, or were completed a moment ago. */
bool patch_receiver_is_active(const char *uuid);

/* Waits for the end of the file's receiver. If the file is complete and has not changed since, this
 * seals the record, sets its checksum and returns true. */
bool patch_receiver_get_checksum(struct file_record *record);

/* Deletes a spool directory unless its receiver is running. Returns true if it is gone. */
bool patch_receiver_remove_spool(const char *spool);

#endif
