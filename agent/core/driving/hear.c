/* driving/hear.c - what hosts say of a running plan's actions: answers, reports, progress. */
#include <stdio.h>

#include "agent/core/driving/driver.h"
#include "agent/core/driving/wake_proof.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/ha/restart.h"
#include "agent/core/model/fleet_writes.h"
#include "agent/core/permits/verify.h"
#include "agent/core/plan/cache.h"

#define PENDING SKEIN__ACTION_STATE__ACTION_PENDING
#define PERMITTED SKEIN__ACTION_STATE__ACTION_PERMITTED
#define RUNNING SKEIN__ACTION_STATE__ACTION_RUNNING
#define FAILED SKEIN__ACTION_STATE__ACTION_FAILED
#define UNKNOWN SKEIN__ACTION_STATE__ACTION_UNKNOWN
#define NEEDS_OPERATOR SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR

/* The source knows nothing of the action. Only where nobody ever heard of its start does that,
 * asked after the permit's end, mean that it will not start; else the source has forgotten. */
static void hear_not_started(struct run *r, const struct plan_item *item, bool final,
                             const char *host, const Skein__ActionReport *report)
{
    Skein__ActionState state = plan_item_state(item);
    bool is_last_word = final || (state != PERMITTED && item->move->definition_digest != NULL);
    /* What held it up while the permit lasted, as a destination's certificate; that a permit ran
     * out is only the last resort. */
    enum err_code why = report->code != NULL ? err_from_name(report->code) : ERR_OK;
    if (is_last_word && why != ERR_OK && why != ERR_EXPIRED &&
        (r->err.code == ERR_OK || r->err.code == ERR_EXPIRED) && report->message != NULL)
        err_set_cause(&r->err, why, cause_received(report->cause), "%s: %s", host, report->message);
    else if (final && why == ERR_EXPIRED && r->err.code == ERR_OK && report->message != NULL)
        err_set(&r->err, ERR_TIMEOUT, "%s did not start the action: %s", host, report->message);
    if (state == PERMITTED && final)
        r->not_started = true;
    else if (state == RUNNING || state == UNKNOWN)
        r->lost = true;
}

/* What hypervisors and networks recover from. Not a refusal, nor a time that was too short. */
static bool may_recover(const Skein__ActionReport *report)
{
    enum err_code c = report->code != NULL ? err_from_name(report->code) : ERR_OK;
    if (c == ERR_UNAUTHENTICATED) /* the next attempt waits until the manager accepts a token */
        return text_is(report->cause, CAUSE_MANAGER);
    if (c == ERR_DENIED)
        return text_is(report->cause, VERIFY_ORDER_REVOKED);
    return c == ERR_UNAVAILABLE || c == ERR_HYPERVISOR || c == ERR_UNKNOWN || c == ERR_IO;
}

bool driver_may_return(const struct plan *p, const struct plan_item *item)
{
    return item->move->definition_digest == NULL && item->permit != NULL &&
           item->permit->attempt < LEADER_ATTEMPTS &&
           (p->state == SKEIN__PLAN_STATE__PLAN_ONGOING ||
            p->state == SKEIN__PLAN_STATE__PLAN_PAUSED) &&
           plan_report_allowed(plan_item_state(item), PENDING);
}

/* Converts the times in a report to the leader's clock if the host's clock is clearly wrong. That
 * is the case if the reported end is before the permit was issued, or is in the future. */
static void use_own_clock(const struct step *s, const struct plan *p, const struct plan_item *item,
                          Skein__ActionReport *report)
{
    uint64_t now = (uint64_t)s->now.wall, ended = report->ended_at_ms;
    if (ha_permit_uses_wall_clock(p->body, item->move) || item->permit == NULL || ended == 0 ||
        (ended >= item->permit->issued_at_ms && ended <= now))
        return;
    report->started_at_ms = now - MIN(ended - MIN(report->started_at_ms, ended), now);
    report->ended_at_ms = now;
    if (report->state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        report->message = (char *)""; /* the message quotes a wrong outage duration */
}

bool driver_vm_is_live(const Skein__VmDetail *vm)
{
    return vm != NULL && vm->has_state &&
           (vm->state == SKEIN__VM_STATE__VM_RUNNING ||
            (vm->state == SKEIN__VM_STATE__VM_PAUSED && vm->paused_by_user));
}

const char *driver_runs_elsewhere(const struct step *s, const struct view *view,
                                  const struct plan_move *m)
{
    const char *const ends[] = {m->from, m->to};
    const struct view_host *host;
    const Skein__VmDetail *vm = view_vm(view, m->uuid, &host);
    if (m->type != PLAN_MIGRATE)
        return NULL;
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        const struct view_host *end = view_find(view, ends[i]);
        if (!view_was_heard_within(end, s->now, LEADER_SEEN_MS) ||
            reports_has_vm(end, s, m->uuid, REPORTS_ANY_TIME) != TRI_NO)
            return NULL;
    }
    if (!driver_vm_is_live(vm) || !reports_are_current(host, s))
        return NULL;
    return view_was_heard_within(host, s->now, LEADER_SEEN_MS) ? host->name : NULL;
}

