/* state_effects.c - the effects of a command that depend on the cluster's state.
 * Any user can ask for a preview with any roles, so these reveal only what a viewer can read. */
#include "agent/core/api/command_effects.h"
#include "agent/core/api/vm_lists.h"
#include "agent/core/model/fleet.h"
#include "agent/core/progress/progress.h"
#include "agent/core/state/changes.h"
#include "agent/core/state/policy_level.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/tag_key.h"
#include "proto/canon.h"
#include "proto/json_write.h"

/* The caller frees the text. */
static char *format_value(const struct command_effects *e, const char *key, const json_t *value)
{
    struct buf text = {0};
    command_effects_append_value(e, key, value, &text);
    return buf_take(&text);
}

/* Returns text such as "type: keep; vms: db1, db2", which the caller frees. */
static char *format_members(const struct command_effects *e, const json_t *object)
{
    /* The order of a command's members is not signed, and must not show in its preview. */
    _cleanup_(freep) char *sorted_text = json_dumps(object, JSON_SORT_KEYS);
    _cleanup_json_ json_t *sorted = json_loads(or_empty(sorted_text), 0, NULL);
    struct buf text = {0};
    JSON_EACH_MEMBER (key, value, sorted) {
        if (text_is(key, "name"))
            continue;
        buf_addf(&text, "%s%s: ", text.len > 0 ? "; " : "", key);
        command_effects_append_value(e, key, value, &text);
    }
    return buf_take(&text);
}

/* ---- settings, tags and rules ---- */

/* Returns the sentence without its subjects, which the caller frees. */
static char *describe_tag_change(const char *key, const char *old, const char *new)
{
    if (new == NULL)
        return xasprintf("Remove the tag %s%s%s from", key, old != NULL ? "=" : "", or_empty(old));
    if (old == NULL || text_is(old, new))
        return xasprintf("Set the tag %s=%s on", key, new);
    return xasprintf("Replace the tag %s=%s with %s=%s on", key, old, key, new);
}

void command_effects_of_settings(const struct command_effects *e)
{
    const struct settings *settings = state_settings(e->c->state);
    _cleanup_json_ json_t *subjects = json_object();
    JSON_EACH_MEMBER (key, value, json_at(e->command, "values")) {
        const char *old = changes_hide_secret(key, settings_get(settings, key));
        const char *new = changes_hide_secret(key, json_string_value(value));
        struct tag_key tag;
        if (tag_setting_parse(key, &tag)) {
            _cleanup_(freep) char *change = describe_tag_change(tag.key, old, new);
            const char *name = tag.kind == TAG_VM ? vm_lists_find_name(e->c, tag.id) : NULL;
            json_array_append_new(json_put_array(subjects, change),
                                  json_string(name != NULL ? name : tag.id));
        } else if (new == NULL) {
            command_effects_add(e, "Remove the cluster setting %s%s%s.", key,
                                old != NULL ? ", which is " : "", or_empty(old));
        } else {
            command_effects_add(e, "Set %s to %s%s%s.", key, new, old != NULL ? " instead of " : "",
                                or_empty(old));
        }
    }
    JSON_EACH_MEMBER (change, list, subjects) {
        _cleanup_(freep) char *names = format_value(e, "", list);
        command_effects_add(e, "%s %s.", change, names);
    }
}

void command_effects_of_rule(const struct command_effects *e)
{
    const json_t *rule = json_at(e->command, "rule");
    const char *name = text_or(rule, "name", text_of(e->command, "rule"));
    const Skein__Rule *stored = rulebook_find_rule(state_rulebook(e->c->state), name);
    _cleanup_json_ json_t *old =
        stored != NULL ? json_loadb((const char *)stored->rule.data, stored->rule.len, 0, NULL)
                       : NULL;
    _cleanup_(freep) char *before = format_members(e, old), *after = format_members(e, rule);
    if (!json_is_object(rule))
        command_effects_add(e, "Remove the rule %s (%s).", name, before);
    else if (old == NULL)
        command_effects_add(e, "Add the rule %s (%s).", name, after);
    else if (!json_equal(old, rule))
        command_effects_add(e, "Change the rule %s to (%s), from (%s).", name, after, before);
    else if (text_at(e->command, "suspend") == NULL)
        command_effects_add(e, "Apply the rule %s without a suspension (%s).", name, after);
}

