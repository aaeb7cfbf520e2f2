#include "agent/core/execution/move_running.h"

#include "agent/core/execution/proof.h"
#include "agent/core/execution/rekey_guard.h"
#include "proto/base/cause.h"

#define SIDE_JOB_PATIENCE 10000 /* ms after which a progress or abort call is given up */

void move_abort(struct action *a, struct step *s)
{
    msec since = s->now.mono - a->abort_mono;
    if (a->abort_mono != 0 && since < (a->abort_job != 0 ? SIDE_JOB_PATIENCE : EXEC_RETRY))
        return;
    a->abort_job = action_job(a, s, HV_ABORT);
    a->abort_mono = MAX(s->now.mono, (msec)1);
}

void move_poll_progress(struct action *a, struct step *s)
{
    msec since = s->now.mono - a->progress_mono;
    if (since < (a->progress_job != 0 ? SIDE_JOB_PATIENCE : proof_choose_poll_period(&a->progress)))
        return;
    a->progress_job = action_job(a, s, HV_PROGRESS);
    a->progress_mono = s->now.mono;
}

/* The setup lasts until the last poll that shows no data. One more polling interval stands for the
 * rest of the preparation and for the cleanup after the switchover. */
static void measure_setup(struct action *a)
{
    msec waited = a->progress_mono - a->since_mono;
    a->has_sent_data = a->has_sent_data || a->progress.total_mib > 0;
    if (a->state == EXEC_RUNNING && !a->has_sent_data && waited >= EXEC_PROGRESS_EVERY)
        a->setup_ms = waited + EXEC_PROGRESS_EVERY;
}

/* Returns true if post-copy was requested so recently that it may have begun unnoticed. */
static bool is_switching(const struct action *a, const struct step *s)
{
    return a->switch_mono != 0 && s->now.mono - a->switch_mono < SIDE_JOB_PATIENCE;
}

/* The guest goes on at the destination. Refused or lost: the next look asks again. */
static void switch_over(struct action *a, struct step *s)
{
    if (a->cancelled || s->now.mono >= a->run_until_mono || is_switching(a, s))
        return;
    action_audit(a, s, "move.postcopy");
    action_job(a, s, HV_POSTCOPY);
    a->switch_mono = MAX(s->now.mono, (msec)1);
}

/* Returns false if the migration is being aborted. The leader retries after ERR_HYPERVISOR. */
static bool guard_key_update(const struct exec *e, struct action *a, struct step *s,
                             msec sample_age)
{
    const Skein__VmDetail *vm;
    action_recall_vm(e, a, s, &vm); /* the guard assumes the worst of an unknown VM */
    enum rekey_advice advice =
        rekey_guard_check_progress(&a->move.how, vm, &a->progress, sample_age);
    if (advice == REKEY_CONTINUE || a->ladder.switched)
        return true;
    if (advice == REKEY_SWITCH) {
        switch_over(a, s);
        return true;
    }
    if (a->outcome.code == ERR_OK)
        err_set_cause(&a->outcome, ERR_HYPERVISOR, CAUSE_TLS_KEY_UPDATE,
                      "the migration was aborted as a precaution, because " REKEY_REASON);
    a->switch_mono = 0; /* this abort cannot wait for a switch that was requested */
    a->run_until_mono = MIN(a->run_until_mono, s->now.mono);
    return false;
}

/* QEMU keeps sending while libvirt does not answer the polls. */
static void guard_between_samples(const struct exec *e, struct action *a, struct step *s)
{
    if (a->progress.tls_records > 0 && a->ladder.looked != 0 && a->switch_mono == 0)
        guard_key_update(e, a, s, s->now.mono - a->ladder.looked);
}

