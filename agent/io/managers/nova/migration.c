#include "agent/io/managers/nova/migration.h"

#include <inttypes.h>
#include <stdio.h>

#include "agent/io/managers/nova/server.h"
#include "proto/base/format.h"
#include "proto/json_read.h"

/* A record and its server that disagree for so long, with nothing written, will stay so: twice the
 * time for which Nova's services wait for one another (rpc_response_timeout). */
#define ABANDONED_MS 120000
#define EVENT_LATE_MS 10000

static bool has_succeeded(const json_t *record)
{
    return texts_contain((const char *const[]){"completed", "done", "confirmed", NULL},
                         text_of(record, "status"));
}

static bool has_ended(const json_t *record)
{
    return has_succeeded(record) ||
           texts_contain((const char *const[]){"error", "failed", "cancelled", "reverted", NULL},
                         text_of(record, "status"));
}

/* Nova's times are UTC, with or without saying so. 0: none. */
static msec time_in(const json_t *object, const char *name)
{
    char text[24];
    msec at;
    snprintf(text, sizeof text, "%.19sZ", json_string_by_key(object, name));
    return time_parse(text, &at, NULL) == 0 ? at : 0;
}

/* For how long neither was written; 0 where that is not known. */
static msec rest_of(const json_t *record, const json_t *server, msec now)
{
    const msec times[] = {time_in(record, "created_at"), time_in(record, "updated_at"),
                          time_in(server, "updated")};
    msec last = MAX(MAX(times[0], times[1]), times[2]);
    return last > 0 && now > last ? now - last : 0;
}

/* server NULL: of any. */
static const json_t *last_of(const json_t *records, const char *server)
{
    const json_t *last = NULL;
    JSON_EACH (record, records)
        if ((server == NULL || json_path_equals(record, "instance_uuid", server)) &&
            json_integer_at_path(record, "id") > json_integer_at_path(last, "id"))
            last = record;
    return last;
}

void nova_migration_mark(const json_t *records, const char *user, char ret[MANAGER_TEXT_MAX])
{
    snprintf(ret, MANAGER_TEXT_MAX, "%" PRId64 " %s",
             json_integer_at_path(last_of(records, NULL), "id"), user);
}

static int64_t marked_number(const struct manager_move *move)
{
    return strtoll(move->mark, NULL, 10);
}

static const char *marked_user(const struct manager_move *move)
{
    const char *blank = strchr(move->mark, ' ');
    return blank != NULL ? blank + 1 : "";
}

static bool is_unsaid_or(const json_t *record, const char *name, const char *text)
{
    return json_path_equals(record, name, "") || json_path_equals(record, name, text);
}

const json_t *nova_migration_find(const json_t *records, const struct manager_move *move)
{
    const json_t *first = NULL;
    JSON_EACH (record, records) {
        int64_t id = json_integer_at_path(record, "id");
        /* The user is said from 2.80 on, the destination once the scheduler has agreed. */
        if (id > marked_number(move) && (first == NULL || id < json_integer_at_path(first, "id")) &&
            json_path_equals(record, "instance_uuid", move->uuid) &&
            json_path_equals(record, "migration_type", "live-migration") &&
            is_unsaid_or(record, "user_id", marked_user(move)) &&
            is_unsaid_or(record, "source_compute", move->from) &&
            is_unsaid_or(record, "dest_compute", move->to))
            first = record;
    }
    return first;
}

const char *nova_migration_destination(const json_t *records, const char *server)
{
    const json_t *last = last_of(records, server);
    return has_ended(last) ? "" : json_string_by_key(last, "dest_compute");
}

bool nova_migration_is_lively(const json_t *record, msec now)
{
    return record != NULL && !has_ended(record) && rest_of(record, NULL, now) < ABANDONED_MS;
}

__attribute__((format(printf, 2, 3))) static struct manager_progress said(Skein__CarryPhase phase,
                                                                          const char *fmt, ...)
{
    struct manager_progress progress = {.phase = phase};
    FORMAT_ARGS(progress.text, sizeof progress.text, fmt);
    return progress;
}

static struct manager_progress under_way(const json_t *record)
{
    bool runs = texts_contain(
        (const char *const[]){"running", "running (post-copy)", "post-migrating", NULL},
        text_of(record, "status"));
    return said(runs ? SKEIN__CARRY_PHASE__CARRY_RUNS : SKEIN__CARRY_PHASE__CARRY_WAITS, "%s",
                json_string_by_key(record, "status"));
}

static struct manager_progress was_aborted(const json_t *record)
{
    struct manager_progress progress =
        said(SKEIN__CARRY_PHASE__CARRY_FAILED, "migration %" PRId64 " was aborted",
             json_integer_at_path(record, "id"));
    progress.cancelled = true;
    return progress;
}

