/* guard_plan.c - authorizes the jobs that belong to an action of a plan. */
#include <stdio.h>

#include "agent/core/ha/restart.h"
#include "agent/core/ha/signed.h"
#include "agent/core/orders/admin.h"
#include "agent/core/permits/verify.h"
#include "agent/core/plan/guest_return.h"
#include "agent/hostd/guard_priv.h"
#include "planner/core/model/shipped.h"
#include "proto/base/clock.h"
#include "proto/base/texts.h"

#define COPY_DIGITS 12 /* hex digits in the name of a disk copy (execution/disk.c) */

/* ---- signatures ---- */

static void permit_digest(const Skein__Permit *p, char ret[HASH_HEX_SIZE])
{
    ret[0] = '\0';
    if (p == NULL || p->digest == NULL || p->action == NULL || p->id == NULL)
        return;
    _cleanup_(freep) char *text = xasprintf("%s\n%s\n%s", p->digest, p->action, p->id);
    hash_domain_hex("skein.grant/1", text, strlen(text), ret);
}

/* Returns true if the check needs the VM's tags from libvirt, as the agent could misreport them. */
static bool needs_tags(const struct check *c)
{
    const struct hv_job *job = c->job;
    bool needed = job->kind == HV_SHUTDOWN || c->operation == operation_find(HOSTD_OP(START));
    guard_lock_and_reload_roster(c->guard);
    const struct gate_rules *gates = trust_gates(c->guard->conf.trust);
    for (size_t i = 0; gates != NULL && i < gates->n; i++)
        needed = needed || gates->rules[i].n_tags > 0;
    guard_unlock(c->guard);
    return needed && job->kind != HV_ADMIT;
}

/* Takes the VM definition for an HA restart, which no user has signed. If the definition gives
 * access to the host, it needs a seal as proof that it came from libvirt and not from an agent. */
static int take_restart(struct check *c, const struct plan_move *move, struct err *err)
{
    const struct guard *g = c->guard;
    struct hv_job *job = c->job;
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    struct err unsealed;
    if (host_signed_open(g->conf.trust, c->asked->action->definition,
                         &skein__vm_definition__descriptor, c->wall, &m, err) < 0)
        return -(int)err->code;
    const Skein__VmDefinition *d = (const Skein__VmDefinition *)m;
    if (d->xml.len == 0 || d->vm == NULL || d->vm->uuid == NULL ||
        strcmp(d->vm->uuid, move->uuid) != 0)
        return err_set(err, ERR_DENIED, "the signed definition is not that of VM %s", move->vm);
    job->definition = xasprintf("%.*s", (int)d->xml.len, d->xml.data);
    c->grant.move.restarts = true;
    c->grant.move.autostart = d->vm->autostart;
    c->grant.move.console_password = d->console_password;
    c->grant.move.privileged = g->store != NULL && trust_verify_vm_definition_signature(
                                                       g->store, d, c->wall, &unsealed) == 0;
    return 0;
}

static int take_start(struct check *c, const struct plan_body *body, const struct plan_move *move,
                      const struct gate_verdict *verdict, struct err *err)
{
    struct hv_job *job = c->job;
    if (plan_class_is_ha(body->class))
        return take_restart(c, move, err);
    job->definition = copy_or_null(move->definition);
    c->grant.move.autostart = move->autostart;
    c->grant.move.privileged = verdict->has_threshold && plan_class_is_asked_for(body->class);
    return 0;
}

/* Returns true for a drain plan. For a shipped policy, the name decides instead of body->class. */
static bool is_drain(const struct plan_body *body)
{
#define NAME(policy) #policy,
    static const char *const shipped[] = {SHIPPED_POLICIES(NAME) NULL};
#undef NAME
    if (texts_contain(shipped, body->policy))
        return strcmp(body->policy, ADMIN_DRAIN_POLICY) == 0;
    return strcmp(body->class, "drain") == 0;
}

/* No signature approves a plan of the class "start", so it may concern only a VM that was shut down
 * with an approval. An arriving definition proves itself, because its source has checked that.
 * A VM that has crashed, or was running when this host went down, may also start here again. */
static int check_stopped(const struct check *c, const struct plan_move *move, struct err *err)
{
    bool arrives = move->type == PLAN_MIGRATE && strcmp(move->to, c->guard->conf.host) == 0;
    if (move->type == PLAN_WAKE || arrives || ledger_is_vm_stopped(c->guard->ledger, move->uuid))
        return 0;
    if (move->type == PLAN_START &&
        ledger_was_vm_interrupted(c->guard->ledger, move->uuid, c->guard->boot))
        return 0;
    return err_set(err, ERR_DENIED, "Skein has not shut down VM %s, so its start needs an approval",
                   move->vm);
}

/* No signature approves the return of a silent guest, so it may only undo the VM's last action on
 * this host, or repeat a failed attempt. A return cannot be undone in this way. */
