/* The audit: records are the leaves of a Merkle tree whose nodes are kept beside them, so that a
 * root and a proof cost some 20 rows; and the walk that needs nothing but the file. */
#include "agent/io/store/audit_archive.h"
#include "agent/io/store/request.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* ---- nodes ---- */

static int node_put(void *db, unsigned level, uint64_t index, const uint8_t hash[HASH_SIZE],
                    struct err *err)
{
    return store_db_execute(
        db, STORE_SQL_AUDIT_NODE_PUT,
        SQL_VALUES(SQL_INTEGER(level), SQL_INTEGER(index), SQL_BLOB(hash, HASH_SIZE)),
        "write the audit log's Merkle tree", err);
}

static int node_get(void *arg, unsigned level, uint64_t index, uint8_t ret[HASH_SIZE],
                    struct err *err)
{
    struct store_db *db = arg;
    _cleanup_reset_ sqlite3_stmt *s = store_db_statement(
        db, STORE_SQL_AUDIT_NODE, SQL_VALUES(SQL_INTEGER(level), SQL_INTEGER(index)), err);
    if (s == NULL)
        return -ERR_IO;
    if (sqlite3_step(s) != SQLITE_ROW || sqlite3_column_bytes(s, 0) != HASH_SIZE)
        return err_set(err, ERR_NOT_FOUND, "%s: the audit log's Merkle tree lacks node %u/%llu%s",
                       db->path, level, (unsigned long long)index, store_db_get_damage_remedy(db));
    memcpy(ret, sqlite3_column_blob(s, 0), HASH_SIZE);
    return 0;
}

/* ---- opening ---- */

static int load_peaks(struct store_db *db, uint64_t size, struct err *err)
{
    int rc = 0;
    db->audit = (struct merkle_tree){.size = size};
    for (unsigned level = 0; level < 63 && rc == 0; level++)
        if ((size >> level & 1) != 0)
            rc = node_get(db, level, (size >> level) - 1, db->audit.peaks[level], err);
    return rc;
}

/* The nodes once more from the leaves: some were lost. */
static int rebuild(struct store_db *db, uint64_t size, struct err *err)
{
    uint8_t leaf[HASH_SIZE];
    db->audit = (struct merkle_tree){0};
    int rc = store_db_begin(db, err);
    for (uint64_t i = 0; i < size && rc >= 0; i++) {
        rc = node_get(db, 0, i, leaf, err);
        if (rc >= 0)
            rc = merkle_append(&db->audit, leaf, node_put, db, err);
    }
    if (rc >= 0)
        rc = store_db_commit(db, err);
    if (rc < 0)
        store_db_rollback(db);
    return rc;
}

int store_db_audit_load(struct store_db *db, struct err *err)
{
    _cleanup_reset_ sqlite3_stmt *s = store_db_statement(db, STORE_SQL_AUDIT_SIZE, NULL, err);
    if (s == NULL)
        return -ERR_IO;
    if (sqlite3_step(s) != SQLITE_ROW)
        return store_db_error(db, "read the last audit record", err);
    uint64_t size = (uint64_t)sqlite3_column_int64(s, 0);
    store_db_reset(&s);
    struct err lost = {0};
    if (load_peaks(db, size, &lost) == 0)
        return 0;
    return rebuild(db, size, err);
}

/* ---- appending, and what is asked of it ---- */

int store_db_audit_append(struct store_db *db, const struct store_op *op, struct err *err)
{
    uint8_t hash[HASH_SIZE];
    merkle_leaf(op->data, op->len, hash);
    const struct store_value *row =
        SQL_VALUES(SQL_INTEGER(db->audit.size + 1), SQL_INTEGER(op->at_wall),
                   SQL_BLOB(hash, HASH_SIZE), SQL_TEXT((const char *)op->data));
    int rv = store_db_execute(db, STORE_SQL_AUDIT_APPEND, row, "append to the audit log", err);
    return rv < 0 ? rv : merkle_append(&db->audit, hash, node_put, db, err);
}

int store_read_audit_proof(struct store_db *db, struct request *r, struct err *err)
{
    if (r->size > db->audit.size)
        return err_set(err, ERR_INVALID,
                       "the audit log has %llu records, but a proof for %llu was requested",
                       (unsigned long long)db->audit.size, (unsigned long long)r->size);
    if (r->proof_kind == STORE_PROOF_INCLUSION)
        return merkle_inclusion(node_get, db, r->from_seq, r->size, &r->proof, err);
    return merkle_consistency(node_get, db, r->from_seq, r->size, &r->proof, err);
}

