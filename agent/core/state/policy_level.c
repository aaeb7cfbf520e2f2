#include "agent/core/state/policy_level.h"

#include "agent/core/state/state_priv.h"
#include "agent/core/state/version.h"
#include "proto/json_read.h"

/* ---- standing orders and their limits ---- */

bool policy_level_is_order_of(const Skein__Vote *order, const char *policy, msec wall,
                              struct order *ret)
{
    if ((msec)order->expires_at_ms <= wall || state_read_order(order, ret, &(struct err){0}) < 0)
        return false;
    /* Rolling updates and scheduled drains are standing orders too, but name no version. */
    return strcmp(ret->policy, policy) == 0 && ret->policy_digest[0] != '\0';
}

const Skein__Vote *policy_level_find_order(const struct state *st, const char *policy, msec wall)
{
    const Skein__Vote *best = NULL;
    bool approves = false;
    struct order terms;
    for (size_t i = 0; i < st->n_orders; i++) {
        if (!policy_level_is_order_of(st->orders[i], policy, wall, &terms))
            continue;
        if (terms.until_revoked)
            return st->orders[i];
        if (terms.moves_per_hour > 0 || !approves)
            best = st->orders[i];
        approves = approves || terms.moves_per_hour > 0;
    }
    return best;
}

json_t *policy_level_pick_limits(const json_t *command)
{
    static const char *const keys[] = {"moves_per_hour", "hosts",       "max_actions", "windows",
                                       "rollback",       "alerts_from", "classes"};
    json_t *limits = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        json_t *value = json_object_get(command, keys[i]);
        if (json_integer_value(value) > 0 || json_array_size(value) > 0 ||
            json_string_length(value) > 0 || json_is_true(value))
            json_object_set(limits, keys[i], value);
    }
    return limits;
}

json_t *policy_level_get_limits(const struct state *st, const char *policy, msec wall)
{
    const Skein__Vote *order = policy_level_find_order(st, policy, wall);
    const Skein__PolicyRecord *record = library_find(st->library, policy);
    const ProtobufCBinaryData *text = NULL;
    if (order != NULL)
        text = &order->command;
    else if (record != NULL && record->has_last_order)
        text = &record->last_order;
    else
        return json_object();
    _cleanup_(json_decrefp) json_t *command =
        json_loadb((const char *)text->data, text->len, 0, NULL);
    return policy_level_pick_limits(command);
}

/* ---- commands ---- */

int policy_level_check_version(const struct state *st, const json_t *command, struct err *err)
{
    bool is_combined = false;
    if (json_path_equals(command, "type", "order"))
        is_combined = json_at(command, "activate") != NULL;
    else if (json_path_equals(command, "type", "policy-switch"))
        is_combined =
            json_at(command, "digest") != NULL || json_path_equals(command, "to", "manual");
    if (!is_combined)
        return 0;
    return state_require_cluster_version(st, CLUSTER_VERSION_0_8,
                                         "changing a policy with one signature", err);
}

static int attach_source(struct library_command *c, const Skein__EnvelopePut *put, struct err *err)
{
    if (!put->has_source || c->digest[0] == '\0')
        return 0;
    return library_attach_source(c, put->source.data, put->source.len, err);
}

/* Applies a switch that library_check_switch() has accepted. */
static void switch_policy(struct state *st, const struct library_command *c,
                          const Skein__EnvelopePut *put)
{
    const Skein__PolicyRecord *r = library_find(st->library, c->policy);
    bool is_active = r != NULL && r->active != NULL && text_is(r->active->digest, c->digest);
    struct err err;
    REQUIRE(library_apply(st->library, c, &put->envelope, st->last.at, &err) == 0);
    st->last.policy = LIBRARY_SWITCH;
    set_text(st->last.digest, sizeof st->last.digest, is_active ? "" : c->digest);
}

/* An order that only admits alerts approves nothing, and stays. */
static void end_orders(struct state *st, const char *policy)
{
    const Skein__Vote *current = policy_level_find_order(st, policy, st->last.at);
    struct order terms;
    if (current != NULL)
        library_set_last_order(st->library, policy, &current->command);
    for (size_t i = st->n_orders; i-- > 0;)
        if (policy_level_is_order_of(st->orders[i], policy, st->last.at, &terms) &&
            terms.moves_per_hour > 0)
            state_drop_order(st, st->orders[i]->key);
    state_forget_expired_orders(st, policy);
}

int policy_level_apply_switch(struct state *st, struct library_command *c,
                              const Skein__EnvelopePut *put, struct err *err)
{
    if (attach_source(c, put, err) < 0 || library_check_switch(st->library, c, err) < 0)
        return -(int)err->code;
    switch_policy(st, c, put);
    if (strcmp(c->to, "manual") == 0) {
        end_orders(st, c->policy);
        st->last.stage = "manual";
    }
    note_applied(st, STATE_POLICY, c->policy, c->reason);
    return 0;
}

int policy_level_apply_auto(struct state *st, const struct gate_vote *v, const json_t *command,
                            const Skein__EnvelopePut *put, struct err *err)
{
    _cleanup_(library_command_done) struct library_command c = {
        .verb = LIBRARY_SWITCH, .roles = v->roles, .expires_at = v->expires_at, .to = "on"};
    if (strlen(v->order.policy) >= sizeof c.policy)
        return err_set(err, ERR_INVALID, "command: \"policy\" is not a valid policy name");
    set_text(c.person, sizeof c.person, v->person);
    set_text(c.key, sizeof c.key, v->key);
    set_text(c.policy, sizeof c.policy, v->order.policy);
    set_text(c.digest, sizeof c.digest, v->order.policy_digest);
    set_text(c.reason, sizeof c.reason, v->reason);

    /* The order is the last step that can fail. */
    if (attach_source(&c, put, err) < 0 || library_check_switch(st->library, &c, err) < 0 ||
        state_apply_order(st, v, command, &put->envelope, err) < 0)
        return -(int)err->code;
    switch_policy(st, &c, put);
    library_set_last_order(st->library, c.policy, NULL);
    return 0;
}
