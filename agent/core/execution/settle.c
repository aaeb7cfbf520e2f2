/* execution/settle.c - what really happened? Both hosts are observed, in rounds, until what they
 * say agrees. Nothing is inferred from silence, from an error or from a success that was reported.
 */
#include "agent/core/base/lost_image.h"
#include "agent/core/execution/guest_check.h"
#include "agent/core/execution/proof.h"
#include "agent/core/execution/settle_priv.h"

#define FIRST_TIME_PATIENCE                                                                        \
    5000 /* ms to find a VM that is not here and was never started to move */

/* ---- SETTLE ---- */

void settle_begin(struct action *a, struct step *s, const char *why)
{
    msec patience = action_has_started(a) ? s->conf->action_timeout : FIRST_TIME_PATIENCE;
    if (a->state != EXEC_SETTLE)
        action_goto(a, s, EXEC_SETTLE, why);
    a->deadline_mono = sat_add(s->now.mono, patience);
    a->agreed = SETTLED_NOT;
    settle_begin_round(a, s);
}

static void stayed(struct action *a, struct step *s)
{
    struct err err = a->outcome;
    if (err.code == ERR_OK && !action_has_started(a))
        err_set(&err, ERR_CONFLICT, "%s is not running on this host", a->record->vm);
    else if (err.code == ERR_OK && carry_is(a))
        err_set_cause(&err, ERR_HYPERVISOR, CAUSE_MANAGER,
                      "the manager reported success, but the VM is still on the source");
    else if (err.code == ERR_OK && a->migrate != 0)
        err_set(&err, ERR_UNKNOWN,
                "the hypervisor reported success, but the VM is still on the source");
    else if (err.code == ERR_OK)
        err_set(&err, ERR_UNAVAILABLE, "the migration was interrupted by a restart of the agent");
    action_undone(a, s, &err);
}

/* Returns the cause if an image on the destination lacks the VM's data, or else NULL. */
static const char *find_loss(const struct action *a)
{
    if (text_is(a->record->cause, CAUSE_DAMAGED_COPY) ||
        text_is(a->outcome.cause, CAUSE_DAMAGED_COPY))
        return CAUSE_DAMAGED_COPY;
    if (copy_verdict_is_loss(a->record->cause) || copy_verdict_is_loss(a->outcome.cause))
        return CAUSE_LOST_IMAGE;
    return text_is(a->wrong, LOST_IMAGE_REASON) ? CAUSE_LOST_IMAGE : NULL;
}

static void report_loss(struct action *a, struct step *s, const char *cause)
{
    const char *why = "the VM was migrated, but " LOST_IMAGE_REASON
                      " on the destination; do not shut the VM down";
    if (a->move.how.mode == MIGRATE_OFFLINE || text_is(cause, CAUSE_DAMAGED_COPY))
        why = "the VM was migrated, but a disk copy lacks its data; restore that disk from the "
              "original (skein leftovers)";
    action_needs_operator_for(a, s, cause, why);
}

static void moved(struct action *a, struct step *s)
{
    if (!a->finished || !a->transfer.pending)
        action_journal(a, s, SKEIN__JOURNAL_STATE__JOURNAL_FINISHED);
    a->finished = true;
    if (!transfer_is_finished(a, s, true))
        return;
    if (find_loss(a) != NULL) {
        report_loss(a, s, find_loss(a));
        return;
    }
    if (a->wrong[0] != '\0') { /* what is left here is left: it may say what it was */
        action_needs_operator(
            a, s,
            "the VM was migrated, but its definition on the destination differs from the original");
        return;
    }
    if (!guest_check_is_finished(a, s))
        return;
    if (a->here.seen.present && !carry_is(a)) {
        move_tidy(a, s);
        return;
    }
    struct err note = {0};
    if (carry_is(a) && !a->carry.ended && a->carry.heard_mono != 0)
        err_set(&note, ERR_UNKNOWN,
                "the VM's manager has not confirmed the migration; check its records");
    else if (a->proof.is_missing)
        err_set(&note, ERR_UNKNOWN, "the original disks stay, because %s has not proven its copies",
                a->record->to);
    else if (a->outcome.code != ERR_OK)
        err_set(&note, ERR_UNKNOWN, "the VM was migrated despite an error: %s", a->outcome.msg);
    else if (!settle_vm_is_live(a, &a->there.seen))
        err_set(&note, ERR_UNKNOWN, "the VM is %s on the destination",
                settle_state_word(&a->there.seen));
    else if (a->there.blind && a->record->n_before > 0)
        err_set(&note, ERR_UNKNOWN,
                "%s could not compare the VM with its state before the migration", a->record->to);
    action_done(a, s, note.msg);
}

