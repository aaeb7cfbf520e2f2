/* execution/power.c - this host is put on standby, or another is woken from here.
 *
 * A host that goes to sleep tells everybody before: its summary says so, the voters have it
 * committed, and it says goodbye to the mesh in the step that orders its sleep. So nobody takes it
 * for dead. That it slept shows afterwards, in time that passed without it; that it does not shows
 * in its being awake. That a host woke shows in its own word, and in nothing else. Neither can be
 * taken back once it was ordered, and both may be ordered twice without harm. */
#include <stdio.h>

#include "agent/core/execution/action.h"
#include "agent/core/execution/voter_wake.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/fleet.h"
#include "agent/core/permits/stopped_vms.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define SLEEP_GAP 5000            /* ms between two ticks: no agent that runs is that slow */
#define SLEEP_PATIENCE 60000      /* ms to fall asleep, after the order was accepted */
#define SLEEP_JOB_PATIENCE 180000 /* ms for the order itself; the shell ends it before */
#define SLEEP_TOLD_EVERY 1000     /* ms between two tries to have it committed */
#define SLEEP_SOON 5000  /* ms from the voters' word on: people may have frozen all since */
#define WAKE_AGAIN 30000 /* ms between two orders: a packet may be lost */
#define WAKE_POLL 5000   /* ms between two queries of a BMC whose host is still shutting down */
/* A wake command is repeated only this long after a query of the leader, which asks every 2 s while
 * the host may still be powered on. */
#define WAKE_CONSENT_MS 10000

void power_note_leader_query(struct action *a, const struct step *s,
                             const Skein__StartAction *query)
{
    a->repeat_until_mono = query->withholds_wake ? 0 : s->now.mono + WAKE_CONSENT_MS;
}

static bool may_repeat_wake(const struct action *a, const struct step *s)
{
    return s->now.mono < a->repeat_until_mono;
}

/* A wake-up that the leader has given up only waits for its timeout, so it blocks nothing. */
bool action_is_in_progress(const struct action *a, const struct step *s)
{
    if (action_is_terminal(a) || a->type == PLAN_PREPARE_COPY) /* nothing waits for a copy */
        return false;
    return a->type != PLAN_WAKE || a->state != EXEC_SETTLE || may_repeat_wake(a, s);
}

static bool is_waking(const struct action *a, const struct step *s, const char *host)
{
    return a->type == PLAN_WAKE && strcmp(a->record->to, host) == 0 && action_is_in_progress(a, s);
}

bool power_is_sleeping(const struct action *a)
{
    return a->type == PLAN_STANDBY && !action_is_terminal(a) && a->state != EXEC_CONFIRM &&
           a->state != EXEC_LOOK;
}

/* ---- whether it may be ----*/

static bool has_driver(const Skein__HostCapability *c)
{
    return c != NULL && c->power != NULL && strcmp(c->power, "off") != 0;
}

static bool can_wake_others(const Skein__HostCapability *c)
{
    return c != NULL && (has_driver(c) || c->n_bmcs > 0 || c->broadcast_network != NULL);
}

/* The observed capability also has the BMCs, which the configuration does not know. */
static const Skein__HostCapability *own_capability(const struct exec *e, const struct step *s)
{
    const struct view_host *own = view_find(e->view, s->conf->host);
    return own != NULL && own->capability != NULL ? own->capability : s->conf->own->capability;
}

