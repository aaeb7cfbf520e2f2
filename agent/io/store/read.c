/* Every question asked of the database. What comes back from the disk is checked like any input. */
#include "agent/io/store/request.h"

static void *column_copy(sqlite3_stmt *s, int at, size_t *ret_len)
{
    size_t len = (size_t)sqlite3_column_bytes(s, at);
    char *copy = xmalloc(len + 1);
    if (len > 0)
        memcpy(copy, sqlite3_column_blob(s, at), len);
    copy[len] = '\0';
    *ret_len = len;
    return copy;
}

static char *column_text(sqlite3_stmt *s, int at)
{
    size_t len;
    return column_copy(s, at, &len);
}

static bool sum_holds(sqlite3_stmt *s, int at, const uint8_t want[STORE_SUM_SIZE])
{
    return sqlite3_column_bytes(s, at) == STORE_SUM_SIZE &&
           memcmp(sqlite3_column_blob(s, at), want, STORE_SUM_SIZE) == 0;
}

/* Calls add() for each result row, until add() fails. `what` names the operation in an error. */
static int
read_rows(struct store_db *db, enum store_statement which, const struct store_value *values,
          int (*add)(struct store_db *db, sqlite3_stmt *s, struct request *r, struct err *err),
          struct request *r, const char *what, struct err *err)
{
    _cleanup_reset_ sqlite3_stmt *s = store_db_statement(db, which, values, err);
    if (s == NULL)
        return -ERR_IO;
    int rc, rv;
    while ((rc = sqlite3_step(s)) == SQLITE_ROW)
        if ((rv = add(db, s, r, err)) < 0)
            return rv;
    return rc == SQLITE_DONE ? 0 : store_db_error(db, what, err);
}

/* ---- journal, kv ---- */

static int add_pair(struct store_db *db _unused_, sqlite3_stmt *s, struct request *r,
                    struct err *err _unused_)
{
    struct store_pair pair = {.key = column_text(s, 0)};
    pair.value = column_copy(s, 1, &pair.len);
    ARRAY_APPEND(r->pairs, r->n_pairs, r->cap_pairs, pair);
    return 0;
}

static int add_entry_of_journal(struct store_db *db, sqlite3_stmt *s, struct request *r,
                                struct err *err)
{
    add_pair(db, s, r, err);
    const struct store_pair *pair = &r->pairs[r->n_pairs - 1];
    uint8_t sum[STORE_SUM_SIZE];
    store_db_journal_sum(pair->key, pair->value, pair->len, sum);
    if (!sum_holds(s, 2, sum))
        return err_set(err, ERR_IO, "%s: journal entry %s is damaged%s", db->path, pair->key,
                       store_db_get_damage_remedy(db));
    return 0;
}

int store_read_journal(struct store_db *db, struct request *r, struct err *err)
{
    return read_rows(db, STORE_SQL_JOURNAL_ALL, NULL, add_entry_of_journal, r, "read the journal",
                     err);
}

int store_read_key_value_pairs(struct store_db *db, struct request *r, struct err *err)
{
    return read_rows(db, STORE_SQL_KV_ALL, SQL_VALUES(SQL_TEXT(r->key)), add_pair, r,
                     "read the values", err);
}

static int add_value(struct store_db *db _unused_, sqlite3_stmt *s, struct request *r,
                     struct err *err _unused_)
{
    r->data = column_copy(s, 0, &r->len);
    return 0;
}

int store_read_value(struct store_db *db, struct request *r, struct err *err)
{
    int rv =
        read_rows(db, STORE_SQL_KV_GET, SQL_VALUES(SQL_TEXT(r->key)), add_value, r, "value", err);
    if (rv == 0 && r->data == NULL)
        return err_set(err, ERR_NOT_FOUND, "no value %s", r->key);
    return rv;
}

/* ---- audit ---- */

static int add_audit(struct store_db *db, sqlite3_stmt *s, struct request *r, struct err *err)
{
    long long seq = sqlite3_column_int64(s, 0);
    if (sqlite3_column_bytes(s, 2) != HASH_SIZE)
        return err_set(err, ERR_IO, "%s: audit entry %lld is damaged", db->path, seq);
    ARRAY_RESERVE(r->audit, r->cap_audit, r->n_audit + 1);
    struct store_audit_entry *e = &r->audit[r->n_audit++];
    e->seq = (uint64_t)seq;
    e->at_wall = sqlite3_column_int64(s, 1);
    memcpy(e->hash, sqlite3_column_blob(s, 2), HASH_SIZE);
    e->record = column_text(s, 3);
    return 0;
}

