#include "agent/core/state/revision.h"

#include "agent/core/orders/admin_vms.h"
#include "agent/core/orders/command_schema.h"
#include "agent/core/state/policy_level.h"
#include "agent/core/state/version.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

#define REVISION_DIGITS 16

/* The parts are combined by XOR, because the order of a command's keys is not signed. */
struct revision {
    uint8_t hash[HASH_SIZE];
};

static void add_text(struct revision *r, const char *name, const char *text)
{
    uint8_t hash[HASH_SIZE];
    _cleanup_(freep) char *part = xasprintf("%s\n%s", name, or_empty(text));
    hash_sha256(part, strlen(part), hash);
    for (size_t i = 0; i < HASH_SIZE; i++)
        r->hash[i] ^= hash[i];
}

static void add_signature(struct revision *r, const char *name, const Skein__Vote *vote)
{
    _cleanup_(freep) char *text = NULL;
    if (vote != NULL)
        text = xasprintf("%llu %s", (unsigned long long)vote->at_ms, vote->person);
    add_text(r, name, text);
}

static void add_policy(struct revision *r, const struct state *st, const char *policy, msec wall)
{
    const Skein__PolicyRecord *record = library_find(state_library(st), policy);
    if (record != NULL) {
        add_text(r, "active", record->active != NULL ? record->active->digest : NULL);
        add_text(r, "shadow", record->shadow != NULL ? record->shadow->digest : NULL);
        add_text(r, "switch", record->switched_to);
    }
    Skein__Vote *const *orders;
    struct order terms;
    for (size_t i = 0, n = state_orders(st, &orders); i < n; i++)
        if (policy_level_is_order_of(orders[i], policy, wall, &terms))
            add_text(r, "order", orders[i]->key);
}

static json_t *to_json(const struct state *st, const struct revision *r)
{
    char text[HASH_HEX_SIZE];
    if (state_cluster_version(st) < CLUSTER_VERSION_0_8)
        return json_null();
    hash_hex(r->hash, text);
    return json_stringn(text, REVISION_DIGITS);
}

json_t *revision_of_policy(const struct state *st, const char *policy, msec wall)
{
    struct revision r = {0};
    add_policy(&r, st, policy, wall);
    return to_json(st, &r);
}

json_t *revision_of_subject(const struct state *st, const json_t *command, msec wall)
{
    enum command_family family;
    const struct command_row *row =
        command_find_definition_by_type(text_at(command, "type"), &family);
    struct revision r = {0};
    if (row == NULL || command_schema_find(row->members, "expected") == NULL)
        return json_null();

    if (family == FAMILY_SETTINGS) {
        JSON_EACH_MEMBER (key, value, json_at(command, "values"))
            add_signature(&r, key, settings_vote(state_settings(st), key));
    } else if (family == FAMILY_ADMIN) {
        _cleanup_(json_decrefp) json_t *parts = admin_split_by_vm(command);
        JSON_EACH (part, parts) {
            const Skein__Hold *hold = admin_hold(state_admin(st), text_of(part, "uuid"), wall);
            add_signature(&r, text_of(part, "uuid"), hold != NULL ? hold->vote : NULL);
        }
    } else if (family == FAMILY_RULEBOOK) {
        const char *name = text_or(command, "rule.name", text_of(command, "rule"));
        const Skein__Rule *rule = rulebook_find_rule(state_rulebook(st), name);
        add_signature(&r, "rule", rule != NULL ? rule->vote : NULL);
    } else if (family == FAMILY_HA) {
        add_signature(&r, "consent", ha_consent_vote(state_ha(st)));
    } else {
        add_policy(&r, st, text_of(command, "policy"), wall);
    }
    return to_json(st, &r);
}

int revision_check(const struct state *st, const json_t *command, msec wall, struct err *err)
{
    if (json_at(command, "expected") == NULL)
        return 0;
    if (state_require_cluster_version(st, CLUSTER_VERSION_0_8, "the member \"expected\"", err) < 0)
        return -(int)err->code;
    const char *expected = text_of(command, "expected");
    _cleanup_(json_decrefp) json_t *current = revision_of_subject(st, command, wall);
    if (expected[0] == '\0' || text_is(json_string_value(current), expected))
        return 0;
    return err_set(err, ERR_STALE,
                   "nothing was changed, because another change came first; look at the current "
                   "state, and try again");
}
