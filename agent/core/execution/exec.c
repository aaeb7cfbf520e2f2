/* exec.c - the actions of this host: which there are, and what drives them. */
#include "agent/core/execution/exec.h"

#include <stdio.h>

#include "agent/core/execution/exec_priv.h"
#include "agent/core/execution/guest_check.h"
#include "agent/core/execution/move_running.h"
#include "agent/core/execution/prepare.h"
#include "agent/core/execution/proof.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/plan/cache.h"
#include "agent/core/state/desired.h"
#include "planner/core/model/rekey.h"
#include "proto/base/cause.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

#define REPORT_FIRST 1000
#define REPORT_SLOWEST 30000

/* ---- the collection ---- */

struct exec *exec_new(const struct view *view, const struct state *state)
{
    struct exec *e = xcalloc(1, sizeof *e);
    e->view = view;
    e->state = state;
    e->holder = "";
    e->budget = budget_new("source");
    return e;
}

void exec_free(struct exec *e)
{
    if (e == NULL)
        return;
    for (size_t i = 0; i < e->n; i++)
        action_free(e->actions[i]);
    budget_free(e->budget);
    stored_plans_done(&e->plans);
    free(e->actions);
    free(e->forgotten);
    free(e);
}

static int compare(const struct action *a, const char *plan, const char *action)
{
    int order = strcmp(a->record->plan, plan);
    return order != 0 ? order : strcmp(a->record->action, action);
}

struct action *exec_find_action(const struct exec *e, const char *plan, const char *action)
{
    for (size_t i = 0; i < e->n; i++)
        if (compare(e->actions[i], plan, action) == 0)
            return e->actions[i];
    return NULL;
}

struct action *exec_add_action(struct exec *e, Skein__JournalRecord *record)
{
    size_t at = 0;
    while (at < e->n && compare(e->actions[at], record->plan, record->action) < 0)
        at++;
    struct action *a = *ARRAY_INSERT(e->actions, e->n, e->cap, at, xcalloc(1, sizeof *a));
    e->newest = at;
    a->record = record;
    snprintf(a->move.uuid, sizeof a->move.uuid, "%s", record->uuid);
    snprintf(a->move.vm, sizeof a->move.vm, "%s", record->vm);
    snprintf(a->move.to, sizeof a->move.to, "%s", record->to);
    a->move.persistent = record->persistent;
    a->move.unlocked = record->unlocked;
    a->move.handover = record->handover;
    return a;
}

void exec_take_parameters(const struct exec *e, struct action *a, const struct plan_body *body,
                          const struct plan_move *m)
{
    a->type = m->type;
    a->way = m->type == PLAN_MIGRATE        ? NULL
             : plan_move_is_power(m)        ? &power_way
             : m->type == PLAN_COPY_STORAGE ? &disk_way
             : m->type == PLAN_PREPARE_COPY ? &prepare_way
             : m->type == PLAN_START        ? &start_way
                                            : &vm_way;
    a->move.how = m->how;
    if (a->record->parallel > 0)
        rekey_use_connections(&a->move.how, a->record->parallel);
    a->move.map = m->map != NULL ? *m->map : (struct site_map){0};
    a->move.bandwidth_mib_s = m->how.bandwidth_mib_s;
    a->estimate_ms = m->slow_estimate_ms;
    a->move.autostart = m->autostart;
    /* Autostart is suspended for as long as Skein keeps the VM off. */
    if (m->type == PLAN_SHUTDOWN)
        a->move.autostart = state_describe_stop(e->state, body, m).target == DESIRED(OFF_UNTIL);
    a->files = copy_or_null(m->files);
    a->ejects = m->ejects;
    a->move.restarts = m->definition_digest != NULL;
    a->restart.in_place = plan_move_restarts_in_place(m);
    a->restart.down_since = m->down_since;
    a->definition = m->definition != NULL ? xstrdup(m->definition) : NULL;
}

static enum exec_state state_to_load(Skein__JournalState state)
{
    switch (state) {
    case SKEIN__JOURNAL_STATE__JOURNAL_NONE:
    case SKEIN__JOURNAL_STATE__JOURNAL_RECEIVED:
    case SKEIN__JOURNAL_STATE__JOURNAL_RESERVED:
        return EXEC_LOOK; /* nothing was told to the hypervisor: the first tick forgets it */
    case SKEIN__JOURNAL_STATE__JOURNAL_STARTED:
    case SKEIN__JOURNAL_STATE__JOURNAL_FINISHED:
        return EXEC_SETTLE;
    case SKEIN__JOURNAL_STATE__JOURNAL_DONE:
        return EXEC_DONE;
    case SKEIN__JOURNAL_STATE__JOURNAL_UNDONE:
        return EXEC_UNDONE;
    case SKEIN__JOURNAL_STATE__JOURNAL_NEEDS_OPERATOR:
    case _SKEIN__JOURNAL_STATE_IS_INT_SIZE:
        break;
    }
    return EXEC_NEEDS_OPERATOR; /* a newer version's state is nothing to act on */
}