/* ---- policies and standing orders ---- */

/* Returns a new object, or NULL if the version sets no parameter. */
static json_t *read_parameters(const void *source, size_t len)
{
    json_t *parameters = NULL;
    settings_read(source, len, &parameters, NULL, &(struct err){0});
    return parameters;
}

static void compare_parameters(const struct command_effects *e, const Skein__PolicyVersion *active,
                               const void *source, size_t len)
{
    _cleanup_json_ json_t *after = read_parameters(source, len);
    _cleanup_json_ json_t *before =
        active != NULL ? read_parameters(active->source.data, active->source.len) : NULL;
    JSON_EACH_MEMBER (key, value, after) {
        const json_t *old = json_object_get(before, key);
        _cleanup_(freep) char *is = format_value(e, "", value), *was = format_value(e, "", old);
        if (!json_equal(old, value))
            command_effects_add(e, "Set its parameter %s to %s%s%s.", key, is,
                                old != NULL ? " instead of " : "", was);
    }
    JSON_EACH_MEMBER (key, value, before)
        if (json_object_get(after, key) == NULL)
            command_effects_add(e, "Reset its parameter %s to the default.", key);
}

static bool is_version(const Skein__PolicyVersion *version, const char *digest)
{
    return version != NULL && text_is(digest, version->digest);
}

static void describe_reversion(const struct command_effects *e, const Skein__PolicyRecord *r)
{
    const char *policy = text_of(e->command, "policy");
    if (r == NULL || r->previous == NULL) {
        command_effects_add(e, "Retire %s, because it has no previous version.", policy);
        return;
    }
    command_effects_add(e, "Activate the previous version %.12s of %s instead of %.12s.",
                        r->previous->digest, policy, text_of(e->command, "digest"));
    compare_parameters(e, r->active, r->previous->source.data, r->previous->source.len);
}

void command_effects_of_version(const struct command_effects *e)
{
    const char *policy = text_of(e->command, "policy");
    const char *digest = text_or(e->command, "policy_digest", text_of(e->command, "digest"));
    const Skein__PolicyRecord *r = library_find(state_library(e->c->state), policy);
    const Skein__PolicyVersion *active = r != NULL ? r->active : NULL;
    if (json_path_equals(e->command, "type", "policy-revert")) {
        describe_reversion(e, r);
        return;
    }
    if (is_version(active, digest))
        return;
    if (json_path_equals(e->command, "type", "policy-shadow") ||
        json_path_equals(e->command, "to", "shadow"))
        command_effects_add(e, "Make %.12s the shadow version of %s.", digest, policy);
    else
        command_effects_add(e, "Activate version %.12s of %s%s%.12s.", digest, policy,
                            active != NULL ? " instead of " : "",
                            active != NULL ? active->digest : "");
    if (json_is_string(e->source))
        compare_parameters(e, active, json_string_value(e->source), json_string_length(e->source));
    else if (r != NULL && is_version(r->shadow, digest))
        compare_parameters(e, active, r->shadow->source.data, r->shadow->source.len);
}

void command_effects_of_limits(const struct command_effects *e)
{
    const char *policy = text_of(e->command, "policy");
    _cleanup_json_ json_t *limits = policy_level_pick_limits(e->command);
    _cleanup_json_ json_t *old = policy_level_get_limits(e->c->state, policy, e->c->step->now.wall);
    _cleanup_(freep) char *after = format_members(e, limits), *before = format_members(e, old);
    bool replaces = json_path_is_true(e->command, "until_revoked") && json_object_size(old) > 0;
    if (replaces && !json_equal(old, limits))
        command_effects_add(e, "Apply the limits (%s) instead of (%s).", after, before);
    else
        command_effects_add(e, "Apply the limits (%s).", after);
}

void command_effects_of_order_removal(const struct command_effects *e)
{
    const char *id = text_of(e->command, "order");
    Skein__Vote *const *orders;
    for (size_t i = 0, n = state_orders(e->c->state, &orders); i < n; i++) {
        struct order terms;
        if (!starts_with(orders[i]->key, id) ||
            state_read_order(orders[i], &terms, &(struct err){0}) < 0)
            continue;
        command_effects_add(e, "Remove the standing order %.12s (%s), which %s has signed.",
                            orders[i]->key, terms.name, orders[i]->person);
    }
    command_effects_add(e, "Start no further migration of the plans that the order has approved.");
}

