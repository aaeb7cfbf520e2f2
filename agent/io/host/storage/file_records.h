/* file_records.h - the durable record of the files that migrations create or leave on this host.
 *
 * A path can be reused, so a record also holds the file's inode and birth time. Once no VM writes
 * to the file, the record is sealed with the size and modification time. For a logical volume, the
 * UUID and the write count are used instead. Every change is synced to files.json in the state
 * directory before the function returns. The records belong to the process and are thread-safe. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_FILE_RECORDS_H
#define SKEIN_AGENT_IO_HOST_STORAGE_FILE_RECORDS_H

#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/units.h"

/* The names are stored, and shown by "skein leftovers". */
#define FILE_KINDS(X)                                                                              \
    X(DISK_COPY, "disk-copy") /* created as the target of a copy */                                \
    X(REUSED, "reused-file")  /* existed already, and became the target of a copy */               \
    X(OLD_DISK, "old-disk")   /* the source of a copy */                                           \
    X(BACKING, "backing-file")                                                                     \
    X(OVERLAY, "overlay") /* of a disk that is moved by difference */                              \
    X(NVRAM, "nvram")                                                                              \
    X(SAVED_STATE, "saved-state")                                                                  \
    X(METADATA, "metadata") /* of snapshots and checkpoints */

enum file_kind {

#define X(name, text) FILE_KIND_##name,
    FILE_KINDS(X)
#undef X
};

/* The only reason to keep a file that a release, or the VM's return from the other site, lifts. */
#define FILE_KEPT_FOR_SITE "the VM has moved to another site"

struct file_record {
    char path[512];
    char uuid[UUID_SIZE], vm[256];
    enum file_kind kind;
    char identity[64];   /* inode and birth time */
    char version[64];    /* size and modification time; "": not sealed */
    bool in_progress;    /* it belongs to the VM's latest migration, whose outcome is not known */
    msec obsolete_since; /* wall clock; in memory only */
    bool obsolete;       /* the VM is known to have a newer copy, so the file can be deleted */
    bool is_verbatim;    /* the file is, or has, a byte-for-byte copy, which lacks nothing */
    bool is_reusable;    /* once obsolete, it may become a kept copy (kept_copies.h) */
    bool is_merged;      /* an OVERLAY has been committed, and libvirt may have pivoted */
    msec tried_at;       /* monotonic; the last commit of an OVERLAY; in memory only */
    bool was_tried_offline; /* that commit was for a VM that was shut off; in memory only */
    uint64_t expected_mib;  /* the space that a DISK_COPY takes when complete; in memory only */
    char keep[160];         /* why Skein must never delete or overwrite the file; "": no reason */
    /* For an OLD_DISK, the path or file name of the VM's new copy. For a DISK_COPY, the expected
     * checksum of a file that the source is sending. For an OVERLAY, its disk. "" if unknown. */
    char copy[512];
    char checksum[HASH_HEX_SIZE]; /* of an uploaded file (checksum.h); "": none */
    msec since;                   /* wall clock */
};

enum file_state {
    FILE_UNKNOWN,  /* the file system does not respond */
    FILE_GONE,     /* deleted, or replaced by another file */
    FILE_MODIFIED, /* since the record was sealed */
    FILE_INTACT
};

/* Loads the records. With directory NULL they are kept in memory only. */
void file_records_open(const char *directory);
const char *file_kind_name(enum file_kind kind);

/* Fills *ret for the file as it is now, unsealed and not stored yet. */
int file_record_init(const char *path, const char *uuid, const char *vm, enum file_kind kind,
                     struct file_record *ret, struct err *err);
void file_record_seal(struct file_record *record);
/* ret_bytes, which may be NULL, receives the space that the file occupies. */
enum file_state file_record_state(const struct file_record *record, uint64_t *ret_bytes);

/* Stores the record, and replaces any other for its path. */
int file_record_put(const struct file_record *record, struct err *err);
bool file_record_get(const char *path, struct file_record *ret);
void file_record_forget(const char *path);
/* Returns a copy of all records, which the caller frees. */
struct file_record *file_records_list(size_t *ret_n);
/* Returns true if the VM has an OVERLAY. With uuid NULL, any VM counts. */
bool file_records_has_overlay(const char *uuid);
uint64_t file_records_generation(void); /* increases with every change */

/* Records a file that a migration of the VM has left on this host: init, seal and put. */
int file_record_leftover(const char *path, const char *uuid, const char *vm, enum file_kind kind,
                         struct err *err);
/* Returns true if the file is an intact leftover of this VM that may be replaced. A file that is
 * kept for a site counts too. */
bool file_record_owns(const char *path, const char *uuid);
bool file_record_is_kept_for_site(const struct file_record *record);
/* Returns true if the record is for a file that another host may still be sending. */
bool file_record_is_incoming_transfer(const struct file_record *record);

#endif