/* ---- the walk ---- */

struct walk {
    const char *path;
    sqlite3 *db;
    sqlite3_stmt *rows, *node, *extent;
    struct merkle_tree tree;
    const struct audit_expect *expect;
    size_t n_expect;
};

static bool read_node(struct walk *w, unsigned level, uint64_t index, uint8_t ret[HASH_SIZE])
{
    sqlite3_bind_int64(w->node, 1, level);
    sqlite3_bind_int64(w->node, 2, (sqlite3_int64)index);
    bool found =
        sqlite3_step(w->node) == SQLITE_ROW && sqlite3_column_bytes(w->node, 0) == HASH_SIZE;
    if (found)
        memcpy(ret, sqlite3_column_blob(w->node, 0), HASH_SIZE);
    sqlite3_reset(w->node);
    return found;
}

/* Every node that the records make is the one that is kept: proofs come from those. */
static int same_node(void *arg, unsigned level, uint64_t index, const uint8_t hash[HASH_SIZE],
                     struct err *err)
{
    uint8_t stored[HASH_SIZE];
    bool same = read_node(arg, level, index, stored) && memcmp(stored, hash, HASH_SIZE) == 0;
    return same ? 0 : err_set(err, ERR_CONFLICT, "does not match the stored Merkle tree");
}

static int take_row(struct walk *w, struct err *err)
{
    uint8_t hash[HASH_SIZE];
    const char *record = (const char *)sqlite3_column_text(w->rows, 2);
    size_t len = (size_t)sqlite3_column_bytes(w->rows, 2);
    if ((uint64_t)sqlite3_column_int64(w->rows, 0) != w->tree.size + 1)
        return err_set(err, ERR_CONFLICT, "is missing");
    if (record == NULL || strlen(record) != len)
        return err_set(err, ERR_CONFLICT, "has a damaged record");
    merkle_leaf(record, len, hash);
    if (sqlite3_column_bytes(w->rows, 1) != HASH_SIZE ||
        memcmp(sqlite3_column_blob(w->rows, 1), hash, HASH_SIZE) != 0)
        return err_set(err, ERR_CONFLICT, "was changed: its hash differs");
    return merkle_append(&w->tree, hash, same_node, w, err);
}

/* What was signed when the log was as long as it is now. */
static int meet_expectations(struct walk *w, struct err *err)
{
    uint8_t root[HASH_SIZE];
    for (; w->n_expect > 0 && w->expect->size == w->tree.size; w->n_expect--, w->expect++) {
        merkle_root(&w->tree, root);
        if (memcmp(root, w->expect->root, HASH_SIZE) != 0)
            return err_set(err, ERR_CONFLICT, "or one before it is not what %s", w->expect->who);
    }
    return 0;
}

static int broken(struct walk *w, uint64_t seq, struct audit_verdict *ret, struct err *err)
{
    struct err how = *err;
    ret->broken_seq = seq;
    ret->entries = seq - 1;
    return err_set(err, how.code, "%s: audit entry %llu %s", w->path, (unsigned long long)seq,
                   how.msg);
}

static void select_rows(struct walk *w, uint64_t after, uint64_t limit)
{
    sqlite3_reset(w->rows);
    sqlite3_bind_int64(w->rows, 1,
                       after > 0 ? (sqlite3_int64)after
                                 : INT64_MIN); /* also finds a record inserted before 1 */
    sqlite3_bind_int64(w->rows, 2, limit > 0 ? (sqlite3_int64)limit : -1);
}

/* Returns how many records the mark calls archived, or 0 unless its receipt agrees. The receipt
 * comes after those records, so the walk verifies it like any other record. */
static uint64_t count_archived(struct walk *w, const char *mark)
{
    char *rest;
    uint64_t records = strtoull(mark, &rest, 10), receipt = strtoull(rest, NULL, 10);
    if (receipt <= records || receipt > MERKLE_SIZE_MAX)
        return 0;
    select_rows(w, receipt - 1, 1);
    if (sqlite3_step(w->rows) != SQLITE_ROW)
        return 0;
    _cleanup_json_ json_t *record =
        json_loads((const char *)sqlite3_column_text(w->rows, 2), 0, NULL);
    bool agrees = json_path_equals(record, "event", AUDIT_RECEIPT_EVENT) &&
                  (uint64_t)json_integer_at_path(record, "records") == records;
    return agrees ? records : 0;
}