void exec_load(struct exec *e, const Skein__JournalRecord *record)
{
    budget_load(e->budget, record);
    stored_plans_load(&e->plans, record);
    bool usable = !record->acts_as_destination && record->plan != NULL && record->action != NULL &&
                  record->uuid != NULL && record->vm != NULL && record->from != NULL &&
                  record->to != NULL && record->permit != NULL && record->permit->digest != NULL &&
                  exec_find_action(e, record->plan, record->action) == NULL;
    if (!usable)
        return;
    struct action *a = exec_add_action(e, (Skein__JournalRecord *)codec_copy(&record->base));
    a->loaded = a->journaled = true;
    a->state = state_to_load(record->state);
    a->finished = record->state == SKEIN__JOURNAL_STATE__JOURNAL_FINISHED;
    struct plan_body *body;
    if (record->has_body &&
        plan_body_parse(record->body.data, record->body.len, &body, NULL) >= 0) {
        const struct plan_move *move = plan_body_move(body, record->action);
        if (move != NULL)
            exec_take_parameters(e, a, body, move);
        plan_body_free(body);
    }
}

void exec_role(struct exec *e, const char *leader, uint64_t term)
{
    e->term = term;
    if (strcmp(e->leader, leader) == 0)
        return;
    snprintf(e->leader, sizeof e->leader, "%s", leader);
    for (size_t i = 0; i < e->n; i++) {
        struct action *a = e->actions[i];
        if (action_is_terminal(a)) {
            a->tries = 0;
            a->request = 0;
            a->retry_mono = 0;
        }
    }
}

void exec_holder(struct exec *e, const char *holder)
{
    e->holder = holder;
}

void exec_reporter(struct exec *e, struct reporter *reporter)
{
    e->reporter = reporter;
}

/* Every action of the plan stops as soon as that is safe. exec_tick finds cancelled plans in
 * this host's own state; a host that does not vote learns of them from the signed cancel that the
 * planner's next start or query carries. */
void exec_cancel_plan(struct exec *e, struct step *s, const char *plan, const char *reason)
{
    for (size_t i = 0; i < e->n; i++) {
        struct action *a = e->actions[i];
        if (strcmp(a->record->plan, plan) != 0 || action_is_terminal(a) || a->cancelled)
            continue;
        a->cancelled = true;
        if (a->outcome.code == ERR_OK || !action_has_started(a))
            err_set(&a->outcome, ERR_CANCELLED, "%s", reason);
        effect_trace(s, "exec %s/%s: %s: cancelled: %s", plan, a->record->action,
                     exec_state_name(a->state), reason);
    }
}

/* ---- events ---- */

void exec_send_report(const struct exec *e, struct action *a, struct step *s, Skein__ActionReport r)
{
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_REPORT;
    request.report = &r;
    if (strcmp(a->request_to, e->leader) != 0)
        a->request = 0;
    snprintf(a->request_to, sizeof a->request_to, "%s", e->leader);
    verify_ask(s, OWNER_EXEC, e->leader, &request, &a->request);
}

/* Until the planner has committed it. */
static void report_tick(const struct exec *e, struct action *a, struct step *s)
{
    if (a->record->reported || e->leader[0] == '\0' || s->now.mono < a->retry_mono)
        return;
    exec_send_report(e, a, s, action_report(a, s));
    a->retry_mono = s->now.mono + MIN(REPORT_SLOWEST, REPORT_FIRST << MIN(a->tries, 5u));
    a->tries++;
}

/* Advances a migration right after a job result, so the link is not idle until the next tick. */
static void hurry(const struct exec *e, struct action *a, struct step *s)
{
    if (a->type != PLAN_MIGRATE || a->loaded)
        return;
    if (a->state == EXEC_SETTLE && a->round && a->here.done && a->there.done)
        settle_tick(a, s);
    if (action_is_terminal(a))
        report_tick(e, a, s);
}

