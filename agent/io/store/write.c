/* Every write. */
#include "agent/io/store/db.h"
#include "proto/base/util.h"

static int finish(struct store_db *db, sqlite3_stmt *s, const char *what, struct err *err)
{
    return sqlite3_step(s) == SQLITE_DONE ? 0 : store_db_error(db, what, err);
}

static int simple(struct store_db *db, enum store_statement which, const char *what,
                  struct err *err)
{
    _cleanup_reset_ sqlite3_stmt *s = store_db_statement(db, which, err);
    return s == NULL ? -ERR_IO : finish(db, s, what, err);
}

int store_db_begin(struct store_db *db, struct err *err)
{
    int rv = simple(db, STORE_SQL_BEGIN, "begin", err);
    if (rv >= 0)
        store_db_note_free(db);
    return rv;
}

int store_db_commit(struct store_db *db, struct err *err)
{
    return simple(db, STORE_SQL_COMMIT, "commit", err);
}

void store_db_rollback(struct store_db *db)
{
    if (sqlite3_get_autocommit(db->sql) == 0)
        simple(db, STORE_SQL_ROLLBACK, "rollback", NULL);
}

/* Blobs of length 0 are still blobs, not NULL. */
static void bind_bytes(sqlite3_stmt *s, int at, const void *data, size_t len)
{
    sqlite3_bind_blob64(s, at, len > 0 ? data : "", len, SQLITE_STATIC);
}

static int put_journal(struct store_db *db, sqlite3_stmt *s, const struct store_op *op,
                       struct err *err)
{
    uint8_t sum[STORE_SUM_SIZE];
    store_db_journal_sum(op->key, op->data, op->len, sum);
    sqlite3_bind_text(s, 1, op->key, -1, SQLITE_STATIC);
    bind_bytes(s, 2, op->data, op->len);
    bind_bytes(s, 3, sum, sizeof sum);
    return finish(db, s, "write the journal", err);
}

static int put_kv(struct store_db *db, sqlite3_stmt *s, const struct store_op *op, struct err *err)
{
    sqlite3_bind_text(s, 1, op->key, -1, SQLITE_STATIC);
    bind_bytes(s, 2, op->data, op->len);
    return finish(db, s, "write a value", err);
}

static int delete_key(struct store_db *db, sqlite3_stmt *s, const struct store_op *op,
                      struct err *err)
{
    sqlite3_bind_text(s, 1, op->key, -1, SQLITE_STATIC);
    return finish(db, s, "delete a key", err);
}

/* Delete with a number as the only parameter. */
static int delete_by(struct store_db *db, enum store_statement which, uint64_t number,
                     const char *what, struct err *err)
{
    _cleanup_reset_ sqlite3_stmt *s = store_db_statement(db, which, err);
    if (s == NULL)
        return -ERR_IO;
    sqlite3_bind_int64(s, 1, (sqlite3_int64)number);
    return finish(db, s, what, err);
}

static int put_snapshot(struct store_db *db, sqlite3_stmt *s, const struct store_op *op,
                        struct err *err)
{
    _cleanup_(freep) void *packed = NULL;
    size_t len;
    int rv = store_compress(op->data, op->len, &packed, &len, err);
    if (rv < 0)
        return rv;
    sqlite3_bind_text(s, 1, op->key, -1, SQLITE_STATIC);
    sqlite3_bind_int64(s, 2, op->at_wall);
    bind_bytes(s, 3, packed, len);
    if ((rv = finish(db, s, "write a snapshot", err)) < 0 ||
        (rv = delete_by(db, STORE_SQL_SNAPSHOT_AGE, db->snapshots_max, "drop snapshots", err)) < 0)
        return rv;
    return delete_by(db, STORE_SQL_SNAPSHOT_FIT, db->snapshots_max_bytes, "drop snapshots", err);
}

static int set_raft(struct store_db *db, sqlite3_stmt *s, const struct store_op *op,
                    struct err *err)
{
    sqlite3_bind_int64(s, 1, (sqlite3_int64)op->term);
    sqlite3_bind_int64(s, 2, (sqlite3_int64)op->vote);
    return finish(db, s, "write the Raft term", err);
}

static int append_raft(struct store_db *db, sqlite3_stmt *s, const struct store_op *op,
                       struct err *err)
{
    uint8_t sum[STORE_SUM_SIZE];
    store_db_entry_sum(op->index, op->term, op->type, op->data, op->len, sum);
    sqlite3_bind_int64(s, 1, (sqlite3_int64)op->index);
    sqlite3_bind_int64(s, 2, (sqlite3_int64)op->term);
    sqlite3_bind_int64(s, 3, op->type);
    bind_bytes(s, 4, op->data, op->len);
    bind_bytes(s, 5, sum, sizeof sum);
    return finish(db, s, "append to the Raft log", err);
}

static int truncate_raft(struct store_db *db, sqlite3_stmt *s, const struct store_op *op,
                         struct err *err)
{
    sqlite3_bind_int64(s, 1, (sqlite3_int64)op->index);
    return finish(db, s, "truncate the Raft log", err);
}

static int put_raft_snapshot(struct store_db *db, sqlite3_stmt *s, const struct store_op *op,
                             struct err *err)
{
    _cleanup_(freep) void *packed = NULL;
    size_t len;
    int rv = store_compress(op->data, op->len, &packed, &len, err);
    if (rv < 0)
        return rv;
    sqlite3_bind_int64(s, 1, (sqlite3_int64)op->index);
    sqlite3_bind_int64(s, 2, (sqlite3_int64)op->term);
    bind_bytes(s, 3, op->config, op->config_len);
    bind_bytes(s, 4, packed, len);
    if ((rv = finish(db, s, "write the Raft snapshot", err)) < 0)
        return rv;
    return delete_by(db, STORE_SQL_RAFT_COMPACT, op->keep_from, "compact the Raft log", err);
}

static const struct {
    enum store_statement statement;
    int (*write)(struct store_db *db, sqlite3_stmt *s, const struct store_op *op, struct err *err);
} writers[] = {
    [STORE_JOURNAL_PUT] = {STORE_SQL_JOURNAL_PUT, put_journal},
    [STORE_JOURNAL_DELETE] = {STORE_SQL_JOURNAL_DELETE, delete_key},
    [STORE_KV_PUT] = {STORE_SQL_KV_PUT, put_kv},
    [STORE_KV_DELETE] = {STORE_SQL_KV_DELETE, delete_key},
    [STORE_AUDIT] = {STORE_SQL_AUDIT_APPEND, store_db_audit_append},
    [STORE_SNAPSHOT] = {STORE_SQL_SNAPSHOT_PUT, put_snapshot},
    [STORE_RAFT_SET] = {STORE_SQL_RAFT_SET, set_raft},
    [STORE_RAFT_APPEND] = {STORE_SQL_RAFT_APPEND, append_raft},
    [STORE_RAFT_TRUNCATE] = {STORE_SQL_RAFT_TRUNCATE, truncate_raft},
    [STORE_RAFT_SNAPSHOT] = {STORE_SQL_RAFT_SNAPSHOT_PUT, put_raft_snapshot},
};

int store_db_apply(struct store_db *db, const struct store_op *op, struct err *err)
{
    _cleanup_reset_ sqlite3_stmt *s = store_db_statement(db, writers[op->kind].statement, err);
    return s == NULL ? -ERR_IO : writers[op->kind].write(db, s, op, err);
}
