/* guard.c - dispatches the authorization check of each job, and checks jobs without a plan. */
#include <stdio.h>

#include "agent/core/orders/admin.h"
#include "agent/core/orders/cluster_command.h"
#include "agent/core/orders/leftover_release.h"
#include "agent/core/orders/roll_turn.h"
#include "agent/core/permits/standby_approval.h"
#include "agent/hostd/guard_priv.h"
#include "agent/io/hostd/job_codec.h"
#include "agent/io/hypervisor/start_gate.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "tls/pki/file.h"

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
    return accept_consent(c->guard, c->asked->command, c->wall, ret != NULL ? ret : &unused, err);
}

int guard_count_job_attempt_in_ledger(struct check *c, const char *use, struct err *err)
{
    if (ledger_begin_attempt(c->guard->ledger, use, err) < 0)
        return -(int)err->code;
    snprintf(c->attempt, sizeof c->attempt, "%s", use);
    return 0;
}

/* ---- checks of signed commands; the caller holds the guard's lock ---- */

static int open_command(const struct check *c, msec wall, struct trust_command *ret,
                        struct err *err)
{
    const struct node_conf *conf = &c->guard->conf;
    const Skein__Vote *vote = c->asked->command;
    if (vote == NULL)
        return err_set(err, ERR_DENIED,
                       "the job has neither an approved plan nor a signed command");
    return command_open(conf->trust, conf->cluster_uuid, vote->envelope.data, vote->envelope.len,
                        wall, ret, err);
}

/* Returns when the voters applied the command, according to the agent. A command whose effect
 * outlasts its envelope is verified as of this time. */
static msec applied_at(const struct check *c)
{
    const Skein__Vote *vote = c->asked->command;
    return vote != NULL ? (msec)MIN(vote->at_ms, (uint64_t)TIME_MAX) : 0;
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
    msec at = applied_at(c);
    if (open_command(c, starts ? at : MAX(c->wall, at), &t, err) < 0 ||
        cluster_command_parse(&t, &command, err) < 0)
        return -(int)err->code;
    if (command.verb != (starts ? CLUSTER_START : CLUSTER_SHUTDOWN) ||
        (job->kind == HV_STANDBY && !command.power_off))
        return err_set(err, ERR_DENIED, "the signed command requests something else");
    if (job->kind == HV_SHUTDOWN)
        return 0;
    return use_once(c, &t, starts ? job->move.uuid : "power", starts, err);
}

static int check_deferred_start(const struct check *c, struct err *err)
{
    if (ledger_test_and_clear_deferred_start(c->guard->ledger, c->job->move.uuid))
        return 0;
    return err_set(err, ERR_DENIED, "the job has neither an approved plan nor a signed command");
}

int guard_verify_tls_exception(const struct check *c, const struct plan_move *move, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command t = {0};
    _cleanup_(freep) struct admin_command *exception = xmalloc(sizeof *exception);
    if (open_command(c, applied_at(c), &t, err) < 0 || admin_read(&t, exception, err) < 0 ||
        exception->verb != ADMIN_EXCEPT || (exception->without & 1u << ADMIN_WITHOUT_TLS) == 0 ||
        strcmp(exception->uuid, move->uuid) != 0 || exception->until <= c->wall)
        return err_set(
            err, ERR_DENIED,
            "VM %s must migrate over TLS, unless an admin grants an exception (skein vm except)",
            move->vm);
    return 0;
}