Skein__ActionState driver_get_state_for_ended_vm(const struct plan *p)
{
    /* A user asked for the VM on the destination. Other plans only need it off the source. */
    if (work_of(p->body)->approval == APPROVAL_REQUEST)
        return SKEIN__ACTION_STATE__ACTION_CANCELLED;
    return SKEIN__ACTION_STATE__ACTION_SKIPPED;
}

/* What its source cannot know and the planner does: an operator has moved it by hand meanwhile. */
static void know_better(const struct step *s, const struct view *view, const struct plan_item *item,
                        Skein__ActionReport *report, char text[ERR_MSG_MAX])
{
    const char *host =
        report->state == NEEDS_OPERATOR ? driver_runs_elsewhere(s, view, item->move) : NULL;
    if (host == NULL)
        return;
    snprintf(text, ERR_MSG_MAX, LEADER_MOVED_BY_HAND, host);
    report->state = FAILED;
    report->code = (char *)err_name(ERR_CONFLICT);
    report->message = text;
    report->cause = (char *)"";
}

/* Corrects a host's action report with what the leader knows, and proposes it to the voters. */
static struct proposal *propose_corrected(struct driver *driver, struct step *s,
                                          const struct view *view, const struct state *state,
                                          const struct plan *p, const struct plan_item *item,
                                          const char *host, Skein__ActionReport report)
{
    char text[ERR_MSG_MAX];
    Skein__WriteCharge charge;
    report.plan = p->body->id;
    report.reporter = (char *)host;
    know_better(s, view, item, &report, text);
    if (report.state == FAILED && text_is(report.cause, CAUSE_VM_ENDED))
        report.state = driver_get_state_for_ended_vm(p);
    if (report.state == FAILED && may_recover(&report) && report.permit != NULL &&
        driver_may_return(p, item))
        report.state = PENDING;
    wake_proof_excuse_running_host(state, item, &report, text);
    wake_proof_compare_host(s, view, state, p, item, &report, text);
    wake_proof_judge_report(p, item, &report);
    use_own_clock(s, p, item, &report);
    fleet_charge_report(&report, p->body, item->move, view_vm(view, item->move->uuid, NULL), s,
                        &charge);
    return driver_propose_report(driver, s, &report);
}

static void hear_report(struct driver *driver, struct step *s, const struct view *view,
                        const struct state *state, const struct plan *p,
                        const struct plan_item *item, struct run *r, bool final, const char *host,
                        const Skein__ActionReport *report)
{
    Skein__ActionState now = plan_item_state(item);
    if (!report->has_state || !text_is(report->plan, r->plan) ||
        !text_is(report->action, r->action) || plan_report_is_stale(item, report) ||
        plan_item_returned(item))
        return;
    if (report->state == PENDING) {
        hear_not_started(r, item, final, host, report);
        return;
    }
    r->lost = r->not_started = false;
    char key[LEADER_KEY_SIZE];
    term_action_key(key, r->plan, r->action);
    if (report->state == now || !plan_report_allowed(now, report->state) ||
        term_is_busy(driver->term, key))
        return;
    if (wake_proof_awaits_host(s, view, state, p, item, report))
        return;
    propose_corrected(driver, s, view, state, p, item, host, *report);
}

static bool is_final_refusal(enum err_code code)
{
    return code == ERR_DENIED || code == ERR_INVALID || code == ERR_INCOMPATIBLE ||
           code == ERR_UNSUPPORTED || code == ERR_UNAUTHENTICATED;
}

