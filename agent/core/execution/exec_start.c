/* exec_start.c - verifies the leader's request to start an action, and answers its queries. */
#include <stdio.h>

#include "agent/core/execution/exec_priv.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/concurrency.h"
#include "agent/core/plan/cache.h"
#include "planner/core/model/defects.h"
#include "proto/base/cause.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

/* The newest attempt that ended before it began, or NULL. */
static const struct forgotten *find_forgotten(const struct exec *e, const Skein__Permit *permit)
{
    for (unsigned i = 1; e->forgotten != NULL && i <= EXEC_FORGOTTEN; i++) {
        const struct forgotten *f = &e->forgotten[(e->next_forgotten - i) % EXEC_FORGOTTEN];
        if (strcmp(f->plan, permit->plan) == 0 && strcmp(f->action, permit->action) == 0)
            return f;
    }
    return NULL;
}

static void answer_pending(const struct exec *e, struct step *s, const char *from, uint64_t id,
                           const Skein__Permit *permit)
{
    Skein__ActionReport report = SKEIN__ACTION_REPORT__INIT;
    report.plan = permit->plan;
    report.action = permit->action;
    CODEC_SET(&report, state, SKEIN__ACTION_STATE__ACTION_PENDING);
    report.reporter = (char *)s->conf->host;
    const struct forgotten *f = find_forgotten(e, permit);
    if (f != NULL) {
        report.code = (char *)err_name(f->err.code);
        report.message = (char *)f->err.msg;
        report.cause = (char *)f->err.cause;
    }
    action_answer(s, from, id, &report);
}

/* The leader forwards the users' signed commands. A cancellation counts from any sender. */
static void look_for_cancel(struct exec *e, struct step *s, const struct action *a,
                            const Skein__StartAction *start)
{
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    struct err err;
    struct gate_verdict verdict = {0};
    if (action_is_terminal(a) || start->n_approvals == a->record->n_approvals)
        return;
    if (plan_cache_parse(s->plans, &start->body, s->now.mono, &body, &err) < 0)
        return;
    gate_check_parsed(s->conf->trust, s->conf->cluster_uuid, body, start->approvals,
                      start->n_approvals, NULL, s->now.wall, &verdict, &err);
    if (strcmp(body->digest, a->record->permit->digest) == 0 &&
        (verdict.cancelled || verdict.rejected))
        exec_cancel_plan(e, s, a->record->plan, "a user cancelled the plan");
}

/* The last attempt left the VM where it was, and another permit was committed since. */
static bool is_further_attempt(const struct action *a, const Skein__Permit *permit)
{
    const Skein__Permit *known = a->record->permit;
    return a->state == EXEC_UNDONE && permit->id != NULL && strcmp(permit->id, known->id) != 0 &&
           (permit->attempt > known->attempt || permit->issued_at_ms > known->issued_at_ms);
}

static bool answer_known(struct exec *e, struct step *s, const char *from, uint64_t id,
                         const Skein__StartAction *start)
{
    struct action *a = exec_find_action(e, start->permit->plan, start->permit->action);
    if (a == NULL || is_further_attempt(a, start->permit))
        return false;
    struct err err;
    if (start->permit->digest != NULL &&
        strcmp(start->permit->digest, a->record->permit->digest) != 0) {
        err_set(&err, ERR_CONFLICT, "this host already has another plan with the ID %s",
                a->record->plan);
        effect_reply(s, from, id, NULL, &err);
        return true;
    }
    look_for_cancel(e, s, a, start);
    if (a->type == PLAN_WAKE && text_is(from, e->leader))
        power_note_leader_query(a, s, start);
    if (a->type == PLAN_SHUTDOWN && text_is(from, e->leader))
        vm_note_leader_query(a, start);
    if (a->state == EXEC_CONFIRM) { /* the newest question gets the answer */
        replace_copy(&a->asker, from);
        a->asked = id;
    } else {
        Skein__ActionReport report = action_report(a, s);
        action_answer(s, from, id, &report);
    }
    return true;
}

/* Does this host have the VM of the requested action? The request has not been verified yet. */
static enum tri find_requested_vm(const struct exec *e, const struct step *s,
                                  const Skein__StartAction *start, const Skein__VmDetail **ret_vm)
{
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    struct err ignored;
    if (plan_cache_parse(s->plans, &start->body, s->now.mono, &body, &ignored) < 0)
        return TRI_UNKNOWN;
    const struct plan_move *move = plan_body_move(body, start->permit->action);
    if (move == NULL || plan_move_is_power(move))
        return TRI_NO;
    const struct view_host *own = view_find(e->view, s->conf->host);
    enum tri has_vm = reports_find_vm(own, s, move->uuid, REPORTS_ANY_TIME, ret_vm);
    if (has_vm != TRI_NO)
        return has_vm;
    /* The VM may have arrived since a list that is older than the permit. */
    msec permitted = reports_since_wall(s, sat_signed(start->permit->issued_at_ms));
    return reports_has_listed_vms(own, permitted) ? TRI_NO : TRI_UNKNOWN;
}

