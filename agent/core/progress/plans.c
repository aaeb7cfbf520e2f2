/* plans.c - the progress of a plan, and of a host's wake-up. */
#include <stdio.h>

#include "agent/core/progress/progress.h"
#include "agent/core/state/later_plans.h"
#include "proto/base/cause.h"

#define PLAN(name) SKEIN__PLAN_STATE__PLAN_##name
#define ACTION(name) SKEIN__ACTION_STATE__ACTION_##name

/* A migration that has cut its guest off is complete, but is no success. */
static bool describe_silent_guest(const struct plan *p, struct progress *ret)
{
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        if (item->report == NULL || !text_is(item->report->cause, CAUSE_GUEST_SILENT))
            continue;
        progress_set_for_plan(ret, PROGRESS_PLAN_FAILED, p,
                              "VM %s has migrated to %s, but has stopped answering there",
                              item->move->vm, item->move->to);
        ret->remedy = "repair that host's network; skein status says whether the VM has returned";
        return true;
    }
    return false;
}

static void describe_end(const struct plan *p, struct progress *ret)
{
    static const struct {
        Skein__PlanState state;
        enum progress_code code;
    } ends[] = {
        {PLAN(SUCCEEDED), PROGRESS_DONE},        {PLAN(CANCELLED), PROGRESS_CANCELLED},
        {PLAN(ROLLED_BACK), PROGRESS_CANCELLED}, {PLAN(REJECTED), PROGRESS_REJECTED},
        {PLAN(EXPIRED), PROGRESS_EXPIRED},       {PLAN(SUPERSEDED), PROGRESS_SUPERSEDED},
    };

    if (p->state == PLAN(SUCCEEDED) && describe_silent_guest(p, ret))
        return;
    enum progress_code code = PROGRESS_PLAN_FAILED;
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++)
        if (ends[i].state == p->state)
            code = ends[i].code;
    /* The reason of a user's decision begins with the state, as in "REJECTED by anna". */
    if (starts_with(p->reason, plan_state_name(p->state))) {
        progress_set_for_plan(ret, code, p, "plan %s ended as %s", p->body->id, p->reason);
        return;
    }
    progress_set_for_plan(ret, code, p, "plan %s ended as %s%s%s", p->body->id,
                          plan_state_name(p->state), p->reason[0] != '\0' ? ": " : "", p->reason);
}

static void describe_approval(const struct progress_context *c, const struct plan *p,
                              struct progress *ret)
{
    struct err ignored;
    if (state_order_for(c->state, p, c->s->now.wall, &ignored) != NULL ||
        state_find_plan_with_approval_for(c->state, p, c->s->now.wall) != NULL)
        progress_set_for_plan(ret, PROGRESS_STARTING, p, "plan %s is approved in advance",
                              p->body->id);
    else
        progress_set_for_plan(ret, PROGRESS_APPROVAL, p, "plan %s waits for an approval",
                              p->body->id);
}

/* ---- the actions of the current step ---- */

/* Returns a host of the action that cannot take part in it now, or NULL. */
static const char *find_absent_host(const struct progress_context *c, const struct plan_item *item)
{
    const struct plan_move *m = item->move;
    /* Silence is part of a wake-up, and of a standby that has begun. */
    if (m->type == PLAN_WAKE || (m->type == PLAN_STANDBY && plan_item_live(item)))
        return NULL;
    const char *const hosts[] = {m->from, m->to};
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++) {
        enum host_condition condition = progress_judge_host(c, hosts[i]);
        if (condition != CONDITION_CURRENT && condition != CONDITION_UNREPORTED)
            return hosts[i];
    }
    return NULL;
}

/* The first action of each sort, or NULL. */
struct open_actions {
    const struct plan_item *running, *stranded, *unknown, *permitted, *returned;
    size_t n_running;
};

static void note_action(const struct plan_item **first, const struct plan_item *item)
{
    if (*first == NULL)
        *first = item;
}

static struct open_actions sort_open_actions(const struct progress_context *c, const struct plan *p)
{
    struct open_actions open = {0};
    unsigned step = plan_step(p);
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        if (item->move->step != step || plan_action_ended(plan_item_state(item)))
            continue;
        if (find_absent_host(c, item) != NULL) {
            note_action(&open.stranded, item);
        } else if (plan_item_state(item) == ACTION(PERMITTED)) {
            note_action(&open.permitted, item);
        } else if (plan_item_state(item) == ACTION(UNKNOWN)) {
            note_action(&open.unknown, item);
        } else if (plan_item_live(item)) {
            note_action(&open.running, item);
            open.n_running++;
        } else if (plan_item_returned(item)) {
            note_action(&open.returned, item);
        }
    }
    return open;
}

