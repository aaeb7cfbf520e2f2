#include "agent/core/execution/prepare.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/orders/admin.h"
#include "agent/core/state/state.h"
#include "agent/core/storage/difference.h"
#include "proto/codec.h"

#define RENEWAL_MS 10000 /* well below the time after which the destination stops receiving */
#define YIELDING_MIB_S 1 /* while a migration needs this host's link */

/* ---- before the copy ---- */

static void begin(struct exec *e, struct action *a, struct step *s)
{
    if (a->cancelled || a->confirm != NULL || !action_may_begin(e, a, s))
        return;
    a->move.timeout_ms = (uint32_t)MIN(s->conf->action_timeout, (msec)UINT32_MAX);
    action_set_running(e, a, s, "the destination receives the copy");
    time_limit_extend(a, s);
    a->migrate = action_job(a, s, HV_MIGRATE);
    a->migrating = true;
}

static void looked(struct exec *e, struct action *a, struct step *s, const struct hv_seen *seen)
{
    const Skein__VmDetail *vm;
    struct err err;
    if (!seen->present) {
        err_set(&err, ERR_CANCELLED, "%s is no longer on %s", a->record->vm, a->record->from);
        action_undone(a, s, &err);
        return;
    }
    /* The next look may find it examined. */
    if (reports_recall_vm(view_find(e->view, s->conf->host), a->record->uuid, &vm) != TRI_YES ||
        vm->pending)
        return;
    if (difference_check_preparation(vm, &err) < 0) {
        action_undone(a, s, &err);
        return;
    }
    if (move_ask_hooks(e, a, s))
        return;
    Skein__VmDetail described = *vm;
    if (a->record->reservation == NULL)
        move_request_dest_reservation(a, s, &described, s->conf->source_addresses);
    else
        begin(e, a, s);
}

bool prepare_reply(struct exec *e, struct action *a, struct step *s, const char *from,
                   const Skein__Reply *reply)
{
    if (a->way != &prepare_way || a->state != EXEC_LOOK)
        return false;
    if (a->request == 0 || a->request != reply->id || strcmp(from, a->record->to) != 0)
        return false;
    if (move_keep_reservation(a, s, reply)) {
        view_set_way(&a->move, reply->reserved->migration_address,
                     reply->reserved->migration_ports);
        begin(e, a, s);
    }
    return true;
}

/* ---- stopping ---- */

static void stop(struct action *a, struct step *s, const struct err *why)
{
    if (a->outcome.code == ERR_OK || !action_has_started(a))
        a->outcome = *why;
    a->cancelled = true;
    if (!action_has_started(a))
        return;
    if (a->deadline_mono == 0)
        a->deadline_mono = s->now.mono + EXEC_ABORT_GRACE;
    move_abort(a, s);
}

bool prepare_make_way(const struct exec *e, const struct action *a, struct step *s)
{
    for (size_t i = 0; a->way != &prepare_way && i < e->n; i++) {
        struct action *other = e->actions[i];
        if (other->way != &prepare_way || action_is_terminal(other) ||
            strcmp(other->record->uuid, a->record->uuid) != 0)
            continue;
        struct err why;
        err_set(&why, ERR_CANCELLED, "it gave way to plan %s; %s keeps what has arrived",
                a->record->plan, other->record->to);
        stop(other, s, &why);
        return true;
    }
    return false;
}

static void end(struct action *a, struct step *s, bool is_complete)
{
    if (a->state == EXEC_RUNNING)
        action_goto(a, s, EXEC_SETTLE, "the copy has ended");
    if (is_complete)
        action_done(a, s, "");
    else
        action_undone(a, s, &a->outcome);
}

/* skein-hostd may still be sending. The next attempt continues with what has arrived. */
static void prepare_adopt(struct action *a, struct step *s)
{
    struct err why;
    err_set(&why, ERR_UNAVAILABLE, "the copy was interrupted by a restart of the agent");
    stop(a, s, &why);
}

/* ---- while it runs ---- */