static int check_standby(const struct exec *e, const struct step *s, struct err *err)
{
    const Skein__HostCapability *own = own_capability(e, s);
    if (step_votes(s->conf, s->conf->host) && !fleet_reserve_may_sleep(e->state, s->conf))
        return err_set(err, ERR_DENIED, "%s is a voter, and the reserve may not sleep",
                       s->conf->host);
    if (strcmp(e->leader, s->conf->host) == 0)
        return err_set(err, ERR_DENIED, "%s is the leader", s->conf->host);
    if (!has_driver(own))
        return err_set_cause(err, ERR_UNSUPPORTED, CAUSE_NO_POWER_DRIVER,
                             "it has no BMC record, or its power.driver is off");
    if (own->has_standby_allowed && !own->standby_allowed)
        return err_set(err, ERR_DENIED, "power.standby is \"never\" in the host's configuration");
    if (e->arrivals > 0)
        return err_set(err, ERR_LIMIT, "%zu VMs are arriving", e->arrivals);
    for (size_t i = 0; i < e->n; i++)
        if (action_is_in_progress(e->actions[i], s))
            return err_set(err, ERR_LIMIT, "action %s/%s is still in progress on this host",
                           e->actions[i]->record->plan, e->actions[i]->record->action);
    return 0;
}

int power_check(const struct exec *e, const struct step *s, const struct plan_move *move,
                struct err *err)
{
    if (move->type == PLAN_STANDBY)
        return check_standby(e, s, err);
    const Skein__HostCapability *own = own_capability(e, s);
    if (!can_wake_others(own))
        return err_set_cause(err, ERR_UNSUPPORTED, CAUSE_NO_POWER_DRIVER,
                             "it has no BMC record, or its power.driver is off");
    for (size_t i = 0; i < e->n; i++)
        if (is_waking(e->actions[i], s, move->to))
            return err_set(err, ERR_CONFLICT, "%s is already being woken", move->to);
    return 0;
}

/* ---- the order ---- */

static void order(struct action *a, struct step *s)
{
    struct hv_job job = {.kind = a->type == PLAN_WAKE ? HV_WAKE : HV_STANDBY, .move = a->move};
    job.action = action_get_plan_and_permit(a);
    snprintf(job.mac, sizeof job.mac, "%s", a->mac);
    if (job.kind == HV_STANDBY) /* as for a move */
        job.begin_by_mono = s->now.mono + EXEC_ORDER_SOON;
    a->job = effect_job(s, OWNER_EXEC, &job);
    a->job_mono = s->now.mono;
}

/* A booting host reports no progress, and a server with much memory can need 15 minutes. */
static msec wake_timeout(const struct action *a, const struct step *s)
{
    return MAX(s->conf->action_timeout * 2, time_limit_for_estimate(s, a->estimate_ms));
}

static void prepare_standby(const struct exec *e, struct action *a, const struct step *s)
{
    const Skein__HostCapability *own = own_capability(e, s);
    CODEC_SET(a->record, machine_boot, s->conf->boot);
    if (own == NULL)
        return;
    if (own->has_boot)
        CODEC_SET(a->record, host_boot, own->boot);
    if (text_is(own->power, "suspend"))
        snprintf(a->mac, sizeof a->mac, "%s", or_empty(own->wake_mac));
}

/* Journal first, as for a move. */
static void begin(struct exec *e, struct action *a, struct step *s, const char *why)
{
    if (a->type == PLAN_STANDBY)
        prepare_standby(e, a, s);
    a->ordered_mono = s->now.mono;
    a->repeat_until_mono = s->now.mono + WAKE_CONSENT_MS;
    a->away = a->type == PLAN_STANDBY;
    a->seen_wall = s->now.wall;
    a->run_until_mono = s->now.mono + wake_timeout(a, s);
    action_set_running(e, a, s, why);
    order(a, s);
}

static bool is_awake(const struct exec *e, const struct action *a, const struct step *s, msec since)
{
    return reports_is_awake(view_find(e->view, a->record->to), s, since);
}

void power_confirmed(struct exec *e, struct action *a, struct step *s)
{
    struct err err;
    if (a->type == PLAN_STANDBY) {
        a->start_by_mono = MIN(a->start_by_mono, a->word_mono + SLEEP_SOON);
        a->job = action_job(a, s, HV_OBSERVE);
        a->job_mono = s->now.mono;
    } else if (is_awake(e, a, s, REPORTS_ANY_TIME)) {
        err_set(&err, ERR_EXISTS, "%s is already awake", a->record->to);
        action_undone(a, s, &err);
    } else {
        begin(e, a, s, "the host to be woken is not responding");
    }
}