static void hear_source(struct driver *driver, struct step *s, const struct view *view,
                        const struct state *state, const struct plan *p,
                        const struct plan_item *item, struct run *r, bool final, const char *host,
                        const Skein__Reply *reply)
{
    r->answered = s->now.mono;
    if (text_is(reply->cause, PLAN_BODY_NEEDED)) {
        r->needs_body = true;
        r->next_ask = s->now.mono;
    } else if (reply->code != NULL && reply->code[0] != '\0') {
        err_set_cause(&r->err, err_from_name(reply->code), cause_received(reply->cause), "%s: %s",
                      host, reply->message != NULL ? reply->message : "refused");
        r->stop = r->stop ||
                  (is_final_refusal(r->err.code) && !text_is(reply->cause, VERIFY_ORDER_REVOKED));
        effect_trace(s, "duty: %s/%s: %s", r->plan, r->action, r->err.msg);
    } else if (reply->kind_case == SKEIN__REPLY__KIND_REPORT) {
        hear_report(driver, s, view, state, p, item, r, final, host, reply->report);
    }
}

static void hear_seen(struct side *side, const Skein__Reply *reply)
{
    *side = (struct side){0};
    if (reply->kind_case != SKEIN__REPLY__KIND_SEEN)
        return;
    const Skein__VmSeen *seen = reply->seen;
    bool incoming = seen->has_state && seen->state == SKEIN__VM_STATE__VM_INCOMING;
    side->known = seen->has_present;
    side->present = seen->present;
    bool paused_by_user = seen->state == SKEIN__VM_STATE__VM_PAUSED && seen->reason != NULL &&
                          strcmp(seen->reason, HV_REASON_USER) == 0;
    side->running =
        seen->has_state && (seen->state == SKEIN__VM_STATE__VM_RUNNING || paused_by_user);
    side->persistent = seen->persistent;
    side->job = seen->job || incoming;
}

static bool acts(const struct plan_item *i, const char *host)
{
    const char *actor = driver_actor(i);
    return actor != NULL && strcmp(host, actor) == 0;
}

/* Has it a part in this action? A host that was asked before to wake another may still report. */
static bool may_report(const struct plan_item *i, const char *host)
{
    return acts(i, host) || strcmp(host, i->move->from) == 0 || strcmp(host, i->move->to) == 0 ||
           i->move->type == PLAN_WAKE;
}

static void match_reply(struct driver *driver, struct step *s, const struct view *view,
                        const struct state *state, const struct plan *p,
                        const struct plan_item *item, struct run *r, const char *host,
                        const Skein__Reply *reply)
{
    const struct asked *asked = FIND_BY_VALUE(r->asked, LEADER_ASKED, token, reply->id);
    if (reply->id == r->to.token && strcmp(host, item->move->to) == 0)
        hear_seen(&r->to, reply);
    else if (reply->id == r->from.token && strcmp(host, item->move->from) == 0)
        hear_seen(&r->from, reply);
    else if (asked != NULL && acts(item, host))
        hear_source(driver, s, view, state, p, item, r, asked->final, host, reply);
}

void driver_reply(struct driver *driver, struct step *s, const struct view *view,
                  const struct state *state, const char *host, const Skein__Reply *reply)
{
    if (!driver->term->leads || !reply->has_id || reply->id == 0)
        return;
    for (size_t i = 0; i < driver->n_runs; i++) {
        const struct plan_runs *runs = &driver->runs[i];
        const struct plan *p = state_plan(state, runs->body->digest);
        for (size_t k = 0; p != NULL && k < p->body->n_moves; k++)
            if (runs->of_action[k] != NULL && p->items[k].permit != NULL)
                match_reply(driver, s, view, state, p, &p->items[k], runs->of_action[k], host,
                            reply);
    }
}

/* Is there something in this report that the state would take? Else there is nothing more to say
 * of the action, and the source must not repeat it for ever. */
static bool is_news(struct step *s, const struct plan *p, const struct plan_item *item,
                    const Skein__ActionReport *report)
{
    Skein__ActionState now = plan_item_state(item);
    if (!report->has_state || report->state == now || report->state == PENDING ||
        report->state == PERMITTED || plan_report_is_stale(item, report) ||
        (plan_item_returned(item) && report->state == FAILED))
        return false;
    if (plan_report_allowed(now, report->state))
        return plan_state_running(p->state) || now == NEEDS_OPERATOR;
    /* A host was seen asleep: what it says since is of another time. */
    if (plan_move_is_power(item->move))
        return false;
    effect_audit(s, "report.conflict", "{s:s, s:s, s:s, s:s, s:s?}", "plan", p->body->id, "action",
                 item->move->id, "known", plan_action_name(now), "reported",
                 plan_action_name(report->state), "reason", report->message);
    return false;
}