/* A VM's hold, tags, manager and QEMU version can each forbid an action, so none may be unknown. */
static int check_vm(const struct step *s, const struct plan_move *move, enum tri has_vm,
                    const Skein__VmDetail *vm, struct err *err)
{
    bool brings_definition = move->definition != NULL || move->definition_digest != NULL;
    if (has_vm == TRI_UNKNOWN && !brings_definition)
        return err_set(err, ERR_UNAVAILABLE, "%s has not read the state of %s yet", s->conf->host,
                       move->vm);
    if (has_vm == TRI_YES && vm->manager != NULL && move->type != PLAN_MIGRATE)
        return err_set(err, ERR_DENIED,
                       "MANAGED: VM \"%s\" is managed by %s, so Skein does not %s it", move->vm,
                       vm->manager, move->type == PLAN_START ? "start" : "stop");
    return 0;
}

static int check_start(const struct exec *e, const struct step *s, const Skein__Permit *permit,
                       const struct plan_move *move, struct err *err)
{
    unsigned outflow = 0;
    if (strcmp(permit->source, s->conf->host) != 0)
        return err_set(err, ERR_DENIED, "permit %s is for %s", permit->id, permit->source);
    if (exec_is_closed(e))
        return err_set(err, ERR_UNAVAILABLE, "%s is entering standby", s->conf->host);
    if (plan_move_is_power(move))
        return power_check(e, s, move, err);
    for (size_t i = 0; i < e->n; i++) {
        const struct action *a = e->actions[i];
        bool busy = !action_is_terminal(a) && a->way != &power_way;
        bool open = a->state == EXEC_NEEDS_OPERATOR;
        if (move->definition_digest != NULL && (a->type != PLAN_START || open))
            continue; /* a migration that a host's failure has left open delays no restart */
        bool is_closed_migration = a->type == PLAN_MIGRATE && open && a->is_closed_by_leader;
        if (move->type == PLAN_START && is_closed_migration)
            continue; /* such a migration ends here once its VM runs again */
        if (a->type == PLAN_PREPARE_COPY && move->type != PLAN_PREPARE_COPY)
            continue; /* it gives way */
        if ((busy || open) && strcmp(a->record->uuid, move->uuid) == 0)
            return err_set(err, ERR_CONFLICT, "%s is already part of action %s/%s, which %s",
                           move->vm, a->record->plan, a->record->action,
                           busy ? "has not ended" : "needs an operator");
        /* A migration whose job has ended sends no data while it waits for the destination. */
        outflow += busy && a->type == PLAN_MIGRATE && !a->record->job_over;
    }
    unsigned by_hand = exec_moved_by_hand(e, s);
    unsigned limit = concurrency_effective_limit(s->conf, s->conf->limit_outflow, &move->how);
    if (move->type == PLAN_MIGRATE && outflow + by_hand >= limit)
        return err_set(err, ERR_LIMIT, "%u VMs are leaving this host%s, and the limit is %u",
                       outflow + by_hand, by_hand > 0 ? " (including manual migrations)" : "",
                       limit);
    return 0;
}

static Skein__JournalRecord *record_new(const struct plan_body *body, const struct plan_move *move,
                                        const Skein__StartAction *start)
{
    Skein__JournalRecord r = SKEIN__JOURNAL_RECORD__INIT;
    CODEC_SET(&r, state, SKEIN__JOURNAL_STATE__JOURNAL_NONE);
    r.plan = (char *)body->id;
    r.action = move->id;
    r.uuid = move->uuid;
    r.vm = move->vm;
    r.from = move->from;
    r.to = move->to;
    CODEC_SET(&r, body, start->body);
    r.n_approvals = start->n_approvals;
    r.approvals = start->approvals;
    r.permit = start->permit;
    return (Skein__JournalRecord *)codec_copy(&r.base);
}

/* Those under the same order that were accepted and have not begun count too. */
static int check_budget(const struct exec *e, const struct gate_verdict *verdict,
                        const struct plan_body *body, const struct plan_move *move,
                        const struct moment *now, struct err *err)
{
    struct budget_order order = budget_order_of(verdict);
    unsigned pending = 0;
    for (size_t i = 0; i < e->n; i++) {
        const struct action *a = e->actions[i];
        pending += order.order[0] != '\0' && strcmp(a->order.order, order.order) == 0 &&
                   !action_has_started(a) && !action_is_terminal(a);
    }
    return budget_check(e->budget, &order, pending, body->id, move->id, now, err);
}

/* A move's deadline counts from its first attempt: until when the one before had time. */
static msec deadline_before(const struct exec *e, const Skein__Permit *permit)
{
    const struct action *a = exec_find_action(e, permit->plan, permit->action);
    const struct forgotten *f = find_forgotten(e, permit);
    if (a != NULL)
        return a->record->has_deadline_mono_ms ? (msec)a->record->deadline_mono_ms : 0;
    return f != NULL ? f->deadline_mono : 0;
}