static struct manager_progress ended(const json_t *record, const json_t *server, bool stuck)
{
    if (has_succeeded(record))
        return said(SKEIN__CARRY_PHASE__CARRY_DONE, "completed");
    if (json_path_equals(record, "status", "cancelled"))
        return was_aborted(record);
    const char *fault = json_string_by_key(json_object_get(server, "fault"), "message");
    return said(SKEIN__CARRY_PHASE__CARRY_FAILED, "migration %" PRId64 " failed%s%s%.120s",
                json_integer_at_path(record, "id"),
                stuck ? ", and the server is stuck in status MIGRATING"
                : json_path_equals(server, "status", "ERROR")
                    ? ", and the server is in status ERROR"
                    : "",
                fault[0] != '\0' ? ": " : "", fault);
}

struct manager_progress nova_migration_progress(const json_t *records, const json_t *server,
                                                const struct manager_move *move, msec now)
{
    const json_t *record = nova_migration_find(records, move), *last = last_of(records, NULL);
    if (nova_migration_is_lively(record, now))
        return under_way(record);
    if (server == NULL)
        return said(SKEIN__CARRY_PHASE__CARRY_FAILED, "the server was deleted");
    bool migrating = json_path_equals(server, SERVER_TASK, "migrating");
    if (record == NULL) {
        /* The API sets the task; the record is the conductor's, whenever it gets the message. */
        bool others = json_integer_at_path(last, "id") > marked_number(move) && !has_ended(last);
        return migrating && !others
                   ? said(SKEIN__CARRY_PHASE__CARRY_WAITS, "waiting for nova-conductor")
                   : said(SKEIN__CARRY_PHASE__CARRY_NONE, "no migration record");
    }
    bool held = migrating && record == last,
         abandoned = rest_of(record, server, now) >= ABANDONED_MS;
    if (has_ended(record))
        return held && !abandoned ? said(SKEIN__CARRY_PHASE__CARRY_RUNS, "cleaning up")
                                  : ended(record, server, held);
    if (held || !abandoned)
        return under_way(record);
    if (json_path_equals(server, SERVER_HOST, move->to))
        return said(SKEIN__CARRY_PHASE__CARRY_DONE, "arrived");
    return said(SKEIN__CARRY_PHASE__CARRY_FAILED,
                "the server is no longer migrating, but migration %" PRId64
                " is stuck in status \"%.20s\"",
                json_integer_at_path(record, "id"), json_string_by_key(record, "status"));
}

static uint64_t mib_of(const json_t *running, const char *memory, const char *disk)
{
    int64_t bytes =
        sat_add(json_integer_at_path(running, memory), json_integer_at_path(running, disk));
    return (uint64_t)MAX(bytes, 0) >> 20;
}

void nova_migration_bytes(const json_t *running, struct manager_progress *progress)
{
    progress->total_mib = mib_of(running, "memory_total_bytes", "disk_total_bytes");
    progress->remaining_mib = mib_of(running, "memory_remaining_bytes", "disk_remaining_bytes");
    progress->transferred_mib = mib_of(running, "memory_processed_bytes", "disk_processed_bytes");
}

const char *nova_migration_request(const json_t *actions, const struct manager_move *move)
{
    JSON_EACH (action, actions) /* newest first */
    {
        if (json_path_equals(action, "action", "live-migration") &&
            json_path_equals(action, "user_id", marked_user(move)))
            return json_string_by_key(action, "request_id");
    }
    return "";
}

bool nova_migration_find_abort(const json_t *actions, const json_t *record,
                               const struct manager_move *move, struct manager_progress *progress)
{
    const char *request = nova_migration_request(actions, move);
    bool aborted = false;
    if (request[0] == '\0' || !json_path_equals(record, "status", "failed"))
        return false;
    JSON_EACH (action, actions) {
        if (json_path_equals(action, "request_id", request))
            break;
        if (json_path_equals(action, "action",
                             "live-migration")) /* aborts so far were of a later one */
            aborted = false;
        aborted |= json_path_equals(action, "action", "live_migration_cancel");
    }
    if (aborted)
        *progress = was_aborted(record);
    return aborted;
}

void nova_migration_explain(const json_t *action, const json_t *record, msec now,
                            struct manager_progress *progress)
{
    const json_t *first = NULL;
    bool open = false;
    JSON_EACH (event, json_object_get(action, "events")) /* newest first */
    {
        open |= json_path_equals(event, "finish_time", "");
        if (json_path_equals(event, "result", "Error") &&
            (first == NULL || time_in(event, "finish_time") < time_in(first, "finish_time")))
            first = event;
    }
    if (first == NULL && open && now > 0 && rest_of(record, NULL, now) < EVENT_LATE_MS) {
        *progress = said(SKEIN__CARRY_PHASE__CARRY_RUNS, "cleaning up");
        return;
    }
    /* Details are said from 2.84 on; a fault of the server's has said the same. */
    const char *details =
        strchr(progress->text, ':') == NULL ? json_string_by_key(first, "details") : "";
    size_t len = MIN(strcspn(details, "\n"), (size_t)130);
    while (len > 0 && details[len - 1] == ' ')
        len--;
    *progress = said(SKEIN__CARRY_PHASE__CARRY_FAILED, "%.170s%s%.*s (%.50s%s%.40s in Nova's logs)",
                     progress->text, details[0] != '\0' ? ": " : "", (int)len, details,
                     json_string_by_key(first, "event"), first != NULL ? ", " : "",
                     json_string_by_key(action, "request_id"));
}
