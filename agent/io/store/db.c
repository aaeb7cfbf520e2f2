/* Opening, the schema and its migrations; sums and compression of what is kept. */
#include "agent/io/store/db.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>
#include <zstd.h>

#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/util.h"

#define SNAPSHOTS_MAX 512
#define SNAPSHOTS_MAX_BYTES (256ull << 20)
#define BUSY_TOLD 2000 /* ms that another process may hold the database before it is said */
#define BUSY_LAST 5000 /* ... and for which one that is being closed waits */
#define BUSY_LOOK 20   /* ms between two looks */

/* The first step makes a new database, of the schema's first version; each further one brings a
 * database to the next version. Never change one that was released. */
static const char *const host_steps[] = {
    "CREATE TABLE journal(key TEXT PRIMARY KEY NOT NULL, value BLOB NOT NULL, sum BLOB NOT NULL);"
    "CREATE TABLE audit(seq INTEGER PRIMARY KEY, at_ms INTEGER NOT NULL, hash BLOB NOT NULL,"
    " record TEXT NOT NULL);"
    "CREATE TABLE audit_node(level INTEGER NOT NULL, idx INTEGER NOT NULL, hash BLOB NOT NULL,"
    " PRIMARY KEY(level, idx)) WITHOUT ROWID;"
    "CREATE TABLE snapshots(digest TEXT PRIMARY KEY NOT NULL, at_ms INTEGER NOT NULL,"
    " serial INTEGER NOT NULL UNIQUE, data BLOB NOT NULL);"
    "CREATE TABLE kv(key TEXT PRIMARY KEY NOT NULL, value BLOB NOT NULL) WITHOUT ROWID;",
};

static const char *const consensus_steps[] = {
    "CREATE TABLE raft_log(idx INTEGER PRIMARY KEY, term INTEGER NOT NULL, type INTEGER NOT NULL,"
    " data BLOB NOT NULL, sum BLOB NOT NULL);"
    "CREATE TABLE raft_meta(id INTEGER PRIMARY KEY CHECK(id = 1), term INTEGER NOT NULL,"
    " vote INTEGER NOT NULL);"
    "CREATE TABLE raft_snapshot(id INTEGER PRIMARY KEY CHECK(id = 1), idx INTEGER NOT NULL,"
    " term INTEGER NOT NULL, config BLOB NOT NULL, data BLOB NOT NULL);"
    "CREATE TABLE kv(key TEXT PRIMARY KEY NOT NULL, value BLOB NOT NULL) WITHOUT ROWID;",
    /* 0.8.0 keeps the tables. The new number stops 0.7.0, which would misapply the newer log. */
    "",
};

static const struct schema {
    int application; /* the database is ours, and of this kind */
    int first;       /* version that is still read */
    const char *const *steps;
    int n_steps;
} schemas[] = {
    [STORE_OF_HOST] = {0x534b4549, 3, host_steps, ARRAY_SIZE(host_steps)},                /* SKEI */
    [STORE_OF_CONSENSUS] = {0x534b4543, 1, consensus_steps, ARRAY_SIZE(consensus_steps)}, /* SKEC */
};

static const char *const statement_text[] = {
#define X(name, text) text,
    STORE_STATEMENTS(X)
#undef X
};

const char *store_db_get_damage_remedy(const struct store_db *db)
{
    /* The agent never replaces the file by itself, because it has the only copy of the audit log.
     */
    if (db->kind == STORE_OF_HOST)
        return "; stop the agent, move " STORE_FILE
               "* out of that directory, and start the agent; keep the moved files, which contain "
               "this host's audit log, and leave all other files in place; running VMs and the "
               "cluster state are not affected";
    /* A voter is identified by a random number in this file. Without the file, it cannot vote until
     * the leader has added it again. Fixed voters and old copies have no such protection. */
    return "; stop the agent, move " STORE_CONSENSUS_FILE
           "* out of that directory, and start the agent, which then gets the state from the other "
           "voters; never restore an older copy of the file; if the other voters have no quorum, "
           "or raft.replace_after_s is 0, use skein recover instead";
}

