#include "agent/core/api/command_effects.h"

#include "agent/core/api/vm_lists.h"
#include "agent/core/progress/progress.h"
#include "proto/json_read.h"
#include "proto/restrictions.h"

#define DIGEST_DIGITS 12

/* A command has the sentences of all rows whose type and conditions it meets, in this order. Every
 * type of command_types.h needs at least one.
 *
 * A condition is a member's path, which must be set, or PATH=TEXT. "!" negates it, and several are
 * separated by spaces. In a sentence, {PATH} stands for that member, {vms} for the VMs of a hold,
 * and {alarms} for the alarms. */
static const struct row {
    const char *type, *when, *text;
    command_effects_function *describe; /* instead of the text */
} rows[] = {
    // clang-format off
    {"approve", .text = "Approve plan {plan}, which runs once it has all necessary approvals."},
    {"approve", "rollback", .text = "Also approve a later rollback of the plan."},
    {"approve", "later_plans", .text = "Also approve the later plans of the {later_plans.class} of {later_plans.hosts}."},
    {"reject", .text = "Reject plan {plan}, so that it never runs."},
    {"cancel", .text = "Cancel plan {plan}: start no further action, and abort its migrations if that is safe."},
    {"pause", .text = "Pause plan {plan}: start no further migration, and let the running ones finish."},
    {"resume", .text = "Resume plan {plan}."},
    {"rollback", .text = "Request a plan that rolls plan {plan} back."},
    {"rollback", .describe = command_effects_of_moves},
    {"spread", "!start", .text = "Request one plan for these migrations."},
    {"spread", "start", .text = "Request one plan that starts all these VMs."},
    {"spread", .describe = command_effects_of_moves},
    {"spread", "copy_storage", .text = "Copy their local disks."},
    {"migrate", "start !source", .text = "Request a plan that starts {uuid} on {to}."},
    {"migrate", "start source", .text = "Request a plan that defines the new VM {vm} on {to}, and starts it."},
    {"migrate", "run_for_seconds", .text = "Let no policy but a safety policy stop it for {run_for_seconds}."},
    {"migrate", "privileged", .text = "Allow the VM to access the host's files or devices."},
    {"migrate", "parameters.mode=prepare", .text = "Request a plan that copies the disks of {uuid} to {to}, and leaves the VM where it is."},
    {"migrate", "parameters.mode=storage", .text = "Request a plan that moves the disk {parameters.disks} of {uuid} to the pool {parameters.pool}."},
    {"migrate", "!start !parameters.mode=prepare !parameters.mode=storage", .text = "Request a plan that migrates {uuid} to {to}."},
    {"migrate", "with", .text = "Migrate {with} together with it."},
    {"migrate", "parameters.copy_storage !parameters.mode=prepare", .text = "Copy its local disks."},
    {"migrate", "parameters.accept_loss", .text = "Accept the loss of: {parameters.accept_loss}."},
    {"drill", .text = "Request a plan that powers {host} off, and tests that it wakes."},
    {"wake", .text = "Request a plan that wakes {host}."},
    {"standby", .text = "Request a plan that puts {host} into standby."},

    {"order", "activate", .describe = command_effects_of_version},
    {"order", "moves_per_hour until_revoked", .text = "Approve the plans of {policy} automatically, until that is revoked."},
    {"order", "moves_per_hour !until_revoked", .text = "Approve the plans of version {policy_digest} of {policy} automatically, until the signature expires."},
    {"order", "alerts_from", .text = "Pass the alerts of {alerts_from} to {policy}."},
    {"order", .describe = command_effects_of_limits},
    {"order-remove", .describe = command_effects_of_order_removal},
    {"site-drain", .text = "Move all VMs of the site {site} to {to_site} in waves, without further approvals."},
    {"drain-schedule", .text = "Drain {hosts} from {start_at} on, without further approvals."},

    {"cordon", .text = "Cordon {hosts}: place no VM there, and end a drain. The VMs stay."},
    {"uncordon", .text = "Allow VMs on {hosts} again."},
    {"drain", .text = "Drain {hosts}, and place no VM there until a restore."},
    {"drain", .describe = command_effects_of_emptying},
    {"drain", "delete_copies", .text = "Delete the kept copies on {hosts}."},
    {"drain", "fallback", .text = "Use the fallback {fallback} for VMs that cannot migrate."},
    {"maintenance", .text = "Put {hosts} into maintenance mode: place no VM there, and raise no alarm for an outage."},
    {"maintenance", .describe = command_effects_of_emptying},
    {"restore", .text = "Return {hosts} to service."},
    {"restore", .describe = command_effects_of_restore},
    {"freeze", "keep_ha", .text = "Freeze the cluster for {seconds}, except for high availability."},
    {"freeze", "!keep_ha", .text = "Freeze the cluster for {seconds}."},
    {"unfreeze", .describe = command_effects_of_unfreeze},
    {"hold", .text = "Hold {vms} for {seconds}."},
    {"release", .text = "End the hold of {vms}."},
    {"release-all", .text = "End the holds and cooldowns of {vms}, so that policies can move them at once."},
    {"except", .text = "Let {uuid} migrate without {without} for {seconds}."},
    {"include", .text = "End the exception of {uuid}, so that it migrates only with a disk lock and TLS."},

    {"policy-shadow", .describe = command_effects_of_version},
    {"policy-promote", .describe = command_effects_of_version},
    {"policy-revert", "shadow", .text = "Remove the shadow version {digest} of {policy}."},
    {"policy-revert", "!shadow", .describe = command_effects_of_version},
    {"policy-switch", "digest", .describe = command_effects_of_version},
    {"policy-switch", "to=on", .text = "Switch {policy} on."},
    {"policy-switch", "to=manual", .text = "Let the plans of {policy} wait for approval, and remove its standing orders."},
    {"policy-switch", "to=shadow", .text = "Evaluate {policy} in shadow mode, in which it proposes no plan."},
    {"policy-switch", "to=off", .text = "Switch {policy} off, and keep its parameters."},
    {"policy-switch", "!to=on !to=manual", .describe = command_effects_of_policy_stop},
    {"policy-pause", .text = "Pause all policies until they are resumed."},
    {"policy-resume", .text = "Resume all policies, each at its earlier level."},

    {"rule-add", .describe = command_effects_of_rule},
    {"rule-set", .describe = command_effects_of_rule},
    {"rule-set", "suspend !seconds", .text = "Suspend the rule: treat it as {suspend} until further notice."},
    {"rule-set", "suspend seconds", .text = "Suspend the rule: treat it as {suspend} for {seconds}."},
    {"rule-remove", .describe = command_effects_of_rule},

    {"token-create", .text = "Create a token with which {host} can join once, with the role {role}."},
    {"token-create", "replace", .text = "Allow it to replace an existing host of that name."},
    {"token-approve", .text = "Approve the token with which {host} can join, with the role {role}."},
    {"token-revoke", .text = "Revoke the token {token}."},

    {"roll", .text = "Drain {hosts} in turn without further approvals, and run the program {program} on each."},
    {"roll", "fallback", .text = "Use the fallback {fallback} for VMs that cannot migrate."},
    {"roll-pause", .text = "Pause the rolling update {roll}: start no further host, and let a running program finish."},
    {"roll-resume", "!skip", .text = "Resume the rolling update {roll}, and run a failed program again."},
    {"roll-resume", "skip", .text = "Resume the rolling update {roll}, and skip the host that has failed."},
    {"roll-cancel", .text = "Cancel the rolling update {roll}, and let a running program finish."},

    {"ha-enable", "!tags", .text = "Restart all VMs of a host that is proven to be off."},
    {"ha-enable", "tags", .text = "Restart the VMs of a host that is proven to be off, if they have one of the tags {tags}."},
    {"ha-enable", .text = "Let protected VMs start only while the voters have a quorum."},
    {"ha-enable", .text = "Power off a hung host that has a fence device, including its unprotected VMs."},
    {"ha-enable", "fencers", .text = "Let only {fencers} use the fence devices."},
    {"ha-enable", "power_on", .text = "Power a fenced host on again."},
    {"ha-disable", .text = "Stop restarting VMs, and remove the start gate from all hosts."},
    {"ha-drill", .text = "Cut the power of {host} with each of its fence devices, without a shutdown, and power it on again."},
    {"ha-confirm", .text = "Treat {host} as powered off."},
    {"ha-confirm", .describe = command_effects_of_confirmation},
    {"ha-restart", .text = "Start {uuids} again, wherever there is capacity."},
    {"ha-acknowledge", "!host", .text = "Record {uuids} as stopped, so that Skein neither reports nor restarts them."},
    {"ha-acknowledge", "force", .text = "Delete the stored definitions of those that their host no longer has."},
    {"ha-acknowledge", "host", .describe = command_effects_of_forgetting},

    {"config-set", .describe = command_effects_of_settings},
    {"config-test", .text = "Send a test notification to every receiver."},
    {"alarm-acknowledge", .text = "Acknowledge {alarms} for {seconds}."},
    {"alarm-unacknowledge", .text = "End the acknowledgement of {alarms}."},

    {"cluster-backup", .text = "Export the cluster state, including the secrets in its settings."},
    {"cluster-restore", "!replace", .text = "Restore the cluster state from the backup."},
    {"cluster-restore", "replace", .text = "Replace the settings, tags, rules, policies and standing orders with those of the backup."},
    {"cluster-accept-loss", .text = "Continue without the lost state."},
    {"cluster-shutdown", .text = "Shut down all VMs within {timeout_seconds}, and migrate or restart none until the cluster starts."},
    {"cluster-shutdown", "force", .text = "Stop the VMs that take longer."},
    {"cluster-shutdown", "power_off", .text = "Power off all hosts."},
    {"cluster-start", .text = "Start the VMs that the shutdown of the cluster has stopped."},

    {"audit-archive", .text = "Delete the audit records up to number {records} from {host}."},
    {"leftover-release", .text = "Delete {path} on {host}."},
    // clang-format on
};

