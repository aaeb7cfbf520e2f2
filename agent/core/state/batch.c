#include "agent/core/state/batch.h"

#include "agent/core/state/state_priv.h"
#include "agent/core/state/version.h"
#include "proto/canon.h"

/* These commands depend on nothing that copy_for_trial() omits. */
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
    const json_t *part = json_array_get(parts, index), *first = json_array_get(parts, 0);
    const char *type = text_of(part, "payload.command.type");
    if (json_integer_at_path(part, "batch.count") != (json_int_t)json_array_size(parts) ||
        json_integer_at_path(part, "batch.index") != (json_int_t)index)
        return err_set(err, ERR_INVALID, "the batch is incomplete, or not in its signed order");
    if (!json_equal(json_at(part, "signature"), json_at(first, "signature")) ||
        !json_equal(json_at(part, "certificate"), json_at(first, "certificate")))
        return err_set(err, ERR_INVALID, "the commands of a batch must have the same signature");
    if (!list_has_word(BATCH_TYPES, ' ', type))
        return err_set(err, ERR_INVALID, "a batch cannot contain the command \"%.40s\"", type);
    return 0;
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
    JSON_EACH_AT (i, part, parts) {
        char *text;
        n_values += json_object_size(json_at(part, "payload.command.values"));
        if (n_values > BATCH_VALUES_MAX)
            return err_set(err, ERR_LIMIT, "a batch changes at most %d settings and tags",
                           BATCH_VALUES_MAX);
        if (check_part(parts, i, err) < 0 ||
            canon_dump(part, &text, &ret->envelopes[i].len, err) < 0)
            return -(int)err->code;
        ret->envelopes[ret->n++].data = (uint8_t *)text;
        set_text(ret->plans[i], sizeof ret->plans[i], text_at(part, "payload.command.plan"));
        if (starts_with(text_of(part, "payload.command.type"), "ha-"))
            ret->changes_ha = true;
    }
    return 0;
}

void batch_done(struct batch *batch)
{
    for (size_t i = 0; i < batch->n; i++)
        free(batch->envelopes[i].data);
    batch->n = 0;
}

int batch_check_version(const struct state *st, struct err *err)
{
    return state_require_cluster_version(st, CLUSTER_VERSION_0_8, "a batch of commands", err);
}

static bool names_plan(const struct batch *batch, const struct plan *plan)
{
    for (size_t i = 0; i < batch->n; i++)
        if (text_is(batch->plans[i], plan->body->id))
            return true;
    return false;
}

/* Omits what is large and cannot make a command of a batch fail. */
static int copy_for_trial(const struct state *st, const struct batch *batch, struct state *ret,
                          struct err *err)
{
    struct plan *named[BATCH_COMMANDS_MAX];
    struct state needed = *st;
    needed.plans = named;
    needed.n_plans = 0;
    for (size_t i = 0; i < st->n_plans; i++)
        if (names_plan(batch, st->plans[i]))
            named[needed.n_plans++] = st->plans[i];
    needed.agreed = NULL;
    needed.roll = NULL;
    needed.timeline = ret->timeline;
    if (!batch->changes_ha)
        needed.ha = ret->ha;
    Skein__StateImage *image = state_image(&needed);
    int rc = state_restore(ret, image, err);
    skein__state_image__free_unpacked(image, NULL);
    return rc;
}

static int apply_all(struct state *trial, const struct state_change *entry,
                     const struct batch *batch, struct err *err)
{
    for (size_t i = 0; i < batch->n; i++) {
        Skein__EnvelopePut put = SKEIN__ENVELOPE_PUT__INIT;
        CODEC_SET(&put, envelope, batch->envelopes[i]);
        trial->last = *entry;
        if (state_apply_envelope(trial, &put, err) < 0)
            return err_wrap(err, "nothing was changed, because command %zu of %zu was refused",
                            i + 1, batch->n);
    }
    return 0;
}

int batch_try(struct state *st, const ProtobufCBinaryData *list, struct err *err)
{
    _cleanup_(batch_done) struct batch batch = {0};
    _cleanup_(state_freep) struct state *trial = state_new(st->conf);
    st->last.command = true;
    if (batch_check_version(st, err) < 0 || batch_read(list->data, list->len, &batch, err) < 0 ||
        copy_for_trial(st, &batch, trial, err) < 0)
        return -(int)err->code;
    trial->is_trial = true;
    trial->agreed = st->agreed; /* borrowed */
    int rc = apply_all(trial, &st->last, &batch, err);
    trial->agreed = NULL;
    set_text(st->last.who, sizeof st->last.who, trial->last.who);
    return rc;
}