int store_db_error(struct store_db *db, const char *what, struct err *err)
{
    int rc = sqlite3_extended_errcode(db->sql);
    db->is_full = (rc & 0xff) == SQLITE_FULL;
    switch (rc & 0xff) {
    case SQLITE_FULL:
        return err_set(err, ERR_IO,
                       "%s: %s: the disk is full; free space on that file system, but delete no "
                       "database of the agent",
                       db->path, what);
    case SQLITE_CORRUPT:
        return err_set(err, ERR_IO, "%s: %s: the database is corrupt%s", db->path, what,
                       store_db_get_damage_remedy(db));
    case SQLITE_NOTADB:
        return err_set(err, ERR_IO, "%s: %s: the file is not a database%s", db->path, what,
                       store_db_get_damage_remedy(db));
    case SQLITE_BUSY:
        return err_set(err, ERR_CONFLICT,
                       "%s: %s: another process has locked the database; find that process with "
                       "fuser, and stop it",
                       db->path, what);
    case SQLITE_NOMEM:
        return err_set(err, ERR_NO_MEMORY, "%s: %s: out of memory", db->path, what);
    default:
        return err_set(err, ERR_IO, "%s: %s: %s (%d)", db->path, what, sqlite3_errmsg(db->sql), rc);
    }
}

static void bind_value(sqlite3_stmt *s, int at, const struct store_value *v)
{
    if (v->type == SQLITE_INTEGER)
        sqlite3_bind_int64(s, at, v->number);
    else if (v->type == SQLITE_TEXT)
        sqlite3_bind_text(s, at, v->data, (int)v->len, SQLITE_STATIC);
    else /* Blobs of length 0 are still blobs, not NULL. */
        sqlite3_bind_blob64(s, at, v->len > 0 ? v->data : "", v->len, SQLITE_STATIC);
}

sqlite3_stmt *store_db_statement(struct store_db *db, enum store_statement which,
                                 const struct store_value *values, struct err *err)
{
    sqlite3_stmt **slot = &db->statements[which];
    if (*slot == NULL && sqlite3_prepare_v3(db->sql, statement_text[which], -1,
                                            SQLITE_PREPARE_PERSISTENT, slot, NULL) != SQLITE_OK)
        store_db_error(db, "prepare", err);
    for (int i = 0; *slot != NULL && values != NULL && values[i].type != 0; i++)
        bind_value(*slot, i + 1, &values[i]);
    return *slot;
}

void store_db_reset(sqlite3_stmt **statement)
{
    if (*statement == NULL)
        return;
    sqlite3_reset(*statement);
    sqlite3_clear_bindings(*statement);
}

/* ---- another process ---- */

/* A backup, or a person's sqlite3, holds the database: without it nothing is written, and so
 * nothing begins. Returns whether to wait on. */
static int wait_for_other(void *arg, int looks)
{
    struct store_db *db = arg;
    msec now = clock_mono();
    if (looks == 0)
        db->busy_since = now;
    msec waited = now - db->busy_since;
    if (waited >= (atomic_load(&db->closing) ? MIN(db->patience, BUSY_LAST) : db->patience))
        return 0;
    if (waited >= BUSY_TOLD && !db->busy_told) {
        log_warn("%s: another process, perhaps a backup, has locked the database (see fuser). The "
                 "agent waits for up to %lld s, and starts no action until the lock is released",
                 db->path, (long long)db->patience / 1000);
        db->busy_told = true;
    }
    poll(NULL, 0, BUSY_LOOK);
    return 1;
}

void store_db_note_free(struct store_db *db)
{
    if (db->busy_told)
        log_info("%s: the other process released the lock after %lld s", db->path,
                 (long long)(clock_mono() - db->busy_since) / 1000);
    db->busy_told = false;
}

/* ---- opening ---- */

/* Two agents on one state directory would each believe that they remember: never both. */
static int lock_path(struct store_db *db, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s.lock", db->path);
    db->lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (db->lock < 0)
        return err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    if (flock(db->lock, LOCK_EX | LOCK_NB) == 0)
        return 0;
    if (errno == EWOULDBLOCK)
        return err_set(err, ERR_CONFLICT, "%s: another agent is using the database", path);
    return err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
}

static int run(struct store_db *db, const char *sql, const char *what, struct err *err)
{
    if (sqlite3_exec(db->sql, sql, NULL, NULL, NULL) != SQLITE_OK)
        return store_db_error(db, what, err);
    return 0;
}

