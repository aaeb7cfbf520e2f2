/* all_effects.c - check T1: when a command is answered with success, the committed state shows its
 * effect. all_truth.c and all_progress.c follow the effect from there to the machines. */
#include "agent/core/state/alarms.h"
#include "agent/core/state/fence.h"
#include "proto/finding.h"
#include "tests/sim/all.h"

static const char *get_first(const json_t *command, const char *key)
{
    return or_empty(json_string_value(json_array_get(json_at(command, key), 0)));
}

static bool has_order(const struct sim *s, const char *digest)
{
    Skein__Vote *const *orders;
    for (size_t i = state_orders(s->witness, &orders); i-- > 0;)
        if (starts_with(orders[i]->key, digest))
            return true;
    return false;
}

static bool has_vote(const struct plan *p, const char *user)
{
    for (size_t i = 0; i < p->n_votes; i++)
        if (text_is(p->votes[i]->person, user))
            return true;
    return false;
}

static bool has_gate_effect(const struct sim *s, int verb, const json_t *command,
                            const json_t *answer)
{
    if (verb == GATE_ORDER)
        return has_order(s, text_of(answer, "order"));
    if (verb == GATE_ORDER_REMOVE)
        return !has_order(s, text_of(command, "order"));
    const struct plan *p = state_plan(s->witness, text_of(answer, "plan"));
    if (p == NULL)
        return false;
    switch (verb) {
    case GATE_APPROVE:
        return has_vote(p, text_of(answer, "person"));
    case GATE_REJECT:
    case GATE_CANCEL:
        return plan_state_ended(p->state) || p->state == ALL_PLAN(CANCELLING);
    case GATE_PAUSE:
        return p->state != ALL_PLAN(ONGOING);
    case GATE_RESUME:
        return p->state != ALL_PLAN(PAUSED);
    default: /* a request, whose effect is its plan */
        return true;
    }
}

/* An empty ID matches every freeze. Only skein cluster start ends the freeze of a shutdown. */
static bool has_freeze(const struct admin *admin, const char *id)
{
    Skein__Freeze *const *freezes;
    for (size_t i = admin_freezes(admin, &freezes); i-- > 0;)
        if (!freezes[i]->shutdown && starts_with(freezes[i]->id, id))
            return true;
    return false;
}

static bool has_admin_effect_on(const struct sim *s, int verb, const json_t *command,
                                const char *host)
{
    const struct admin *admin = state_admin(s->witness);
    const char *uuid = text_of(command, "uuid");
    const Skein__HostAdmin *record = admin_host(admin, host);
    bool is_open = admin_host_state(admin, host) == SKEIN__HOST_STATE__HOST_UP;
    switch (verb) {
    case ADMIN_CORDON:
        return !is_open;
    case ADMIN_UNCORDON:
    case ADMIN_RESTORE: /* a schedule or a rolling update may have taken the host again */
        return is_open || all_wall(s) - (msec)record->since_ms < ALL_STEP_MS;
    case ADMIN_DRAIN:
    case ADMIN_MAINTENANCE:
        return admin_drains(admin, host);
    case ADMIN_FREEZE:
        return all_is_frozen(s);
    case ADMIN_UNFREEZE:
        return !has_freeze(admin, text_of(command, "freeze"));
    case ADMIN_HOLD:
    case ADMIN_RELEASE:
    case ADMIN_RELEASE_ALL:
        return (admin_hold(admin, uuid, all_wall(s)) != NULL) == (verb == ADMIN_HOLD);
    case ADMIN_EXCEPT:
    case ADMIN_INCLUDE:
        return admin_excepts(admin, uuid, ADMIN_WITHOUT_DISK_LOCK, all_wall(s)) ==
               (verb == ADMIN_EXCEPT);
    default:
        return true;
    }
}

static bool has_admin_effect(const struct sim *s, int verb, const json_t *command)
{
    JSON_EACH (host, json_at(command, "hosts"))
        if (!has_admin_effect_on(s, verb, command, json_string_value(host)))
            return false;
    return has_admin_effect_on(s, verb, command, get_first(command, "hosts"));
}

static bool is_version(const Skein__PolicyVersion *version, const json_t *command)
{
    return version != NULL && json_path_equals(command, "digest", version->digest);
}

static bool has_policy_effect(const struct sim *s, int verb, const json_t *command)
{
    const struct library *library = state_library(s->witness);
    if (verb == LIBRARY_PAUSE || verb == LIBRARY_RESUME)
        return (library_get_policy_pause_command(library) != NULL) == (verb == LIBRARY_PAUSE);
    const Skein__PolicyRecord *r = library_find(library, text_of(command, "policy"));
    if (r == NULL)
        return verb == LIBRARY_REVERT;
    if (verb == LIBRARY_SWITCH)
        return json_path_equals(command, "to", r->switched_to != NULL ? r->switched_to : "on");
    bool is_shadow = verb == LIBRARY_SHADOW || json_path_is_true(command, "shadow");
    return is_version(is_shadow ? r->shadow : r->active, command) == (verb != LIBRARY_REVERT);
}