/* An agent also requests the removal at each start without HA, when there is nothing to remove. */
static int check_gate_removal(const struct check *c, struct err *err)
{
    _cleanup_(freep) char *list = start_gate_path(c->guard->state_dir, "", START_GATE_PROTECTED);
    _cleanup_(trust_command_done) struct trust_command t = {0};
    _cleanup_(ha_command_done) struct ha_command command = {0};
    if (!file_exists(list))
        return 0;
    if (open_command(c, applied_at(c), &t, err) < 0 || ha_command_read(&t, &command, err) < 0 ||
        command.verb != HA_DISABLE ||
        t.issued_at < ledger_read_ha_enable_record(c->guard->ledger).issued_at)
        return err_set(err, ERR_DENIED,
                       "removing the start gate requires the current signature of skein ha "
                       "disable; see skein-hostd(8)");
    return 0;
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
    if (strcmp(r.person, move->released_by) != 0)
        return err_set(err, ERR_DENIED, "another user has signed the command");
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

static int check_standby(const struct check *c, struct err *err)
{
    const struct step step = {.now = {.wall = c->wall}, .conf = &c->guard->conf};
    return standby_approval_verify(&step, c->job->action, c->job->move.to, err);
}

static int check_evidence(struct check *c, struct err *err)
{
    switch (c->operation->evidence) {
    case EVIDENCE_CLUSTER_COMMAND:
        return check_cluster_command(c, err);
    case EVIDENCE_RELEASE:
        return check_release(c, err);
    case EVIDENCE_HA_ENABLED:
        return guard_verify_ha_enable_command(c, NULL, err);
    case EVIDENCE_HA_DISABLED:
        return check_gate_removal(c, err);
    case EVIDENCE_FENCING:
        return check_power_off(c, err);
    case EVIDENCE_STANDBY:
        return check_standby(c, err);
    case EVIDENCE_DEFERRED_START:
        return check_deferred_start(c, err);
    case EVIDENCE_UNLISTED:
    case EVIDENCE_NONE:
    case EVIDENCE_UNUSED_ACTION:
    case EVIDENCE_ACTION:
    case EVIDENCE_GRANT:
    case EVIDENCE_SIGNED_CONTENT:
    case EVIDENCE_CONFIGURATION:
        break;
    }
    return err_set(err, ERR_INTERNAL, "the operation has no check");
}

/* ---- running a job ---- */

static int authorize(struct check *c, struct err *err)
{
    const struct operation *operation = c->operation;
    if (operation->actions != 0)
        return guard_authorize_plan_job(c, err);
    c->job = c->asked;
    c->job->move.forget = operation->forget;
    if (c->job->fence != NULL)
        c->job->fence->op = operation->fence;
    if (operation->evidence != EVIDENCE_NONE) {
        guard_lock_and_reload_roster(c->guard);
        int rc = check_evidence(c, err);
        guard_unlock(c->guard);
        if (rc < 0)
            return rc;
    }
    return operation->build != NULL ? operation->build(c, err) : 0;
}

void guard_authorize_and_run_job(struct guard *g, Skein__Hostd__Request *request, msec wall,
                                 struct hv_result *ret)
{
    const struct operation *operation = operation_find(request->operation_case);
    REQUIRE(operation != NULL && operation->serve == NULL);
    _cleanup_(hv_job_done) struct hv_job asked = {0}, job = {.kind = operation->kind};
    struct check c = {
        .guard = g, .operation = operation, .asked = &asked, .job = &job, .wall = wall};
    *ret = (struct hv_result){.kind = operation->kind};
    if (hostd_decode_job(request, operation->kind, &asked, &ret->err) < 0 ||
        authorize(&c, &ret->err) < 0) {
        err_wrap(&ret->err, "skein-hostd on %s refuses the job", g->conf.host);
        if (ret->err.code != ERR_CONFLICT) /* conflicts are retried, so do not log them */
            log_warn("%s", ret->err.msg);
        return;
    }
    hypervisor_call(g->hv, c.job, ret);
    pthread_mutex_lock(&g->lock);
    if (ret->err.code != ERR_OK && c.attempt[0] != '\0')
        ledger_cancel_attempt(g->ledger, c.attempt);
    else if (ret->err.code == ERR_OK && c.completes[0] != '\0')
        ledger_mark_succeeded(g->ledger, c.completes);
    if (ret->err.code == ERR_OK && c.job->kind == HV_START)
        ledger_set_vm_stopped(g->ledger, c.job->move.uuid, false);
    if (ret->err.code == ERR_OK && c.job->kind == HV_OBSERVE && ret->detail != NULL)
        ledger_note_running_vms(g->ledger, ret->detail, g->boot);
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
