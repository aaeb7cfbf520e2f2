/* kept_copies.h - the old disks that a host keeps, so that a later move sends only what differs.
 *
 * The kept copy of DIRECTORY/NAME is DIRECTORY/.skein-copies/UUID_NAME.kept. Only root can enter
 * that directory, and a notice replaces the file's first sector, so no tool takes it for an image.
 * Nothing relies on a kept copy's contents, and it may be deleted at any time. The directory is the
 * only record. All paths must be on local storage. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_KEPT_COPIES_H
#define SKEIN_AGENT_IO_HOST_STORAGE_KEPT_COPIES_H

#include <sys/types.h>

#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/units.h"

#define KEPT_COPIES_DIRECTORY ".skein-copies"
#define KEPT_COPIES_NOTICE_BYTES 512

struct kept_copy {
    char path[1024];
    char disk[512]; /* the path that the disk had */
    char uuid[UUID_SIZE];
    dev_t device;
    uint64_t bytes;     /* that it occupies */
    msec since;         /* wall clock */
    bool is_incomplete; /* its last transfer was interrupted, or is still running */
};

struct kept_copies {
    struct kept_copy *items; /* oldest first */
    size_t n, cap;
};

void kept_copies_done(struct kept_copies *copies);
/* Adds the kept copies of the disks in this directory. */
void kept_copies_list(const char *directory, struct kept_copies *copies);

/* Returns "DIRECTORY/.skein-copies/UUID_NAME" with the suffix. The caller frees it. */
char *kept_copies_format_path(const char *disk, const char *uuid, const char *suffix);
/* Returns true if the path has the form of a kept copy's. */
bool kept_copies_has_path(const char *path);
/* Returns true for a directory that only this process's user can enter. */
bool kept_copies_is_private(const char *path);
/* Creates the private directory beside the disk, or verifies that it is private. */
int kept_copies_make_directory(const char *disk, struct err *err);

/* Returns true if this process can keep and patch a copy of this disk. */
bool kept_copies_can_add(const char *disk, const char *uuid);
/* Turns a disk that nothing uses into the VM's kept copy. After a failure, it is where it was. */
int kept_copies_add(const char *disk, const char *uuid, struct err *err);
/* Likewise for the file of an unfinished transfer. It gives back the space that was allocated in
 * advance, because the space that a kept copy occupies shows how much of it has arrived. */
int kept_copies_add_unfinished(const char *disk, const char *uuid, struct err *err);
/* Makes sure that the VM has a kept copy of this disk, which may consist of the notice alone. The
 * copy is then incomplete, and the caller frees *ret_path. */
int kept_copies_create(const char *disk, const char *uuid, char **ret_path, struct err *err);
/* Notes that the transfer into the file from kept_copies_create() has reached its end. */
void kept_copies_mark_complete(const char *path);
/* Returns the space that the VM's kept copy of this disk occupies, or 0. */
uint64_t kept_copies_measure(const char *disk, const char *uuid);
/* Replaces the empty file at the disk's path with the VM's kept copy, which gets the owner, mode
 * and ACL of that file. Without a usable copy, the file stays empty. */
void kept_copies_take(const char *disk, const char *uuid);
/* Deletes the VM's kept copy of this disk, if there is one. */
void kept_copies_forget(const char *disk, const char *uuid);

struct kept_deletion {
    const char *reason; /* continues the word "because" */
    const char *person; /* who has requested it, or NULL */
    bool waits;         /* otherwise, the file system frees the space in the background */
};

/* Deletes a kept copy, and notes that for the history (kept_deletions.h). Refuses any other path.
 * Returns 1, or 0 if it was gone already. */
int kept_copies_delete(const char *path, const struct kept_deletion *how, struct err *err);
/* Deletes the private directory in this directory, with all copies and unfinished transfers.
 * Returns 1, or 0 if there is none. */
int kept_copies_delete_all(const char *directory, struct err *err);

#endif
