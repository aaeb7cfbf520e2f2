/* audit_archive.h - removes old records from the audit log, and verifies the log in parts.
 *
 * Archiving deletes the text of the oldest records, but keeps their hashes, so the root and all
 * proofs stay the same. The log itself must have a record of the archiving, the "receipt". Without
 * it, a verification reports the deleted records as missing. */
#ifndef SKEIN_AGENT_IO_STORE_AUDIT_ARCHIVE_H
#define SKEIN_AGENT_IO_STORE_AUDIT_ARCHIVE_H

#include "agent/io/store/store.h"

#define AUDIT_RECEIPT_EVENT                                                                        \
    "audit.archived"                        /* its member "records" counts the archived records    \
                                             */
#define AUDIT_ARCHIVED_KEY "audit.archived" /* in kv: that number, and the receipt's seq */
/* Records that one batch deletes. Few enough that the journal does not wait for long. */
#define AUDIT_DELETED_AT_ONCE 8192

/* Marks the first `records` records as archived. The newest record must be the receipt. */
void store_audit_mark_archived(struct store_batch *b, uint64_t records);
/* Deletes the oldest AUDIT_DELETED_AT_ONCE of the first `records` records that still exist. */
void store_audit_delete(struct store_batch *b, uint64_t records);
/* Returns the number of archived records. Blocks, so call it only at the start. */
uint64_t store_audit_load_archived(struct store *s);

struct audit_part {
    uint64_t after; /* start after this record, or after the archived ones if that is later */
    uint64_t limit; /* records; 0 means all */
    /* Results: */
    uint64_t archived, total;
    /* The stored root before the part. The caller must compare it with the previous part's root. */
    uint8_t previous_root[HASH_SIZE];
};

/* Like audit_verify(), for one part. The log is complete when ret->entries reaches part->total. */
int audit_verify_part(const char *path, struct audit_part *part, const struct audit_expect *expect,
                      size_t n_expect, struct audit_verdict *ret, struct err *err);

#endif