/* ---- standby, before the order ---- */

static const Skein__VmDetail *find_active(const Skein__HostDetail *d)
{
    for (size_t i = 0; d != NULL && i < d->n_vms; i++)
        if (!d->vms[i]->has_state || d->vms[i]->state != SKEIN__VM_STATE__VM_STOPPED)
            return d->vms[i];
    return NULL;
}

static int check_stopped_vms(const struct exec *e, const struct step *s,
                             const Skein__HostDetail *seen, struct err *err)
{
    const struct admin *admin = e->state != NULL ? state_admin(e->state) : NULL;
    if (seen == NULL)
        return 0;
    if (stopped_vms_check_holds(admin, seen->vms, seen->n_vms, &s->now, err) < 0)
        return -(int)err->code;
    return stopped_vms_check_autostart(NULL, s->conf->settings, seen->vms, seen->n_vms, err);
}

/* What is here? A person may have started something since the plan was made. */
static void looked(struct exec *e, struct action *a, struct step *s, const Skein__HostDetail *seen)
{
    const Skein__VmDetail *vm = find_active(seen);
    struct err err;
    if (vm != NULL)
        err_set(&err, ERR_CONFLICT, "VM %s is active on this host",
                vm->name != NULL ? vm->name : "?");
    else if (seen != NULL && seen->summary != NULL && seen->summary->vms > 0)
        err_set(&err, ERR_CONFLICT,
                "this host has an active VM that the VM manager has not identified yet");
    else if (e->arrivals > 0)
        err_set(&err, ERR_CONFLICT, "%zu VMs are migrating to this host", e->arrivals);
    else if (check_stopped_vms(e, s, seen, &err) < 0)
        err_wrap(&err, "%s must stay up", s->conf->host);
    else {
        action_goto(a, s, EXEC_ANNOUNCE, "nothing runs here");
        return;
    }
    action_undone(a, s, &err);
}

/* The report that it is about to sleep, with what is remembered of it meanwhile. */
static void tell_planner(struct exec *e, struct action *a, struct step *s)
{
    const struct view_host *own = view_find(e->view, s->conf->host);
    Skein__ActionReport report = action_report(a, s);
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    a->retry_mono = s->now.mono + SLEEP_TOLD_EVERY;
    if (e->leader[0] == '\0' || own == NULL || own->summary == NULL)
        return;
    detail.summary = (Skein__HostSummary *)(uintptr_t)own->summary;
    detail.capability = (Skein__HostCapability *)(uintptr_t)own->capability;
    report.host = &detail;
    exec_send_report(e, a, s, report);
}

static void tick_announce(struct exec *e, struct action *a, struct step *s)
{
    struct err err = a->outcome, unsafe;
    bool is_safe = !step_votes(s->conf, s->conf->host) ||
                   voter_wake_check_approval_is_stored(s, e->view, s->conf->host, &unsafe) == 0;
    if (a->cancelled) {
        action_undone(a, s, &err);
    } else if (s->now.mono >= a->start_by_mono) {
        err_set(&err, ERR_UNAVAILABLE, "%s",
                is_safe ? "the leader did not confirm the standby in time" : unsafe.msg);
        action_undone(a, s, &err);
    } else if (is_safe && s->now.mono >= a->retry_mono) {
        tell_planner(e, a, s);
    }
}

bool power_reply(struct exec *e, struct action *a, struct step *s, const char *from,
                 const Skein__Reply *reply)
{
    if (a->state != EXEC_ANNOUNCE || a->request == 0 || a->request != reply->id ||
        strcmp(from, a->request_to) != 0)
        return false;
    a->request = 0;
    if (reply->code != NULL && reply->code[0] != '\0')
        a->retry_mono = s->now.mono + SLEEP_TOLD_EVERY;
    else if (!a->cancelled && s->now.mono < a->start_by_mono)
        begin(e, a, s, "the voters have recorded that this host enters standby");
    return true;
}

/* ---- after the order ---- */

