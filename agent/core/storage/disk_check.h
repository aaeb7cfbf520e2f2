/* disk_check.h - decides whether a disk can be copied, and to which file. Pure.
 *
 * The leader applies these checks before it makes a plan. The source and the destination apply the
 * same checks to fresh facts before the copy starts. A refusal begins with its reason code. */
#ifndef SKEIN_AGENT_CORE_STORAGE_DISK_CHECK_H
#define SKEIN_AGENT_CORE_STORAGE_DISK_CHECK_H

#include "planner/core/model/migration.h"
#include "planner/core/model/site_map.h"
#include "proto/skein.pb-c.h"

/* A host's offer while it saves a kept disk of the VM with this UUID under another name. */
#define DISK_SAVING_OFFER "saving:%s"

/* The value of DiskImage.unsupported if the image does not exist. */
#define DISK_MISSING_FILE "a missing image file"

/* The largest read-only file that a live copy transfers, and that the source deletes afterwards. A
 * larger one is probably installation media, which do not belong to one VM. */
#define DISK_SENT_FILE_MAX (UINT64_C(256) << 20)

/* One migration of one VM. */
struct disk_move {
    const Skein__VmDetail *vm;
    const struct migration_choice *how;
    const char *to;             /* the destination's name */
    const struct site_map *map; /* changes the paths of the copies; may be NULL */
};

/* Refuses a move whose disks are not the files that its plan lists (base/approved_files.h). Whether
 * a read-only file must be sent shows only on the destination, so its sender checks it. */
int disk_check_approved(const struct disk_move *move, const char *files, struct err *err);

/* What the destination has at the path of a copied disk. */
struct disk_target {
    const Skein__DiskFile *file; /* NULL: no file */
    const char *used_by;         /* another VM that uses the path; or NULL */
    bool in_pool;                /* libvirt can create and delete files in the directory */
};

enum disk_preparation { DISK_CREATE, DISK_REPLACE, DISK_REUSE };

/* Does the migration copy this disk, to another host or to another pool? */
bool disk_is_copied(const Skein__DiskImage *disk, const struct migration_choice *how);
/* Returns true if the migration sends this read-only file to a destination that lacks the file. */
bool disk_copy_includes_read_only_file(const Skein__DiskImage *disk, const Skein__DiskLayer *layer,
                                       const struct migration_choice *how);
/* Returns true if the source may delete a read-only file that it has sent. */
bool disk_read_only_file_may_be_deleted(const Skein__DiskLayer *layer);
/* The space that the copy of a read-only file occupies. */
uint64_t disk_read_only_file_mib(const Skein__DiskLayer *layer);
bool disk_copy_has_read_only_files(const Skein__VmDetail *vm, const struct migration_choice *how);
/* Returns true if the disk is an unencrypted raw image in a file. */
bool disk_is_raw_file(const Skein__DiskImage *disk);
/* Describes the copy as the destination will have it. The result borrows from disk, except for its
 * path, which the caller frees. */
Skein__DiskImage disk_describe_dest_image(const struct disk_move *move,
                                          const Skein__DiskImage *disk,
                                          const Skein__HostCapability *to);
/* Does the VM have path as a layer of one of its disks, or as a file of a snapshot? */
bool disk_uses_path(const Skein__VmDetail *vm, const char *path);
/* Is the path that of a kept disk's copy? The copy of a disk that was saved under another name is
 * known only by its file name, because the VM may have moved again. */
bool disk_is_copy(const char *path, const char *copy);
/* Is the file directly in the directory? */
bool disk_is_in_directory(const char *path, const char *directory);
/* The backing file that the copy must have, or NULL for a self-contained copy. */
const Skein__DiskLayer *disk_copy_backing(const Skein__DiskImage *disk,
                                          const struct migration_choice *how);
/* Returns true if the copy would grow too much unless the destination's QEMU keeps it sparse. */
bool disk_needs_sparse_copy(const Skein__DiskImage *disk, const struct migration_choice *how);
/* The space that the copy occupies, at least 1. */
uint64_t disk_copy_mib(const Skein__DiskImage *disk, const struct migration_choice *how);
/* By how much the copy can still grow. */
uint64_t disk_growth_mib(const Skein__DiskImage *disk, const struct migration_choice *how);

/* Sets err to "CODE: cannot copy disk ... of VM ...: ", followed by the formatted text. */
__attribute__((format(printf, 5, 6))) int disk_refuse(struct err *err, enum fit_code code,
                                                      const struct disk_move *move,
                                                      const Skein__DiskImage *disk, const char *fmt,
                                                      ...);

/* Refuses if a copy would lose something that the request does not accept. */
int disk_check_source(const struct disk_move *move, struct err *err);
/* Refuses a copy or offline migration that relies on a private secret, unless the request accepts
 * that. If to is NULL, as in disk_check_source(), only the source's secrets count. */
int disk_check_secrets(const struct disk_move *move, const Skein__HostCapability *to,
                       struct err *err);
/* Refuses unless writing to the target destroys nothing but an old copy of this disk. */
int disk_check_target(const struct disk_move *move, const Skein__DiskImage *disk,
                      const struct disk_target *target, enum disk_preparation *ret,
                      struct err *err);
/* Checks whether a read-only file can be sent to the host `to`, or is already on that host with the
 * same checksum. *ret is DISK_REUSE if the destination has nothing to prepare. */
int disk_check_read_only_file_copy(const struct disk_move *move, const Skein__DiskImage *disk,
                                   const Skein__DiskLayer *layer, const struct disk_target *target,
                                   const Skein__HostCapability *to, enum disk_preparation *ret,
                                   struct err *err);
/* Must the file be saved under another name before the copy replaces it? */
bool disk_must_be_saved(const struct disk_move *move, const Skein__DiskFile *file);
/* ERR_UNAVAILABLE while the destination saves such a file. to may be NULL. */
int disk_check_saving(const struct disk_move *move, const Skein__HostCapability *to,
                      struct err *err);
/* For an incremental copy, refuses unless the destination offers identical backing files. */
int disk_check_backing(const struct disk_move *move, const Skein__HostCapability *to,
                       struct err *err);
/* All of the above, from what the destination and its VMs last reported. to may be NULL. */
int disk_check_move(const struct disk_move *move, const Skein__HostCapability *to,
                    Skein__VmDetail *const *vms, size_t n_vms, struct err *err);
/* For a new request: refuses a list of disks that is not exactly the local ones, and a move into
 * the disk's current pool. to may be NULL. */
int disk_check_choice(const struct disk_move *move, const Skein__HostCapability *to,
                      struct err *err);

/* Has anything changed that these checks or the list of leftovers depend on? */
bool disk_facts_differ(const Skein__HostCapability *a, const Skein__HostCapability *b);

#endif
