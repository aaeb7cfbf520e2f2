/* why_host.c - explains a host's state, and why a running host is not in standby. */
#include "agent/ctl/common/saving.h"
#include "agent/ctl/inspect/why.h"
#include "planner/core/plan/decision.h"

#define BLOCKED_NAMED 3 /* maximum number of VMs named as blocking a drain */

/* A restore would return a half-updated host to service, so the update's remedies go first. */
static void say_failed_update(struct why *w, const char *name)
{
    const json_t *host = json_find_object_by_string(json_at(w->status, "roll.hosts"), "host", name);
    if (!json_path_is_true(host, "failed") || !json_path_equals(w->status, "roll.state", "stopped"))
        return;
    why_add_line(w, "The rolling update has stopped at %s: %s", name, text_of(host, "message"));
    why_suggest_command(w, "skein roll show");
}

static void say_order(struct why *w, const char *name, const json_t *order)
{
    const json_t *plan = json_array_get(json_at(order, "plans"), 0);
    const char *reason = text_of(order, "reason");
    why_add_line(w, "%s set %s to %s at %s%s%s", text_of(order, "person"), name,
                 text_of(order, "state"), text_of(order, "since"), reason[0] != '\0' ? ": " : "",
                 reason);
    why_add_progress(w, json_at(order, "progress"));
    if (plan != NULL) {
        why_add_line(w, "Plan %s, which moves its VMs, is %s.", text_of(plan, "id"),
                     text_of(plan, "state"));
        why_suggest_command(w, SHELL("skein why %s", text_of(plan, "id")));
    }
    JSON_EACH_AT (i, blocked, json_at(order, "blocked"))
        if (i < BLOCKED_NAMED)
            why_add_refusal(w, text_of(blocked, "vm"), blocked);
    bool is_blocked = json_array_size(json_at(order, "blocked")) > 0;
    bool is_unfinished =
        json_path_equals(order, "state", "draining") && json_array_size(json_at(order, "vms")) > 0;
    if (is_blocked || is_unfinished)
        why_suggest_command(w, SHELL("skein drain --dry-run %s", name));
    why_suggest_command(w, SHELL("skein restore %s", name));
}

/* Prints the VMs that were drained off the host and have not returned since its restore. */
static void say_away(struct why *w, const json_t *order)
{
    const json_t *away = json_at(order, "away"), *first = json_array_get(away, 0);
    if (first == NULL)
        return;
    why_add_line(w, "%s has restored %s. Drained VMs that are due to return: %zu, such as %s.",
                 text_of(order, "person"), text_of(order, "host"), json_array_size(away),
                 text_of(first, "vm"));
    why_add_progress(w, json_at(order, "progress"));
    why_suggest_command(
        w, SHELL("skein why %s",
                 shell_choose_vm_name_or_uuid(text_at(first, "vm"), text_at(first, "uuid"))));
}

/* The hold or cooldown that keeps a VM on its host for the longest time. */
struct held_vm {
    const struct model_vm *vm; /* NULL: no VM is held */
    bool is_cooldown;
    msec until;
};

/* Finds the VM that is the first to become free to move. */
static struct held_vm find_held_vm(const struct why *w, const struct model *m,
                                   const struct model_host *host)
{
    _cleanup_json_ json_t *holds = NULL, *longest = json_object();
    struct held_vm found = {0};
    struct err ignored; /* on failure, the output omits this line */
    if (cli_call(w->cli, "/v1/holds", NULL, &holds, &ignored) < 0)
        return found;
    JSON_EACH (hold, json_at(holds, "all"))
        if (time_at(hold, "until") >
            time_at(json_object_get(longest, text_of(hold, "uuid")), "until"))
            json_object_set(longest, text_of(hold, "uuid"), hold);
    for (int i = 0; i < host->n_vms; i++) {
        const struct model_vm *vm = &m->vms[host->vms[i]];
        const json_t *hold = json_object_get(longest, or_empty(vm->uuid));
        msec until = time_at(hold, "until");
        if (hold != NULL && vm_takes_resources(vm) && (found.vm == NULL || until < found.until))
            found = (struct held_vm){vm, json_path_equals(hold, "source", "cooldown"), until};
    }
    return found;
}