static int check_return(const struct check *c, const struct plan_move *move, struct err *err)
{
    struct grant last;
    bool leaves = strcmp(move->from, c->guard->conf.host) == 0;
    if (ledger_read_last_authorized_vm_action(c->guard->ledger, move->uuid, &last) &&
        last.type == PLAN_MIGRATE && text_is(last.move.to, leaves ? move->to : move->from)) {
        bool has_same_direction = last.is_source == leaves;
        if (has_same_direction == last.is_return)
            return 0;
    }
    return err_set(err, ERR_DENIED,
                   "the last approved action of VM %s was no migration from %s to %s, so its "
                   "return needs an approval; use skein migrate",
                   move->vm, move->to, move->from);
}

/* Restricts a plan that no user has approved individually, as the agent could have forged it. */
static int check_standing(const struct check *c, const struct plan_body *body,
                          const struct plan_move *move, const struct gate_verdict *verdict,
                          struct err *err)
{
    if (plan_class_is_ha(body->class)) /* the plan parser allows only HA actions in these classes */
        return guard_verify_ha_enable_command(c, NULL, err);
    if (work_kind_of(body) == WORK_START)
        return check_stopped(c, move, err);
    if (plan_is_plain_guest_return(body) && verdict->approvers[0] == '\0')
        return check_return(c, move, err);
    if (verdict->order[0] != '\0' && plan_move_stops(move) && !is_drain(body) &&
        !plan_move_is_policy_power(body, move))
        return err_set(err, ERR_DENIED, "standing order %s does not approve stopping VM %s",
                       verdict->order_name, move->vm);
    return 0;
}

/* Verifies the approvals and the permit, and fills c->grant. Needs the guard's lock. vm may be
 * NULL. */
static int verify_signatures(struct check *c, const Skein__VmDetail *vm, struct err *err)
{
    struct grant *grant = &c->grant;
    const struct node_conf *conf = &c->guard->conf;
    const Skein__StartAction *a = c->asked->action;
    const struct step step = {
        .now = {.mono = clock_mono(), .wall = c->wall}, .conf = conf, .plans = &c->guard->plans};
    plan_cache_expire(step.plans, step.now.mono);
    const struct verify_facts known = {.vm = vm, .signatures_only = true};
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    const struct plan_move *move;
    struct gate_verdict verdict;
    if (verify_signed_action(&step, &a->body, a->approvals, a->n_approvals, a->permit, &known,
                             &verdict, &body, &move, err) < 0 ||
        check_standing(c, body, move, &verdict, err) < 0)
        return -(int)err->code;
    *grant = (struct grant){.type = move->type,
                            .is_source = strcmp(a->permit->source, conf->host) == 0,
                            .is_return = plan_is_guest_return(body),
                            .granted_at = c->wall,
                            .move.how = move->how};
    if (strcmp(move->uuid, c->asked->move.uuid) != 0 ||
        (!grant->is_source && strcmp(move->to, conf->host) != 0))
        return err_set(err, ERR_DENIED, "action %s of plan %s is for another VM or host", move->id,
                       body->id);
    if (grant->is_source && move->how.plain && guard_verify_tls_exception(c, move, err) < 0)
        return -(int)err->code;
    c->order = budget_order_of(&verdict);
    permit_digest(a->permit, grant->permit);
    if (grant->is_source && !plan_class_is_ha(body->class))
        ledger_make_entry_name(body->digest, move->id, false, grant->use);
    if (move->map != NULL)
        grant->move.map = *move->map;
    snprintf(grant->move.uuid, sizeof grant->move.uuid, "%s", move->uuid);
    snprintf(grant->move.vm, sizeof grant->move.vm, "%s", move->vm);
    snprintf(grant->move.to, sizeof grant->move.to, "%s", grant->is_source ? move->to : move->from);
    c->job->files = copy_or_null(move->files);
    /* Only the agent knows a drain's fallback. The flag returns with the VM's next start. */
    if (move->type == PLAN_SHUTDOWN)
        grant->move.autostart = c->asked->move.autostart;
    if (c->job->kind != HV_START)
        return 0;
    return take_start(c, body, move, &verdict, err);
}

/* ---- grants ---- */

/* Records in the grant which VM definition or disk file the action's later jobs may remove. */
static int note_leftovers(const struct check *c, struct grant *grant, struct err *err)
{
    _cleanup_(hv_result_done) struct hv_result r = {0};
    if (grant->type == PLAN_START) {
        hypervisor_call(c->guard->hv, &(struct hv_job){.kind = HV_LOOK, .move = grant->move}, &r);
        grant->defines = !r.seen.persistent;
        /* Refuse an active VM now, as the start would fail only after replacing the definition. */
        if (c->job->kind == HV_START && r.seen.present &&
            r.seen.state != SKEIN__VM_STATE__VM_STOPPED)
            return err_set(err, ERR_EXISTS, "VM %s is already active", grant->move.vm);
    } else if (grant->type == PLAN_COPY_STORAGE) {
        const char *copy = c->asked->move.copy, *digits = strrchr(copy, '-');
        if (digits == NULL || !is_hex(digits + 1, COPY_DIGITS))
            return err_set(err, ERR_DENIED, "\"%s\" is not the name of a disk copy", copy);
        memcpy(grant->move.copy, copy, sizeof grant->move.copy);
        hypervisor_call(c->guard->hv, &(struct hv_job){.kind = HV_DISK_LOOK, .move = grant->move},
                        &r);
        memcpy(grant->move.left, r.disk.path, sizeof grant->move.left);
    }
    *err = r.err;
    return -(int)err->code;
}