void move_abort_unless_safe_alone(const struct exec *e, struct action *a, struct step *s)
{
    /* The budget has room for the rest of a post-copy, and an abort would stall the guest. */
    if (a->ladder.switched || is_switching(a, s))
        return;
    const Skein__VmDetail *vm;
    action_recall_vm(e, a, s, &vm);
    if (!rekey_guard_is_needed(&a->move.how, vm))
        return;
    if (a->outcome.code == ERR_OK)
        err_set_cause(&a->outcome, ERR_HYPERVISOR, CAUSE_TLS_KEY_UPDATE,
                      "the agent aborted the migration before it stopped, because " REKEY_REASON);
    move_abort(a, s);
}

/* The next step of the ladder, or its end. */
static void climb(struct action *a, struct step *s)
{
    struct err err = {0};
    switch (convergence_look(&a->ladder, &a->progress, s->now.mono, &err)) {
    case CONVERGENCE_GO_ON:
        break;
    case CONVERGENCE_ALLOW:
        a->move.first_downtime_ms = a->ladder.downtime_ms;
        effect_trace(s, "exec %s/%s: %s: the maximum downtime is now %u ms", a->record->plan,
                     a->record->action, exec_state_name(a->state), a->ladder.downtime_ms);
        action_job(a, s, HV_TUNE); /* lost: the next step allows more */
        break;
    case CONVERGENCE_POSTCOPY:
        switch_over(a, s);
        break;
    case CONVERGENCE_BREAK:
        if (a->outcome.code == ERR_OK)
            err_set(&a->outcome, ERR_UNAVAILABLE, "no data was sent after the switch to post-copy");
        move_abort(a, s);
        break;
    case CONVERGENCE_ABORT:
        if (a->outcome.code == ERR_OK)
            a->outcome = err;
        a->run_until_mono = MIN(a->run_until_mono, s->now.mono);
        break;
    case CONVERGENCE_OVER:
        if (a->outcome.code == ERR_OK)
            a->outcome = err;
        settle_begin(a, s, "the migration job has ended, but the libvirt call has not returned");
        break;
    }
}

void move_expire(struct action *a, struct step *s)
{
    if (a->outcome.code == ERR_OK)
        time_limit_explain(a, s, &a->outcome);
    move_abort(a, s);
}

/* True while the job may go on. */
static bool keep_running(struct action *a, struct step *s)
{
    /* Neither a deadline nor a user can take post-copy back, and an abort would stall the guest. */
    if (a->ladder.switched || is_switching(a, s))
        return true;
    bool over = s->now.mono >= a->run_until_mono;
    if (over)
        move_expire(a, s);
    else if (a->cancelled)
        move_abort(a, s);
    return !over;
}

/* An agent that stood still hears first of what happened meanwhile: its job may have ended, and a
 * person's may run. */
static void tick_running(struct action *a, struct step *s)
{
    msec since = s->now.mono - MAX(a->tick_mono, a->since_mono);
    a->tick_mono = s->now.mono;
    move_poll_progress(a, s);
    if (since >= EXEC_STOOD_STILL)
        return;
    if (!keep_running(a, s) && s->now.mono >= sat_add(a->run_until_mono, EXEC_ABORT_GRACE))
        settle_begin(a, s, "the migration job does not end after the abort");
}

void move_adopt(struct action *a, struct step *s)
{
    action_goto(a, s, EXEC_ADOPTED,
                "a migration job that began before the agent restarted is still running");
    action_audit(a, s, "move.adopted");
    convergence_init(&a->ladder, a->move.how.downtime_ms, &a->move.how, a->run_until_mono);
    a->adopted_began = a->here.job_began;
    a->ladder.switched = strcmp(a->here.seen.reason, HV_REASON_POSTCOPY) == 0;
    a->next_round_mono = s->now.mono + EXEC_RETRY;
}

/* Another one may have begun since the last look. */
static bool adopted_runs(const struct action *a)
{
    const struct glance *g = &a->here;
    bool same = g->job_began == 0 || a->adopted_began == 0 ||
                llabs(g->job_began - a->adopted_began) <= EXEC_ORDER_SLACK;
    return g->seen.job && same;
}

