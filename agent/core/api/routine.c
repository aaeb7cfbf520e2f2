#include "agent/core/api/routine.h"

#include "agent/core/base/health.h"
#include "agent/core/findings/quorum.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/planning/power_log.h"
#include "agent/core/state/hosts.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

#define CONTACT_MS 10000      /* for two running agents to connect and exchange their reports */
#define ELECTION_MS 15000     /* several rounds with the default timeout */
#define RESTART_MS 15000      /* of an agent, as in an upgrade */
#define FIRST_REPORT_MS 30000 /* it can follow a poll of the hypervisor that times out */
#define VOTER_CHANGE_MS 60000 /* between two steps of a change of voters */
#define START_GATE_MS 15000   /* for the hosts to install the start gate and to report that */
#define SETUP_MS 120000       /* from the first agent of a new cluster to its last voter */
#define REBOOT_MS 1200000     /* a shutdown, and the 15 minutes that a large server takes to boot */

static bool has_new_leader(const struct api_context *c, msec limit)
{
    return c->leader_changed_mono != 0 && c->step->now.mono - c->leader_changed_mono < limit;
}

static bool has_just_started(const struct api_context *c, msec limit)
{
    const struct view_host *own = view_find(c->view, c->step->conf->host);
    if (own == NULL || own->summary == NULL) /* the first poll of the hypervisor is still running */
        return sat_sub(c->step->now.wall, sat_signed(c->step->conf->incarnation)) < limit;
    return view_time_since(own, VIEW_STARTED, c->step->now) < limit;
}

static bool is_in_setup(const struct api_context *c)
{
    return c->step->conf->begins && has_just_started(c, SETUP_MS);
}

/* SKEIN_WAKE_FAILED and SKEIN_STANDBY_FAILED report these transitions once they are overdue. */
static const char *explain_by_phase(const struct api_context *c, const char *name)
{
    const Skein__HostStatus *status = state_host_status(c->state, name);
    if (status != NULL && status->phase == HOST_PHASE(BOOTING))
        return "a wake-up";
    if (status != NULL && status->phase == HOST_PHASE(ENTERING_STANDBY))
        return "a standby";
    return NULL;
}

static bool was_last_in_standby(const struct view_host *host)
{
    return host != NULL && host->summary != NULL &&
           host->summary->state == SKEIN__HOST_STATE__HOST_STANDBY;
}

static const char *explain_missing_readings(const struct api_context *c, const char *name)
{
    const struct view_host *host = view_find(c->view, name);
    if (host != NULL && reports_judge(host, c->state, c->step) == CONDITION_BOOTING)
        return "a boot";
    /* After a suspension, an agent reports once more before it ends its standby action. */
    if (was_last_in_standby(host))
        return "a wake-up";
    return explain_by_phase(c, name);
}

static bool is_recorded_as_silent(const struct api_context *c, const struct view_host *host)
{
    const Skein__HostStatus *status = state_host_status(c->state, host->name);
    return status != NULL && status->phase == HOST_PHASE(UNKNOWN) && !view_reachable(host);
}

/* For a host from which this agent has no report yet. host may be NULL. */
static const char *explain_first_contact(const struct api_context *c, const struct view_host *host)
{
    if (is_in_setup(c))
        return "the setup";
    if (host != NULL && (view_contact(host) == CONTACT_LOST || is_recorded_as_silent(c, host)))
        return NULL;
    if (has_just_started(c, CONTACT_MS))
        return "this agent's start";
    if (view_reachable(host) && view_time_since(host, VIEW_ADDED, c->step->now) < FIRST_REPORT_MS)
        return "a host's start";
    return NULL;
}

static msec get_reboot_limit(const struct api_context *c, const char *name)
{
    if (c->state == NULL) /* only the voters know the measured boot time */
        return REBOOT_MS;
    return MAX((msec)REBOOT_MS, power_log_get_wake_timeout(c->state, name));
}

