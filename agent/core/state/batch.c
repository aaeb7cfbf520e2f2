#include "agent/core/state/batch.h"

#include "agent/core/state/state_priv.h"
#include "agent/core/state/trial.h"
#include "agent/core/state/version.h"
#include "proto/canon.h"

/* These commands depend on nothing that batch_try() omits. */
#define BATCH_TYPES                                                                                \
    "config-set rule-add rule-set rule-remove policy-shadow policy-promote policy-revert "         \
    "policy-switch order order-remove ha-enable ha-disable migrate "                               \
    "wake approve drain site-drain hold freeze unfreeze"

static bool is_list(const uint8_t *text, size_t len)
{
    return len > 0 && text[0] == '[';
}

bool batch_is_entry(const Skein__Entry *entry)
{
    return entry->kind_case == SKEIN__ENTRY__KIND_ENVELOPE &&
           is_list(entry->envelope->envelope.data, entry->envelope->envelope.len);
}

int batch_refuse_single_part(const uint8_t *envelope, size_t len, struct err *err)
{
    _cleanup_json_ json_t *doc = json_loadb((const char *)envelope, len, 0, NULL);
    if (json_at(doc, "batch") == NULL)
        return 0;
    return err_set(err, ERR_INVALID,
                   "the command was signed as a part of a batch; send the whole batch to %s",
                   BATCH_ROUTE);
}

static int check_part(const json_t *parts, size_t index, struct err *err)
{
    static const char *const shared[] = {"signature", "certificate", "passkey"};
    const json_t *part = json_array_get(parts, index), *first = json_array_get(parts, 0);
    const char *type = text_of(part, "payload.command.type");
    if (json_integer_at_path(part, "batch.count") != (json_int_t)json_array_size(parts) ||
        json_integer_at_path(part, "batch.index") != (json_int_t)index)
        return err_set(err, ERR_INVALID, "the batch is incomplete, or not in its signed order");
    for (size_t i = 0; i < ARRAY_SIZE(shared); i++) {
        const json_t *own = json_at(part, shared[i]), *common = json_at(first, shared[i]);
        if (own != common && !json_equal(own, common))
            return err_set(err, ERR_INVALID,
                           "the commands of a batch must have the same signature");
    }
    if (!list_has_word(BATCH_TYPES, ' ', type))
        return err_set(err, ERR_INVALID, "a batch cannot contain the command \"%.40s\"", type);
    return 0;
}

/* As with a single command, the source of a policy version stands beside the envelope's members. */
static json_t *detach_source(json_t *part)
{
    if (text_at(part, "source") == NULL ||
        !list_has_word("order policy-switch", ' ', text_of(part, "payload.command.type")))
        return NULL;
    json_t *source = json_incref(json_at(part, "source"));
    json_object_del(part, "source");
    return source;
}

int batch_read(const uint8_t *list, size_t len, struct batch *ret, struct err *err)
{
    _cleanup_json_ json_t *parts = NULL;
    if (!is_list(list, len))
        return err_set(err, ERR_INVALID, "a batch must be a list that begins with \"[\"");
    if (len > BATCH_BYTES_MAX)
        return err_set(err, ERR_LIMIT, "the batch is larger than %u bytes", BATCH_BYTES_MAX);
    if (canon_parse((const char *)list, len, "batch", &parts, err) < 0)
        return -(int)err->code;
    if (json_array_size(parts) == 0 || json_array_size(parts) > BATCH_COMMANDS_MAX)
        return err_set(err, ERR_LIMIT, "a batch must have 1 to %d commands", BATCH_COMMANDS_MAX);
    size_t n_values = 0;
    ret->keys = json_object();
    ret->has_only_settings = true;
    JSON_EACH_AT (i, part, parts) {
        char *text;
        n_values += json_object_size(json_at(part, "payload.command.values"));
        if (n_values > BATCH_VALUES_MAX)
            return err_set(err, ERR_LIMIT, "a batch changes at most %d settings and tags",
                           BATCH_VALUES_MAX);
        _cleanup_json_ json_t *source = detach_source(part);
        if (check_part(parts, i, err) < 0 ||
            canon_dump(part, &text, &ret->envelopes[i].len, err) < 0)
            return -(int)err->code;
        ret->sources[i] = TAKE_PTR(source);
        ret->envelopes[ret->n++].data = (uint8_t *)text;
        set_text(ret->plans[i], sizeof ret->plans[i], text_at(part, "payload.command.plan"));
        const char *type = text_of(part, "payload.command.type");
        if (starts_with(type, "ha-"))
            ret->changes_ha = true;
        if (text_is(type, SETTINGS_VERB))
            json_object_update(ret->keys, json_at(part, "payload.command.values"));
        else
            ret->has_only_settings = false;
    }
    return 0;
}

void batch_done(struct batch *batch)
{
    for (size_t i = 0; i < batch->n; i++) {
        free(batch->envelopes[i].data);
        json_decref(batch->sources[i]);
        if (batch->commands != NULL)
            trust_command_done(&batch->commands[i]);
    }
    free(TAKE_PTR(batch->commands));
    json_decref(TAKE_PTR(batch->keys));
    batch->n = 0;
}

void batch_free(struct batch *batch)
{
    if (batch != NULL)
        batch_done(batch);
    free(batch);
}

void batch_put_part(const struct batch *batch, size_t index, Skein__EnvelopePut *put)
{
    const json_t *source = batch->sources[index];
    CODEC_SET(put, envelope, batch->envelopes[index]);
    put->has_source = source != NULL;
    put->source = (ProtobufCBinaryData){.data = (uint8_t *)json_string_value(source),
                                        .len = json_string_length(source)};
}

int batch_check_version(const struct state *st, struct err *err)
{
    return state_require_cluster_version(st, CLUSTER_VERSION_0_8, "a batch of commands", err);
}

static int apply_all(struct state *trial, const struct state_change *entry, struct batch *batch,
                     struct err *err)
{
    batch->commands = xcalloc(batch->n, sizeof *batch->commands);
    for (size_t i = 0; i < batch->n; i++) {
        Skein__EnvelopePut put = SKEIN__ENVELOPE_PUT__INIT;
        batch_put_part(batch, i, &put);
        trial->last = *entry;
        if (state_open_envelope(trial, &put, &batch->commands[i], err) < 0 ||
            state_apply_opened(trial, &batch->commands[i], &put, err) < 0)
            return err_wrap(err, "nothing was changed, because command %zu of %zu was refused",
                            i + 1, batch->n);
    }
    return 0;
}

int batch_try(struct state *st, const ProtobufCBinaryData *list, struct err *err)
{
    _cleanup_(batch_freep) struct batch *batch = xcalloc(1, sizeof *batch);
    _cleanup_(trial_freep) struct state *trial = NULL;
    st->last.command = true;
    if (batch_check_version(st, err) < 0 || batch_read(list->data, list->len, batch, err) < 0)
        return -(int)err->code;
    const struct trial_needs needs = {.plans = batch->plans,
                                      .n_plans = batch->n,
                                      .settings = true,
                                      .only_keys = batch->has_only_settings ? batch->keys : NULL,
                                      .inventory = batch->changes_ha};
    if (trial_new(st, &needs, &trial, err) < 0)
        return -(int)err->code;
    int rc = apply_all(trial, &st->last, batch, err);
    set_text(st->last.who, sizeof st->last.who, trial->last.who);
    batch_free(st->accepted);
    st->accepted = rc == 0 ? TAKE_PTR(batch) : NULL;
    return rc;
}

struct batch *state_take_batch(struct state *st)
{
    return TAKE_PTR(st->accepted);
}
