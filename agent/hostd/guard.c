/* guard.c - dispatches the authorization check of each job, and checks jobs without a plan. */
#include <stdio.h>

#include "agent/core/orders/cluster_command.h"
#include "agent/core/orders/leftover_release.h"
#include "agent/core/orders/roll_turn.h"
#include "agent/hostd/guard_priv.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"

void guard_lock_and_reload_roster(struct guard *g)
{
    struct err err;
    pthread_mutex_lock(&g->lock);
    if (g->store != NULL && trust_reload(g->store, clock_wall(), &err) < 0)
        log_err(&err, "the previous roster stays in use");
}

void guard_unlock(struct guard *g)
{
    pthread_mutex_unlock(&g->lock);
}

/* ---- shared checks ---- */

/* Verifies the command that enabled HA, and refuses a superseded one. The caller holds the lock. */
static int accept_consent(const struct guard *g, const Skein__Vote *vote, msec wall,
                          struct ha_consent *ret, struct err *err)
{
    const struct node_conf *conf = &g->conf;
    _cleanup_(trust_command_done) struct trust_command t = {0};
    if (ha_consent_verify(conf->trust, conf->cluster_uuid, vote, wall, ret, err) < 0 ||
        command_open(conf->trust, conf->cluster_uuid, vote->envelope.data, vote->envelope.len,
                     MAX(wall, (msec)MIN(vote->at_ms, (uint64_t)TIME_MAX)), &t, err) < 0)
        return -(int)err->code;
    struct ledger_consent newest = ledger_read_ha_enable_record(g->ledger);
    bool is_newest = strcmp(newest.digest, t.digest) == 0;
    if (is_newest ? newest.is_disabled : t.issued_at < newest.issued_at)
        return err_set(err, ERR_STALE,
                       "high availability was disabled or enabled again after the signature of %s",
                       TIME_TEXT(t.issued_at));
    if (is_newest)
        return 0;
    newest = (struct ledger_consent){.issued_at = t.issued_at};
    memcpy(newest.digest, t.digest, sizeof newest.digest);
    return ledger_write_ha_enable_record(g->ledger, &newest, err);
}

int guard_record_ha_enable_command(struct guard *g, const Skein__Vote *vote, msec wall,
                                   struct err *err)
{
    struct ha_consent unused;
    int rc;
    guard_lock_and_reload_roster(g);
    if (vote != NULL) {
        rc = accept_consent(g, vote, wall, &unused, err);
    } else {
        struct ledger_consent newest = ledger_read_ha_enable_record(g->ledger);
        if (newest.issued_at != 0 && !newest.is_disabled)
            log_info("high availability is disabled, so its signature is no longer accepted");
        newest.is_disabled = true;
        rc = ledger_write_ha_enable_record(g->ledger, &newest, err);
    }
    guard_unlock(g);
    return rc;
}

int guard_verify_ha_enable_command(const struct check *c, struct ha_consent *ret, struct err *err)
{
    struct ha_consent unused;
    return accept_consent(c->guard, c->job->command, c->wall, ret != NULL ? ret : &unused, err);
}

int guard_count_job_attempt_in_ledger(struct check *c, const char *use, struct err *err)
{
    if (ledger_begin_attempt(c->guard->ledger, use, err) < 0)
        return -(int)err->code;
    snprintf(c->attempt, sizeof c->attempt, "%s", use);
    return 0;
}

int guard_check_vm_exists_on_destination(const struct check *c, bool must_run, struct err *err)
{
    _cleanup_(hv_result_done) struct hv_result r;
    const struct hv_move *move = &c->job->move;
    struct hv_job look = {.kind = HV_LOOK_REMOTE, .move = *move};
    look.move.confirms = true;
    hypervisor_call(c->guard->hv, &look, &r);
    if (r.err.code != ERR_OK)
        return err_set(err, ERR_CONFLICT, "cannot confirm that %s has VM %s: %s", move->to,
                       move->vm, r.err.msg);
    /* A VM in post-copy does not count as running, because it still needs this host's memory. */
    bool runs = (r.seen.state == SKEIN__VM_STATE__VM_RUNNING || hv_paused_by_user(&r.seen)) &&
                !starts_with(r.seen.reason, HV_REASON_POSTCOPY);
    if (!r.seen.present || (must_run && !runs))
        return err_set(err, ERR_CONFLICT, "VM %s is not %s on %s", move->vm,
                       must_run ? "running" : "defined", move->to);
    return 0;
}

/* ---- checks of signed commands; the caller holds the guard's lock ---- */