static const char *explain_silence(const struct api_context *c, const char *name)
{
    const struct view_host *host = view_find(c->view, name);
    const char *transition = explain_by_phase(c, name);
    if (transition != NULL && host != NULL && view_reachable(host))
        return transition;

    /* An agent has no report of its own host until the hypervisor has responded once. */
    bool has_report = host != NULL && host->summary != NULL;
    if (!has_report && text_is(name, c->step->conf->host))
        return has_just_started(c, VIEW_BOOT_MS) ? "a boot" : NULL;
    if (!has_report)
        return explain_first_contact(c, host);

    msec silence = view_silence(host, c->step->now);
    /* After a suspension, all of this agent's knowledge is outdated. */
    if (silence >= CONTACT_MS && has_just_started(c, CONTACT_MS))
        return "this agent's start";

    /* A woken host connects a moment before it reports. */
    if (was_last_in_standby(host) &&
        view_time_since(host, VIEW_LINK_CHANGED, c->step->now) < CONTACT_MS)
        return "a wake-up";

    /* A host that vanishes without notice is never routine. */
    if (!view_agent_was_stopped(host))
        return NULL;
    const Skein__HostSummary *last = host->summary;
    bool was_vacated = last->shuts_down && last->has_vms && last->vms == 0;
    if (was_vacated && silence < get_reboot_limit(c, name))
        return "a reboot";
    return silence < RESTART_MS ? "an agent's restart" : NULL;
}

static bool has_vms_recorded_as_running(const struct api_context *c, const char *name)
{
    Skein__VmRecord *const *vms = NULL;
    for (size_t i = c->state != NULL ? ha_vms_of(state_ha(c->state), name, &vms) : 0; i-- > 0;)
        if (vms[i]->state == HA_RECORD(RUNNING) && text_is(vms[i]->host, name))
            return true;
    return false;
}

/* If the host has rebooted, the VMs that it ran are down. Only the agent's restart is routine. */
static const char *explain_silent_hypervisor(const struct api_context *c, const char *name)
{
    const struct view_host *host = view_find(c->view, name);
    bool is_late = host != NULL && view_time_since(host, VIEW_STARTED, c->step->now) >= RESTART_MS;
    if (is_late && has_vms_recorded_as_running(c, name))
        return NULL;
    return explain_missing_readings(c, name);
}

static const char *explain_missing_leader(const struct api_context *c, const char *about _unused_)
{
    const struct node_conf *conf = c->step->conf;
    bool has_quorum =
        quorum_count_reachable_voters(c->view, conf, c->step->now) > conf->n_voters / 2;
    if (is_in_setup(c))
        return "the setup";
    if (has_just_started(c, has_quorum ? CONTACT_MS + ELECTION_MS : CONTACT_MS))
        return "this agent's start";
    return has_quorum && has_new_leader(c, ELECTION_MS) ? "an election" : NULL;
}

/* Each step of a change of voters ends with an election, and a new leader still lacks reports. */
static const char *explain_by_new_leader(const struct api_context *c, const char *about _unused_)
{
    bool is_between_steps = c->step->conf->n_voters % 2 == 0;
    if (is_between_steps && has_new_leader(c, VOTER_CHANGE_MS))
        return "a change of voters";
    return has_new_leader(c, CONTACT_MS) ? "an election" : NULL;
}

static const char *explain_by_new_consent(const struct api_context *c, const char *about _unused_)
{
    const Skein__Vote *vote = c->state != NULL ? ha_consent_vote(state_ha(c->state)) : NULL;
    if (vote != NULL && is_within(c->step->now.wall, sat_signed(vote->at_ms), START_GATE_MS))
        return "the start of high availability";
    return NULL;
}

static const struct {
    enum check check;
    const char *(*explain)(const struct api_context *c, const char *about);
} explanations[] = {
    {CHECK_HYPERVISOR_SILENT, explain_silent_hypervisor},
    {CHECK_HYPERVISOR_BUSY, explain_missing_readings},
    {CHECK_SENSOR_SUSPECT, explain_missing_readings},
    {CHECK_HOST_SILENT, explain_silence},
    {CHECK_VOTER_DOWN, explain_silence},
    {CHECK_NO_PLANNER, explain_missing_leader},
    {CHECK_PLANNER_SILENT, explain_missing_leader},
    {CHECK_VOTERS_CROWDED, explain_by_new_leader},
    {CHECK_WAKER_MISSING, explain_by_new_leader},
    {CHECK_NO_FAULT_TOLERANCE, explain_by_new_leader},
    {CHECK_HA_UNPROTECTED, explain_by_new_consent},
};

const char *routine_explain(const struct api_context *c, const json_t *finding)
{
    const char *code = text_of(finding, "code");
    for (size_t i = 0; i < ARRAY_SIZE(explanations); i++)
        if (text_is(code, health_check(explanations[i].check)->code))
            return explanations[i].explain(c, text_of(finding, "about"));
    return NULL;
}