/* What these commands stop is in the table of proto/restrictions.h. */
static const struct {
    const char *type, *when;
    enum restriction restriction;
} restricting[] = {
    {"hold", NULL, RESTRICTION_HOLD},
    {"freeze", "!keep_ha", RESTRICTION_FREEZE},
    {"freeze", "keep_ha", RESTRICTION_FREEZE_KEEP_HA},
    {"policy-pause", NULL, RESTRICTION_POLICY_PAUSE},
};

void command_effects_add(const struct command_effects *e, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    json_t *message = json_vsprintf(fmt, args);
    va_end(args);
    if (message == NULL) /* a long list of names was cut within a character */
        message = json_string("Apply a change whose description is not valid UTF-8.");
    json_array_append_new(
        e->items, json_pack("{s:s, s:o}", "code", text_of(e->command, "type"), "message", message));
}

/* ---- values ---- */

static void append_duration(json_int_t seconds, struct buf *text)
{
    static const struct {
        json_int_t seconds;
        const char *unit;
    } units[] = {{86400, "d"}, {3600, "h"}, {60, "min"}, {1, "s"}};

    size_t i = 0;
    while (seconds % units[i].seconds != 0)
        i++;
    buf_addf(text, "%lld %s", (long long)(seconds / units[i].seconds), units[i].unit);
}

