#include "agent/core/driving/wake_proof.h"

#include <stdio.h>

#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/woken_host.h"
#include "agent/core/state/hosts.h"
#include "proto/base/cause.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

/* Mounts, links and NTP can be ready a little after the agent, which reads pools every 15 s. */
#define SETTLE_MS 35000

#define OUTCOME(name) SKEIN__WAKE_OUTCOME__WAKE_##name
#define STATE(name) SKEIN__ACTION_STATE__ACTION_##name

static Skein__WakeOutcome outcome_of(const Skein__ActionReport *report, bool is_test)
{
    /* Without a start time, no command ran, or the leader has only observed the result. */
    if (report->started_at_ms == 0 || text_is(report->cause, CAUSE_WAKE_UNPROVEN) ||
        text_is(report->cause, CAUSE_HOST_AWAY) || text_is(report->code, err_name(ERR_CANCELLED)))
        return OUTCOME(UNPROVEN);
    /* PENDING reports a failed attempt that will be repeated. */
    if (report->state == STATE(FAILED) || report->state == STATE(PENDING))
        return OUTCOME(FAILED);
    /* The host is up too soon to have been off when the command failed, so the program may only
     * have refused a running host. A wake test has powered the host off itself. */
    if (text_is(report->cause, CAUSE_WAKE_COMMAND_FAILED))
        return is_test ? OUTCOME(FAILED) : OUTCOME(UNPROVEN);
    return report->state == STATE(SUCCEEDED) ? OUTCOME(PROVEN) : OUTCOME(UNPROVEN);
}

static void fail_wake_test(const struct plan_item *item, Skein__ActionReport *report)
{
    report->state = STATE(FAILED);
    report->code = (char *)err_name(ERR_CONFLICT);
    if (report->started_at_ms != 0)
        return;
    report->cause = (char *)CAUSE_WAKE_UNPROVEN;
    if (plan_item_returned(item) && is_nonempty(item->report->message))
        report->message = item->report->message;
    else
        report->message = (char *)"the host is up, but no wake command is known to have worked";
}

/* Returns true if a host that runs without its agent would cause this failure. */
static bool may_be_running(Skein__HostPhase phase, const Skein__ActionReport *report)
{
    if (host_phase_explains_silence(phase))
        return false;
    if (text_is(report->code, err_name(ERR_TIMEOUT)))
        return true;
    bool has_command_run = report->started_at_ms != 0 && !text_is(report->cause, CAUSE_HOST_AWAY);
    return has_command_run && phase != HOST_PHASE(OFF);
}

void wake_proof_excuse_running_host(const struct state *state, const struct plan_item *item,
                                    Skein__ActionReport *report, char text[ERR_MSG_MAX])
{
    bool has_failed = report->state == STATE(FAILED) || report->state == STATE(PENDING);
    if (item->move->type != PLAN_WAKE || !has_failed)
        return;
    if (text_is(report->code, err_name(ERR_CANCELLED)))
        return;
    if (!may_be_running(host_record_phase(state_power(state, item->move->to)), report))
        return;
    report->cause = (char *)CAUSE_WAKE_UNPROVEN;
    if (report->state == STATE(PENDING))
        return;
    snprintf(text, ERR_MSG_MAX,
             "the host does not respond, but it was not in standby; check whether it is running, "
             "and start its agent (%.200s)",
             or_empty(report->message));
    report->state = STATE(CANCELLED);
    report->code = (char *)err_name(ERR_TIMEOUT);
    report->message = text;
}

static int compare_tested_host(const struct step *s, const struct view *view,
                               const struct state *state, const struct plan *p,
                               const struct plan_item *item, const Skein__ActionReport *report,
                               struct err *err)
{
    if (item->move->type != PLAN_WAKE || work_kind_of(p->body) != WORK_DRILL)
        return 0;
    if (report->state != STATE(SUCCEEDED) || outcome_of(report, true) != OUTCOME(PROVEN))
        return 0;
    /* The leader issued the permit when the host was in standby. */
    msec issued_at = item->permit != NULL ? (msec)item->permit->issued_at_ms : p->changed_at;
    return woken_host_compare(view_find(view, item->move->to), state, s,
                              reports_since_wall(s, issued_at), err);
}

bool wake_proof_awaits_host(const struct step *s, const struct view *view,
                            const struct state *state, const struct plan *p,
                            const struct plan_item *item, const Skein__ActionReport *report)
{
    msec elapsed = sat_sub(s->now.wall, sat_signed(report->ended_at_ms));
    if (elapsed >= SETTLE_MS || elapsed <= -SETTLE_MS ||
        p->state == SKEIN__PLAN_STATE__PLAN_CANCELLING)
        return false;
    return compare_tested_host(s, view, state, p, item, report, &(struct err){0}) < 0;
}

void wake_proof_compare_host(const struct step *s, const struct view *view,
                             const struct state *state, const struct plan *p,
                             const struct plan_item *item, Skein__ActionReport *report,
                             char text[ERR_MSG_MAX])
{
    struct err why;
    if (compare_tested_host(s, view, state, p, item, report, &why) == 0)
        return;
    err_wrap(&why, "%s has woken, but failed the test", item->move->to);
    memcpy(text, why.msg, sizeof why.msg);
    report->state = STATE(FAILED);
    report->code = (char *)err_name(ERR_CONFLICT);
    report->cause = (char *)(why.code == ERR_STALE ? CAUSE_WAKE_UNPROVEN : CAUSE_WAKE_CHANGED);
    report->message = text;
}

void wake_proof_judge_report(const struct plan *p, const struct plan_item *item,
                             Skein__ActionReport *report)
{
    report->has_wake = report->has_allows_retest = report->allows_retest = 0;
    if (item->move->type != PLAN_WAKE)
        return;
    bool is_test = work_kind_of(p->body) == WORK_DRILL;
    Skein__WakeOutcome outcome = outcome_of(report, is_test);
    CODEC_SET(report, wake, outcome);
    if (outcome == OUTCOME(FAILED))
        CODEC_SET(report, allows_retest, 1);
    /* Any other plan only needs the host to be up, however it was powered on. */
    bool is_up = report->state == STATE(SUCCEEDED) || report->state == STATE(SKIPPED);
    if (is_up && outcome != OUTCOME(PROVEN) && is_test &&
        plan_report_allowed(plan_item_state(item), STATE(FAILED)))
        fail_wake_test(item, report);
}