/* Time that passed without this agent: its host slept. */
static bool note_gap(struct action *a, const struct step *s)
{
    msec gap = a->seen_wall != 0 ? s->now.wall - a->seen_wall : 0;
    a->seen_wall = s->now.wall;
    if (a->type != PLAN_STANDBY || gap < SLEEP_GAP)
        return false;
    a->slept_ms = sat_add(a->slept_ms, gap);
    return true;
}

static void settle(struct action *a, struct step *s, const char *why)
{
    action_goto(a, s, EXEC_SETTLE, why);
    a->deadline_mono = s->now.mono + (a->outcome.code != ERR_OK ? EXEC_AGREE_ODD : SLEEP_PATIENCE);
}

static void tick_running(struct action *a, struct step *s)
{
    if (note_gap(a, s))
        a->job_mono = s->now.mono;
    if (s->now.mono - a->job_mono < SLEEP_JOB_PATIENCE)
        return;
    err_set(&a->outcome, ERR_TIMEOUT, "the power command did not return");
    settle(a, s, "the power command timed out");
}

/* An agent that has only been restarted cannot know whether its host is still shutting down. */
static bool has_rebooted(const struct exec *e, const struct action *a, const struct step *s)
{
    if (a->record->has_machine_boot && a->record->machine_boot != s->conf->boot)
        return true;
    const struct view_host *own = view_find(e->view, s->conf->host);
    if (own == NULL || own->capability == NULL || !a->record->has_host_boot)
        return false;
    return own->capability->boot != a->record->host_boot;
}

/* Awake all the time since: it did not work. */
static void settle_standby(const struct exec *e, struct action *a, struct step *s)
{
    struct err err = a->outcome;
    char message[64];
    note_gap(a, s);
    if (a->slept_ms > 0 && a->outcome.code == ERR_OK) {
        snprintf(message, sizeof message, "the host was in standby for %lld s",
                 (long long)a->slept_ms / 1000);
        action_done(a, s, message);
    } else if (has_rebooted(e, a, s)) {
        action_done(a, s, "the host was powered off, and has booted again");
    } else if (s->now.mono >= a->deadline_mono) {
        if (err.code == ERR_OK)
            err_set(&err, ERR_TIMEOUT, "the host did not enter standby");
        action_undone(a, s, &err);
    }
}

static void finish_wake(struct action *a, struct step *s)
{
    _cleanup_(buf_done) struct buf message = {0};
    if (a->outcome.code == ERR_EXISTS) /* someone else was faster, which is no failure */
        a->outcome = (struct err){0};
    buf_addf(&message, "%.200s is responding again", a->record->to);
    if (!a->wake_sent)
        buf_adds(&message, ", but no wake command has powered it on");
    if (!a->wake_sent && a->outcome.code != ERR_OK)
        buf_addf(&message, ": %s", a->outcome.msg);
    action_done(a, s, message.data);
}

/* Any voter may have powered a sleeping voter on without a quorum, so the leader cannot know that
 * it boots. A site's own program may then refuse the command, with an error like any other. Only
 * the outcome tells them apart: a host that was already booting is up within its wake time. */
static bool may_be_booting(const struct exec *e, const struct action *a, const struct step *s)
{
    const Skein__HostCapability *own = own_capability(e, s);
    if (!step_votes(s->conf, a->record->to) || a->record->permit->attempt > 1)
        return false;
    if (own == NULL || !text_is(own->power, "command"))
        return false; /* a BMC reports that the host is on, and wake-on-LAN gets no reply */
    return s->now.mono - a->ordered_mono < sat_add(a->estimate_ms, EXEC_AGREE_ODD);
}

static bool has_wake_command_failed(const struct exec *e, const struct action *a,
                                    const struct step *s)
{
    if (a->outcome.code == ERR_OK || a->outcome.code == ERR_EXISTS)
        return false;
    return s->now.mono >= a->deadline_mono && !may_be_booting(e, a, s);
}

