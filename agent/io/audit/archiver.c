#include "agent/io/audit/archiver.h"

#include <inttypes.h>

#include "agent/core/api/api.h"
#include "agent/io/http/json.h"
#include "agent/io/store/audit_archive.h"
#include "proto/base/log.h"

#define TYPE "audit-archive"

struct archive_command {
    int64_t records;          /* to delete, counted from the first */
    char root[HASH_HEX_SIZE]; /* of the export that has them */
    char reason[COMMAND_REASON_MAX];
};

void archiver_init(struct archiver *a, const struct api_audit_conf *conf)
{
    *a = (struct archiver){.conf = conf, .archived = store_audit_load_archived(conf->store)};
}

/* A replayed command fails here, because its records are already archived. */
static int read_command(const struct archiver *a, const struct trust_command *c,
                        struct archive_command *ret, struct err *err)
{
    char host[CODEC_NAME_MAX + 1];
    uint8_t root[HASH_SIZE];
    uint64_t size;
    if (!text_is(command_type(c), TYPE))
        return err_set(err, ERR_INVALID, "command: the type is not \"" TYPE "\"");
    if (command_validate(c, FAMILY_SHELL, ret->reason, err) < 0 ||
        command_text(c->command, "host", true, host, sizeof host, err) < 0 ||
        command_text(c->command, "root", true, ret->root, sizeof ret->root, err) < 0 ||
        command_number(c->command, "records", INT32_MAX, &ret->records, err) < 0)
        return -(int)err->code;
    if (strcmp(host, a->conf->host) != 0)
        return err_set(err, ERR_DENIED, "the command archives the log of %s, not of %s", host,
                       a->conf->host);
    store_audit_head(a->conf->store, &size, root);
    if (ret->records <= (int64_t)a->archived || ret->records > (int64_t)size)
        return err_set(err, ERR_CONFLICT,
                       "only the records %" PRIu64 " to %" PRIu64 " can be archived",
                       a->archived + 1, size);
    if (a->batches_left > 0)
        return err_set(err, ERR_UNAVAILABLE,
                       "%s is still deleting archived records; try again shortly", host);
    return 0;
}

/* If the deletion is interrupted, the next archiving deletes the rest. */
static void on_stored(void *arg, const struct err *failure)
{
    struct archiver *a = arg;
    struct err err;
    if (a->token != 0 && failure != NULL)
        http_json_err(a->conf->http, a->token, failure, 500);
    else if (a->token != 0)
        http_json_answer(
            a->conf->http, a->token, 200,
            json_pack("{s:s, s:I}", "host", a->conf->host, "archived", (json_int_t)a->archived));
    a->token = 0;
    bool is_stopping = failure != NULL || a->conf->http == NULL;
    a->batches_left = is_stopping ? 0 : a->batches_left - 1;
    if (a->batches_left == 0)
        return;
    struct store_batch *batch = store_batch_new();
    store_audit_delete(batch, a->archived);
    if (store_submit(a->conf->store, batch, on_stored, a, &err) < 0) {
        log_err(&err, "cannot delete all archived audit records");
        a->batches_left = 0;
    }
}

static int start(struct archiver *a, msec wall, const Skein__ApiCall *call, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command c = {0};
    struct archive_command command = {0};
    const struct node_conf *node = a->conf->node;
    if (command_open(node->trust, node->cluster_uuid, call->body.data, call->body.len, wall, &c,
                     err) < 0 ||
        read_command(a, &c, &command, err) < 0)
        return -(int)err->code;
    /* The store writes in order, so the receipt is the newest record when the mark is written. */
    a->conf->record(a->conf->arg, AUDIT_RECEIPT_EVENT,
                    json_pack("{s:I, s:s, s:s, s:s, s:s}", "records", (json_int_t)command.records,
                              "export_root", command.root, "person", c.person, "command", c.digest,
                              "reason", command.reason));
    struct store_batch *batch = store_batch_new();
    store_audit_mark_archived(batch, (uint64_t)command.records);
    store_audit_delete(batch, (uint64_t)command.records);
    if (store_submit(a->conf->store, batch, on_stored, a, err) < 0)
        return -(int)err->code;
    a->archived = (uint64_t)command.records;
    a->batches_left = a->archived / AUDIT_DELETED_AT_ONCE + 1;
    return 0;
}

void archiver_call(struct archiver *a, msec wall, uint64_t token, const Skein__ApiCall *call)
{
    struct err err;
    if (start(a, wall, call, &err) < 0)
        http_json_err(a->conf->http, token, &err, api_status_of(err.code));
    else
        a->token = token;
}
