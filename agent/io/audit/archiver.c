#include "agent/io/audit/archiver.h"

#include <inttypes.h>

#include "agent/core/api/api.h"
#include "agent/core/orders/command_schema.h"
#include "agent/io/http/json.h"
#include "agent/io/store/audit_archive.h"
#include "proto/base/log.h"

#define TYPE "audit-archive"

struct archive_command {
    struct archiver *archiver;
    struct trust_command envelope;
    int64_t records;          /* to delete, counted from the first */
    char root[HASH_HEX_SIZE]; /* of those records, computed from the export */
    uint64_t log_size;        /* when the command arrived */
    uint8_t log_root[HASH_SIZE];
    char reason[COMMAND_REASON_MAX];
};

static void archive_command_free(struct archive_command *c)
{
    trust_command_done(&c->envelope);
    free(c);
}

void archiver_init(struct archiver *a, const struct api_audit_conf *conf)
{
    *a = (struct archiver){.conf = conf, .archived = store_audit_load_archived(conf->store)};
}

/* A replayed command fails here, because its records are already archived. */
static int read_command(const struct archiver *a, const struct trust_command *c,
                        struct archive_command *ret, struct err *err)
{
    char host[CODEC_NAME_MAX + 1];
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
    store_audit_head(a->conf->store, &ret->log_size, ret->log_root);
    if (ret->records <= (int64_t)a->archived || ret->records > (int64_t)ret->log_size)
        return err_set(err, ERR_CONFLICT,
                       "only the records %" PRIu64 " to %" PRIu64 " can be archived",
                       a->archived + 1, ret->log_size);
    if (a->token != 0 || a->batches_left > 0)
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

static int start_deletion(const struct archive_command *c, const struct merkle_proof *proof,
                          struct err *err)
{
    struct archiver *a = c->archiver;
    uint8_t root[HASH_SIZE];
    if (!hash_from_hex(c->root, root) ||
        !merkle_continues((uint64_t)c->records, root, c->log_size, c->log_root, proof))
        return err_set(err, ERR_CONFLICT, "the export does not match the log of %s", a->conf->host);
    /* The store writes in order, so the receipt is the newest record when the mark is written. */
    a->conf->record(a->conf->arg, AUDIT_RECEIPT_EVENT,
                    json_pack("{s:I, s:s, s:s, s:s, s:s}", "records", (json_int_t)c->records,
                              "root", c->root, "person", c->envelope.person, "command",
                              c->envelope.digest, "reason", c->reason));
    struct store_batch *batch = store_batch_new();
    store_audit_mark_archived(batch, (uint64_t)c->records);
    store_audit_delete(batch, (uint64_t)c->records);
    if (store_submit(a->conf->store, batch, on_stored, a, err) < 0)
        return -(int)err->code;
    a->archived = (uint64_t)c->records;
    a->batches_left = a->archived / AUDIT_DELETED_AT_ONCE + 1;
    return 0;
}

static void on_proof(void *arg, const struct err *failure, const struct merkle_proof *proof)
{
    struct archive_command *c = arg;
    struct archiver *a = c->archiver;
    struct err err;
    bool is_stopping = a->conf->http == NULL;
    if (!is_stopping && failure == NULL && start_deletion(c, proof, &err) < 0)
        failure = &err;
    if (!is_stopping && failure != NULL) {
        http_json_err(a->conf->http, a->token, failure, api_status_of(failure->code));
        a->token = 0;
    }
    archive_command_free(c);
}

void archiver_call(struct archiver *a, msec wall, uint64_t token, const Skein__ApiCall *call)
{
    const struct node_conf *node = a->conf->node;
    struct archive_command *c = xcalloc(1, sizeof *c);
    struct err err;
    c->archiver = a;
    if (command_open_request(node->trust, node->cluster_uuid, call->body.data, call->body.len, wall,
                             &c->envelope, &err) < 0 ||
        read_command(a, &c->envelope, c, &err) < 0 ||
        store_audit_proof(a->conf->store, STORE_PROOF_CONSISTENCY, (uint64_t)c->records,
                          c->log_size, on_proof, c, &err) < 0) {
        http_json_err(a->conf->http, token, &err, api_status_of_command(&err));
        archive_command_free(c);
        return;
    }
    a->token = token;
}