static void settle_wake(struct exec *e, struct action *a, struct step *s)
{
    struct err err = a->outcome;
    bool is_still_on = err.code == ERR_EXISTS;
    bool failed = has_wake_command_failed(e, a, s);
    /* A host can be up before the command that woke it has returned. */
    if (a->job != 0 && !a->wake_sent && !a->cancelled &&
        s->now.mono - a->job_mono < SLEEP_JOB_PATIENCE)
        return;
    if (is_awake(e, a, s, a->ordered_mono)) {
        finish_wake(a, s);
    } else if (a->cancelled || failed || s->now.mono >= a->run_until_mono) {
        if (is_still_on)
            err_set(&err, ERR_TIMEOUT, "%s is powered on, but its agent does not respond",
                    a->record->to);
        else if (err.code == ERR_OK)
            err_set(&err, ERR_TIMEOUT, "%s did not respond after the wake-up command",
                    a->record->to);
        action_undone(a, s, &err);
    } else if (a->job == 0 && may_repeat_wake(a, s) &&
               s->now.mono - a->job_mono >= (is_still_on ? WAKE_POLL : WAKE_AGAIN)) {
        order(a, s);
    }
}

static void power_adopt(struct action *a, struct step *s)
{
    bool wake = a->type == PLAN_WAKE;
    a->ordered_mono = s->now.mono;
    a->job_mono = s->now.mono;
    a->run_until_mono = s->now.mono + wake_timeout(a, s);
    a->deadline_mono = s->now.mono + EXEC_AGREE_ODD;
    if (!wake)
        err_set(&a->outcome, ERR_UNAVAILABLE, "the agent was restarted, and the host is awake");
}

static void power_tick(struct exec *e, struct action *a, struct step *s)
{
    if (a->state == EXEC_ANNOUNCE)
        tick_announce(e, a, s);
    else if (a->state == EXEC_RUNNING)
        tick_running(a, s);
    else if (a->state == EXEC_SETTLE && a->type == PLAN_STANDBY)
        settle_standby(e, a, s);
    else if (a->state == EXEC_SETTLE)
        settle_wake(e, a, s);
}

/* A wake-up can go on for 20 minutes, so its progress shows the result of each command. */
static void report_wake_command(const struct exec *e, const struct action *a, struct step *s,
                                const struct err *result)
{
    const char *text = result->code == ERR_OK ? "waiting for the host to boot" : result->msg;
    _cleanup_(freep) char *phase = text_label(text, CODEC_NAME_MAX);
    action_progress(e, a, s, phase);
}

static bool power_hv(struct exec *e, struct action *a, struct step *s,
                     const struct hv_result *result)
{
    if (a->job == 0 || a->job != result->job)
        return false;
    a->job = 0;
    if (a->state == EXEC_LOOK && result->err.code == ERR_OK)
        looked(e, a, s, result->detail);
    else if (a->state == EXEC_LOOK)
        a->retry_mono = s->now.mono + EXEC_RETRY;
    if (a->state != EXEC_RUNNING && a->state != EXEC_SETTLE)
        return true;
    /* A repeated command can fail while the host boots, which does not undo the first one. */
    if (a->wake_sent)
        return true;
    if (a->type == PLAN_WAKE)
        report_wake_command(e, a, s, &result->err);
    if (a->type == PLAN_WAKE && result->err.code == ERR_OK) {
        a->wake_sent = true;
        a->run_until_mono = s->now.mono + wake_timeout(a, s);
    }
    if (!a->cancelled || a->type != PLAN_WAKE)
        a->outcome = result->err;
    if (a->state == EXEC_RUNNING)
        settle(a, s, result->err.code == ERR_OK ? "it was ordered" : result->err.msg);
    else if (a->outcome.code != ERR_OK) /* a later order of the same */
        a->deadline_mono = s->now.mono + EXEC_AGREE_ODD;
    return true;
}

const struct action_way power_way = {
    .look = HV_OBSERVE, .adopt = power_adopt, .tick = power_tick, .hv = power_hv};