/* What is done to the job is done on the word of a look, just then: no call waits for its end. */
static void tick_adopted(struct action *a, struct step *s)
{
    move_poll_progress(a, s);
    settle_look_here(a, s);
    if (!a->here.done)
        return;
    if (a->here.known && !adopted_runs(a)) {
        settle_begin(a, s, "the migration job has ended");
        return;
    }
    bool late = s->now.mono >= a->run_until_mono && !a->ladder.switched;
    if (a->here.known ? !keep_running(a, s) : late) {
        settle_begin(a, s, "the migration timed out");
        return;
    }
    a->here = (struct glance){0};
    a->next_round_mono = s->now.mono + EXEC_RETRY;
}

static void migrated(struct action *a, struct step *s, const struct hv_result *result)
{
    Skein__JournalRecord *r = a->record;
    a->migrating = false;
    if (action_is_terminal(a))
        return;
    if (result->err.code == ERR_OK) {
        r->has_downtime_ms = r->has_transferred_mib = 1;
        r->downtime_ms = result->stats.downtime_ms;
        r->transferred_mib = result->stats.transferred_mib;
        r->saved_mib = result->stats.saved_mib;
        r->has_saved_mib = r->saved_mib > 0;
    } else if (a->outcome.code == ERR_OK) {
        a->outcome = result->err;
    }
    /* The next move continues with the disk data that has arrived. */
    bool copies_disks = a->move.how.storage != MIGRATE_STORAGE_NONE;
    if (result->err.code != ERR_OK && copies_disks && result->stats.transferred_mib > 0)
        CODEC_SET(r, transferred_mib, result->stats.transferred_mib);
    if (result->err.code == ERR_CONFLICT && !a->move.recover) /* a person was faster: it is not our
                                                                job that runs */
        action_job_over(a, s);
    if (a->state == EXEC_RUNNING)
        settle_begin(a, s,
                     result->err.code == ERR_OK ? "the migration job succeeded" : result->err.msg);
}

void move_tick_running(struct exec *e, struct action *a, struct step *s)
{
    if (bandwidth_update_share(e, a, s))
        action_job(a, s, HV_TUNE);
    guard_between_samples(e, a, s);
    transfer_renew_reservation(a, s);
    proof_watch(a, s);
    tick_running(a, s);
}

void move_tick_adopted(const struct exec *e, struct action *a, struct step *s)
{
    guard_between_samples(e, a, s);
    proof_watch(a, s);
    tick_adopted(a, s);
}

bool move_running_hv(struct exec *e, struct action *a, struct step *s,
                     const struct hv_result *result)
{
    if (a->migrate != 0 && a->migrate == result->job) {
        migrated(a, s, result);
    } else if (a->progress_job != 0 && a->progress_job == result->job) {
        a->progress_job = 0;
        if (result->err.code == ERR_OK && !action_is_terminal(a)) {
            char phase[64];
            if (bandwidth_must_be_set_again(a, s, &result->progress))
                action_job(a, s, HV_TUNE);
            a->progress = result->progress;
            measure_setup(a);
            time_limit_follow_progress(e, a, s);
            a->ladder.deadline = time_limit_target(a);
            if (guard_key_update(e, a, s, 0))
                climb(a, s);
            convergence_phase(&a->ladder, phase, sizeof phase);
            if (a->progress.is_comparing)
                snprintf(phase, sizeof phase, "comparing and sending the disks");
            if (a->progress.copy_stage == COPY_STAGE(WRITTEN))
                snprintf(phase, sizeof phase, "verifying the copies");
            action_progress(e, a, s, phase);
            if (a->progress.copy_stage == COPY_STAGE(WRITTEN) && a->state == EXEC_RUNNING)
                proof_watch(a, s); /* the migration waits for that proof */
        }
    } else if (a->abort_job != 0 && a->abort_job == result->job) {
        a->abort_job = 0;
    } else {
        return false;
    }
    return true;
}
