#include "agent/core/api/capacity_health.h"

#include "agent/core/api/power.h"
#include "agent/core/arbiter/saturation.h"
#include "agent/core/fleet/bmc_state.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/fleet.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/needs/wake_duty.h"
#include "agent/core/planning/departure.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/power_log.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/planning/voter_safety.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/base/shell.h"

/* A failure of a host that is running again is reported for this long, unless a test passes. */
#define FAILURE_REPORTED_MS (24 * (msec)3600000)
#define STANDBY_TOO_LONG_MS (30 * FAILURE_REPORTED_MS)

/* ---- saturation ---- */

static const struct plan *find_open_relief(const struct state *state, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        for (size_t i = 0; !plan_state_ended(p->state) && i < p->body->n_moves; i++)
            if (p->body->moves[i].type == PLAN_MIGRATE && strcmp(p->body->moves[i].from, host) == 0)
                return p;
    return NULL;
}

static void check_saturation(const struct api_context *c, const struct saturated_host *host,
                             json_t *health)
{
    if (host->duration < SATURATION_LASTING_MS)
        return;
    _cleanup_(buf_done) struct buf text = {0};
    buf_addf(&text, "%s: %s for %lld minutes", host->name,
             host->kind == SATURATION_CPU ? "the CPUs have been saturated"
                                          : "VMs have been stalling on memory",
             (long long)host->duration / 60000);
    const struct plan *relief = find_open_relief(c->state, host->name);
    if (relief == NULL)
        buf_adds(&text, "; no plan relieves the host");
    else if (plan_state_waits(relief->state))
        buf_addf(&text, "; plan %s is waiting for approval", relief->body->id);
    else
        buf_addf(&text, "; plan %s moves VMs away", relief->body->id);
    if (host->kind == SATURATION_CPU && wake_duty_describe(leader_get_needs(c->duty)) != NULL)
        buf_addf(&text, "; %s", wake_duty_describe(leader_get_needs(c->duty)));
    api_add_finding(health, CHECK_HOST_SATURATED, host->name, api_text(text.data));
}

/* ---- power ---- */

static bool is_recent(const struct api_context *c, uint64_t wall)
{
    return sat_sub(c->step->now.wall, (msec)wall) < FAILURE_REPORTED_MS;
}

/* A host that stays awake from now on needs no wake test, and a voter usually cannot take one. */
static bool needs_wake_test(const struct api_context *c, const char *host, uint64_t failed_at)
{
    const struct view_host *h = view_find(c->view, host);
    bool stays_awake =
        h != NULL && h->capability != NULL && departure_host_stays_awake(c->state, h);
    if (step_votes(c->step->conf, host) && !fleet_reserve_may_sleep(c->state, c->step->conf))
        return false;
    return is_recent(c, failed_at) && !stays_awake;
}

static void check_wake(const struct api_context *c, const Skein__HostPower *power,
                       const struct power_log_entry *log, bool is_in_standby, json_t *health)
{
    _cleanup_(freep) char *text = NULL;
    if (is_in_standby && log->wakes.count > 0)
        text = xasprintf("%s did not wake, so its capacity is not available: %s", power->host,
                         or_empty(log->wakes.last->message));
    else if (is_in_standby && log->progress == WAKE_OVERDUE)
        text = xasprintf("%s has not woken within %lld s, so its capacity is not available",
                         power->host,
                         (long long)power_log_get_wake_timeout(c->state, power->host) / 1000);
    else if (power->retest == SKEIN__WAKE_RETEST__RETEST_DUE && !is_in_standby &&
             needs_wake_test(c, power->host, power->wake_failed_ms))
        text = xasprintf("the last wake-up of %s failed, so Skein repeats its wake test once its "
                         "BMC works and a policy can spare it: %s",
                         power->host, or_empty(power->wake_failure));
    else if (power->wake_failed_ms != 0 &&
             (is_in_standby || needs_wake_test(c, power->host, power->wake_failed_ms)))
        text = xasprintf("the last wake-up of %s failed, so the host needs a new wake test: %s",
                         power->host, or_empty(power->wake_failure));
    if (text != NULL)
        api_add_finding(health, CHECK_WAKE_FAILED, power->host, api_text(text));
}

/* The regular wake-up prevents this, unless a user keeps the host in standby. */
static void check_standby_duration(const struct api_context *c, const Skein__HostPower *power,
                                   json_t *health)
{
    const Skein__HostCapability *capability =
        power->detail != NULL ? power->detail->capability : NULL;
    msec since = (msec)power->since_ms, limit = STANDBY_TOO_LONG_MS;
    bool knows_expiry = capability != NULL && capability->has_certificate_expires_ms;
    if (knows_expiry) /* the regular wake-up is due after half of this time */
        limit = MIN(limit, sat_sub((msec)capability->certificate_expires_ms, since) / 4 * 3);
    if (sat_sub(c->step->now.wall, since) < limit)
        return;
    _cleanup_(buf_done) struct buf text = {0};
    buf_addf(&text, "%s has been in standby since %s", power->host, TIME_TEXT(since / 1000 * 1000));
    if (knows_expiry)
        buf_addf(&text, ", and cannot rejoin after its certificate expires at %s",
                 TIME_TEXT((msec)MIN(capability->certificate_expires_ms, (uint64_t)TIME_MAX)));
    api_add_finding(health, CHECK_STANDBY_TOO_LONG, power->host, api_text(text.data));
}

