/* batch.h - several commands with one signature, which are applied together or not at all. Pure.
 *
 * In place of one envelope, the request and its log entry have a JSON list of envelopes that share
 * a signature (tls/signed/batch_tree.h). Each record keeps only its own command's envelope, so the
 * hosts verify it like any other.
 *
 * state_apply() of such an entry changes nothing: it tries the commands on a copy of the state, and
 * refuses the entry if one of them fails. After a success, the node applies each command as an
 * entry of its own with the same index, so that each is audited and takes effect as usual. */
#ifndef SKEIN_AGENT_CORE_STATE_BATCH_H
#define SKEIN_AGENT_CORE_STATE_BATCH_H

#include "agent/core/state/state.h"
#include "proto/batch_limits.h"

struct batch {
    ProtobufCBinaryData envelopes[BATCH_COMMANDS_MAX]; /* owned */
    json_t *sources[BATCH_COMMANDS_MAX];               /* owned; of policy versions, or NULL */
    char plans[BATCH_COMMANDS_MAX][PLAN_ID_SIZE];      /* the plan that each command names, or "" */
    size_t n;
    struct trust_command *commands; /* owned; verified by batch_try(), or NULL */
    json_t *keys;                   /* owned; the settings and tags that the commands change */
    bool has_only_settings, changes_ha;
};

/* Returns true if the entry has a list of envelopes. */
bool batch_is_entry(const Skein__Entry *entry);
/* Refuses an envelope that was signed as a part of a batch. */
int batch_refuse_single_part(const uint8_t *envelope, size_t len, struct err *err);

/* Checks that the list is one whole batch in its signed order, but verifies no signature. *ret must
 * be zeroed, and needs batch_done() also after an error. */
int batch_read(const uint8_t *list, size_t len, struct batch *ret, struct err *err);
void batch_done(struct batch *batch);
void batch_free(struct batch *batch);
DEFINE_CLEANUP(struct batch, batch_free)
/* Gives `put` one part of the batch, which it borrows. */
void batch_put_part(const struct batch *batch, size_t index, Skein__EnvelopePut *put);

int batch_check_version(const struct state *st, struct err *err);
/* Returns the refusal of the first command that would fail at the time of the current entry. */
int batch_try(struct state *st, const ProtobufCBinaryData *list, struct err *err);
/* Returns the batch that state_apply() has just accepted, which the caller then owns. */
struct batch *state_take_batch(struct state *st);
/* Like state_apply(), for an entry with one command of that batch. `part` is its verified form. */
int state_apply_part(struct state *st, const Skein__Entry *entry, const struct trust_command *part,
                     uint64_t index, uint64_t term, struct err *err);

#endif
