/* db.h - the database behind store.c: schema, statements and transactions. Only one thread may use
 * it at a time. Once the storage thread has started, only that thread does. */
#ifndef SKEIN_AGENT_IO_STORE_DB_H
#define SKEIN_AGENT_IO_STORE_DB_H

#include <sqlite3.h>
#include <stdatomic.h>
#include <string.h>

#include "agent/io/store/store.h"

enum store_op_kind {
    STORE_JOURNAL_PUT,
    STORE_JOURNAL_DELETE,
    STORE_KV_PUT,
    STORE_KV_DELETE,
    STORE_AUDIT,
    STORE_AUDIT_MARK,
    STORE_AUDIT_DELETE,
    STORE_SNAPSHOT,
    STORE_RAFT_SET,
    STORE_RAFT_APPEND,
    STORE_RAFT_TRUNCATE,
    STORE_RAFT_SNAPSHOT,
};

struct store_op {
    enum store_op_kind kind;
    unsigned type;              /* of a raft entry */
    uint64_t index, term, vote; /* raft; AUDIT_MARK, AUDIT_DELETE: index counts records */
    uint64_t keep_from;         /* RAFT_SNAPSHOT */
    msec at_wall;               /* AUDIT, SNAPSHOT */
    char *key;                  /* owned; journal, kv; SNAPSHOT: digest */
    uint8_t *data;              /* owned; value, record, entry, document */
    size_t len;
    uint8_t *config; /* owned; RAFT_SNAPSHOT */
    size_t config_len;
};

struct store_batch {
    struct store_op *ops;
    size_t n, cap;
    size_t bytes;          /* of all ops, with something for their bookkeeping */
    size_t snapshot_bytes; /* of planning snapshots, which have their own limit; not in `bytes` */
    bool raft;             /* has raft's operations, which bound themselves */
    struct err err;        /* the first limit broken; code ERR_OK: none */
};

void store_batch_drop_snapshots(struct store_batch *b);

/* The hash of an archived record is a node of level 0. */
#define SQL_AUDIT_HASH                                                                             \
    "SELECT hash FROM audit WHERE ?1 = 0 AND seq = ?2 + 1 UNION ALL SELECT hash FROM audit_node "  \
    "WHERE level = ?1 AND idx = ?2"
#define SQL_OLDEST_AUDIT " FROM audit WHERE seq <= min(?1, (SELECT min(seq) FROM audit) + ?2 - 1)"

/* Statements are prepared at first use and kept. */
#define STORE_STATEMENTS(X)                                                                        \
    X(BEGIN, "BEGIN IMMEDIATE")                                                                    \
    X(COMMIT, "COMMIT")                                                                            \
    X(ROLLBACK, "ROLLBACK")                                                                        \
    X(JOURNAL_PUT, "INSERT OR REPLACE INTO journal(key, value, sum) VALUES(?1, ?2, ?3)")           \
    X(JOURNAL_DELETE, "DELETE FROM journal WHERE key = ?1")                                        \
    X(JOURNAL_ALL, "SELECT key, value, sum FROM journal ORDER BY key")                             \
    X(KV_PUT, "INSERT OR REPLACE INTO kv(key, value) VALUES(?1, ?2)")                              \
    X(KV_DELETE, "DELETE FROM kv WHERE key = ?1")                                                  \
    X(KV_GET, "SELECT value FROM kv WHERE key = ?1")                                               \
    X(KV_ALL, "SELECT key, value FROM kv WHERE substr(key, 1, length(?1)) = ?1 ORDER BY key")      \
    X(AUDIT_APPEND, "INSERT INTO audit(seq, at_ms, hash, record) VALUES(?1, ?2, ?3, ?4)")          \
    X(AUDIT_SIZE, "SELECT coalesce(max(seq), 0) FROM audit")                                       \
    X(AUDIT_FROM, "SELECT seq, at_ms, hash, record FROM audit WHERE seq >= ?1"                     \
                  " ORDER BY seq LIMIT ?2")                                                        \
    X(AUDIT_KEEP_LEAVES,                                                                           \
      "INSERT OR REPLACE INTO audit_node SELECT 0, seq - 1, hash" SQL_OLDEST_AUDIT)                \
    X(AUDIT_DELETE, "DELETE" SQL_OLDEST_AUDIT)                                                     \
    X(AUDIT_NODE, SQL_AUDIT_HASH)                                                                  \
    X(AUDIT_NODE_PUT, "INSERT OR REPLACE INTO audit_node(level, idx, hash) VALUES(?1, ?2, ?3)")    \
    X(SNAPSHOT_PUT, "INSERT OR REPLACE INTO snapshots(digest, at_ms, serial, data)"                \
                    " VALUES(?1, ?2, (SELECT coalesce(max(serial), 0) + 1 FROM snapshots), ?3)")   \
    X(SNAPSHOT_AGE, "DELETE FROM snapshots WHERE serial IN"                                        \
                    " (SELECT serial FROM snapshots ORDER BY serial DESC LIMIT -1 OFFSET ?1)")     \
    X(SNAPSHOT_FIT,                                                                                \
      "DELETE FROM snapshots WHERE serial IN (SELECT serial FROM"                                  \
      " (SELECT serial, sum(length(data)) OVER (ORDER BY serial DESC) AS total FROM snapshots)"    \
      " WHERE total > ?1 AND serial < (SELECT max(serial) FROM snapshots))")                       \
    X(SNAPSHOT_GET, "SELECT data FROM snapshots WHERE digest = ?1")                                \
    X(RAFT_SET, "INSERT OR REPLACE INTO raft_meta(id, term, vote) VALUES(1, ?1, ?2)")              \
    X(RAFT_META, "SELECT term, vote FROM raft_meta WHERE id = 1")                                  \
    X(RAFT_APPEND, "INSERT INTO raft_log(idx, term, type, data, sum)"                              \
                   " VALUES(?1, ?2, ?3, ?4, ?5)")                                                  \
    X(RAFT_TRUNCATE, "DELETE FROM raft_log WHERE idx >= ?1")                                       \
    X(RAFT_COMPACT, "DELETE FROM raft_log WHERE idx < ?1")                                         \
    X(RAFT_ENTRIES, "SELECT idx, term, type, data, sum FROM raft_log ORDER BY idx")                \
    X(RAFT_SNAPSHOT_PUT, "INSERT OR REPLACE INTO raft_snapshot(id, idx, term, config, data)"       \
                         " VALUES(1, ?1, ?2, ?3, ?4)")                                             \
    X(RAFT_SNAPSHOT_GET, "SELECT idx, term, config, data FROM raft_snapshot WHERE id = 1")

