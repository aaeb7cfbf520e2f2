/* archive_events.c - the events of archive_db.h. */
#include <zstd.h>

#include "agent/io/store/archive_sql.h"
#include "proto/canon.h"

#define DOCUMENT_BYTES_MAX ((size_t)64 << 20)
/* Events expire after ARCHIVE_DAYS, within these numbers. The minimum limits the damage of a wrong
 * clock. The maximum is a year of 1,000 migrations a day, each with a plan and a command. */
#define EVENTS_MIN 100000
#define EVENTS_MAX 1200000

/* ---- documents ---- */

/* Documents are too short to compress well alone, so zstd gets their usual text as a dictionary.
 * Stored documents refer to these exact bytes: never change them. */
static const char dictionary[] =
    "{\"approvals\":[{\"at\":\"\",\"person\":\"admin\",\"reason\":null,\"verdict\":\"order\"}],"
    "\"author\":\"\","
    "\"changed_at\":\"\",\"class\":\"optimise\",\"digest\":\"\",\"ended_at\":\"\",\"expires_at\":"
    "\"\",\"id\":\"\","
    "\"made_at\":\"\",\"made_in_term\":1,\"moves\":[{\"action\":\"s1-1\",\"approvers\":\"\","
    "\"code\":null,"
    "\"downtime_limit_ms\":300,\"duration_ms\":0,\"evidence\":null,\"failure\":null,\"from\":\"\","
    "\"message\":null,\"mode\":\"precopy\",\"parallel\":4,\"predicted\":{\"downtime_ms\":0,"
    "\"duration_ms\":0,"
    "\"transferred_mib\":0},\"reason\":\"\",\"reporter\":\"\",\"started_at\":\"\",\"step\":0,"
    "\"type\":\"migrate\"}],"
    "\"origins\":[],\"snapshot_digest\":\"\",\"state_reason\":\"\",\"totals\":{\"actions\":1,"
    "\"cancelled\":0,"
    "\"downtime_max_ms\":0,\"failed\":0,\"needs_operator\":0,\"pending\":0,\"running\":0,"
    "\"skipped\":0,"
    "\"succeeded\":1,\"unknown\":0},\"why\":\"\"}{\"cause\":\"request\",\"person\":\"\",\"policy\":"
    "\"balance\"}"
    "{\"approvers\":\"admin (standing order)\",\"at\":\"\",\"cause\":\"policy\",\"downtime_ms\":0,"
    "\"event\":\"migrate\",\"host\":\"\",\"parameters\":{\"downtime_ms\":300,\"mode\":\"precopy\","
    "\"parallel\":4},"
    "\"plan\":\"\",\"policy\":\"night_consolidation\",\"reason\":\"policy thermal_relief: \","
    "\"state\":\"SUCCEEDED\",\"to\":\"\",\"uuid\":\"\",\"vm\":\"\"}";

static void encode_document(const struct archive_event *event, struct buf *out)
{
    _cleanup_json_ json_t *members = json_object();
    JSON_EACH_MEMBER (key, value, event->document)
        if (!json_is_null(value))
            json_object_set(members, key, value);
    _cleanup_(freep) char *text = json_dumps(members, JSON_COMPACT | JSON_SORT_KEYS);
    REQUIRE(text != NULL);
    ZSTD_CCtx *zstd = ZSTD_createCCtx();
    REQUIRE(zstd != NULL);
    ARRAY_RESERVE(out->data, out->cap, ZSTD_compressBound(strlen(text)));
    out->len = ZSTD_compress_usingDict(zstd, out->data, out->cap, text, strlen(text), dictionary,
                                       sizeof dictionary, ZSTD_CLEVEL_DEFAULT);
    ZSTD_freeCCtx(zstd);
    REQUIRE(!ZSTD_isError(out->len));
}

/* Returns NULL if the data is damaged. */
static json_t *decode_document(const void *data, size_t len)
{
    unsigned long long size = ZSTD_getFrameContentSize(data, len);
    if (size > DOCUMENT_BYTES_MAX) /* includes the error values */
        return NULL;
    _cleanup_(freep) char *text = xmalloc((size_t)size + 1);
    ZSTD_DCtx *zstd = ZSTD_createDCtx();
    REQUIRE(zstd != NULL);
    size_t n = ZSTD_decompress_usingDict(zstd, text, (size_t)size, data, len, dictionary,
                                         sizeof dictionary);
    ZSTD_freeDCtx(zstd);
    return n == size ? json_loadb(text, n, 0, NULL) : NULL;
}

/* ---- writing ---- */