/* What a person has to see to. */
static void odd(struct action *a, struct step *s)
{
    const struct hv_seen *here = &a->here.seen, *there = &a->there.seen;
    const char *to = a->record->to;
    struct err why;
    if (settle_vm_runs(here) && settle_vm_runs(there))
        err_set_cause(&why, ERR_UNKNOWN, CAUSE_TWO_COPIES,
                      "the VM is running on both %s and %s; stop one copy at once (virsh destroy)",
                      a->record->from, to);
    else if (settle_choose_handover_step(a) == HANDOVER_UNCLEAR)
        err_set(&why, ERR_UNKNOWN,
                "the VM is paused on %s, and may have run on %s since that copy was made. Resume "
                "the copy only if the VM's log on %s shows that it has not; otherwise destroy the "
                "copy and start the VM",
                to, a->record->from, a->record->from);
    else if (!settle_vm_is_at_rest(here))
        err_set(&why, ERR_UNKNOWN, "the two hosts report inconsistent states for the VM");
    else if (settle_vm_runs(there))
        err_set(&why, ERR_UNKNOWN,
                "the VM was migrated without its persistent definition and will disappear when it "
                "stops; define it on %s (virsh dumpxml, virsh define)",
                to);
    else if (settle_vm_stands_still(there))
        err_set(&why, ERR_UNKNOWN, "the VM was migrated, but is not running on %s (%s)", to,
                there->reason[0] != '\0' ? there->reason : settle_state_word(there));
    else
        err_set(&why, ERR_UNKNOWN,
                "the VM is shut off on both hosts; undefine it on one, then start it on the other");
    action_needs_operator_for(a, s, why.cause[0] != '\0' ? why.cause : a->outcome.cause, why.msg);
}

static void elsewhere(struct action *a, struct step *s, bool there)
{
    struct err err;
    if (there)
        err_set(&err, ERR_EXISTS, "%s is already on %s", a->record->vm, a->record->to);
    else
        err_set(&err, ERR_NOT_FOUND, "%s is no longer on %s", a->record->vm, a->record->from);
    action_undone(a, s, &err);
}

/* It runs here, which is all that is claimed. Before another attempt the destination looks for
 * itself. It may have been told to let the guest run there, and do so when it goes on: a disk's
 * lock keeps it from that, and where there is none, a person has to. */
static void stayed_alone(struct action *a, struct step *s)
{
    struct err err = a->outcome;
    if (a->move.unlocked) {
        err_set(&err, ERR_UNKNOWN,
                "the VM is running on %s without disk locks, and %s is unreachable and may have a "
                "second copy. Run virsh list on the unreachable host, and destroy any second "
                "copy before it runs",
                a->record->from, a->record->to);
        action_needs_operator_for(a, s, CAUSE_TWO_COPIES, err.msg);
        return;
    }
    if (err.code == ERR_OK)
        err_set(&err, ERR_UNAVAILABLE, "%s is still running on %s, and %s is unreachable",
                a->record->vm, a->record->from, a->record->to);
    action_undone(a, s, &err);
}

/* Alerts the operator, and keeps monitoring the action so that the paused copy is removed later. */
static void stayed_with_paused_copy(struct action *a, struct step *s)
{
    struct err err;
    err_set(&err, ERR_UNKNOWN,
            "the VM is running on %s, and %s is unreachable and may have a paused copy. Do not "
            "resume that copy; Skein removes it when the host responds",
            a->record->from, a->record->to);
    action_needs_operator(a, s, err.msg);
}

/* Both hosts have confirmed that they do not have the VM. */
static void gone(struct action *a, struct step *s)
{
    /* Only its owner can remove a definition, but a failed post-copy destroys a transient VM. */
    bool may_have_switched =
        a->ladder.switched || (a->migrate == 0 && migrate_is_postcopy(a->move.how.mode));
    bool may_be_lost = may_have_switched && !a->record->persistent && !carry_is(a);
    if (may_be_lost && action_has_started(a)) {
        action_needs_operator(a, s, "the VM is on neither host");
        return;
    }
    struct err err;
    err_set_cause(&err, ERR_NOT_FOUND, CAUSE_VM_ENDED, "%s is no longer on %s, and is not on %s",
                  a->record->vm, a->record->from, a->record->to);
    action_undone(a, s, &err);
}