static void say_held_vm(struct why *w, struct held_vm held)
{
    why_add_line(w, "Its VM %s %s until %.19sZ.", vm_label(held.vm),
                 held.is_cooldown ? "is in its cooldown" : "is held", TIME_TEXT(held.until));
    why_suggest_command(w, SHELL("skein vm release %s",
                                 shell_choose_vm_name_or_uuid(held.vm->name, held.vm->uuid)));
}

/* Prints the thermal state unless it is ok, and returns true if the host needs relief. */
static bool say_heat(struct why *w, const char *name, const json_t *host)
{
    const char *state = text_at(host, "thermal.state"), *reason = text_of(host, "thermal.reason");
    if (state == NULL)
        return false;
    why_add_line(w, "%s is %s: %s.", name, state, reason);
    if (text_is(state, "failing") && text_at(host, "thermal.justifies") == NULL)
        why_add_line(w, "It is not powered off until two sensors show that its air is near the "
                        "critical threshold.");
    if (json_path_equals(host, "thermal.air", "hot"))
        why_suggest_command(w, "skein cooling");
    return text_is(state, "overheating") || text_is(state, "failing");
}

/* Prints the VM of a hot host that is the first to become free to move. */
static void say_first_released_vm(struct why *w, const char *name)
{
    _cleanup_(model_freep) struct model *m = standby_fetch_cluster_snapshot(w->cli);
    int host = m != NULL ? model_find_host(m, name) : MODEL_NONE;
    if (host == MODEL_NONE)
        return;
    struct held_vm held = find_held_vm(w, m, &m->hosts[host]);
    if (held.vm != NULL)
        say_held_vm(w, held);
}

static bool is_held_back(const char *text)
{
    enum decision_code code = decision_parse_code(text);
    return code == DECISION_BLOCKED || code == DECISION_COOLDOWN;
}

/* Prints each policy that finds the host too hot by its own limit. Returns false if none does. */
static bool say_policy_limits(struct why *w, const char *name)
{
    bool is_named = false;
    JSON_EACH (policy, json_at(w->policies, "policies")) {
        if (!json_list_contains(json_at(policy, "run.decision.hosts"), name))
            continue;
        why_add_line(w, "Policy %s wants VMs to leave %s: %s", text_of(policy, "name"), name,
                     text_of(policy, "run.decision.trigger"));
        if (!is_named)
            why_add_line_if_frozen_or_paused(w);
        if (is_held_back(text_at(policy, "run.decision.code")))
            say_first_released_vm(w, name);
        why_add_decision(w, policy);
        is_named = true;
    }
    return is_named;
}

/* Prints what is being done about a hot or failed host. */
static void say_next_step(struct why *w, const char *name, bool needs_relief)
{
    const json_t *step = why_find_step(w, name);
    if (step != NULL) {
        if (is_held_back(text_at(step, "code")))
            say_first_released_vm(w, name);
        why_add_step(w, step);
        return;
    }
    if (say_policy_limits(w, name) || !needs_relief)
        return;

    /* The leader regards the heat as routine. */
    if (!why_add_line_if_frozen_or_paused(w) && !why_add_decisions(w, PURPOSE_HEAT)) {
        why_add_line(w, "No policy that relieves hot hosts is on.");
        why_suggest_command(w, "skein policy auto thermal_relief");
    }
}

static void say_awake(struct why *w, const char *name)
{
    _cleanup_json_ json_t *power = NULL;
    struct err err;
    if (cli_call(w->cli, "/v1/power", NULL, &power, &err) < 0) {
        why_add_line(w, "The leader has not said why the host is awake: %s", err.msg);
        return;
    }
    const json_t *host = json_find_object_by_string(json_at(power, "hosts"), "host", name);
    const json_t *reason = json_at(host, "awake");
    if (!json_is_object(reason))
        return;
    why_add_line(w, "The host is awake because %s.", text_of(reason, "message"));
    why_note_code(w, text_at(reason, "code"), NULL);
    if (text_at(reason, "command") != NULL)
        why_suggest_command(w, text_at(reason, "command"));
    else if (text_at(reason, "remedy") != NULL)
        why_add_line(w, "To change that, %s.", text_of(reason, "remedy"));
    _cleanup_json_ json_t *woken = why_find_last_event(w, "host", name, "wake");
    if (woken != NULL)
        why_add_line(w, "It was woken at %.19sZ: %s", text_of(woken, "at"),
                     text_of(woken, "reason"));
}