static uint32_t choose_bandwidth(const struct exec *e, const struct action *a, const struct step *s)
{
    bool is_link_needed = e->arrivals > 0 || exec_moved_by_hand(e, s) > 0;
    for (size_t i = 0; i < e->n; i++)
        if (e->actions[i]->type == PLAN_MIGRATE && !action_is_terminal(e->actions[i]))
            is_link_needed = true;
    if (is_link_needed)
        return YIELDING_MIB_S;
    if (s->conf->limit_mib_s > 0)
        return MIN(s->conf->limit_mib_s, a->move.how.bandwidth_mib_s);
    return a->move.how.bandwidth_mib_s;
}

/* Returns 0 if the copy may go on. */
static int check_wanted(const struct exec *e, const struct action *a, const struct step *s,
                        struct err *err)
{
    const Skein__Freeze *freeze = admin_freeze(state_admin(e->state), s->now.wall);
    if (a->cancelled)
        return err_set(err, ERR_CANCELLED, "the plan was cancelled");
    if (freeze != NULL)
        return err_set(err, ERR_CANCELLED, "frozen by %s", freeze->vote->person);
    if (s->now.mono >= a->run_until_mono)
        return err_set_cause(err, ERR_TIMEOUT, CAUSE_COPY_STALLED,
                             "the copy is making no progress");
    return 0;
}

static void prepare_tick(struct exec *e, struct action *a, struct step *s)
{
    struct err why;
    if (check_wanted(e, a, s, &why) < 0) {
        stop(a, s, &why);
        if (s->now.mono >= a->deadline_mono)
            end(a, s, false);
        return;
    }
    uint32_t mib_s = choose_bandwidth(e, a, s);
    /* Only a job that reports progress has begun, and can take a new limit. */
    if (a->progress.is_comparing && mib_s != a->move.bandwidth_mib_s) {
        a->move.bandwidth_mib_s = mib_s;
        action_job(a, s, HV_TUNE);
    }
    if (s->now.mono >= a->transfer.renewal_mono) {
        a->transfer.renewal_mono = s->now.mono + RENEWAL_MS;
        settle_ask_there(a, s);
    }
    move_poll_progress(a, s);
}

static void note_progress(const struct exec *e, struct action *a, struct step *s,
                          const struct hv_progress *progress)
{
    if (!progress->is_comparing) /* it would describe another job on the VM */
        return;
    if (progress->checked_bytes > a->progress.checked_bytes)
        time_limit_extend(a, s);
    a->progress = *progress;
    action_progress(e, a, s, "preparing a copy");
}

static void note_result(struct action *a, struct step *s, const struct hv_result *result)
{
    if (result->err.code == ERR_OK) {
        CODEC_SET(a->record, transferred_mib, result->stats.transferred_mib);
        if (result->stats.saved_mib > 0)
            CODEC_SET(a->record, saved_mib, result->stats.saved_mib);
    } else if (a->outcome.code == ERR_OK) {
        a->outcome = result->err;
    }
    end(a, s, result->err.code == ERR_OK);
}

static bool prepare_hv(struct exec *e, struct action *a, struct step *s,
                       const struct hv_result *result)
{
    bool is_ok = result->err.code == ERR_OK;
    if (action_is_terminal(a))
        return false;
    if (result->job == a->job) {
        a->job = 0;
        a->retry_mono = s->now.mono + EXEC_RETRY;
        if (result->kind == HV_ASK)
            action_asked(e, a, s, &result->err);
        else if (is_ok && !a->cancelled && a->confirm == NULL)
            looked(e, a, s, &result->seen);
    } else if (result->job == a->migrate) {
        a->migrating = false;
        note_result(a, s, result);
    } else if (result->job == a->progress_job) {
        a->progress_job = 0;
        if (is_ok)
            note_progress(e, a, s, &result->progress);
    } else if (result->job == a->abort_job) {
        a->abort_job = 0;
        if (is_ok && !a->migrating) /* the job was that of an earlier process */
            end(a, s, false);
    } else {
        return false;
    }
    return true;
}

const struct action_way prepare_way = {
    .look = HV_LOOK, .adopt = prepare_adopt, .tick = prepare_tick, .hv = prepare_hv};