static bool was_stopped_by_owner(const struct hv_seen *v)
{
    return v->state == SKEIN__VM_STATE__VM_STOPPED &&
           (strcmp(v->reason, HV_REASON_DESTROYED) == 0 ||
            strcmp(v->reason, HV_REASON_SHUT_DOWN) == 0);
}

static void stopped(struct action *a, struct step *s)
{
    struct err err;
    bool has_ended = a->there.known && was_stopped_by_owner(&a->here.seen);
    err_set_cause(&err, ERR_CONFLICT, has_ended ? CAUSE_VM_ENDED : a->outcome.cause,
                  "%s was not migrated and is %s on %s%s%s", a->record->vm,
                  settle_state_word(&a->here.seen), a->record->from,
                  a->outcome.code != ERR_OK ? "; the first error was: " : "",
                  a->outcome.code != ERR_OK ? a->outcome.msg : "");
    action_undone(a, s, &err);
}

/* What an unfinished migration left paused here is put right: it goes on here, or makes way for the
 * copy that runs there. The hypervisor refuses unless it is still that. */
static void repair(struct action *a, struct step *s, enum hv_kind kind)
{
    if (a->repair_mono != 0 && s->now.mono - a->repair_mono < EXEC_AGREE_ODD)
        return;
    action_audit(a, s, kind == HV_RESUME ? "move.resume" : "move.discard");
    action_job(a, s, kind); /* what came of it shows in the next round */
    a->repair_mono = MAX(s->now.mono, (msec)1);
}

static void hand_over(struct action *a, struct step *s)
{
    enum handover_step step = settle_choose_handover_step(a);
    if ((step != HANDOVER_RESUME && step != HANDOVER_DISCARD) || a->migrating)
        return;
    if (a->handover_mono != 0 && s->now.mono - a->handover_mono < EXEC_HANDOVER_AGAIN)
        return;
    action_audit(a, s, step == HANDOVER_RESUME ? "move.resume" : "move.discard");
    a->move.discards = step == HANDOVER_DISCARD;
    action_job(a, s, HV_HANDOVER); /* the job's effect is checked at the next poll */
    a->handover_mono = MAX(s->now.mono, (msec)1);
}

/* Where a migration broke at the switchover, the VM may have gone on here without its disks: it
 * gets them back before anything else is done with it. */
static bool has_its_disks(struct action *a, struct step *s)
{
    if (a->disks_back || carry_is(a) || strcmp(a->here.seen.reason, HV_REASON_UNPAUSED) != 0)
        return true;
    if (a->disks_job == 0 && !a->migrating) {
        action_audit(a, s, "move.resume");
        a->disks_job = action_job(a, s, HV_RESUME);
    }
    return false;
}

/* The connection broke after the guest had gone on at the destination: what is left of its memory
 * is still here, and is sent over a new connection. */
static void recover(struct action *a, struct step *s)
{
    if (a->repair_mono != 0 && s->now.mono - a->repair_mono < EXEC_AGREE_ODD)
        return;
    action_audit(a, s, "move.recover");
    a->move.recover = true;
    a->ladder.moved = 0; /* the new connection has not stalled yet */
    a->migrate = action_job(a, s, HV_MIGRATE);
    a->migrating = true;
    a->repair_mono = MAX(s->now.mono, (msec)1);
}

/* ---- whose job is it? ---- */

/* When the one that was ordered can have begun: so long after STARTED at the latest. */
static bool job_began_within(const struct action *a, msec latest)
{
    msec began = a->here.job_began, started = (msec)a->record->started_mono_ms;
    if (began == 0 || !a->record->has_started_mono_ms)
        return true; /* an older version's record, or a hypervisor that does not say */
    return began >= sat_sub(started, EXEC_ORDER_SLACK) && began <= sat_add(started, latest);
}

/* A job of ours sends what is left: it cannot be taken back, and is waited for. */
static bool postcopy_runs(const struct action *a)
{
    return a->here.known && a->here.seen.job && (a->migrating || !a->record->job_over) &&
           strcmp(a->here.seen.reason, HV_REASON_POSTCOPY) == 0;
}

/* The progress reports keep the leader and the job layer from timing the migration out. */
static void follow_postcopy(struct action *a, struct step *s)
{
    a->deadline_mono = sat_add(s->now.mono, s->conf->action_timeout);
    if (carry_is(a))
        return;
    a->ladder.switched = true;
    move_poll_progress(a, s);
}

