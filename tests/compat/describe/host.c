/* host.c - what a host stores for itself: the journal, the audit log, the archive and the ledger.
 */
#include <glob.h>
#include <unistd.h>

#include "agent/hostd/ledger.h"
#include "agent/io/archive/import.h"
#include "proto/hostd.pb-c.h"
#include "tests/compat/describe/describe.h"
#include "tls/signed/checkpoint.h"

#define KEY_CHECKPOINT "checkpoint"
#define RECORD_INTERVAL_MS 60000 /* the default of record.every_s */
#define IMPORT_BUDGET_MS 600000
#define ARCHIVE_SPAN_S 14400 /* around the recording, whose simulated clock runs ahead */

/* An agent with skein-hostd has a subdirectory of its own. */
char *find_agent_directory(const char *host)
{
    char *directory = xasprintf("hosts/%s/state/agent", host);
    if (access(directory, F_OK) < 0)
        *strrchr(directory, '/') = '\0';
    return directory;
}

/* ---- the host database ---- */

json_t *describe_checkpoint(const struct stored_host *host, const void *document, size_t len)
{
    _cleanup_(freep) char *path = xasprintf("%s/tls/machines.pem", host->directory);
    struct anchor *machines = NULL;
    struct checkpoint checkpoint;
    struct checkpoint_witness witnesses[CHECKPOINT_COSIGNATURES_MAX];
    size_t n_witnesses = 0;
    struct err err = {0};
    require_success(anchor_load(path, NULL, &machines, &err), path, &err);
    require_success(checkpoint_verify(document, len, machines, trust_cluster(host->trust),
                                      host->recorded_at, &checkpoint, witnesses, &n_witnesses,
                                      &err),
                    "an audit checkpoint", &err);
    anchor_free(machines);

    _cleanup_(freep) char *directory = find_agent_directory(checkpoint.host);
    _cleanup_(freep) char *database = xasprintf("%s/" STORE_FILE, directory);
    struct audit_expect expect = {.size = checkpoint.size, .who = checkpoint.host};
    struct audit_verdict verdict;
    memcpy(expect.root, checkpoint.root, HASH_SIZE);
    require_success(audit_verify(database, &expect, 1, &verdict, &err), database, &err);
    return json_pack("{s:s, s:I, s:I, s:I, s:o}", "host", checkpoint.host, "signed_records",
                     (json_int_t)checkpoint.size, "witnesses", (json_int_t)n_witnesses, "records",
                     (json_int_t)verdict.entries, "root", describe_bytes(verdict.root, HASH_SIZE));
}

static int add_journal_record(void *journal, const char *key, const void *value, size_t len)
{
    Skein__JournalRecord *record = NULL;
    struct err err = {0};
    require_success(codec_journal(value, len, &record, &err), key, &err);
    json_object_set_new(journal, key, describe_message(&record->base, NULL));
    skein__journal_record__free_unpacked(record, NULL);
    return 0;
}

json_t *describe_host_database(const struct stored_host *host)
{
    _cleanup_(freep) char *path = xasprintf("%s/" STORE_FILE, host->agent_directory);
    _cleanup_(freep) void *checkpoint = NULL;
    size_t len = 0;
    struct err err = {0};
    json_t *journal = json_object();
    struct store *store = open_store(path, STORE_OF_HOST);
    require_success(store_journal_load(store, add_journal_record, journal, &err), path, &err);
    require_success(store_kv_get(store, KEY_CHECKPOINT, &checkpoint, &len, &err), path, &err);
    close_store(store);
    return json_pack("{s:o, s:o}", "journal", journal, "audit",
                     describe_checkpoint(host, checkpoint, len));
}

/* ---- the archive ---- */

static bool add_event(void *events, const struct archive_event *event)
{
    json_array_append_new(events, json_pack("{s:i, s:I, s:o}", "kind", (int)event->kind, "at",
                                            (json_int_t)event->at, "document",
                                            json_deep_copy(event->document)));
    return true;
}

static void add_row(void *rows, int64_t index, const struct archive_row *row)
{
    json_t *result = json_pack("{s:I, s:s}", "minute", (json_int_t)index, "key", row->key);
    for (size_t i = 0; i < row->n_cells; i++) {
        const struct archive_cell *cell = &row->cells[i];
        _cleanup_(freep) char *key = xasprintf("metric#%zu", i);
        json_object_set_new(result, key,
                            json_pack("[I, I, I]", (json_int_t)cell->seconds, (json_int_t)cell->sum,
                                      (json_int_t)cell->max));
    }
    json_array_append_new(rows, result);
}

json_t *describe_archive(const struct stored_host *host)
{
    struct archive *archive = archive_new(host->agent_directory);
    struct archive_import import = {.directory = xasprintf("%s/recorded", host->agent_directory),
                                    .started_at = TIME_MAX,
                                    .interval = RECORD_INTERVAL_MS};
    archive_import_continue(archive, &import, 0, IMPORT_BUDGET_MS);
    archive_import_done(&import);

    json_t *events = json_array();
    const struct archive_event_filter all = {.last_kind = ARCHIVED_KINDS - 1, .until = TIME_MAX};
    archive_db_visit_events(archive->db, &all, add_event, events);

    json_t *rows = json_array();
    int64_t at = host->recorded_at / 1000;
    struct archive_range range =
        archive_range_in_tier(TIER_MINUTE, at - ARCHIVE_SPAN_S, at + ARCHIVE_SPAN_S);
    for (unsigned shard = 0; shard < ARCHIVE_SHARDS; shard++)
        archive_scan(archive, &range, shard, NULL, add_row, rows);

    struct err err = {0};
    require_success(archive_db_check(archive->db, &err), "the archive", &err);
    archive_free(archive);
    return json_pack("{s:o, s:o}", "events", events, "measurements", rows);
}

/* ---- the ledger of skein-hostd ---- */

static json_t *describe_grant(const char *ledger, const char *uuid)
{
    struct grant grant;
    size_t len = 0;
    if (!ledger_read_last_authorized_vm_action(ledger, uuid, &grant))
        return json_null();
    _cleanup_(freep) uint8_t *bytes = grant_encode(&grant, &len);
    ProtobufCMessage *message =
        protobuf_c_message_unpack(&skein__hostd__grant__descriptor, NULL, len, bytes);
    json_t *result = describe_message(message, NULL);
    protobuf_c_message_free_unpacked(message, NULL);
    return result;
}

json_t *describe_ledger(const struct stored_host *host)
{
    _cleanup_(freep) char *ledger = xasprintf("%s/state/hostd", host->directory);
    _cleanup_(freep) char *pattern = xasprintf("%s/tmp-grant-*", ledger);
    json_t *grants = json_object();
    glob_t files = {0};
    glob(pattern, 0, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        const char *uuid = files.gl_pathv[i] + strlen(pattern) - strlen("*");
        json_object_set_new(grants, uuid, describe_grant(ledger, uuid));
    }
    globfree(&files);

    struct ledger_consent consent = ledger_read_ha_enable_record(ledger);
    return json_pack("{s:o, s:{s:I, s:s, s:b}}", "grants", grants, "ha_enable", "issued_at",
                     (json_int_t)consent.issued_at, "digest", consent.digest, "is_disabled",
                     consent.is_disabled);
}