static bool has_rule_effect(const struct sim *s, int verb, const json_t *command)
{
    const struct rulebook *rules = state_rulebook(s->witness);
    if (verb == RULEBOOK_REMOVE)
        return rulebook_find_rule(rules, text_of(command, "rule")) == NULL;
    const Skein__Rule *rule = rulebook_find_rule(rules, text_of(command, "rule.name"));
    if (rule == NULL)
        return false;
    const char *suspension = rulebook_get_rule_suspension_mode(rule, all_wall(s));
    return verb == RULEBOOK_ADD || text_is(text_of(command, "suspend"), or_empty(suspension));
}

static bool has_token_effect(const struct sim *s, int verb, const json_t *answer)
{
    const Skein__Token *token = tokens_find(state_tokens(s->witness), text_of(answer, "token"));
    if (token == NULL)
        return false;
    if (verb == TOKENS_APPROVE)
        return token->n_approvals > 0;
    return text_is(tokens_status(token, all_wall(s)), "revoked") == (verb == TOKENS_REVOKE);
}

static bool has_roll_effect(const struct sim *s, int verb, const json_t *answer)
{
    const Skein__Roll *roll = state_roll(s->witness);
    if (roll == NULL || !json_path_equals(answer, "roll", roll->id))
        return false;
    if (verb == ROLL_PAUSE || verb == ROLL_CANCEL)
        return roll->state != ROLL_STATE(RUNS);
    return roll->state != ROLL_STATE(PAUSED);
}

static bool has_ha_effect(struct sim *s, int verb, const json_t *command)
{
    const struct ha *ha = state_ha(s->witness);
    const Skein__HostRecord *host = ha_host(ha, text_of(command, "host"));
    const Skein__VmRecord *vm = ha_vm(ha, get_first(command, "uuids"));
    switch (verb) {
    case HA_ENABLE:
    case HA_DISABLE:
        return (ha_consent(ha) != NULL) == (verb == HA_ENABLE);
    case HA_DRILL:
        return state_fence_drill(s->witness) != NULL;
    case HA_CONFIRM:
        return !ha_is_lost(host) || ha_is_proven_lost(host);
    case HA_RESTART: /* the VM awaits its restart, or already runs */
        return vm != NULL &&
               (vm->state == HA_RECORD(INTERRUPTED) || vm->state == HA_RECORD(RUNNING));
    case HA_ACKNOWLEDGE:
        return vm == NULL ||
               (vm->state != HA_RECORD(CRASHED) && vm->state != HA_RECORD(INTERRUPTED));
    default:
        return true;
    }
}

static bool has_settings_effect(const struct sim *s, const json_t *command)
{
    JSON_EACH_MEMBER (key, value, json_at(command, "values"))
        if (!texts_equal(settings_get(state_settings(s->witness), key), json_string_value(value)))
            return false;
    return true;
}

static bool has_alarm_effect(const struct sim *s, int verb, const json_t *command)
{
    _cleanup_(freep) char *alarm = finding_make_key(command);
    Skein__Acknowledgement *const *acks;
    size_t n = state_list_acknowledgements(s->witness, &acks);
    bool is_acknowledged = FIND_POINTER_INDEX_BY_TEXT(acks, n, key, alarm) < n;
    return is_acknowledged == (verb == ALARM_ACKNOWLEDGE);
}

static bool has_cluster_effect(const struct sim *s, int verb, const json_t *answer)
{
    if (verb == CLUSTER_SHUTDOWN || verb == CLUSTER_START)
        return state_cluster_is_shut_down(s->witness) == (verb == CLUSTER_SHUTDOWN);
    if (verb == CLUSTER_BACKUP)
        return json_object_size(answer) > 0;
    return state_get_state_loss_time(s->witness) == 0;
}

static bool has_effect(struct sim *s, const json_t *command, const json_t *answer)
{
    enum command_family family;
    int verb = command_find_definition_by_type(text_of(command, "type"), &family)->verb;
    switch ((int)family) {
    case FAMILY_GATE:
        return has_gate_effect(s, verb, command, answer);
    case FAMILY_ADMIN:
        return has_admin_effect(s, verb, command);
    case FAMILY_LIBRARY:
        return has_policy_effect(s, verb, command);
    case FAMILY_RULEBOOK:
        return has_rule_effect(s, verb, command);
    case FAMILY_TOKENS:
        return has_token_effect(s, verb, answer);
    case FAMILY_ROLL:
        return has_roll_effect(s, verb, answer);
    case FAMILY_HA:
        return has_ha_effect(s, verb, command);
    case FAMILY_SETTINGS:
        return has_settings_effect(s, command);
    case FAMILY_ALARM:
        return has_alarm_effect(s, verb, command);
    case FAMILY_CLUSTER:
        return has_cluster_effect(s, verb, answer);
    default:
        return true;
    }
}

void all_check_effect(struct sim *s, const json_t *command, const json_t *answer)
{
    const char *type = text_of(command, "type");
    all_require(s, T_STATE, has_effect(s, command, answer), "%s is accepted, but has no effect",
                type);
}
