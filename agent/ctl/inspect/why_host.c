/* why_host.c - explains a host's state, and why a running host is not in standby. */
#include "agent/ctl/common/saving.h"
#include "agent/ctl/inspect/why.h"
#include "agent/ctl/policy/policy_values.h"

#define BLOCKED_NAMED 3 /* maximum number of VMs named as blocking a drain */

static void say_order(struct why *w, const char *name, const json_t *order)
{
    const json_t *plan = json_array_get(json_at(order, "plans"), 0);
    const char *reason = text_of(order, "reason");
    why_add_line(w, "%s set it to %s at %s%s%s", text_of(order, "person"), text_of(order, "state"),
                 text_of(order, "since"), reason[0] != '\0' ? ": " : "", reason);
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
    if (is_unfinished && plan == NULL && !is_blocked)
        why_add_line(w, "Its remaining VMs wait for the next evaluation of the drain policy.");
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
    why_add_line(w, "%s has restored it. Drained VMs that are due to return: %zu, such as %s.",
                 text_of(order, "person"), json_array_size(away), text_of(first, "vm"));
    why_suggest_command(
        w, SHELL("skein why %s",
                 shell_choose_vm_name_or_uuid(text_at(first, "vm"), text_at(first, "uuid"))));
}

/* Prints the outcome of each active consolidation policy, and returns their number. */
static int say_power_policies(struct why *w, const char *name)
{
    json_t *policies = json_at(w->policies, "policies");
    int n = 0;
    policy_values_add(w->cli, policies);
    JSON_EACH (policy, policies) {
        if (!why_policy_is_on(policy) || strcmp(text_of(policy, "goal"), "consolidate") != 0)
            continue;
        const json_t *refusal =
            json_find_object_by_string(json_at(policy, "run.refused"), "host", name);
        n++;
        why_add_line(w, "Policy %s (%s): %s", text_of(policy, "name"), text_of(policy, "mode"),
                     text_or(policy, "run.outcome", "not evaluated yet"));
        if (refusal != NULL && text_at(refusal, "vm") == NULL)
            why_add_refusal(w, name, refusal);
    }
    return n;
}

/* Prints why the host can never enter standby, and returns false if there is no such reason. */
static bool say_obstacle(struct why *w, const struct model_host *host)
{
    switch (standby_find_obstacle(host)) {
    case STANDBY_VOTER:
        why_add_line(w, "It is awake because it is a voter, and voters always stay awake.");
        return true;
    case STANDBY_NOT_ALLOWED:
        why_add_line(w, "It is awake because %s.", standby_explain_why_not_allowed(host));
        return true;
    case STANDBY_UNTESTED:
        why_add_line(
            w, "It is awake because it has not passed a wake test, which needs an empty host.");
        why_suggest_command(w, host->n_vms > 0 ? SHELL("skein drain %s", host->name)
                                               : SHELL("skein host drill %s", host->name));
        return true;
    case STANDBY_POSSIBLE:
    case STANDBY_OUT_OF_SERVICE:
    case STANDBY_OBSTACLES:
        break;
    }
    return false;
}

static void say_awake(struct why *w, const char *name)
{
    _cleanup_(model_freep) struct model *m = standby_fetch_cluster_snapshot(w->cli);
    int host = m != NULL ? model_find_host(m, name) : MODEL_NONE, asleep = 0;
    if (host == MODEL_NONE || say_obstacle(w, &m->hosts[host]))
        return;
    _cleanup_json_ json_t *woken = why_find_last_event(w, "host", name, "wake");
    if (woken != NULL)
        why_add_line(w, "It was woken at %.19sZ: %s", text_of(woken, "at"),
                     text_of(woken, "reason"));
    if (!why_add_line_if_frozen_or_paused(w) && say_power_policies(w, name) == 0) {
        why_add_line(w, "It is awake because no policy that saves power is on.");
        why_suggest_command(w, "skein policy auto night_consolidation");
    }
    for (int h = 0; h < m->n_hosts; h++)
        asleep += m->hosts[h].state == HOST_STANDBY;
    why_add_line(w, "The present load allows at most %d of the %d hosts in standby, and %d %s.",
                 standby_compute_max_standby_hosts(m, QUANTITY_UNKNOWN), m->n_hosts, asleep,
                 asleep == 1 ? "is" : "are");
    if (m->hosts[host].n_vms == 0)
        why_suggest_command(w, SHELL("skein host standby %s", name));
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
    if (strcmp(state, "standby") == 0) {
        _cleanup_json_ json_t *slept = why_find_last_event(w, "host", name, "standby");
        why_add_line(w, "%s is in standby.", name);
        if (slept != NULL)
            why_add_line(w, "It entered standby at %.19sZ: %s", text_of(slept, "at"),
                         text_of(slept, "reason"));
        why_suggest_command(w, SHELL("skein host wake %s", name));
        return 0;
    }

    int64_t vms = MAX(number_at(host, "vms"), (int64_t)0);
    why_format_host_load(host, load);
    if (strcmp(state, "offline") == 0)
        why_add_line(w, "%s is offline.", name);
    else
        why_add_line(w, "%s (%s) runs %lld VM%s: %s.", name, state, (long long)vms,
                     vms == 1 ? "" : "s", load);
    why_add_findings(w, name);
    if (json_path_equals(order, "state", "up"))
        say_away(w, order);
    if (order != NULL && strcmp(text_of(order, "state"), "up") != 0)
        say_order(w, name, order);
    else if (strcmp(state, "up") == 0)
        say_awake(w, name);
    why_suggest_command(w, SHELL("skein host show %s", name));
    return 0;
}