/* Starts the tree from the stored nodes, and skips what earlier parts have compared. */
static int start_part(struct walk *w, struct audit_part *part, struct err *err)
{
    const char *mark = (const char *)sqlite3_column_text(w->extent, 1);
    part->total = (uint64_t)sqlite3_column_int64(w->extent, 0);
    part->archived = mark != NULL ? count_archived(w, mark) : 0;
    uint64_t size = w->tree.size = MIN(MAX(part->after, part->archived), part->total);
    for (unsigned level = 0; level < 63; level++)
        if ((size >> level & 1) != 0 &&
            !read_node(w, level, (size >> level) - 1, w->tree.peaks[level]))
            return err_set(err, ERR_CONFLICT, "is missing from the stored Merkle tree");
    merkle_root(&w->tree, part->previous_root);
    for (; w->n_expect > 0 && w->expect->size < MAX(size, 1); w->n_expect--)
        w->expect++;
    select_rows(w, size, part->limit);
    return meet_expectations(w, err);
}

static int walk(struct walk *w, struct audit_part *part, struct audit_verdict *ret, struct err *err)
{
    int rc;
    if (start_part(w, part, err) < 0)
        return broken(w, w->tree.size, ret, err);
    while ((rc = sqlite3_step(w->rows)) == SQLITE_ROW) {
        uint64_t seq = w->tree.size + 1;
        if (take_row(w, err) < 0 || meet_expectations(w, err) < 0)
            return broken(w, seq, ret, err);
    }
    ret->entries = w->tree.size;
    if (rc != SQLITE_DONE)
        return err_set(err, ERR_IO, "%s: cannot read the audit log: %s", w->path,
                       sqlite3_errmsg(w->db));
    if (w->n_expect == 0 || w->tree.size < part->total)
        return 0;
    err_set(err, ERR_CONFLICT, "is missing: %llu records are what %s",
            (unsigned long long)w->expect->size, w->expect->who);
    return broken(w, w->tree.size + 1, ret, err);
}

int audit_verify(const char *path, const struct audit_expect *expect, size_t n_expect,
                 struct audit_verdict *ret, struct err *err)
{
    return audit_verify_part(path, &(struct audit_part){0}, expect, n_expect, ret, err);
}

int audit_verify_part(const char *path, struct audit_part *part, const struct audit_expect *expect,
                      size_t n_expect, struct audit_verdict *ret, struct err *err)
{
    static const char rows[] =
        "SELECT seq, hash, record FROM audit WHERE seq > ?1 ORDER BY seq LIMIT ?2";
    static const char extent[] = "SELECT (SELECT max(seq) FROM audit), (SELECT value FROM kv WHERE "
                                 "key = '" AUDIT_ARCHIVED_KEY "')";
    struct walk w = {.path = path, .expect = expect, .n_expect = n_expect};
    int rv, flags = SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX;
    *ret = (struct audit_verdict){0};
    if (sqlite3_open_v2(path, &w.db, flags, NULL) != SQLITE_OK ||
        sqlite3_busy_timeout(w.db, 5000) != SQLITE_OK ||
        sqlite3_exec(w.db, "BEGIN", NULL, NULL, NULL) != SQLITE_OK || /* one moment of it */
        sqlite3_prepare_v2(w.db, rows, -1, &w.rows, NULL) != SQLITE_OK ||
        sqlite3_prepare_v2(w.db, SQL_AUDIT_HASH, -1, &w.node, NULL) != SQLITE_OK ||
        sqlite3_prepare_v2(w.db, extent, -1, &w.extent, NULL) != SQLITE_OK ||
        sqlite3_step(w.extent) != SQLITE_ROW)
        rv = err_set(err, ERR_IO, "%s: %s", path, sqlite3_errmsg(w.db));
    else
        rv = walk(&w, part, ret, err);
    merkle_root(&w.tree, ret->root);
    sqlite3_finalize(w.extent);
    sqlite3_finalize(w.rows);
    sqlite3_finalize(w.node);
    sqlite3_close(w.db);
    return rv;
}