/* Prints when a standby ends. It has a fixed end only if a policy wakes all hosts in the morning.
 */
static void say_standby(struct why *w, const char *name)
{
    json_t *policies = json_at(w->policies, "policies");
    _cleanup_(model_freep) struct model *m = standby_fetch_cluster_snapshot(w->cli);
    int host = m != NULL ? model_find_host(m, name) : MODEL_NONE;
    if (host != MODEL_NONE && text_is(model_tag(&m->hosts[host].tags, "standby"), "keep")) {
        why_add_line(w, "%s is in standby until you wake it, because of its tag standby=keep.",
                     name);
        return;
    }
    if (host != MODEL_NONE && m->hosts[host].can_wake == TRI_NO) {
        why_add_line(w,
                     "%s is in standby, and Skein does not count on it, because it is out of "
                     "service or its wake-up has failed or is late.",
                     name);
        return;
    }
    why_add_line(w, "%s is in standby until the cluster needs it.", name);
    JSON_EACH (policy, policies) {
        const char *ends_at = text_at(policy, "run.decision.window_ends_at");
        if (json_path_is_true(policy, "run.decision.wakes_all") && ends_at != NULL)
            why_add_line(w, "Policy %s wakes all hosts before its window ends, at %.19sZ.",
                         text_of(policy, "name"), ends_at);
    }
}

int why_explain_host(struct why *w, const char *name, struct err *err)
{
    _cleanup_json_ json_t *hosts = NULL, *orders = NULL;
    char load[WHY_LOAD_SIZE];
    if (cli_call(w->cli, "/v1/hosts", NULL, &hosts, err) < 0 ||
        cli_call(w->cli, "/v1/maintenance", NULL, &orders, err) < 0)
        return -(int)err->code;
    const json_t *host = json_find_object_by_string(json_at(hosts, "hosts"), "name", name);
    const json_t *order = json_find_object_by_string(json_at(orders, "hosts"), "host", name);
    const char *state = text_or(host, "state", "unknown");
    bool is_offline = strcmp(state, "offline") == 0;
    bool is_hot = !is_offline && say_heat(w, name, host);
    if (json_path_equals(host, "phase", "booting")) {
        why_add_line(w, "%s is being woken from standby, and is not ready yet.", name);
        why_suggest_command(w, "skein plan list");
        return 0;
    }
    if (strcmp(state, "standby") == 0) {
        _cleanup_json_ json_t *slept = why_find_last_event(w, "host", name, "standby");
        say_standby(w, name);
        if (slept != NULL)
            why_add_line(w, "It entered standby at %.19sZ: %s", text_of(slept, "at"),
                         text_of(slept, "reason"));
        why_suggest_command(w, SHELL("skein host wake %s", name));
        return 0;
    }

    int64_t vms = MAX(number_at(host, "vms"), (int64_t)0);
    why_format_host_load(host, load);
    if (is_offline)
        why_add_line(w, "%s is offline.", name);
    say_next_step(w, name, is_hot && vms > 0);
    say_failed_update(w, name);
    why_add_findings(w, name);
    if (json_path_equals(order, "state", "up"))
        say_away(w, order);
    if (order != NULL && strcmp(text_of(order, "state"), "up") != 0)
        say_order(w, name, order);
    else if (strcmp(state, "up") == 0)
        say_awake(w, name);
    if (!is_offline)
        why_add_line(w, "%s (%s) runs %lld VM%s: %s.", name, state, (long long)vms,
                     vms == 1 ? "" : "s", load);
    why_suggest_command(w, SHELL("skein host show %s", name));
    return 0;
}