static int number(struct store_db *db, const char *sql, int *ret, struct err *err)
{
    sqlite3_stmt *s = NULL;
    bool ok = sqlite3_prepare_v2(db->sql, sql, -1, &s, NULL) == SQLITE_OK &&
              sqlite3_step(s) == SQLITE_ROW;
    if (ok)
        *ret = sqlite3_column_int(s, 0);
    int rv = ok ? 0 : store_db_error(db, "open", err);
    sqlite3_finalize(s);
    return rv;
}

static int set_up(struct store_db *db, struct err *err)
{
    sqlite3_extended_result_codes(db->sql, 1);
    sqlite3_busy_handler(db->sql, wait_for_other, db);
    sqlite3_db_config(db->sql, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    /* FULL: a commit is on the disk when it returns. The kernel caches the file, so that SQLite
     * keeps only the few pages that every transaction touches. */
    return run(db,
               "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = 6;"
               "PRAGMA journal_size_limit = 4194304; PRAGMA temp_store = MEMORY;"
               "PRAGMA cell_size_check = ON; PRAGMA trusted_schema = OFF;",
               "open", err);
}

static int take_step(struct store_db *db, int step, struct err *err)
{
    const struct schema *schema = &schemas[db->kind];
    _cleanup_(freep) char *sql = xasprintf(
        "BEGIN IMMEDIATE; %s PRAGMA application_id = %d; PRAGMA user_version = %d; COMMIT;",
        schema->steps[step], schema->application, schema->first + step);
    if (run(db, sql, "migrate", err) == 0)
        return 0;
    sqlite3_exec(db->sql, "ROLLBACK", NULL, NULL, NULL);
    return -(int)(err != NULL ? err->code : ERR_IO);
}

static int not_of_this_kind(const struct store_db *db, int application, struct err *err)
{
    if (application == schemas[STORE_OF_HOST].application)
        return err_set(err, ERR_INVALID,
                       "%s contains no Raft log; check that " STORE_CONSENSUS_FILE
                       " is in the same directory",
                       db->path);
    if (application == schemas[STORE_OF_CONSENSUS].application)
        return err_set(err, ERR_INVALID, "%s contains a Raft log instead of a journal", db->path);
    return err_set(err, ERR_IO, "%s: the database belongs to another program", db->path);
}

static int migrate(struct store_db *db, struct err *err)
{
    const struct schema *schema = &schemas[db->kind];
    int version = 0, application = 0, tables = 0, rv;
    if ((rv = number(db, "PRAGMA user_version", &version, err)) < 0 ||
        (rv = number(db, "PRAGMA application_id", &application, err)) < 0 ||
        (rv = number(db, "SELECT count(*) FROM sqlite_schema", &tables, err)) < 0)
        return rv;
    if (application != schema->application && (tables > 0 || version != 0))
        return not_of_this_kind(db, application, err);
    int newest = schema->first + schema->n_steps - 1;
    if (version > newest)
        return err_set(
            err, ERR_UNSUPPORTED,
            "%s: the database was written by a newer skein (schema %d, this version supports %d)",
            db->path, version, newest);
    if (version != 0 && version < schema->first)
        return err_set(err, ERR_UNSUPPORTED,
                       "%s: the database was written by skein before the first release (schema %d, "
                       "this version supports %d and later)",
                       db->path, version, schema->first);
    for (int step = version == 0 ? 0 : version - schema->first + 1; step < schema->n_steps; step++)
        if ((rv = take_step(db, step, err)) < 0)
            return rv;
    return 0;
}

/* Else each database begins with room for twenty pages. */
static void take_pages_singly(void)
{
    sqlite3_config(SQLITE_CONFIG_PAGECACHE, NULL, 0, 0);
}

/* A database holds the cluster's secrets. SQLite would create it with mode 644, and gives its
 * journal files the mode of the database. */
static int create_private(const char *path, struct err *err)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0)
        close(fd);
    else if (errno != EEXIST)
        return err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    return 0;
}

static int open_locked(struct store_db *db, struct err *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, take_pages_singly);
    int flags =
        SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE;
    if (create_private(db->path, err) < 0)
        return -(int)err->code;
    if (sqlite3_open_v2(db->path, &db->sql, flags, NULL) != SQLITE_OK)
        return store_db_error(db, "open", err);
    int rv;
    if ((rv = set_up(db, err)) < 0 || (rv = migrate(db, err)) < 0)
        return rv;
    return db->kind == STORE_OF_HOST ? store_db_audit_load(db, err) : 0;
}

