/* days_checks.c - the invariants, which are judged by the simulated machines and not by reports.
 *
 *   D1  No host stays saturated for more than two wake times while a host that could help is in
 *       standby, unless a user has forbidden the wake-up. Detection, boots, migrations and leader
 *       changes all count. Without an approved relief, a wake-up helps only if no running host has
 *       room.
 *
 *   D2  The health is not OK after a VM has been starved, overheated or down for five minutes.
 *   D3  A failed wake-up or standby is a finding about that host.
 *   D4  No host stays in standby for more than a week (days_run.c). */
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/sim/days.h"

#define SUFFERING_MS 300000
#define FILLED_MILLICORES (DAYS_HOST_MILLICORES * 85 / 100)

static bool is_saturated(const struct sim *s, int host)
{
    return days_get_demand(s, host) >= DAYS_HOST_MILLICORES;
}

/* ---- D1 ---- */

static int find_helper(const struct sim *s)
{
    for (int i = 0; i < s->n_hosts && !s->frozen; i++) {
        const struct days_host *host = &s->days->hosts[i];
        if (s->hosts[i].asleep && !s->hosts[i].closed && !host->is_booting && !host->is_small &&
            host->bmc == DAYS_BMC_WORKS)
            return i;
    }
    return -1;
}

static bool running_host_has_room(const struct sim *s, int source)
{
    for (int i = 0; i < s->n_hosts; i++) {
        if (s->hosts[i].asleep || s->ha->hosts[i].off || s->days->hosts[i].is_small)
            continue;
        for (int vm = 0; vm < s->n_vms; vm++)
            if (ha_running_on(s, vm) == source &&
                days_get_demand(s, i) + s->days->demand[vm] <= FILLED_MILLICORES)
                return true;
    }
    return false;
}

static void check_neglect(struct sim *s, int host, msec elapsed)
{
    struct days_sim *days = s->days;
    bool is_relief_approved =
        days->modes[0] == DAYS_AUTOMATIC && !days->consolidation_fails && !days->has_strict_guard;
    int helper = find_helper(s);
    if (!is_saturated(s, host) || helper < 0 ||
        (!is_relief_approved && running_host_has_room(s, host))) {
        days->hosts[host].neglected_ms = 0;
        return;
    }
    s->counts->needed_wakes += days->hosts[host].neglected_ms == 0;
    days->hosts[host].neglected_ms += elapsed;
    if (days->hosts[host].neglected_ms > 2 * days->wake_ms)
        sim_fail(s, "invariant D1 is broken: %s has been saturated for %lld s while %s sleeps",
                 s->hosts[host].name, (long long)days->hosts[host].neglected_ms / 1000,
                 s->hosts[helper].name);
}

/* ---- D2 ---- */

/* Every agent's status includes the leader's findings, or reports that the leader is missing. */
json_t *days_get_status(struct sim *s)
{
    if (s->agreement.leader < 0 || s->hosts[s->agreement.leader].node == NULL)
        return NULL;
    struct sim_host *leader = &s->hosts[s->agreement.leader];
    _cleanup_json_ json_t *status = node_status(leader->node, agent_time(s, leader));
    return json_path_is_true(status, "stale") ? NULL : TAKE_PTR(status);
}

bool days_health_is_ok(struct sim *s)
{
    _cleanup_json_ json_t *status = days_get_status(s);
    bool is_ok = status != NULL;
    JSON_EACH (finding, json_object_get(status, "health")) {
        if (json_path_equals(finding, "severity", "info"))
            continue;
        SIM_TRACE(s, "health: %s: %s", text_of(finding, "code"), text_of(finding, "message"));
        is_ok = false;
    }
    return is_ok;
}

/* Returns true if the VM suffers now. Each condition has its own five minutes. */
static bool check_suffering(struct sim *s, int vm, msec elapsed, bool *is_health_checked)
{
    int host = ha_running_on(s, vm);

    const struct {
        const char *name;
        bool holds;
        uint64_t *count;
    } conditions[DAYS_CONDITIONS] = {
        {"down", host < 0, &s->counts->long_outages},
        {"overheated", host >= 0 && days_is_overheated(s, host), &s->counts->long_overheatings},
        {"starved", host >= 0 && is_saturated(s, host), &s->counts->long_starvations},
    };

    bool suffers = false;
    for (int i = 0; i < DAYS_CONDITIONS; i++) {
        msec *suffered = &s->days->suffered_ms[vm][i];
        *suffered = conditions[i].holds ? *suffered + elapsed : 0;
        suffers = suffers || conditions[i].holds;
        if (*suffered < SUFFERING_MS)
            continue;
        *conditions[i].count += *suffered - elapsed < SUFFERING_MS;
        if (!*is_health_checked && days_health_is_ok(s))
            sim_fail(s, "invariant D2 is broken: the health is OK, but %s has been %s for %lld s",
                     s->vm_names[vm], conditions[i].name, (long long)*suffered / 1000);
        *is_health_checked = true;
    }
    return suffers;
}

/* ---- D3 ---- */

static void check_finding(struct sim *s, int index)
{
    struct days_host *host = &s->days->hosts[index];
    for (int i = 0; i < s->n_hosts; i++)
        if (s->hosts[i].node == NULL && !s->hosts[i].asleep)
            host->due_finding = NULL; /* the command's result may be lost with that agent */
    if (host->due_finding == NULL || host->bmc == DAYS_BMC_WORKS || s->frozen ||
        s->now < host->finding_due_at)
        return;
    const char *code = TAKE_PTR(host->due_finding), *name = s->hosts[index].name;
    _cleanup_json_ json_t *status = days_get_status(s);
    _cleanup_json_ json_t *wanted = json_pack("{s:s, s:s}", "code", code, "about", name);
    s->counts->power_findings++;
    if (json_find_object_by_two_members(json_at(status, "health"), wanted, "code", "about") == NULL)
        sim_fail(s, "invariant D3 is broken: there is no %s for %s", code, name);
}

bool days_check(struct sim *s, msec elapsed)
{
    bool any_suffers = false, is_checked = false;
    for (int i = 0; i < s->n_hosts; i++) {
        check_neglect(s, i, elapsed);
        check_finding(s, i);
    }
    for (int vm = 0; vm < s->n_vms; vm++)
        if (check_suffering(s, vm, elapsed, &is_checked))
            any_suffers = true;
    return any_suffers;
}
