/* gate_check.c - a gate from bytes: the body and the envelopes as whoever acts was given them. */
#include "agent/core/orders/gate.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

/* A defined VM starts on its destination, after its definition has moved there. */
static bool start_allows(const struct plan_move *move)
{
    if (move->type == PLAN_START)
        return move->definition == NULL && !move->autostart;
    if (move->type != PLAN_MIGRATE || move->how.mode != MIGRATE_OFFLINE)
        return false;
    return move->how.storage == MIGRATE_STORAGE_NONE && move->how.accepted == 0;
}

/* Returns true if a signed spread allows this kind of action, whatever its VM and host. */
static bool spread_allows(const json_t *command, const struct plan_move *move)
{
    if (json_path_is_true(command, "start"))
        return start_allows(move);
    if (move->type != PLAN_MIGRATE || move->how.mode == MIGRATE_OFFLINE)
        return false;
    if (move->how.accepted != 0)
        return false;
    return move->how.storage == MIGRATE_STORAGE_NONE || json_path_is_true(command, "copy_storage");
}

/* {"moves": [{"uuid", "to"}]} of a signed rollback or spread: is this one among them? */
static bool names_move(enum gate_verb verb, const json_t *command, const struct plan_move *m)
{
    /* As for one VM, the plan first wakes the hosts that the starts need. */
    if (verb == GATE_SPREAD && m->type == PLAN_WAKE)
        return json_path_is_true(command, "start");
    if (verb == GATE_SPREAD && !spread_allows(command, m))
        return false;
    JSON_EACH (move, json_object_get(command, "moves"))
        if (text_is(text_at(move, "uuid"), m->uuid) && text_is(text_at(move, "to"), m->to))
            return true;
    return false;
}

int gate_request_names_moves(const struct trust *trust, const char *cluster_uuid,
                             enum gate_verb verb, const struct plan_body *body,
                             const ProtobufCBinaryData *approvals, size_t n, msec wall,
                             struct err *err)
{
    for (size_t i = 0; i < n; i++) {
        _cleanup_(trust_command_done) struct trust_command c = {0};
        struct gate_vote v;
        if (command_open(trust, cluster_uuid, approvals[i].data, approvals[i].len, wall, &c, err) <
                0 ||
            gate_command(&c, &v, err) < 0 || v.verb != verb)
            continue;
        size_t named = 0;
        while (named < body->n_moves && names_move(verb, c.command, &body->moves[named]))
            named++;
        if (named == body->n_moves)
            return 0;
    }
    return err_set(err, ERR_DENIED,
                   "plan %s: no signed %s request covers all of the plan's migrations", body->id,
                   gate_verb_name(verb));
}

int gate_check(const struct trust *trust, const char *cluster_uuid, const uint8_t *body,
               size_t body_len, const ProtobufCBinaryData *approvals, size_t n,
               const struct gate_facts *facts, msec wall, char ret_digest[HASH_HEX_SIZE],
               struct gate_verdict *ret, struct err *err)
{
    *ret = (struct gate_verdict){.needed = 1};
    ret_digest[0] = '\0';
    _cleanup_(plan_body_freep) struct plan_body *b = NULL;
    if (plan_body_parse(body, body_len, &b, err) < 0)
        return -(int)err->code;
    memcpy(ret_digest, b->digest, HASH_HEX_SIZE);
    return gate_check_parsed(trust, cluster_uuid, b, approvals, n, facts, wall, ret, err);
}

int gate_check_parsed(const struct trust *trust, const char *cluster_uuid,
                      const struct plan_body *b, const ProtobufCBinaryData *approvals, size_t n,
                      const struct gate_facts *facts, msec wall, struct gate_verdict *ret,
                      struct err *err)
{
    *ret = (struct gate_verdict){.needed = 1};
    if (n > GATE_VOTES_MAX)
        return err_set(err, ERR_LIMIT, "plan %s has more than %d signed commands", b->id,
                       GATE_VOTES_MAX);
    _cleanup_(freep) struct gate_vote *votes = xcalloc(n + 1, sizeof *votes);
    struct err first = {0}, why = {0};
    size_t n_votes = 0;
    for (size_t i = 0; i < n; i++) {
        int rc = gate_read(trust, cluster_uuid, approvals[i].data, approvals[i].len, wall,
                           &votes[n_votes], &why);
        if (rc == 0 && votes[n_votes].verb == GATE_SPREAD)
            rc = gate_request_names_moves(trust, cluster_uuid, GATE_SPREAD, b, &approvals[i], 1,
                                          wall, &why);
        if (rc == 0)
            n_votes++;
        else if (first.code == ERR_OK)
            first = why;
    }
    if (gate_judge(trust_gates(trust), facts, b, votes, n_votes, wall, ret, &why) == 0) {
        if (strcmp(b->class, "rollback") != 0)
            return 0;
        ret->open = gate_request_names_moves(trust, cluster_uuid, GATE_ROLLBACK, b, approvals, n,
                                             wall, &why) == 0;
        if (ret->open)
            return 0;
    }
    if (first.code != ERR_OK && !ret->rejected && !ret->cancelled)
        return err_set(err, ERR_DENIED, "%s; %s", why.msg, first.msg);
    return err_set(err, why.code, "%s", why.msg);
}