DEFINE_CLEANUP(struct store_db, store_db_close)

int store_db_open(const struct store_conf *conf, struct store_db **ret, struct err *err)
{
    _cleanup_(store_db_closep) struct store_db *db = xcalloc(1, sizeof *db);
    db->path = xstrdup(conf->path);
    db->kind = conf->kind;
    db->lock = -1;
    db->snapshots_max = conf->snapshots_max > 0 ? conf->snapshots_max : SNAPSHOTS_MAX;
    db->snapshots_max_bytes =
        conf->snapshots_max_bytes > 0 ? conf->snapshots_max_bytes : SNAPSHOTS_MAX_BYTES;
    db->patience = conf->patience > 0 ? conf->patience : STORE_PATIENCE;
    int rv;
    if ((rv = lock_path(db, err)) < 0 || (rv = open_locked(db, err)) < 0)
        return rv;
    store_db_note_free(db);
    *ret = TAKE_PTR(db);
    return 0;
}

void store_db_close(struct store_db *db)
{
    for (size_t i = 0; i < STORE_STATEMENT_COUNT; i++)
        sqlite3_finalize(db->statements[i]);
    sqlite3_close(db->sql);
    if (db->lock >= 0)
        close(db->lock);
    free(db->path);
    free(db);
}

/* ---- sums, compression ---- */

static void sum_of(const char *domain, const struct buf *b, uint8_t ret[STORE_SUM_SIZE])
{
    uint8_t hash[HASH_SIZE];
    hash_domain(domain, b->data, b->len, hash);
    memcpy(ret, hash, STORE_SUM_SIZE);
}

void store_db_entry_sum(uint64_t index, uint64_t term, unsigned type, const void *data, size_t len,
                        uint8_t ret[STORE_SUM_SIZE])
{
    _cleanup_(buf_done) struct buf b = {0};
    buf_addf(&b, "%llu %llu %u ", (unsigned long long)index, (unsigned long long)term, type);
    buf_add(&b, data, len);
    sum_of("skein.raft-entry/1", &b, ret);
}

void store_db_journal_sum(const char *key, const void *value, size_t len,
                          uint8_t ret[STORE_SUM_SIZE])
{
    _cleanup_(buf_done) struct buf b = {0};
    buf_add(&b, key, strlen(key) + 1);
    buf_add(&b, value, len);
    sum_of("skein.journal/1", &b, ret);
}

int store_compress(const void *data, size_t len, void **ret, size_t *ret_len, struct err *err)
{
    ZSTD_CCtx *ctx = ZSTD_createCCtx();
    if (ctx == NULL)
        return err_set(err, ERR_NO_MEMORY, "compression: out of memory");
    ZSTD_CCtx_setParameter(ctx, ZSTD_c_checksumFlag, 1);
    size_t cap = ZSTD_compressBound(len);
    void *out = xmalloc(MAX(cap, (size_t)1));
    size_t n = ZSTD_compress2(ctx, out, cap, data, len);
    ZSTD_freeCCtx(ctx);
    if (ZSTD_isError(n)) {
        free(out);
        return err_set(err, ERR_NO_MEMORY, "compression: %s", ZSTD_getErrorName(n));
    }
    *ret = xrealloc(out, MAX(n, (size_t)1), 1);
    *ret_len = n;
    return 0;
}

int store_uncompress(const void *data, size_t len, void **ret, size_t *ret_len, struct err *err)
{
    unsigned long long size = ZSTD_getFrameContentSize(data, len);
    if (size == ZSTD_CONTENTSIZE_ERROR || size == ZSTD_CONTENTSIZE_UNKNOWN ||
        size > STORE_DOCUMENT_MAX)
        return err_set(err, ERR_IO, "a stored snapshot is damaged");
    _cleanup_(freep) void *out = xmalloc(size + 1);
    size_t n = ZSTD_decompress(out, size, data, len);
    if (ZSTD_isError(n) || n != size)
        return err_set(err, ERR_IO, "a stored snapshot is damaged");
    ((char *)out)[n] = '\0';
    *ret = TAKE_PTR(out);
    *ret_len = n;
    return 0;
}