void exec_hv(struct exec *e, struct step *s, const struct hv_result *result)
{
    for (size_t i = 0; i < e->n; i++) {
        struct action *a = e->actions[i];
        restart_keep_vm_defined_if_started(e, a, s, result);
        bool known = a->way != NULL ? a->way->hv(e, a, s, result)
                                    : settle_hv(a, s, result) || transfer_hv(a, s, result) ||
                                          proof_hv(a, s, result) || guest_check_hv(a, s, result) ||
                                          move_hv(e, a, s, result);
        if (known && i < e->n && e->actions[i] == a) /* handling the result may free the action */
            hurry(e, a, s);
        if (known)
            return;
    }
}

static bool report_reply(struct action *a, struct step *s, const char *from,
                         const Skein__Reply *reply)
{
    if (!action_is_terminal(a) || a->request == 0 || a->request != reply->id ||
        strcmp(from, a->request_to) != 0)
        return false;
    if (reply->kind_case == SKEIN__REPLY__KIND_REPORT) {
        /* A paused copy on the destination is this host's to remove, unless facts rule it out. */
        a->is_closed_by_leader = plan_action_ended(reply->report->state) || !a->move.handover;
    }
    if (!is_nonempty(reply->code) && !a->record->reported) {
        a->record->has_reported = a->record->reported = 1;
        action_journal(a, s, a->record->state);
    }
    a->request = 0;
    return true;
}

void exec_reply(struct exec *e, struct step *s, const char *from, const Skein__Reply *reply)
{
    for (size_t i = 0; i < e->n; i++) {
        struct action *a = e->actions[i];
        if (a->confirm != NULL && confirm_reply(a->confirm, s, from, reply)) {
            move_tick(e, a, s);
            return;
        }
        if (settle_reply(a, from, reply)) {
            hurry(e, a, s);
            return;
        }
        if (report_reply(a, s, from, reply) || proof_reply(a, s, from, reply) ||
            power_reply(e, a, s, from, reply) || carry_reply(e, a, s, from, reply) ||
            start_reply(e, a, s, from, reply) || prepare_reply(e, a, s, from, reply))
            return;
        if (a->state == EXEC_RESERVE && a->request != 0 && a->request == reply->id &&
            strcmp(from, a->record->to) == 0) {
            move_reserved(e, a, s, reply);
            return;
        }
    }
}

/* True: it was forgotten. */
static bool end_tick(struct exec *e, struct action *a, struct step *s)
{
    report_tick(e, a, s);
    bool is_probed = guest_check_watch(a, s);
    void (*watch)(struct action *, struct step *) = a->way != NULL ? a->way->watch : settle_watch;
    bool open = a->state == EXEC_NEEDS_OPERATOR && watch != NULL;
    if (open)
        watch(a, s);
    bool old = sat_sub(s->now.wall, (msec)a->record->ended_at_ms) > EXEC_KEEP;
    if (open || is_probed || !a->record->reported || !old)
        return false;
    action_remove(e, s, a);
    return true;
}

/* An action of an earlier life begins here. */
static bool load_tick(struct exec *e, struct action *a, struct step *s)
{
    a->loaded = false;
    a->since_mono = s->now.mono;
    if (action_is_terminal(a))
        return false;
    if (!action_has_started(a)) {
        /* The permit may start it again, and be given the same reservation: a release that is slow
         * on its way would then take it from under the move. It expires by itself. */
        free(TAKE_PTR(a->record->reservation));
        struct err err;
        err_set(&err, ERR_UNAVAILABLE, "the agent was restarted before the action began");
        action_forget(e, s, a, &err);
        return true;
    }
    if (a->way != NULL) {
        a->way->adopt(a, s);
        return false;
    }
    time_limit_start(a, s);
    settle_begin(a, s, "the agent was restarted");
    return false;
}

static void find_cancelled(struct exec *e, struct step *s)
{
    for (size_t i = 0; i < e->n; i++) {
        const struct action *a = e->actions[i];
        if (action_is_terminal(a) || a->cancelled || e->state == NULL)
            continue;
        const struct plan *plan = state_plan(e->state, a->record->plan);
        if (plan != NULL && (plan->state == SKEIN__PLAN_STATE__PLAN_CANCELLING ||
                             plan->state == SKEIN__PLAN_STATE__PLAN_CANCELLED))
            exec_cancel_plan(e, s, a->record->plan, "the plan was cancelled");
    }
}

void exec_cancel_migrations(struct exec *e, struct step *s, const char *reason)
{
    for (size_t i = 0; i < e->n; i++) {
        const struct action *a = e->actions[i];
        if (action_is_terminal(a) || a->cancelled || !action_has_started(a))
            continue;
        if (a->type == PLAN_MIGRATE || a->type == PLAN_COPY_STORAGE || a->type == PLAN_PREPARE_COPY)
            exec_cancel_plan(e, s, a->record->plan, reason);
    }
}