static const char *name_item(const struct command_effects *e, const char *key, const json_t *item)
{
    const char *text = or_empty(json_string_value(item));
    bool is_vm = list_has_word("uuid uuids with vms", ' ', key);
    const char *name = is_vm ? vm_lists_find_name(e->c, text) : NULL;
    return name != NULL ? name : text;
}

void command_effects_append_value(const struct command_effects *e, const char *key,
                                  const json_t *value, struct buf *text)
{
    struct progress_names names = {0};
    if (json_is_array(value)) {
        JSON_EACH (item, value)
            progress_add_name(&names, name_item(e, key, item));
        buf_adds(text, names.text);
    } else if (json_is_object(value)) {
        JSON_EACH_MEMBER (tag, item, value)
            buf_addf(text, "%s%s=%s", names.n++ > 0 ? " " : "", tag, name_item(e, "", item));
    } else if (json_is_number(value) && ends_with(key, "seconds")) {
        append_duration((json_int_t)json_number_value(value), text);
    } else if (json_is_number(value)) {
        buf_addf(text, "%.15g", json_number_value(value));
    } else if (json_is_boolean(value)) {
        buf_adds(text, json_is_true(value) ? "true" : "false");
    } else if (ends_with(key, "digest")) {
        buf_addf(text, "%.*s", DIGEST_DIGITS, name_item(e, key, value));
    } else {
        buf_adds(text, name_item(e, key, value));
    }
}