static bool qemu_has_defect(enum defect_id id, const struct view *view, const char *host,
                            const Skein__VmDetail *vm)
{
    const struct view_host *own = view_find(view, host);
    if (own == NULL || own->capability == NULL)
        return false;
    const struct defect_host running =
        defect_host_running(DEFECT_REPORTED_HOST(own->capability), vm != NULL ? vm->qemu : NULL);
    return defect_affects(id, &running);
}

/* The leader can close an action on facts that this host lacks, such as a restart of the VM on a
 * third host. The answer to a repeated report shows whether it has. */
static void ask_about_open_actions(struct exec *e, struct step *s, const char *uuid)
{
    for (size_t i = 0; i < e->n && e->leader[0] != '\0'; i++) {
        struct action *a = e->actions[i];
        if (a->type != PLAN_MIGRATE || !text_is(a->record->uuid, uuid))
            continue;
        if (a->state == EXEC_SETTLE)
            settle_stop_waiting_for_destination(a, s);
        else if (a->state == EXEC_NEEDS_OPERATOR && !a->is_closed_by_leader)
            exec_send_report(e, a, s, action_report(a, s));
    }
}

void exec_start(struct exec *e, struct step *s, const char *from, uint64_t id,
                const Skein__StartAction *start, bool query_only)
{
    struct err err = {0};
    const Skein__Permit *permit = start->permit;
    if (permit == NULL || permit->plan == NULL || permit->action == NULL) {
        err_set(&err, ERR_INVALID, "cannot start the action: the permit is incomplete");
        effect_reply(s, from, id, NULL, &err);
        return;
    }
    if (answer_known(e, s, from, id, start))
        return;
    if (query_only) {
        answer_pending(e, s, from, id, permit);
        return;
    }
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    const struct plan_move *move = NULL;
    struct gate_verdict verdict;
    Skein__VmDefinition *definition = NULL;
    const Skein__VmDetail *vm = NULL;
    enum tri has_vm = find_requested_vm(e, s, start, &vm);
    if (verify_action(s, &start->body, start->approvals, start->n_approvals, permit,
                      &(struct verify_facts){.vm = vm, .orders = state_admin(e->state)}, &verdict,
                      &body, &move, &err) < 0 ||
        check_budget(e, &verdict, body, move, &s->now, &err) < 0 ||
        verify_orders(s, e->state, body, move, permit, &err) < 0 ||
        check_start(e, s, permit, move, &err) < 0 || check_vm(s, move, has_vm, vm, &err) < 0 ||
        restart_verify(e, s, body, move, start, &definition, &err) < 0) {
        verify_refused(&e->refusals, s, "start.refused", from, permit, &err);
        effect_reply(s, from, id, NULL, &err);
        if (err.code == ERR_CONFLICT && move != NULL)
            ask_about_open_actions(e, s, move->uuid);
        return;
    }
    struct action *a = exec_find_action(e, permit->plan, permit->action);
    msec deadline = deadline_before(e, permit);
    bool lacks_zstd = a != NULL && strstr(or_empty(a->record->message), "zstd") != NULL;
    bool synchronous_writes = a != NULL && time_limit_asks_for_synchronous_writes(a);
    bool reached_record_budget =
        a != NULL && (a->record->parallel > 0 || text_is(a->record->cause, CAUSE_TLS_KEY_UPDATE));
    if (a != NULL) /* what became of the earlier attempt is told and audited */
        action_remove(e, s, a);
    a = exec_add_action(e, record_new(body, move, start));
    a->is_plan_stored = stored_plans_keep(&e->plans, s, a->record);
    a->destination_has_plan = verify_can_omit_body(e->view, move->to, &start->body);
    a->record->has_deadline_mono_ms = deadline > 0;
    a->record->deadline_mono_ms = (uint64_t)deadline;
    a->order = budget_order_of(&verdict);
    exec_take_parameters(e, a, body, move);
    if (lacks_zstd) /* not every host reports whether its QEMU was built with zstd */
        a->move.how.zstd_level = 0;
    a->move.synchronous_writes = synchronous_writes;
    a->forbids_synchronous_writes =
        qemu_has_defect(QEMU_SYNCHRONOUS_MIRROR_CRASHES, e->view, s->conf->host, vm);
    a->move.loses_writes = qemu_has_defect(QEMU_MIRROR_LOSES_WRITES, e->view, s->conf->host, vm);
    a->reached_record_budget = reached_record_budget;
    a->move.privileged = verdict.has_threshold;
    if (definition != NULL)
        restart_take(a, definition, start);
    skein__vm_definition__free_unpacked(definition, NULL);
    if (start->target != NULL && start->target->wake_mac != NULL)
        snprintf(a->mac, sizeof a->mac, "%s", start->target->wake_mac);
    a->asker = xstrdup(from);
    a->asked = id;
    a->start_by_mono = verify_get_start_deadline(s, body, move, permit);
    move_confirm(e, a, s);
}
