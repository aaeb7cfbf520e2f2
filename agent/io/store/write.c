/* Every write. */
#include "agent/io/store/db.h"
#include "proto/base/util.h"

int store_db_execute(struct store_db *db, enum store_statement which,
                     const struct store_value *values, const char *what, struct err *err)
{
    _cleanup_reset_ sqlite3_stmt *s = store_db_statement(db, which, values, err);
    if (s == NULL)
        return -ERR_IO;
    return sqlite3_step(s) == SQLITE_DONE ? 0 : store_db_error(db, what, err);
}

int store_db_begin(struct store_db *db, struct err *err)
{
    int rv = store_db_execute(db, STORE_SQL_BEGIN, NULL, "begin", err);
    if (rv >= 0)
        store_db_note_free(db);
    return rv;
}

int store_db_commit(struct store_db *db, struct err *err)
{
    return store_db_execute(db, STORE_SQL_COMMIT, NULL, "commit", err);
}

void store_db_rollback(struct store_db *db)
{
    if (sqlite3_get_autocommit(db->sql) == 0)
        store_db_execute(db, STORE_SQL_ROLLBACK, NULL, "rollback", NULL);
}

static int put_snapshot(struct store_db *db, const struct store_op *op, struct err *err)
{
    _cleanup_(freep) void *packed = NULL;
    size_t len;
    int rv = store_compress(op->data, op->len, &packed, &len, err);
    if (rv < 0)
        return rv;
    const struct store_value *row =
        SQL_VALUES(SQL_TEXT(op->key), SQL_INTEGER(op->at_wall), SQL_BLOB(packed, len));
    if ((rv = store_db_execute(db, STORE_SQL_SNAPSHOT_PUT, row, "write a snapshot", err)) < 0 ||
        (rv = store_db_execute(db, STORE_SQL_SNAPSHOT_AGE,
                               SQL_VALUES(SQL_INTEGER(db->snapshots_max)), "drop snapshots", err)) <
            0)
        return rv;
    return store_db_execute(db, STORE_SQL_SNAPSHOT_FIT,
                            SQL_VALUES(SQL_INTEGER(db->snapshots_max_bytes)), "drop snapshots",
                            err);
}

static int put_raft_snapshot(struct store_db *db, const struct store_op *op, struct err *err)
{
    _cleanup_(freep) void *packed = NULL;
    size_t len;
    int rv = store_compress(op->data, op->len, &packed, &len, err);
    if (rv < 0)
        return rv;
    const struct store_value *row =
        SQL_VALUES(SQL_INTEGER(op->index), SQL_INTEGER(op->term),
                   SQL_BLOB(op->config, op->config_len), SQL_BLOB(packed, len));
    rv = store_db_execute(db, STORE_SQL_RAFT_SNAPSHOT_PUT, row, "write the Raft snapshot", err);
    if (rv < 0)
        return rv;
    return store_db_execute(db, STORE_SQL_RAFT_COMPACT, SQL_VALUES(SQL_INTEGER(op->keep_from)),
                            "compact the Raft log", err);
}

int store_db_apply(struct store_db *db, const struct store_op *op, struct err *err)
{
    uint8_t sum[STORE_SUM_SIZE];
    const struct store_value data = SQL_BLOB(op->data, op->len);
    switch (op->kind) {
    case STORE_JOURNAL_PUT:
        store_db_journal_sum(op->key, op->data, op->len, sum);
        return store_db_execute(db, STORE_SQL_JOURNAL_PUT,
                                SQL_VALUES(SQL_TEXT(op->key), data, SQL_BLOB(sum, sizeof sum)),
                                "write the journal", err);
    case STORE_JOURNAL_DELETE:
        return store_db_execute(db, STORE_SQL_JOURNAL_DELETE, SQL_VALUES(SQL_TEXT(op->key)),
                                "delete a key", err);
    case STORE_KV_PUT:
        return store_db_execute(db, STORE_SQL_KV_PUT, SQL_VALUES(SQL_TEXT(op->key), data),
                                "write a value", err);
    case STORE_KV_DELETE:
        return store_db_execute(db, STORE_SQL_KV_DELETE, SQL_VALUES(SQL_TEXT(op->key)),
                                "delete a key", err);
    case STORE_AUDIT:
        return store_db_audit_append(db, op, err);
    case STORE_AUDIT_MARK:
        return store_db_audit_mark(db, op->index, err);
    case STORE_AUDIT_DELETE:
        return store_db_audit_delete(db, op->index, err);
    case STORE_SNAPSHOT:
        return put_snapshot(db, op, err);
    case STORE_RAFT_SET:
        return store_db_execute(db, STORE_SQL_RAFT_SET,
                                SQL_VALUES(SQL_INTEGER(op->term), SQL_INTEGER(op->vote)),
                                "write the Raft term", err);
    case STORE_RAFT_APPEND:
        store_db_entry_sum(op->index, op->term, op->type, op->data, op->len, sum);
        return store_db_execute(db, STORE_SQL_RAFT_APPEND,
                                SQL_VALUES(SQL_INTEGER(op->index), SQL_INTEGER(op->term),
                                           SQL_INTEGER(op->type), data, SQL_BLOB(sum, sizeof sum)),
                                "append to the Raft log", err);
    case STORE_RAFT_TRUNCATE:
        return store_db_execute(db, STORE_SQL_RAFT_TRUNCATE, SQL_VALUES(SQL_INTEGER(op->index)),
                                "truncate the Raft log", err);
    case STORE_RAFT_SNAPSHOT:
        break;
    }
    return put_raft_snapshot(db, op, err);
}