static void check_standby(const struct api_context *c, const struct power_log_entry *log,
                          json_t *health)
{
    const Skein__ActionReport *report = log->standbys.last;
    /* A conflict means that the host has found work, for example a VM that a user has started. */
    if (report == NULL || !needs_wake_test(c, log->host, report->ended_at_ms) ||
        text_is(report->code, err_name(ERR_CONFLICT)))
        return;
    _cleanup_(freep) char *text =
        xasprintf("%s did not enter standby: %s", log->host, or_empty(report->message));
    api_add_finding(health, CHECK_STANDBY_FAILED, log->host, api_text(text));
}

static void check_power_is_off(const struct api_context *c, const Skein__HostPower *power,
                               json_t *health)
{
    struct err why;
    if (bmc_state_check_power_is_off(c->view, power, c->step->now.wall, &why) == 0)
        return;
    json_t *finding = health_finding(CHECK_STANDBY_FAILED, power->host, api_text(why.msg));
    json_object_set_new(finding, "remedy",
                        json_sprintf("look at the console of %s, and reset it", power->host));
    json_array_append_new(health, finding);
}

static void check_voter_spread(const struct api_context *c, json_t *health)
{
    const char *candidate;
    struct err crowded;
    if (voter_safety_check_spread(c->step, c->view, c->state, &candidate, &crowded) == 0)
        return;
    json_t *finding = health_finding(CHECK_VOTERS_CROWDED, "", api_text(crowded.msg));
    bool are_voters_fixed = c->step->conf->group.number == 0;
    if (!are_voters_fixed &&
        reports_judge_by_name(c->view, c->state, c->step, candidate) == CONDITION_ASLEEP)
        json_object_set_new(finding, "remedy",
                            json_sprintf("run: %s", SHELL("skein host wake %s", candidate)));
    json_array_append_new(health, finding);
}

/* With five voters, the four that are awake still tolerate a failure. */
static void check_fault_tolerance(const struct departures *d, json_t *health)
{
    const char *sleeper = sleeping_voter_find(d->step, d->view, d->state);
    struct err why;
    if (sleeper == NULL || d->step->conf->n_voters > SLEEPING_RESERVE_VOTERS)
        return;
    int rc = sleeping_voter_check_wake_path(d, sleeper, &why);
    if (rc == 0 || rc == -ERR_STALE)
        return;
    _cleanup_(freep) char *text =
        xasprintf("the failure of a running voter would cost the quorum, because voter %s is in "
                  "standby and might not wake: %s",
                  sleeper, why.msg);
    api_add_finding(health, CHECK_NO_FAULT_TOLERANCE, sleeper, api_text(text));
}

void api_add_capacity_findings(const struct api_context *c, json_t *health)
{
    const struct saturation *saturation = leader_get_saturation(c->duty);
    for (size_t i = 0; i < saturation->n_hosts; i++)
        check_saturation(c, &saturation->hosts[i], health);
    check_voter_spread(c, health);
    api_add_missed_night_finding(c, health);

    _cleanup_(power_log_done) struct power_log log = {0};
    power_log_init(&log, c->step, c->state);
    for (size_t i = 0; i < log.n_entries; i++)
        check_standby(c, &log.entries[i], health);
    _cleanup_(departures_done) struct departures departures =
        departures_open(c->step, c->view, c->state);
    check_fault_tolerance(&departures, health);
    Skein__HostPower *const *powers = NULL;
    size_t n_powers = state_powers(c->state, &powers);
    for (size_t k = 0; k < n_powers; k++) {
        Skein__HostPower *power = powers[k];
        if (admin_host_state(state_admin(c->state), power->host) ==
            SKEIN__HOST_STATE__HOST_MAINTENANCE)
            continue;
        bool is_in_standby = planning_host_is_in_standby(c->step, c->view, c->state, power->host);
        check_wake(c, power, power_log_get(&log, power->host), is_in_standby, health);
        if (!is_in_standby || !power->asleep)
            continue;
        check_standby_duration(c, power, health);
        check_power_is_off(c, power, health);
        struct err why;
        if (departure_check_wakers(&departures, power->host, &why) < 0)
            api_add_finding(health, CHECK_WAKER_MISSING, power->host, api_text(why.msg));
    }
}