enum store_statement {

#define X(name, sql) STORE_SQL_##name,
    STORE_STATEMENTS(X)
#undef X
        STORE_STATEMENT_COUNT
};

#define STORE_SUM_SIZE 8

struct store_db {
    sqlite3 *sql;
    char *path;
    enum store_kind kind;
    int lock; /* descriptor of PATH.lock, locked for as long as it is open */
    unsigned snapshots_max;
    uint64_t snapshots_max_bytes;
    msec patience;            /* with another process that holds the database */
    msec busy_since;          /* of the clock that never goes back */
    bool busy_told;           /* the log says that it is waited for */
    bool is_full;             /* the last error was a lack of space */
    atomic_bool closing;      /* by any thread: no long waits any more */
    struct merkle_tree audit; /* as of the last operation applied */
    sqlite3_stmt *statements[STORE_STATEMENT_COUNT];
};

/* The value of a statement's parameter. The data is borrowed until the statement is reset. */
struct store_value {
    int type; /* SQLITE_INTEGER, SQLITE_TEXT or SQLITE_BLOB; 0 ends a list */
    int64_t number;
    const void *data;
    size_t len;
};

#define SQL_INTEGER(n) ((struct store_value){SQLITE_INTEGER, (int64_t)(n), NULL, 0})
#define SQL_TEXT(text) ((struct store_value){SQLITE_TEXT, 0, text, strlen(text)})
#define SQL_BLOB(data, len) ((struct store_value){SQLITE_BLOB, 0, data, len})
#define SQL_VALUES(...) ((const struct store_value[]){__VA_ARGS__, {0}})

/* Returns the prepared statement with `values` (SQL_VALUES, or NULL) bound to ?1, ?2 and so on, or
 * NULL with err set. Release the statement with store_db_reset(). */
sqlite3_stmt *store_db_statement(struct store_db *db, enum store_statement which,
                                 const struct store_value *values, struct err *err);
/* Runs a statement that returns no rows. `what` names the operation in an error message. */
int store_db_execute(struct store_db *db, enum store_statement which,
                     const struct store_value *values, const char *what, struct err *err);
void store_db_reset(sqlite3_stmt **statement);
#define _cleanup_reset_ _cleanup_(store_db_reset)
/* What SQLite reported last, as an error: "PATH: WHAT: ...". Returns a negative code. */
int store_db_error(struct store_db *db, const char *what, struct err *err);
/* Returns what the operator must do about a damaged database. The text begins with "; ". */
const char *store_db_get_damage_remedy(const struct store_db *db);

/* The sums that guard a row against rot that SQLite does not see. */
void store_db_entry_sum(uint64_t index, uint64_t term, unsigned type, const void *data, size_t len,
                        uint8_t ret[STORE_SUM_SIZE]);
void store_db_journal_sum(const char *key, const void *value, size_t len,
                          uint8_t ret[STORE_SUM_SIZE]);

/* Compressed with a checksum; the caller frees. */
int store_compress(const void *data, size_t len, void **ret, size_t *ret_len, struct err *err);
int store_uncompress(const void *data, size_t len, void **ret, size_t *ret_len, struct err *err);

int store_db_open(const struct store_conf *conf, struct store_db **ret, struct err *err);
void store_db_close(struct store_db *db);
void store_db_note_free(struct store_db *db); /* no other process holds it any more */

/* One transaction. A failed operation or commit rolls back, and all later writes fail. */
int store_db_begin(struct store_db *db, struct err *err);
int store_db_apply(struct store_db *db, const struct store_op *op, struct err *err);
int store_db_commit(struct store_db *db, struct err *err);
void store_db_rollback(struct store_db *db);

/* ---- the audit (store/audit.c) ---- */

int store_db_audit_load(struct store_db *db, struct err *err);
int store_db_audit_append(struct store_db *db, const struct store_op *op, struct err *err);
int store_db_audit_mark(struct store_db *db, uint64_t records, struct err *err);
int store_db_audit_delete(struct store_db *db, uint64_t records, struct err *err);

#endif
