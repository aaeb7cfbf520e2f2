#include "agent/io/store/audit_archive.h"

#include <inttypes.h>

#include "agent/io/store/db.h"
#include "proto/base/util.h"

void store_audit_mark_archived(struct store_batch *b, uint64_t records)
{
    ARRAY_APPEND(b->ops, b->n, b->cap,
                 (struct store_op){.kind = STORE_AUDIT_MARK, .index = records});
}

void store_audit_delete(struct store_batch *b, uint64_t records)
{
    ARRAY_APPEND(b->ops, b->n, b->cap,
                 (struct store_op){.kind = STORE_AUDIT_DELETE, .index = records});
}

uint64_t store_audit_load_archived(struct store *s)
{
    _cleanup_(freep) void *text = NULL;
    size_t len;
    struct err err;
    return store_kv_get(s, AUDIT_ARCHIVED_KEY, &text, &len, &err) < 0 ? 0
                                                                      : strtoull(text, NULL, 10);
}

int store_db_audit_mark(struct store_db *db, uint64_t records, struct err *err)
{
    _cleanup_(freep) char *text = xasprintf("%" PRIu64 " %" PRIu64, records, db->audit.size);
    return store_db_execute(db, STORE_SQL_KV_PUT,
                            SQL_VALUES(SQL_TEXT(AUDIT_ARCHIVED_KEY), SQL_BLOB(text, strlen(text))),
                            "archive audit records", err);
}

int store_db_audit_delete(struct store_db *db, uint64_t records, struct err *err)
{
    /* The newest record stays, because it gives the size of the log. */
    REQUIRE(records < db->audit.size);
    const struct store_value *range =
        SQL_VALUES(SQL_INTEGER(records), SQL_INTEGER(AUDIT_DELETED_AT_ONCE));
    int rc = store_db_execute(db, STORE_SQL_AUDIT_KEEP_LEAVES, range,
                              "keep the hashes of audit records", err);
    return rc < 0
               ? rc
               : store_db_execute(db, STORE_SQL_AUDIT_DELETE, range, "delete audit records", err);
}