/* A person may move the VM by hand as soon as our job has ended, and an agent that was down, or
 * whose hypervisor was slow, did not see that. Ours began when it was ordered, and its guest
 * arrives where it was sent. What is not ours, or not yet seen to be, is waited for. */
static bool job_is_ours(const struct action *a)
{
    const struct hv_seen *there = &a->there.seen;
    bool arrives = there->present && there->state != SKEIN__VM_STATE__VM_STOPPED;
    if (!a->here.known || !a->here.seen.job || !action_has_started(a) || a->record->job_over ||
        carry_is(a))
        return false;
    return a->migrating || (a->there.known ? arrives && job_began_within(a, EXEC_ORDER_LATEST)
                                           : job_began_within(a, EXEC_ORDER_SOON));
}

static msec patience_for(const struct action *a, enum settled what)
{
    if (a->carry.done) /* the hosts contradict the manager */
        return EXEC_AGREE_ODD;
    /* Wait longer for an offline migration that the agent may have begun before it restarted,
     * because the progress of such a migration cannot be observed. */
    if (what == SETTLED_STAYED)
        return a->move.how.mode == MIGRATE_OFFLINE && a->migrate == 0 ? EXEC_AGREE_ODD : EXEC_AGREE;
    if (what == SETTLED_BROKEN) /* do not wait long, because the guest may be paused */
        return EXEC_AGREE;
    if (what == SETTLED_ELSEWHERE || (what == SETTLED_GONE && !action_has_started(a)))
        return EXEC_AGREE;
    if (what == SETTLED_ALONE)
        return a->move.unlocked ? EXEC_AGREE_UNLOCKED : EXEC_AGREE_ALONE;
    return EXEC_AGREE_ODD;
}

/* Two rounds must agree that nothing moved: an order of an earlier life, or a job that is being
 * wound up, may still be on its way through the hypervisor. */
static bool agreed_long_enough(struct action *a, const struct step *s, enum settled now)
{
    if (a->agreed != now) {
        a->agreed = now;
        a->agreed_mono = s->now.mono;
        return false;
    }
    return s->now.mono - a->agreed_mono >= patience_for(a, now) && !a->migrating;
}

/* The order was given once. When no job is seen after our call came back, one that comes later is a
 * person's, who moves the VM by hand: it is waited for, never aborted. An order of an earlier life
 * may still be on its way: then only what lasts counts. The journal keeps it for the next life. */
static void note_job(struct action *a, struct step *s)
{
    bool idle = a->here.known && !a->here.seen.job && !a->migrating;
    if (a->here.known && !idle)
        a->idle_mono = 0;
    else if (idle && a->idle_mono == 0)
        a->idle_mono = MAX(s->now.mono, (msec)1);
    bool lasts = idle && s->now.mono - a->idle_mono >= EXEC_AGREE;
    if (lasts || (idle && a->migrate != 0))
        action_job_over(a, s);
}

static void note_source_end(struct action *a, const struct step *s)
{
    if (!a->here.known || a->here.seen.job || a->migrating || a->source_end >= SOURCE_END_PROVEN)
        return;
    msec age = sat_sub(s->now.mono, (msec)a->record->started_mono_ms);
    bool is_recent = !a->record->job_over && age >= 0 && age <= EXEC_HANDOVER_RECENT;
    bool is_watched = a->migrate != 0 || a->source_end == SOURCE_END_WATCHED;
    if ((is_watched || is_recent) &&
        handover_source_has_stopped(&a->here.seen, a->record->persistent))
        a->source_end = SOURCE_END_PROVEN;
    else
        a->source_end = SOURCE_END_UNPROVEN;
}

/* The VM has stayed. A transfer that is pending before the start belongs to another action. */
static bool is_restored(struct action *a, struct step *s)
{
    return !action_has_started(a) || transfer_is_finished(a, s, false);
}

/* The VM is running on the source without a job, but libvirt's migration call does not return.
 * QEMU can hang like this when a migration is aborted, and only an operator can release the VM. */
static bool call_is_stuck(const struct action *a, const struct step *s)
{
    return a->migrating && s->now.mono - a->agreed_mono >= EXEC_ABORT_GRACE;
}

static void report_stuck_call(struct action *a, struct step *s)
{
    action_needs_operator(a, s,
                          "the VM is still on the source, but libvirt's migration call has not "
                          "returned; restart libvirtd on the source, and restart the VM if it "
                          "still cannot be migrated");
}