/* Returns the requester and the approvers as " anna bert (standing order) ". To be freed. */
static char *list_users(const json_t *record)
{
    char *users = xasprintf(" %s %s ", text_of(record, "person"), text_of(record, "approvers"));
    for (char *comma = strchr(users, ','); comma != NULL; comma = strchr(comma, ','))
        *comma = ' ';
    return users;
}

/* Returns the value of the column "vm", or NULL. A rule's events are indexed there as "rule/NAME",
 * which libvirt does not allow as a VM's name. To be freed. */
static char *get_subject(const json_t *record)
{
    const char *reason = text_of(record, "reason"); /* starts with the rule's name */
    if (starts_with(text_of(record, "event"), "rule-"))
        return xasprintf("rule/%.*s", (int)strcspn(reason, " :;,"), reason);
    return text_at(record, "vm") != NULL ? xstrdup(text_at(record, "vm")) : NULL;
}

static void write_event(struct archive_db *db, const struct archive_event *event, const void *data,
                        size_t len)
{
    _cleanup_(freep) char *subject = get_subject(event->document);
    const char *const indexed[] = {text_at(event->document, "host"), text_at(event->document, "to"),
                                   subject, text_at(event->document, "uuid")};
    _cleanup_(freep) char *users = list_users(event->document);
    int64_t sequence = archive_sql_next_sequence(db);
    sqlite3_stmt *s =
        ARCHIVE_SQL(db, "REPLACE INTO events VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
                    sequence, event->id, event->version, event->kind, event->at, event->world);
    int parameter = 7;
    for (size_t i = 0; i < ARRAY_SIZE(indexed); i++)
        sqlite3_bind_text(s, parameter++, indexed[i], -1, SQLITE_STATIC);
    sqlite3_bind_text(s, parameter++, users, -1, SQLITE_STATIC);
    sqlite3_bind_text(s, parameter++, text_at(event->document, "cause"), -1, SQLITE_STATIC);
    sqlite3_bind_text(s, parameter++, text_at(event->document, "policy"), -1, SQLITE_STATIC);
    sqlite3_bind_blob64(s, parameter, data, len, SQLITE_STATIC);
    archive_sql_step(db, s);
}

static bool has_event(struct archive_db *db, int64_t id, int64_t min_version, const void *data,
                      size_t len)
{
    sqlite3_stmt *s = ARCHIVE_SQL(
        db, "SELECT 1 FROM events WHERE id = ? AND (version >= ? OR data = ?)", id, min_version);
    sqlite3_bind_blob64(s, 3, data, len, SQLITE_STATIC);
    return archive_sql_number(db, s) != 0;
}

/* An unchanged document keeps its place in the sequence, but must not lose against older ones. */
static void raise_version(struct archive_db *db, int64_t id, int64_t version)
{
    archive_sql_step(
        db, ARCHIVE_SQL(db, "UPDATE events SET version = ?2 WHERE id = ?1 AND version < ?2", id,
                        version));
}

void archive_db_put_event(struct archive_db *db, const struct archive_event *event)
{
    _cleanup_(buf_done) struct buf data = {0};
    encode_document(event, &data);
    if (has_event(db, event->id, sat_add(event->version, 1), data.data, data.len))
        raise_version(db, event->id, event->version);
    else
        write_event(db, event, data.data, data.len);
}

void archive_db_put_received_event(struct archive_db *db, const Skein__ArchiveEvent *received)
{
    const ProtobufCBinaryData *data = &received->document;
    if (received->kind >= ARCHIVED_KINDS || data->len == 0 ||
        has_event(db, received->id, received->version, data->data, data->len))
        return;
    enum archive_event_kind kind = (enum archive_event_kind)received->kind;
    _cleanup_json_ json_t *document = decode_document(data->data, data->len);
    const struct archive_event event = {.id = received->id,
                                        .version = received->version,
                                        .kind = kind,
                                        .at = received->at_ms,
                                        .world = received->world_ms,
                                        .document = document};
    if (json_is_object(document))
        write_event(db, &event, data->data, data->len);
}

void archive_db_prune_events(struct archive_db *db, msec wall)
{
    static const char sql[] = "DELETE FROM events WHERE at < min(?,"
                              " (SELECT at FROM events ORDER BY at DESC LIMIT 1 OFFSET ?))";
    archive_sql_step(db, ARCHIVE_SQL(db, sql, wall - (msec)ARCHIVE_DAYS * 86400000, EVENTS_MIN));
    archive_sql_step(db, ARCHIVE_SQL(db, sql, INT64_MAX, EVENTS_MAX));
}