static int open_command(const struct check *c, msec wall, struct trust_command *ret,
                        struct err *err)
{
    const struct node_conf *conf = &c->guard->conf;
    const Skein__Vote *vote = c->job->command;
    if (vote == NULL)
        return err_set(err, ERR_DENIED,
                       "the job has neither an approved plan nor a signed command");
    return command_open(conf->trust, conf->cluster_uuid, vote->envelope.data, vote->envelope.len,
                        wall, ret, err);
}

static int use_once(struct check *c, const struct trust_command *t, const char *subject,
                    bool permanent, struct err *err)
{
    ledger_make_entry_name(t->digest, subject, permanent, c->completes);
    return guard_count_job_attempt_in_ledger(c, c->completes, err);
}

/* Authorizes a job of a signed cluster shutdown or start. A shutdown may be repeated until the
 * command expires. A start works once per VM, and never expires because clocks may be wrong. */
static int check_cluster_command(struct check *c, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command t = {0};
    struct cluster_command command;
    struct hv_job *job = c->job;
    bool starts = job->kind == HV_START;
    msec at = job->command != NULL ? (msec)MIN(job->command->at_ms, (uint64_t)TIME_MAX) : 0;
    if (open_command(c, starts ? at : MAX(c->wall, at), &t, err) < 0 ||
        cluster_command_parse(&t, &command, err) < 0)
        return -(int)err->code;
    if (command.verb != (starts ? CLUSTER_START : CLUSTER_SHUTDOWN) ||
        (job->kind == HV_STANDBY && !(job->power_off && command.power_off)))
        return err_set(err, ERR_DENIED, "the signed command requests something else");
    if (job->kind == HV_SHUTDOWN)
        return 0;
    return use_once(c, &t, starts ? job->move.uuid : "power", starts, err);
}

/* Authorizes a start without a plan: a deferred start, or a cluster start of a defined VM. */
static int check_start(struct check *c, struct err *err)
{
    struct hv_job *job = c->job;
    if (job->definition != NULL || job->move.restarts || job->move.autostart)
        return err_set(err, ERR_DENIED, "the job has no approved plan");
    if (job->command == NULL &&
        ledger_test_and_clear_deferred_start(c->guard->ledger, job->move.uuid))
        return 0;
    return check_cluster_command(c, err);
}

static int check_release(const struct check *c, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command t = {0};
    const char *host = c->guard->conf.host;
    const struct hv_move *move = &c->job->move;
    struct leftover_release r;
    if (open_command(c, c->wall, &t, err) < 0 || leftover_release_read(&t, host, &r, err) < 0)
        return -(int)err->code;
    if (strcmp(r.path, move->left) != 0 || strcmp(r.uuid, move->uuid) != 0 ||
        r.since != move->released || strcmp(r.runs_on, move->to[0] != '\0' ? move->to : host) != 0)
        return err_set(err, ERR_DENIED, "the signed command releases another file");
    return 0;
}

/* Authorizes fencing: a signed drill for its one host, or the HA enable command for any host. */
static int check_power_off(struct check *c, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command t = {0};
    _cleanup_(ha_command_done) struct ha_command drill = {0};
    const struct hv_job *job = c->job;
    struct ha_consent consent;
    struct err not_a_drill;
    if (open_command(c, c->wall, &t, &not_a_drill) == 0 &&
        ha_command_read(&t, &drill, &not_a_drill) == 0 && drill.verb == HA_DRILL) {
        if (strcmp(drill.host, job->move.to) != 0)
            return err_set(err, ERR_DENIED, "the signed drill is for host %s", drill.host);
        return use_once(c, &t, job->fence->device, false, err);
    }
    if (guard_verify_ha_enable_command(c, &consent, err) < 0)
        return -(int)err->code;
    if (consent.n_fencers > 0 &&
        !texts_contain_n(consent.fencers, consent.n_fencers, c->guard->conf.host))
        return err_set(err, ERR_DENIED, "this host is not one of the fencers");
    if (ledger_count_against_hourly_limit(c->guard->ledger,
                                          ledger_read_ha_enable_record(c->guard->ledger).digest,
                                          job->move.to, consent.fences_per_hour, c->wall, err) < 0)
        return err_wrap(err, "powering off host %s", job->move.to);
    return 0;
}

static int check_command(struct check *c, struct err *err)
{
    const struct hv_job *job = c->job;
    int rc;
    guard_lock_and_reload_roster(c->guard);
    if (job->kind == HV_FENCE && job->fence->op == FENCE_OP_OFF)
        rc = check_power_off(c, err);
    else if (job->kind == HV_FENCE || job->kind == HV_FORGET)
        rc = guard_verify_ha_enable_command(c, NULL, err);
    else if (job->kind == HV_DISK_TIDY)
        rc = check_release(c, err);
    else if (job->kind == HV_START)
        rc = check_start(c, err);
    else
        rc = check_cluster_command(c, err);
    guard_unlock(c->guard);
    return rc;
}