int store_read_audit_records(struct store_db *db, struct request *r, struct err *err)
{
    const struct store_value *range =
        SQL_VALUES(SQL_INTEGER(MIN(r->from_seq, (uint64_t)INT64_MAX)), SQL_INTEGER(r->limit));
    return read_rows(db, STORE_SQL_AUDIT_FROM, range, add_audit, r, "read the audit log", err);
}

/* ---- the planner's snapshots ---- */

static int add_snapshot(struct store_db *db _unused_, sqlite3_stmt *s, struct request *r,
                        struct err *err)
{
    return store_uncompress(sqlite3_column_blob(s, 0), (size_t)sqlite3_column_bytes(s, 0), &r->data,
                            &r->len, err);
}

int store_read_snapshot(struct store_db *db, struct request *r, struct err *err)
{
    int rv = read_rows(db, STORE_SQL_SNAPSHOT_GET, SQL_VALUES(SQL_TEXT(r->key)), add_snapshot, r,
                       "snapshot", err);
    if (rv == 0 && r->data == NULL)
        return err_set(err, ERR_NOT_FOUND, "no snapshot %s", r->key);
    return rv;
}

/* ---- raft ---- */

static int add_raft_snapshot(struct store_db *db, sqlite3_stmt *s, struct request *r,
                             struct err *err)
{
    int64_t index = sqlite3_column_int64(s, 0), term = sqlite3_column_int64(s, 1);
    if (index < 1 || term < 1)
        return err_set(err, ERR_IO, "%s: the stored Raft snapshot is damaged%s", db->path,
                       store_db_get_damage_remedy(db));
    struct store_raft_snapshot snap = {.index = (uint64_t)index, .term = (uint64_t)term};
    if (store_uncompress(sqlite3_column_blob(s, 3), (size_t)sqlite3_column_bytes(s, 3), &snap.data,
                         &snap.len, err) < 0)
        return err_wrap(err, "%s", db->path);
    snap.config = column_copy(s, 2, &snap.config_len);
    r->raft.snapshot = snap;
    return 0;
}

int store_read_raft_snapshot(struct store_db *db, struct request *r, struct err *err)
{
    int rv = read_rows(db, STORE_SQL_RAFT_SNAPSHOT_GET, NULL, add_raft_snapshot, r,
                       "read the Raft snapshot", err);
    if (rv == 0 && r->raft.snapshot.index == 0)
        return err_set(err, ERR_NOT_FOUND, "there is no Raft snapshot");
    return rv;
}

static int add_term(struct store_db *db _unused_, sqlite3_stmt *s, struct request *r,
                    struct err *err _unused_)
{
    r->raft.term = (uint64_t)sqlite3_column_int64(s, 0);
    r->raft.vote = (uint64_t)sqlite3_column_int64(s, 1);
    return 0;
}

static int add_entry(struct store_db *db, sqlite3_stmt *s, struct request *r, struct err *err)
{
    struct store_raft_state *state = &r->raft;
    ARRAY_RESERVE(state->entries, r->cap_entries, state->n_entries + 1);
    struct store_raft_entry *e = &state->entries[state->n_entries++];
    e->index = (uint64_t)sqlite3_column_int64(s, 0);
    e->term = (uint64_t)sqlite3_column_int64(s, 1);
    e->type = (unsigned)sqlite3_column_int(s, 2);
    e->data = column_copy(s, 3, &e->len);
    uint8_t sum[STORE_SUM_SIZE];
    store_db_entry_sum(e->index, e->term, e->type, e->data, e->len, sum);
    if (!sum_holds(s, 4, sum))
        return err_set(err, ERR_IO, "%s: entry %llu of the Raft log is damaged%s", db->path,
                       (unsigned long long)e->index, store_db_get_damage_remedy(db));
    if (state->n_entries > 1 && (e->index != e[-1].index + 1 || e->term < e[-1].term))
        return err_set(err, ERR_IO, "%s: the Raft log has a gap before entry %llu%s", db->path,
                       (unsigned long long)e->index, store_db_get_damage_remedy(db));
    return 0;
}

int store_read_raft_state_and_log(struct store_db *db, struct request *r, struct err *err)
{
    int rv = read_rows(db, STORE_SQL_RAFT_META, NULL, add_term, r, "read the Raft term", err);
    if (rv < 0)
        return rv;
    rv = store_read_raft_snapshot(db, r, err);
    if (rv < 0 && err->code != ERR_NOT_FOUND)
        return rv;
    return read_rows(db, STORE_SQL_RAFT_ENTRIES, NULL, add_entry, r, "read the Raft log", err);
}

void store_raft_state_done(struct store_raft_state *state)
{
    for (size_t i = 0; i < state->n_entries; i++)
        free(state->entries[i].data);
    free(state->entries);
    free(state->snapshot.config);
    free(state->snapshot.data);
    *state = (struct store_raft_state){0};
}