void exec_leave(struct exec *e, struct step *s)
{
    for (size_t i = 0; i < e->n; i++) {
        struct action *a = e->actions[i];
        bool is_running = a->state == EXEC_RUNNING || a->state == EXEC_ADOPTED;
        if (is_running && a->way == NULL)
            move_abort_unless_safe_alone(e, a, s);
    }
}

void exec_tick(struct exec *e, struct step *s)
{
    find_cancelled(e, s);
    for (size_t i = 0; i < e->n; i++)
        stored_plans_keep(&e->plans, s, e->actions[i]->record);
    stored_plans_expire(&e->plans, s);
    for (size_t i = e->n; i-- > 0;) {
        if (action_is_terminal(e->actions[i]))
            restart_end_claim(e, e->actions[i]);
        else if (e->actions[i]->restart.claiming)
            start_continue(e, e->actions[i], s);
    }
    for (size_t i = 0; i < e->n;) {
        struct action *a = e->actions[i];
        bool freed = a->loaded && load_tick(e, a, s);
        if (!freed && (action_has_started(a) || carry_is_pending(a, s)))
            carry_ask(e, a, s);
        if (!freed && action_is_terminal(a))
            freed = end_tick(e, a, s);
        else if (!freed && a->way != NULL && a->state != EXEC_CONFIRM && a->state != EXEC_LOOK)
            a->way->tick(e, a, s);
        else if (!freed && a->state == EXEC_SETTLE)
            settle_tick(a, s);
        else if (!freed)
            freed = move_tick(e, a, s);
        i += !freed;
    }
}

/* ---- looking from outside ---- */

/* Does an action here explain that this VM was seen leaving then? */
static bool is_moved_here(const struct exec *e, const char *uuid, msec seen)
{
    for (size_t i = 0; i < e->n; i++) {
        const struct action *a = e->actions[i];
        if (a->type == PLAN_PREPARE_COPY)
            continue;
        if ((!action_is_terminal(a) || a->since_mono >= seen) && strcmp(a->record->uuid, uuid) == 0)
            return true;
    }
    return false;
}

unsigned exec_moved_by_hand(const struct exec *e, const struct step *s)
{
    const struct view_host *own = view_find(e->view, s->conf->host);
    msec listed = s->now.mono - view_time_since(own, VIEW_LISTED_VMS, s->now);
    unsigned n = 0;
    for (size_t i = 0; own != NULL && i < own->n_vms; i++)
        n += own->vms[i]->leaving && own->vms[i]->uuid != NULL &&
             !is_moved_here(e, own->vms[i]->uuid, listed);
    return n;
}

Skein__JournalState exec_journal(const struct exec *e, const char *plan, const char *action)
{
    const struct action *a = exec_find_action(e, plan, action);
    return a != NULL ? a->record->state : SKEIN__JOURNAL_STATE__JOURNAL_NONE;
}

bool exec_is_closed(const struct exec *e)
{
    for (size_t i = 0; i < e->n; i++)
        if (e->actions[i]->type == PLAN_STANDBY && !action_is_terminal(e->actions[i]))
            return true;
    return false;
}

bool exec_is_sleeping(const struct exec *e)
{
    for (size_t i = 0; i < e->n; i++)
        if (power_is_sleeping(e->actions[i]))
            return true;
    return false;
}

bool exec_is_away(const struct exec *e)
{
    for (size_t i = 0; i < e->n; i++)
        if (e->actions[i]->away)
            return true;
    return false;
}

void exec_arrivals(struct exec *e, size_t n)
{
    e->arrivals = n;
}

/* This runs for every event, and a large drain leaves many finished actions. */
bool exec_waits(const struct exec *e)
{
    for (size_t i = 0; i < e->n; i++) {
        const struct action *a = e->actions[(e->newest + i) % e->n];
        bool open = a->state == EXEC_NEEDS_OPERATOR;
        if (a->loaded || open || a->restart.claim != 0 || !action_is_terminal(a) ||
            !a->record->reported)
            return true;
    }
    return false;
}

size_t exec_count_in_progress(const struct exec *e, const struct step *s)
{
    size_t n = 0;
    for (size_t i = 0; i < e->n; i++)
        n += action_is_in_progress(e->actions[i], s);
    return n;
}

size_t exec_active(const struct exec *e)
{
    size_t n = 0;
    for (size_t i = 0; i < e->n; i++)
        n += !action_is_terminal(e->actions[i]) && e->actions[i]->type != PLAN_PREPARE_COPY;
    return n;
}