/* ---- dispatch by job kind ---- */

/* Authorizes the removal of a VM. A stale copy is removed only if another host has the VM. */
static int check_forget(struct check *c, struct err *err)
{
    enum hv_forget what = c->job->move.forget;
    if (what == HV_FORGET_NOTHING || c->job->definition != NULL)
        return err_set(err, ERR_INVALID, "the job is malformed");
    if (what != HV_FORGET_DEFINITION && check_command(c, err) < 0)
        return -(int)err->code;
    if (what == HV_FORGET_DEFINITION || what == HV_FORGET_COPY)
        return guard_check_vm_exists_on_destination(c, what == HV_FORGET_COPY, err);
    return 0;
}

static int check_job(struct check *c, struct err *err)
{
    const struct hv_job *job = c->job;
    switch (job->kind) {
    case HV_OBSERVE:
    case HV_LOOK:
    case HV_LOOK_REMOTE:
    case HV_PRECHECK:
    case HV_EXAMINE:
    case HV_BASELINE:
    case HV_PROGRESS:
    case HV_DESCRIBE:
    case HV_DISK_LOOK:
    case HV_DEFINITION:
    case HV_TELL:
    case HV_GATE: /* start gate and firewall jobs only add restrictions */
    case HV_OPEN:
    case HV_CLOSE:
        return 0;
    case HV_ADMIT: /* admitting a migration can create files */
        return job->move.starts ? 0 : guard_authorize_plan_job(c, err);
    case HV_FENCE:
        if (job->fence->op == FENCE_OP_OFF || job->fence->op == FENCE_OP_LEASE)
            return check_command(c, err);
        return 0;
    case HV_FORGET:
        return check_forget(c, err);
    case HV_START:
    case HV_SHUTDOWN:
    case HV_STANDBY:
        return job->action != NULL ? guard_authorize_plan_job(c, err) : check_command(c, err);
    case HV_DISK_TIDY:
        return job->move.released != 0 ? check_command(c, err) : guard_authorize_plan_job(c, err);
    case HV_MIGRATE:
    case HV_TUNE:
    case HV_POSTCOPY:
    case HV_ABORT:
    case HV_TIDY:
    case HV_RESUME:
    case HV_DISCARD:
    case HV_HANDOVER:
    case HV_AUTOSTART:
    case HV_TRANSFER:
    case HV_SUSPEND:
    case HV_DISK_COPY:
    case HV_DISK_PIVOT:
    case HV_DISK_ABORT:
    case HV_WAKE:
        return guard_authorize_plan_job(c, err);
    case HV_ASK:
    case HV_MANAGER:
    case HV_REACH:
    case HV_KINDS:
        break;
    }
    return err_set(err, ERR_DENIED, "this kind of job does not need root");
}

void guard_authorize_and_run_job(struct guard *g, struct hv_job *job, msec wall,
                                 struct hv_result *ret)
{
    struct check c = {.guard = g, .job = job, .wall = wall};
    *ret = (struct hv_result){.job = job->id, .kind = job->kind};
    if (check_job(&c, &ret->err) < 0) {
        err_wrap(&ret->err, "skein-hostd on %s refuses the job", g->conf.host);
        if (ret->err.code != ERR_CONFLICT) /* conflicts are retried, so do not log them */
            log_warn("%s", ret->err.msg);
        return;
    }
    hypervisor_call(g->hv, job, ret);
    pthread_mutex_lock(&g->lock);
    if (ret->err.code != ERR_OK && c.attempt[0] != '\0')
        ledger_cancel_attempt(g->ledger, c.attempt);
    else if (ret->err.code == ERR_OK && c.completes[0] != '\0')
        ledger_mark_succeeded(g->ledger, c.completes);
    guard_unlock(g);
}

/* Replays are not checked here, because roll_program.h runs the program once per signature. */
int guard_verify_rolling_update(struct guard *g, const Skein__RollAsk *ask, msec wall,
                                struct roll_task *ret, struct err *err)
{
    guard_lock_and_reload_roster(g);
    int rc = roll_verify_host_update_is_signed(g->conf.trust, g->conf.cluster_uuid, g->conf.host,
                                               wall, ask, ret, err);
    guard_unlock(g);
    if (rc < 0 || !ret->works || ret->not_now.code != ERR_OK)
        return rc;
    hypervisor_check_no_active_vms(g->hv, &ret->not_now);
    return 0;
}