static void append_placeholder(const struct command_effects *e, const char *path, struct buf *text)
{
    if (!text_is(path, "vms") && !text_is(path, "alarms")) {
        command_effects_append_value(e, path, json_at(e->command, path), text);
        return;
    }
    _cleanup_(json_decrefp) json_t *parts = json_pack("[O]", e->command), *items = json_array();
    json_array_extend(parts, json_at(e->command, "with"));
    JSON_EACH (part, parts) {
        const char *about = text_of(part, "about");
        if (text_is(path, "vms"))
            json_array_append(items, json_at(part, "uuid"));
        else
            json_array_append_new(items, json_sprintf("%s%s%s", text_of(part, "code"),
                                                      about[0] != '\0' ? " " : "", about));
    }
    command_effects_append_value(e, path, items, text);
}

/* ---- rows ---- */

static bool is_set(const json_t *value)
{
    if (json_is_number(value))
        return json_number_value(value) != 0;
    return json_is_true(value) || json_is_object(value) || json_array_size(value) > 0 ||
           json_string_length(value) > 0;
}

static bool meets(const json_t *command, const char *type, const char *when)
{
    if (!json_path_equals(command, "type", type))
        return false;
    _cleanup_(freep) char *conditions = when != NULL ? xstrdup(when) : NULL;
    for (char *rest = conditions; rest != NULL;) {
        char *text = strsep(&rest, " ");
        bool is_negated = text[0] == '!';
        const char *path = strsep(&text, "=") + is_negated;
        bool holds =
            text != NULL ? json_path_equals(command, path, text) : is_set(json_at(command, path));
        if (holds == is_negated)
            return false;
    }
    return true;
}

static void add_sentence(const struct command_effects *e, const char *template)
{
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_(freep) char *copy = xstrdup(template);
    for (char *rest = copy; rest != NULL;) {
        buf_adds(&text, strsep(&rest, "{"));
        if (rest != NULL)
            append_placeholder(e, strsep(&rest, "}"), &text);
    }
    command_effects_add(e, "%s", text.data);
}

static void add_stopped_activities(const struct command_effects *e, enum restriction restriction)
{
    struct progress_names stopped = {0};
    for (unsigned activity = 0; activity < ACTIVITY_COUNT; activity++)
        if (restriction_stops(restriction, activity))
            progress_add_name(&stopped, activity_get_title(activity));
    command_effects_add(e, "Suspend%s: %s.",
                        restriction == RESTRICTION_HOLD ? " for a held VM" : "", stopped.text);
}

json_t *command_list_effects(const struct api_context *c, const json_t *command,
                             const json_t *source)
{
    const struct command_effects e = {
        c, command, source != NULL ? source : json_at(command, "source"), json_array()};
    for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
        if (!meets(command, row->type, row->when))
            continue;
        if (row->describe != NULL)
            row->describe(&e);
        else
            add_sentence(&e, row->text);
    }
    for (size_t i = 0; i < ARRAY_SIZE(restricting); i++)
        if (meets(command, restricting[i].type, restricting[i].when))
            add_stopped_activities(&e, restricting[i].restriction);
    return e.items;
}