void command_effects_of_policy_stop(const struct command_effects *e)
{
    struct progress_names sleepers = {0};
    FOR_EACH_VIEW_HOST (host, e->c->view)
        if (fleet_host_state(host, e->c->state, e->c->step) == HOST_STANDBY)
            progress_add_name(&sleepers, host->name);
    if (sleepers.n > 0)
        command_effects_add(e, "Let the policy propose no wake-up for %s in standby.",
                            sleepers.text);
}

/* ---- hosts and VMs ---- */

void command_effects_of_emptying(const struct command_effects *e)
{
    size_t n = 0;
    JSON_EACH (host, json_at(e->command, "hosts"))
        n += api_host_vms(e->c, json_string_value(host));
    if (n > 0)
        command_effects_add(e, "Propose a plan for the %zu %s that may be active there.", n,
                            vm_lists_noun(n));
}

void command_effects_of_restore(const struct command_effects *e)
{
    JSON_EACH (item, json_at(e->command, "hosts")) {
        const char *host = json_string_value(item);
        const Skein__HostAdmin *order = admin_host(state_admin(e->c->state), host);
        struct progress_names vms = {0};
        for (size_t i = 0; order != NULL && i < order->n_departures; i++)
            progress_add_name(&vms, vm_lists_find_name(e->c, order->departures[i]->uuid));
        if (vms.n > 0 && json_path_is_true(e->command, "no_return"))
            command_effects_add(e, "Do not return %s to %s.", vms.text, host);
        else if (vms.n > 0)
            command_effects_add(e, "Propose a plan that returns %s to %s, except for held VMs.",
                                vms.text, host);
    }
}

void command_effects_of_unfreeze(const struct command_effects *e)
{
    const char *id = text_of(e->command, "freeze");
    struct progress_names signers = {0};
    Skein__Freeze *const *freezes;
    for (size_t i = 0, n = admin_freezes(state_admin(e->c->state), &freezes); i < n; i++)
        if (starts_with(freezes[i]->id, id) && (msec)freezes[i]->until_ms > e->c->step->now.wall)
            progress_add_name(&signers, freezes[i]->vote->person);
    command_effects_add(e, "End the freeze%s of %s.", signers.n == 1 ? "" : "s", signers.text);
}

void command_effects_of_moves(const struct command_effects *e)
{
    _cleanup_json_ json_t *by_host = json_object();
    JSON_EACH (move, json_at(e->command, "moves"))
        json_array_append(json_put_array(by_host, text_of(move, "to")), json_at(move, "uuid"));
    JSON_EACH_MEMBER (host, uuids, by_host) {
        _cleanup_(freep) char *names = format_value(e, "uuids", uuids);
        if (json_path_is_true(e->command, "start"))
            command_effects_add(e, "Start %s on %s.", names, host);
        else
            command_effects_add(e, "Migrate %s to %s.", names, host);
    }
}

void command_effects_of_confirmation(const struct command_effects *e)
{
    struct progress_names restarted = {0}, left = {0};
    Skein__VmRecord *const *vms;
    size_t n = ha_vms_of(state_ha(e->c->state), text_of(e->command, "host"), &vms);
    for (size_t i = 0; i < n; i++)
        if (vms[i]->state != HA_RECORD(STOPPED))
            progress_add_name(vms[i]->protect ? &restarted : &left, vms[i]->name);
    if (restarted.n > 0)
        command_effects_add(e, "Restart %s on other hosts.", restarted.text);
    if (left.n > 0)
        command_effects_add(e, "Leave the unprotected %s %s down.", vm_lists_noun(left.n),
                            left.text);
}

void command_effects_of_forgetting(const struct command_effects *e)
{
    const char *host = text_of(e->command, "host");
    struct progress_names names = {0};
    Skein__VmRecord *const *vms;
    for (size_t i = 0, n = ha_vms_of(state_ha(e->c->state), host, &vms); i < n; i++)
        if (text_is(vms[i]->host, host))
            progress_add_name(&names, vms[i]->name);
    command_effects_add(e, "Delete the records and stored definitions of the VMs of %s: %s.", host,
                        names.n > 0 ? names.text : "none");
}