static void describe_action(const struct plan *p, const struct plan_move *m, size_t n_others,
                            struct progress *ret)
{
    char others[64] = "";
    if (n_others > 0)
        snprintf(others, sizeof others, ", and %zu more %s running", n_others,
                 n_others == 1 ? "action is" : "actions are");
    if (m->type == PLAN_MIGRATE)
        progress_set_for_plan(ret, PROGRESS_RUNNING, p, "%s is migrating from %s to %s%s", m->vm,
                              m->from, m->to, others);
    else if (m->type == PLAN_PREPARE_COPY)
        progress_set_for_plan(ret, PROGRESS_RUNNING, p, "%s is receiving a copy of %s from %s",
                              m->to, m->vm, m->from);
    else if (plan_move_is_power(m))
        progress_set_for_plan(ret, PROGRESS_RUNNING, p, "%s is %s%s", m->to,
                              m->type == PLAN_WAKE ? "waking" : "entering standby", others);
    else
        progress_set_for_plan(ret, PROGRESS_RUNNING, p, "the %s of %s is running on %s%s",
                              plan_action_type_name(m->type), m->vm, m->to, others);
}

static void describe_unknown_outcome(const struct plan *p, const struct plan_move *m,
                                     struct progress *ret)
{
    progress_set_for_plan(ret, PROGRESS_UNCONFIRMED, p,
                          "the outcome of the action for %s is not known yet", m->vm);
    snprintf(ret->host, sizeof ret->host, "%s", m->from);
}

static void describe_stranded(const struct progress_context *c, const struct plan *p,
                              const struct plan_item *item, struct progress *ret)
{
    const char *host = find_absent_host(c, item);
    const char *subject = plan_move_is_power(item->move) ? "the standby" : item->move->vm;
    progress_set_for_plan(ret, PROGRESS_HOST_AWAY, p, "%s waits for %s, which %s", subject, host,
                          reports_describe(progress_judge_host(c, host)));
    snprintf(ret->host, sizeof ret->host, "%s", host);
}

/* Returns the host of a wake-up for which the driver has found no host to send the command. */
static const char *find_host_without_waker(const struct progress_context *c, const struct plan *p)
{
    const struct plan_runs *runs = driver_find_plan_runs(c->driver, p->body->id);
    for (size_t i = 0; runs != NULL && i < p->body->n_moves; i++) {
        const struct plan_move *m = &p->body->moves[i];
        const struct run *run = runs->of_action[i];
        if (m->type != PLAN_WAKE || run == NULL || run->blocked_since == 0)
            continue;
        if (!reports_are_recent(view_find(c->view, m->to), c->s))
            return m->to;
    }
    return NULL;
}

/* For a plan that nothing else delays. */
static void describe_next_action(const struct progress_context *c, const struct plan *p,
                                 const struct plan_item *returned, struct progress *ret)
{
    const char *sleeper = find_host_without_waker(c, p);
    if (sleeper != NULL) {
        progress_set_for_plan(ret, PROGRESS_HOST_AWAY, p, "no running host can wake %s", sleeper);
        snprintf(ret->host, sizeof ret->host, "%s", sleeper);
        ret->remedy = "switch HOST on yourself, or start a host that can wake it";
    } else if (returned != NULL) {
        progress_set_for_plan(ret, PROGRESS_RETRY, p, "the action for %s is tried again: %s",
                              returned->move->vm, or_empty(returned->report->message));
    } else {
        progress_set_for_plan(ret, PROGRESS_STARTING, p, "plan %s is starting its next action",
                              p->body->id);
    }
}

/* Returns PROGRESS_CODE_COUNT if nothing is in the way. */
static enum progress_code get_obstacle_code(const struct admission *obstacle)
{
    if (obstacle->verdict == ADMISSION_GO)
        return PROGRESS_CODE_COUNT;
    if (obstacle->verdict == ADMISSION_CANCEL)
        return PROGRESS_CANCELLING;
    enum progress_code code = progress_find_code(obstacle->code);
    return code != PROGRESS_CODE_COUNT ? code : PROGRESS_STARTING;
}

/* These may be mere effects of a host's absence. */
static bool yields_to_absence(enum progress_code code)
{
    return code == PROGRESS_CODE_COUNT || code == PROGRESS_CANCELLING ||
           code == PROGRESS_VALIDATION || code == PROGRESS_SOURCE;
}