/* The destination is unreachable. Without disk locks, that host may be using the VM's disks. */
static void conclude_alone(struct action *a, struct step *s, bool sure)
{
    bool is_stuck = call_is_stuck(a, s);
    if (a->move.handover) {
        if (has_its_disks(a, s) && (is_stuck || (sure && is_restored(a, s))))
            stayed_with_paused_copy(a, s);
    } else if (is_stuck && !a->move.unlocked) {
        report_stuck_call(a, s);
    } else if (is_stuck ||
               ((a->move.unlocked || has_its_disks(a, s)) && sure && is_restored(a, s))) {
        stayed_alone(a, s);
    }
}

/* The VM was still running here after the job, and has stopped or vanished since. It has not
 * migrated, although that is how the two hosts now look to the leader. */
static bool has_stopped_after_staying(const struct action *a)
{
    bool has_stayed = a->agreed == SETTLED_ALONE && a->record->job_over && !a->migrating;
    bool may_have_copy = a->move.unlocked || a->move.handover || carry_is(a);
    bool is_at_rest = a->here.known && !a->here.seen.job && settle_vm_is_at_rest(&a->here.seen);
    return has_stayed && !may_have_copy && is_at_rest && !a->there.known;
}

static void conclude(struct action *a, struct step *s)
{
    if (has_stopped_after_staying(a) && is_restored(a, s)) {
        a->round = false;
        settle_keep_evidence(a);
        if (a->here.seen.present)
            stopped(a, s);
        else
            elsewhere(a, s, false);
        return;
    }
    if (a->move.handover && action_has_started(a))
        note_source_end(a, s);
    enum settled what = carry_settled(a, s, settle_decide(a));
    a->round = false;
    a->next_round_mono = s->now.mono + EXEC_RETRY;
    settle_keep_evidence(a);
    note_job(a, s);
    bool sure = agreed_long_enough(a, s, what);
    bool job = job_is_ours(a);
    if (job)
        a->source_end = SOURCE_END_WATCHED;
    switch (what) {
    case SETTLED_MOVED:
        moved(a, s);
        break;
    case SETTLED_STAYED:
        if ((!action_has_started(a) || has_its_disks(a, s)) && sure && is_restored(a, s))
            stayed(a, s);
        else if (call_is_stuck(a, s))
            report_stuck_call(a, s);
        break;
    case SETTLED_HANDOVER:
        hand_over(a, s);
        break;
    case SETTLED_ALONE:
        conclude_alone(a, s, sure);
        break;
    case SETTLED_STOPPED:
        if (sure && is_restored(a, s))
            stopped(a, s);
        break;
    case SETTLED_HALTED:
    case SETTLED_DOUBLE:
        if (sure)
            repair(a, s, what == SETTLED_HALTED ? HV_RESUME : HV_DISCARD);
        break;
    case SETTLED_BROKEN:
        if (sure)
            recover(a, s);
        break;
    case SETTLED_LOST:
        if (sure)
            action_needs_operator_for(a, s, CAUSE_POSTCOPY_LOSS,
                                      "the VM was lost on the destination during post-copy");
        break;
    case SETTLED_ELSEWHERE:
        if (sure)
            elsewhere(a, s, true);
        break;
    case SETTLED_GONE:
        if (sure)
            gone(a, s);
        break;
    case SETTLED_ODD:
        if (sure)
            odd(a, s);
        break;
    case SETTLED_NOT:
        if (postcopy_runs(a))
            follow_postcopy(a, s);
        else if (job && s->now.mono >= a->run_until_mono)
            move_expire(a, s);
        else if (job && a->cancelled)
            move_abort(a, s);
        else if (job && !a->migrating)
            move_adopt(a, s);
        break;
    }
}

static void give_up(struct action *a, struct step *s)
{
    settle_keep_evidence(a);
    if (!action_has_started(a))
        elsewhere(a, s, false);
    else if (a->finished && find_loss(a) != NULL)
        report_loss(a, s, find_loss(a));
    else if (a->transfer.pending || a->proof.is_awaited)
        transfer_give_up(a, s);
    else if (a->finished)
        action_done(a, s, "the VM was migrated, but the source was not cleaned up");
    else if (a->agreed == SETTLED_ALONE && a->move.handover)
        stayed_with_paused_copy(a, s);
    else if (a->agreed == SETTLED_ALONE && a->move.unlocked)
        stayed_alone(a, s);
    else
        action_needs_operator(
            a, s, "the outcome of the migration is unknown; check both hosts (virsh list --all)");
}