/* Records what check_stopped() accepts later: a shutdown, or the arrival of a shut-off VM that is
 * not defined here yet. */
static void note_stopped_vm(const struct check *c)
{
    const struct grant *grant = &c->grant;
    _cleanup_(hv_result_done) struct hv_result r = {0};
    bool is_stopped = grant->type == PLAN_SHUTDOWN;
    if (!grant->is_source && grant->move.how.mode == MIGRATE_OFFLINE) {
        hypervisor_call(c->guard->hv, &(struct hv_job){.kind = HV_LOOK, .move = grant->move}, &r);
        is_stopped = r.err.code == ERR_OK && !r.seen.present;
    }
    if (is_stopped)
        ledger_set_vm_stopped(c->guard->ledger, grant->move.uuid, true);
}

static int grant_new(struct check *c, struct err *err)
{
    _cleanup_(hv_result_done) struct hv_result observed = {0};
    const Skein__VmDetail *vm = c->job->kind == HV_ADMIT ? c->asked->vm : NULL;
    if (needs_tags(c))
        hypervisor_call(c->guard->hv, &(struct hv_job){.kind = HV_OBSERVE}, &observed);
    if (observed.detail != NULL)
        vm = FIND_POINTER_BY_TEXT(observed.detail->vms, observed.detail->n_vms, uuid,
                                  c->asked->move.uuid);
    pthread_mutex_lock(&c->guard->lock);
    int rc = verify_signatures(c, vm, err);
    guard_unlock(c->guard);
    if (rc < 0)
        return rc;
    note_stopped_vm(c);
    return note_leftovers(c, &c->grant, err);
}

/* Stores the VM's new grant and marks its previous action completed. The caller holds the lock. */
static int replace_grant(const struct check *c, const struct grant *grant, struct err *err)
{
    const char *ledger = c->guard->ledger;
    struct grant old;
    if (!uuid_is_valid(grant->move.uuid)) /* the action concerns a host, not a VM */
        return 0;
    bool has_old = ledger_read_last_authorized_vm_action(ledger, grant->move.uuid, &old);
    if (has_old && strcmp(old.permit, grant->permit) == 0 &&
        strcmp(old.move.migration_address, grant->move.migration_address) == 0)
        return 0;
    if (has_old && old.use[0] != '\0' && strcmp(old.use, grant->use) != 0)
        ledger_mark_succeeded(ledger, old.use);
    return ledger_write_last_authorized_vm_action(ledger, grant, err);
}

static int build_job(struct check *c, struct err *err)
{
    const struct operation *operation = c->operation;
    enum side side = c->grant.is_source ? SIDE_SOURCE : SIDE_DESTINATION;
    if ((operation->actions & 1u << c->grant.type) == 0 ||
        (operation->side != SIDE_EITHER && operation->side != side))
        return err_set(err, ERR_DENIED, "the approved action does not include this job");
    c->job->move = c->grant.move;
    return operation->build != NULL ? operation->build(c, err) : 0;
}

/* Locked. */
static int begin_action(struct check *c, const char *use, struct err *err)
{
    const struct budget_order *order = &c->order;
    if (order->order[0] != '\0' &&
        ledger_count_against_hourly_limit(c->guard->ledger, order->order, use,
                                          order->moves_per_hour, c->wall, err) < 0)
        return err_wrap(err, "standing order %s", order->name);
    return guard_count_job_attempt_in_ledger(c, use, err);
}

int guard_authorize_plan_job(struct check *c, struct err *err)
{
    const struct hv_job *asked = c->asked;
    const struct grant *grant = &c->grant;
    enum evidence evidence = c->operation->evidence;
    char permit[HASH_HEX_SIZE] = "";
    if (asked->action != NULL)
        permit_digest(asked->action->permit, permit);
    /* If the action has no grant, for example after an upgrade, verify its signatures instead. */
    bool is_granted =
        evidence == EVIDENCE_GRANT &&
        ledger_read_last_authorized_vm_action(c->guard->ledger, asked->move.uuid, &c->grant) &&
        (asked->action == NULL || strcmp(permit, grant->permit) == 0);
    if (!is_granted && asked->action == NULL)
        return err_set(err, ERR_DENIED, "the job has no approved plan");
    if ((!is_granted && grant_new(c, err) < 0) || build_job(c, err) < 0)
        return -(int)err->code;
    if (c->operation->completes)
        memcpy(c->completes, grant->use, sizeof c->completes);
    if (is_granted)
        return 0;
    int rc = 0;
    pthread_mutex_lock(&c->guard->lock);
    if (evidence == EVIDENCE_UNUSED_ACTION && grant->use[0] != '\0')
        rc = begin_action(c, grant->use, err);
    if (rc == 0)
        rc = replace_grant(c, grant, err);
    guard_unlock(c->guard);
    return rc;
}