static void describe_approved(const struct progress_context *c, const struct plan *p,
                              struct progress *ret)
{
    const struct open_actions open = sort_open_actions(c, p);
    if (open.running != NULL) {
        describe_action(p, open.running->move, open.n_running - 1, ret);
        return;
    }
    if (open.unknown != NULL) {
        describe_unknown_outcome(p, open.unknown->move, ret);
        return;
    }

    struct admission obstacle;
    driver_find_obstacle(c->driver, c->s, c->view, c->state, p, &obstacle);
    enum progress_code code = get_obstacle_code(&obstacle);
    if (open.stranded != NULL && yields_to_absence(code))
        describe_stranded(c, p, open.stranded, ret);
    else if (open.permitted != NULL &&
             (code == PROGRESS_CODE_COUNT || code == PROGRESS_CONCURRENCY))
        describe_action(p, open.permitted->move, 0, ret);
    else if (code != PROGRESS_CODE_COUNT)
        progress_set_for_plan(ret, code, p, "%s", obstacle.why.msg);
    else
        describe_next_action(c, p, open.returned, ret);
}

void progress_of_plan(const struct progress_context *c, const struct plan *p, struct progress *ret)
{
    if (plan_state_ended(p->state))
        describe_end(p, ret);
    else if (plan_state_waits(p->state))
        describe_approval(c, p, ret);
    else if (plan_step(p) == p->body->n_steps)
        progress_set_for_plan(ret, PROGRESS_RUNNING, p,
                              "the hosts are reporting the results of plan %s", p->body->id);
    else
        describe_approved(c, p, ret);
}

void progress_behind_plan(const struct progress_context *c, const char *work, const char *host,
                          const struct plan *p, struct progress *ret)
{
    struct progress of_plan;
    progress_of_plan(c, p, &of_plan);
    progress_set(ret, PROGRESS_CLAIMED, host, "the %s of %s waits for plan %s: %s", work, host,
                 p->body->id, of_plan.message);
    /* An approval is not passed on, because a client would approve the other user's plan. */
    if (of_plan.code == PROGRESS_PAUSED) {
        ret->code = PROGRESS_PAUSED;
        memcpy(ret->plan, of_plan.plan, sizeof ret->plan);
    }
}

/* ---- wake-ups ---- */

static bool has_open_wake_request(const struct state *state, const char *host)
{
    Skein__RequestRecord *const *requests;
    for (size_t i = state_requests(state, &requests); i-- > 0;) {
        const Skein__RequestRecord *r = requests[i];
        if (state_request_open(r) && text_is(r->to, host) &&
            text_is(r->vote->verdict, gate_verb_name(GATE_WAKE)))
            return true;
    }
    return false;
}

void progress_of_wake(const struct progress_context *c, const char *host, struct progress *ret)
{
    const struct plan *p = state_find_wake_plan(c->state, host);
    const Skein__HostPower *record = state_power(c->state, host);
    enum host_condition condition = progress_judge_host(c, host);
    const struct view_host *seen = view_find(c->view, host);
    bool is_awake = reports_is_awake(seen, c->s, REPORTS_ANY_TIME);
    /* An agent that resumes after a hang first repeats its last observation. */
    msec recently = c->s->now.mono - c->s->conf->stale_after;
    bool is_down = condition == CONDITION_ASLEEP || condition == CONDITION_OFF;

    /* A running plan accepts only a report that is newer than its command. */
    if (p != NULL && (!is_awake || !plan_state_waits(p->state)))
        progress_of_plan(c, p, ret);
    else if (has_open_wake_request(c->state, host))
        progress_set(ret, PROGRESS_PLANNING, host, "the wake-up of %s is being planned", host);
    else if (is_awake && !reports_is_awake(seen, c->s, recently))
        progress_set(ret, PROGRESS_UNCONFIRMED, host,
                     "%s has not confirmed yet that its hypervisor works", host);
    else if (is_awake)
        progress_set(ret, PROGRESS_DONE, host, "%s is awake", host);
    else if (is_down && record != NULL && record->wake_failure != NULL)
        progress_set(ret, PROGRESS_WAKE_FAILED, host, "%s did not wake: %s", host,
                     record->wake_failure);
    else if (is_down || !progress_check_host(c, host, ret))
        progress_set(ret, PROGRESS_NOT_ORDERED, host, "no plan wakes %s", host);
}