/* Acknowledges a report that changes nothing. A source whose action needs an operator also learns
 * if the action is closed: the reply has its outcome, or PENDING if the plan is no longer stored.
 */
static void acknowledge_report(struct step *s, const char *host, uint64_t id,
                               const struct plan_item *item, const Skein__ActionReport *report)
{
    Skein__ActionReport known = SKEIN__ACTION_REPORT__INIT;
    known.plan = report->plan;
    known.action = report->action;
    CODEC_SET(&known, state, item != NULL ? plan_item_state(item) : PENDING);
    Skein__Reply reply = SKEIN__REPLY__INIT;
    reply.kind_case = SKEIN__REPLY__KIND_REPORT;
    reply.report = &known;
    bool is_closed =
        item == NULL || (plan_action_ended(known.state) && known.state != NEEDS_OPERATOR);
    effect_reply(s, host, id, report->state == NEEDS_OPERATOR && is_closed ? &reply : NULL, NULL);
}

void driver_report(struct driver *driver, struct step *s, const struct view *view,
                   const struct state *state, const char *host, uint64_t id,
                   const Skein__ActionReport *report)
{
    struct err err = {0};
    if (!driver->term->leads) {
        err_set(&err, ERR_NOT_LEADER, "%s is the leader",
                driver->term->leader[0] != '\0' ? driver->term->leader : "nobody");
        effect_reply(s, host, id, NULL, &err);
        return;
    }
    const struct plan *p =
        report->plan != NULL && report->action != NULL ? state_plan(state, report->plan) : NULL;
    const struct plan_item *item = p != NULL ? plan_item(p, report->action) : NULL;
    if (item == NULL) {
        effect_trace(s, "duty: %s reported the status of an unknown action", host);
        acknowledge_report(s, host, id, NULL, report);
        return;
    }
    if (!may_report(item, host)) {
        err_set(&err, ERR_DENIED, "%s is not involved in action %s", host, report->action);
        effect_audit(s, "report.refused", "{s:s, s:s, s:s}", "plan", p->body->id, "action",
                     item->move->id, "who", host);
        effect_reply(s, host, id, NULL, &err);
        return;
    }
    struct run *r = driver_find_run(driver, p->body->id, report->action);
    if (r != NULL && acts(item, host))
        r->answered = s->now.mono;
    char key[LEADER_KEY_SIZE];
    term_action_key(key, p->body->id, report->action);
    if (!is_news(s, p, item, report)) {
        if (p->state == SKEIN__PLAN_STATE__PLAN_CANCELLING && plan_item_live(item)) {
            err_set(&err, ERR_CANCELLED, "plan %s is being cancelled", p->body->id);
            effect_reply(s, host, id, NULL, &err);
        } else {
            acknowledge_report(s, host, id, item, report);
        }
        return;
    }
    if (term_is_busy(driver->term, key) || wake_proof_awaits_host(s, view, state, p, item, report))
        return; /* it will be repeated, and then there is an answer */
    struct proposal *proposal = propose_corrected(driver, s, view, state, p, item, host, *report);
    snprintf(proposal->reply_host, sizeof proposal->reply_host, "%s", host);
    proposal->reply_id = id;
}

void driver_progress(struct driver *driver, struct step *s, const struct state *state,
                     const char *host, const Skein__Progress *progress)
{
    struct run *r = driver_find_run(driver, progress->plan, progress->action);
    const struct plan *p = r != NULL ? state_plan(state, r->plan) : NULL;
    const struct plan_item *item = p != NULL ? plan_item(p, r->action) : NULL;
    if (item == NULL || !driver->term->leads || !acts(item, host))
        return;
    r->answered = s->now.mono;
    skein__progress__free_unpacked(r->progress, NULL);
    r->progress = CODEC_COPY(progress);
    r->progress_at = s->now.mono;
}

const Skein__Progress *driver_progress_of(const struct driver *driver, const char *plan,
                                          const char *action)
{
    const struct run *r = driver_find_run((struct driver *)driver, plan, action);
    return r != NULL ? r->progress : NULL;
}