/* ---- reading ---- */

static sqlite3_stmt *select_events(struct archive_db *db, const struct archive_event_filter *f,
                                   const char *columns, bool ordered)
{
    /* A unary plus keeps SQLite from choosing that column's index over a more selective one. */
    const char *time = f->by_world ? "world" : "at";
    const char *plus = f->host != NULL || f->vm != NULL || f->rule != NULL ? "+" : "";
    _cleanup_(buf_done) struct buf sql = {0};
    buf_addf(&sql, "SELECT %s FROM events WHERE %s%s BETWEEN ?1 AND ?2", columns, plus, time);
    if (f->by_world && f->first_kind == f->last_kind)
        buf_addf(&sql, " AND %skind = ?4", plus);
    else
        buf_adds(&sql, " AND +kind BETWEEN ?3 AND ?4");
    if (f->host != NULL)
        buf_adds(&sql, " AND (host = ?5 OR destination = ?5)");
    if (f->vm != NULL)
        buf_adds(&sql, " AND (vm = ?6 OR uuid = ?6)");
    if (f->user != NULL)
        buf_adds(&sql, " AND instr(users, ' ' || ?7 || ' ')");
    if (f->rule != NULL)
        buf_adds(&sql, " AND vm = 'rule/' || ?8");
    if (ordered)
        buf_addf(&sql, " ORDER BY %s%s DESC, sequence DESC", plus, time);
    sqlite3_stmt *s = ARCHIVE_SQL(db, sql.data, f->from, f->until - 1, f->first_kind, f->last_kind);
    const char *const texts[] = {f->host, f->vm, f->user, f->rule};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (texts[i] != NULL)
            sqlite3_bind_text(s, 5 + (int)i, texts[i], -1, SQLITE_STATIC);
    return s;
}

void archive_db_visit_events(struct archive_db *db, const struct archive_event_filter *filter,
                             archive_event_visitor *visit, void *arg)
{
    sqlite3_stmt *s = select_events(db, filter, "id, version, kind, at, world, data", true);
    while (archive_sql_step(db, s)) {
        enum archive_event_kind kind = (enum archive_event_kind)sqlite3_column_int(s, 2);
        _cleanup_json_ json_t *document =
            decode_document(sqlite3_column_blob(s, 5), (size_t)sqlite3_column_bytes(s, 5));
        const struct archive_event event = {.id = sqlite3_column_int64(s, 0),
                                            .version = sqlite3_column_int64(s, 1),
                                            .kind = kind,
                                            .at = sqlite3_column_int64(s, 3),
                                            .world = sqlite3_column_int64(s, 4),
                                            .document = document};
        if (document != NULL && !visit(arg, &event))
            break;
    }
    sqlite3_reset(s);
}

static const char *column_text(sqlite3_stmt *s, int column)
{
    return or_empty((const char *)sqlite3_column_text(s, column));
}

void archive_db_visit_actions(struct archive_db *db, archive_action_visitor *visit, void *arg)
{
    static const char sql[] = "SELECT kind, at, host, uuid, cause, policy FROM events"
                              " WHERE cause NOT NULL AND +kind IN (?, ?) ORDER BY at DESC";
    sqlite3_stmt *s = ARCHIVE_SQL(db, sql, ARCHIVED_STANDBY, ARCHIVED_MIGRATION);
    while (archive_sql_step(db, s)) {
        const struct archive_action action = {.kind =
                                                  (enum archive_event_kind)sqlite3_column_int(s, 0),
                                              .at = sqlite3_column_int64(s, 1),
                                              .host = column_text(s, 2),
                                              .uuid = column_text(s, 3),
                                              .cause = column_text(s, 4),
                                              .policy = column_text(s, 5)};
        if (!visit(arg, &action))
            break;
    }
    sqlite3_reset(s);
}

int64_t archive_db_count_events(struct archive_db *db, const struct archive_event_filter *filter)
{
    return archive_sql_number(db, select_events(db, filter, "count(*)", false));
}

json_t *archive_db_find_vm_name(struct archive_db *db, const char *uuid)
{
    sqlite3_stmt *s = archive_sql_prepare(
        db, "SELECT vm FROM events WHERE uuid = ? AND +vm NOT NULL ORDER BY sequence DESC LIMIT 1",
        NULL, 0);
    sqlite3_bind_text(s, 1, uuid, -1, SQLITE_STATIC);
    json_t *name = NULL;
    if (archive_sql_step(db, s))
        name = json_string((const char *)sqlite3_column_text(s, 0));
    sqlite3_reset(s);
    return name;
}