void settle_stop_waiting_for_destination(struct action *a, const struct step *s)
{
    if (a->finished || a->migrating || !a->record->job_over)
        return;
    bool is_shut_off = a->here.known && a->here.seen.state == SKEIN__VM_STATE__VM_STOPPED;
    if (is_shut_off && a->agreed == SETTLED_NOT)
        a->deadline_mono = s->now.mono;
}

void settle_tick(struct action *a, struct step *s)
{
    if (a->round)
        settle_tick_round(a, s);
    if (a->round && a->here.done && a->there.done)
        conclude(a, s);
    else if (!a->round && s->now.mono >= a->next_round_mono)
        settle_begin_round(a, s);
    bool has_job = a->transfer.job != 0 || a->proof.job != 0;
    if (a->state == EXEC_SETTLE && s->now.mono >= a->deadline_mono && !has_job)
        give_up(a, s);
}

/* ---- after NEEDS_OPERATOR ---- */

/* Is it on this one alone? As it was, too, where that was what an operator had to see to. */
static bool is_on(const struct action *a, const struct glance *g, const struct hv_seen *other)
{
    bool offline = a->move.how.mode == MIGRATE_OFFLINE;
    bool compared = g == &a->here || a->record->n_before == 0 || (g->told && a->wrong[0] == '\0');
    return (offline ? g->seen.present && !other->present
                    : settle_vm_is_live(a, &g->seen) && settle_vm_is_at_rest(other)) &&
           (g->seen.persistent || !a->record->persistent) && compared;
}

/* Only the QEMU that the migration has started holds the data of a deleted image. After a later
 * start, an intact image is another file. */
static bool has_saved_lost_image(const struct action *a)
{
    if (!text_is(a->record->cause, CAUSE_LOST_IMAGE) || !a->there.told)
        return false;
    return text_is(a->there.seen.reason, HV_REASON_MIGRATED) &&
           starts_with(a->changed, LOST_IMAGE_REPAIRED);
}

/* The destination may be in standby or gone for good. The VM has to be able to leave this host all
 * the same, and no finding would tell an operator what prevents that. */
static void end_if_closed_by_leader(struct action *a, struct step *s)
{
    bool is_idle = a->here.known && !a->here.seen.job && !a->migrating && !carry_is_pending(a, s);
    if (a->is_closed_by_leader && is_idle && settle_vm_is_live(a, &a->here.seen) &&
        has_its_disks(a, s) && transfer_is_finished(a, s, false))
        action_resolved(a, s, false,
                        "the VM is on the source, and the leader has closed the action");
}

void settle_watch(struct action *a, struct step *s)
{
    if (a->round)
        settle_tick_round(a, s);
    if (!a->round) {
        if (s->now.mono >= a->next_round_mono)
            settle_begin_round(a, s);
        return;
    }
    if (!a->here.done || !a->there.done)
        return;
    a->round = false;
    a->next_round_mono = s->now.mono + EXEC_WATCH_EVERY;
    settle_keep_evidence(a);
    hand_over(a, s);
    const struct hv_seen *here = &a->here.seen, *there = &a->there.seen;
    bool has_locks = a->migrate != 0 && !a->move.unlocked && !a->move.handover;
    if (has_locks && a->here.known && !here->job && !a->there.known)
        has_its_disks(a, s); /* after a stuck call, the VM must not wait for the destination */
    if (!a->there.known) {
        end_if_closed_by_leader(a, s);
        return;
    }
    bool known = a->here.known && !here->job && !there->job;
    bool moved = known && is_on(a, &a->there, here) && settle_has_kept_definition(a);
    if (moved && copy_verdict_is_loss(a->record->cause) && !has_saved_lost_image(a)) {
        if (transfer_is_finished(a, s, true))
            action_await_acknowledgement(a, s);
        return;
    }
    bool idle = known && !a->migrating && !carry_is_pending(a, s);
    if (!moved && !(idle && is_on(a, &a->here, there) && has_its_disks(a, s)))
        return;
    if (!transfer_is_finished(a, s, moved))
        return;
    if (moved && here->present && !carry_is(a))
        action_job(a, s, HV_TIDY); /* it has served whoever compared the two */
    _cleanup_(freep) char *text =
        xasprintf("the VM is now only on %s", moved ? a->record->to : a->record->from);
    action_resolved(a, s, moved, text);
}
