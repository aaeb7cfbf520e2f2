/* state/signatures.c - ends the exceptions, join tokens, holds and freezes whose signers have lost
 * their authority. Standing orders, approvals and the consent to high availability need no such
 * step, because their signatures are verified at each use. */
#include "agent/core/state/state_priv.h"
#include "proto/canon.h"
#include "proto/json_read.h"

struct review {
    const struct state *st;
    json_t *verdicts; /* by type and signer, because one verification takes about a millisecond */
};

static bool verify(const struct state *st, const Skein__Vote *vote)
{
    _cleanup_(trust_command_done) struct trust_command c = {0};
    struct err err;
    /* The time of the signature counts, so that an expired certificate ends nothing. */
    if (command_open(st->agreed, st->conf->cluster_uuid, vote->envelope.data, vote->envelope.len,
                     (msec)vote->at_ms, &c, &err) < 0) {
        bool restricts = text_is(vote->verdict, "hold") || text_is(vote->verdict, "freeze");
        /* A restriction survives the retirement of a root CA, which removes no user. */
        return restricts && err.code != ERR_DENIED;
    }
    const struct command_row *row = command_find_definition_by_type(command_type(&c), NULL);
    return row != NULL && (row->roles & c.roles) != 0;
}

static bool is_valid(void *arg, const Skein__Vote *vote)
{
    struct review *review = arg;
    _cleanup_json_ json_t *certificate = plan_signer(vote);
    _cleanup_(freep) char *key = xasprintf("%s %s %s", or_empty(vote->verdict), or_empty(vote->key),
                                           or_empty(json_string_value(certificate)));
    if (json_object_get(review->verdicts, key) == NULL)
        json_object_set_new_nocheck(review->verdicts, key, json_boolean(verify(review->st, vote)));
    return json_is_true(json_object_get(review->verdicts, key));
}

void state_end_invalid_signatures(struct state *st)
{
    _cleanup_json_ json_t *verdicts = json_object();
    struct review review = {.st = st, .verdicts = verdicts};
    admin_end_invalid(st->admin, is_valid, &review);
    tokens_revoke_invalid(st->tokens, is_valid, &review, st->last.at);
}
