/* loss.c - lost hosts, their proofs, and the operators' commands. */
#include "agent/core/ha/desired.h"
#include "agent/core/ha/failures.h"
#include "agent/core/ha/ha_priv.h"
#include "agent/core/orders/order.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

/* ---- interruptions ---- */

static void forget_interruptions(Skein__VmRecord *vm, msec before)
{
    size_t kept = 0;
    for (size_t i = 0; i < vm->n_interruptions; i++) {
        if ((msec)vm->interruptions[i]->at_ms >= before &&
            vm->n_interruptions - i < HA_INTERRUPTIONS_MAX)
            vm->interruptions[kept++] = vm->interruptions[i];
        else
            skein__vm_interruption__free_unpacked(vm->interruptions[i], NULL);
    }
    vm->n_interruptions = kept;
}

static void add_interruption(Skein__VmRecord *vm, const Skein__HostRecord *host,
                             Skein__ProofKind proof, msec at)
{
    Skein__VmInterruption event = SKEIN__VM_INTERRUPTION__INIT;
    bool by_operator = proof == HA_PROOF(OPERATOR) || proof == HA_PROOF(REQUEST);
    event.host = host->host;
    HA_SET(&event, failure, host->failure);
    HA_SET(&event, failed_at_ms, host->failed_at_ms);
    HA_SET(&event, at_ms, (uint64_t)at);
    HA_SET(&event, proof, proof);
    forget_interruptions(vm, by_operator ? INT64_MAX : at - HA_HOUR_MS);
    vm->interruptions =
        xrealloc(vm->interruptions, vm->n_interruptions + 1, sizeof(Skein__VmInterruption *));
    vm->interruptions[vm->n_interruptions++] = (Skein__VmInterruption *)codec_copy(&event.base);
}

void ha_add_former_host(Skein__VmRecord *vm, const char *host)
{
    for (size_t i = 0; i < vm->n_former_hosts; i++)
        if (strcmp(vm->former_hosts[i], host) == 0)
            return;
    if (vm->n_former_hosts == HA_FORMER_HOSTS_MAX) {
        free(vm->former_hosts[0]);
        memmove(vm->former_hosts, vm->former_hosts + 1, --vm->n_former_hosts * sizeof(char *));
    }
    ARRAY_PUSH(vm->former_hosts, vm->n_former_hosts, xstrdup(host));
}

void ha_doubt_holders(Skein__VmRecord *vm)
{
    for (size_t i = 0; i < vm->n_holders; i++)
        HA_SET(vm->holders[i], runs, 0);
}

/* Marks the VM as interrupted. If the VM was migrating and has survived on the other host, that
 * host's next report ends the interruption. */
static void set_interrupted(Skein__VmRecord *vm, msec at)
{
    ha_set_state(vm, HA_RECORD(INTERRUPTED), at);
    ha_doubt_holders(vm);
}

/* Handles the loss of one of the VM's holders. A protected VM that is recorded as stopped is also
 * interrupted, because the host may have failed before it reported that a user started the VM. */
void ha_interrupt(Skein__VmRecord *vm, const Skein__HostRecord *host, Skein__ProofKind proof,
                  msec at)
{
    ha_drop_holder(vm, host->host);
    if (vm->protect)
        ha_add_former_host(vm, host->host);
    if (vm->state == HA_RECORD(INTERRUPTED) || (vm->state != HA_RECORD(RUNNING) && !vm->protect))
        return;
    if (vm->protect) {
        ha_add_former_host(vm, vm->host);
        add_interruption(vm, host, proof, at);
    }
    set_interrupted(vm, at);
    /* Only the records of cluster version 0.8 have a desired state. */
    if (!vm->protect && vm->desired != NULL && text_is(vm->host, host->host))
        replace_copy(&vm->interrupted_on, host->host);
}

/* Statements that the host has already signed can no longer be applied. */
static void void_statements(Skein__HostRecord *h, struct ha_time now)
{
    HA_SET(h, sequence, h->sequence + 1);
    HA_SET(h, revision, now.index);
}

/* Invalidates the pending statements of the VM's other holders. A migration's source may have
 * reported the VM as running before the VM left, which would wrongly end an interruption. */
static void void_other_holders(const struct ha *ha, const Skein__VmRecord *vm, const char *host,
                               struct ha_time now)
{
    for (size_t i = 0; i < vm->n_holders; i++) {
        const Skein__HostRecord *other = ha_host(ha, vm->holders[i]->host);
        if (other != NULL && strcmp(other->host, host) != 0 && ha_failure_rules_were_used(ha))
            void_statements((Skein__HostRecord *)other, now);
    }
}

/* A VM that is recorded as stopped can crash too, as its host may not have reported the start. */
void ha_handle_vm_crash(struct ha *ha, Skein__VmRecord *vm, const char *host, struct ha_time now)
{
    if (vm->state == HA_RECORD(INTERRUPTED) || ha_is_superseded(vm, host) ||
        !ha_count_crash_and_check_limit(vm, now))
        return;
    void_other_holders(ha, vm, host, now);
    forget_interruptions(vm, INT64_MAX); /* the VM has run since those interruptions */
    ha_add_former_host(vm, host);
    ha_add_former_host(vm, vm->host);
    set_interrupted(vm, now.at);
}

/* ---- losses ---- */

/* Returns a number that identifies a host loss in proofs and confirmations, and must not be reused.
 * The log index alone can repeat after a restore or skein recover, so the number also includes the
 * time in seconds. That part wraps after 11 days, long after any confirmation has expired. The
 * result fits the 12 digits that a signed command allows. */
static uint64_t loss_number(struct ha_time now)
{
    const uint64_t million = 1000000;
    if (now.rules == NULL)
        return now.index;
    return (uint64_t)now.at / 1000 % million * million + now.index % million + 1;
}

bool ha_open_loss(struct ha *ha, const char *host, struct ha_time now)
{
    Skein__HostRecord *h = (Skein__HostRecord *)ha_host(ha, host);
    if (ha->consent_vote == NULL || h == NULL || ha_is_lost(h))
        return false;
    HA_SET(h, loss, loss_number(now));
    HA_SET(h, lost_at_ms, (uint64_t)now.at);
    ha_record_host_failure(h, now);
    ha_record_quorum_outage(ha, now);
    void_statements(h, now);
    return true;
}

void ha_remove_holder(struct ha *ha, const char *uuid, const char *host, Skein__ProofKind proof,
                      struct ha_time now)
{
    const Skein__VmRecord *known = ha_vm(ha, uuid);
    const Skein__HostRecord *h = ha_host(ha, host);
    if (known == NULL || ha_holder(known, host) == NULL)
        return;
    void_other_holders(ha, known, host, now);
    Skein__VmRecord *vm = ha_edit(ha, uuid, host, now);
    Skein__RecordState before = vm->state;
    ha_interrupt(vm, h, proof, now.at);
    if (before != HA_RECORD(INTERRUPTED) && vm->state == HA_RECORD(INTERRUPTED) && ha_is_lost(h))
        HA_SET(vm, down_since_ms, h->lost_at_ms);
    desired_follow_state(vm, before, NULL, now);
    ha_commit(ha, vm, now);
}

/* A copy of the host's index, which changes while its records are edited. To be freed. */
static Skein__VmRecord **list_vms(const struct ha *ha, const char *host, size_t *ret_n)
{
    Skein__VmRecord *const *vms;
    *ret_n = ha_vms_of(ha, host, &vms);
    return *ret_n > 0 ? xmemdup(vms, *ret_n * sizeof(Skein__VmRecord *)) : NULL;
}

int ha_prove_loss(struct ha *ha, const char *host, const Skein__LossProof *proof,
                  struct ha_time now, struct err *err)
{
    Skein__HostRecord *h = (Skein__HostRecord *)ha_host(ha, host);
    if (!ha_is_lost(h))
        return err_set(err, ERR_STALE, "host %s is not lost; try: skein ha status", host);
    if (h->loss != proof->loss)
        return err_set(err, ERR_STALE,
                       "host %s has returned since loss %llu, and its current loss is %llu; check "
                       "again that the host is powered off",
                       host, (unsigned long long)proof->loss, (unsigned long long)h->loss);
    if (ha_is_proven_lost(h))
        return err_set(err, ERR_EXISTS, "the loss of host %s is already confirmed", host);
    skein__loss_proof__free_unpacked(h->proof, NULL);
    h->proof = (Skein__LossProof *)codec_copy(&proof->base);
    HA_SET(h->proof, at_ms, (uint64_t)now.at);
    HA_SET(h->proof, lost_at_ms, h->lost_at_ms);
    void_statements(h, now);
    size_t n;
    _cleanup_(freep) Skein__VmRecord **vms = list_vms(ha, host, &n);
    for (size_t i = 0; i < n; i++)
        ha_remove_holder(ha, vms[i]->uuid, host, proof->kind, now);
    return 0;
}

/* ---- commands ---- */

static int enable(struct ha *ha, const struct ha_command *c, const ProtobufCBinaryData *envelope,
                  struct ha_time now, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    if (now.at >= sat_add(c->issued_at, ORDER_SUBMIT_MS))
        return err_set(err, ERR_EXPIRED,
                       "the command was signed more than an hour ago; sign it again");
    if (canon_dump(c->json, &text, &len, err) < 0)
        return -(int)err->code;
    Skein__Vote vote = command_vote(ha_verb_name(c->verb), COMMAND_BY(c), envelope, now.at);
    vote.has_command = 1;
    vote.command = (ProtobufCBinaryData){len, (uint8_t *)text};
    skein__vote__free_unpacked(ha->consent_vote, NULL);
    ha->consent_vote = (Skein__Vote *)codec_copy(&vote.base);
    ha->consent = c->consent;
    ha->consent_revision = now.index;
    return 0;
}

static int disable(struct ha *ha, const struct ha_command *c, const ProtobufCBinaryData *envelope,
                   struct ha_time now, struct err *err)
{
    if (ha->consent_vote == NULL)
        return err_set(err, ERR_CONFLICT, "high availability is already disabled");
    skein__vote__free_unpacked(TAKE_PTR(ha->consent_vote), NULL);
    Skein__Vote vote = command_vote(ha_verb_name(c->verb), COMMAND_BY(c), envelope, now.at);
    skein__vote__free_unpacked(ha->disable_vote, NULL);
    ha->disable_vote = CODEC_COPY(&vote);
    ha->consent_revision = now.index;
    ha_use_vms(ha);
    for (size_t i = 0; i < ha->vms.n; i++) {
        if (!ha->vms.items[i]->protect && !ha->vms.items[i]->lost_protection)
            continue;
        Skein__VmRecord *vm = ha_edit(ha, ha->vms.items[i]->uuid, NULL, now);
        HA_SET(vm, protect, 0);
        HA_SET(vm, lost_protection, 0);
        forget_interruptions(vm, INT64_MAX);
        ha_commit(ha, vm, now);
    }
    for (size_t i = 0; i < ha->n_hosts; i++) {
        HA_SET(ha->hosts[i], loss, 0);
        HA_SET(ha->hosts[i], lost_at_ms, 0);
    }
    return 0;
}

static int confirm(struct ha *ha, const struct ha_command *c, struct ha_time now, struct err *err)
{
    Skein__LossProof proof = SKEIN__LOSS_PROOF__INIT;
    HA_SET(&proof, loss, c->loss);
    HA_SET(&proof, kind, HA_PROOF(OPERATOR));
    proof.by = (char *)c->person;
    proof.message = (char *)c->reason;
    return ha_prove_loss(ha, c->host, &proof, now, err);
}

static int check_not_held(const struct ha *ha, const Skein__VmRecord *vm, struct err *err)
{
    if (vm->n_holders == 0)
        return 0;
    const char *host = vm->holders[0]->host;
    if (ha_is_lost(ha_host(ha, host)))
        return err_set(err, ERR_CONFLICT,
                       "VM %s may still be running on %s; if that host is powered off, run: %s",
                       vm->name, host, SHELL("skein ha confirm %s", host));
    return err_set(err, ERR_CONFLICT, "VM %s is recorded as running on %s", vm->name, host);
}

static int check_vms(const struct ha *ha, const struct ha_command *c, struct err *err)
{
    for (size_t i = 0; i < c->n_uuids; i++) {
        const Skein__VmRecord *vm = ha_vm(ha, c->uuids[i]);
        if (vm == NULL)
            return err_set(err, ERR_NOT_FOUND, "VM %s is not in the inventory; try: skein vm list",
                           c->uuids[i]);
        if (c->verb == HA_RESTART && !vm->protect)
            return err_set(
                err, ERR_CONFLICT,
                "VM %s is not protected, so Skein does not start it; to define it on "
                "another host yourself, run: %s",
                vm->name,
                SHELL("skein ha definition %s", shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
        /* A panicked VM may be restarted, because its host then destroys the old domain. */
        if (c->verb == HA_RESTART && vm->n_holders == 1 && ha_get_vm_fault(vm) == HA_FAULT(PANIC))
            continue;
        if (vm->protect && check_not_held(ha, vm, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

void ha_schedule_restart(Skein__VmRecord *vm, struct ha_time now)
{
    ha_add_former_host(vm, vm->host);
    add_interruption(vm, &(Skein__HostRecord){.host = vm->host}, HA_PROOF(REQUEST), now.at);
    vm->n_crashes_ms = 0;
    set_interrupted(vm, now.at);
}

void ha_request_restart(struct ha *ha, const char *uuid, const char *user, struct ha_time now)
{
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    ha_schedule_restart(vm, now);
    if (desired_get_turn(vm) == CLUSTER_TURN(NONE))
        desired_note_start(vm, desired_make(DESIRED(RUNNING), DECIDED_BY(USER), user), NULL, now);
    ha_commit(ha, vm, now);
}

/* An unprotected VM has no start gate, so its holders are only information. If one of them is still
 * running the VM, that host reports it again. */
static void acknowledge(struct ha *ha, const char *uuid, const char *user, struct ha_time now)
{
    if (ha_vm(ha, uuid) == NULL) /* the command names a deleted VM twice */
        return;
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    while (vm->n_holders > 0)
        skein__vm_holder__free_unpacked(vm->holders[--vm->n_holders], NULL);
    ha_set_state(vm, HA_RECORD(STOPPED), now.at);
    /* During a cluster shutdown, the command only confirms that the VM has stopped. */
    Skein__ClusterTurn turn = desired_get_turn(vm);
    if (turn == CLUSTER_TURN(NONE) || turn == CLUSTER_TURN(START))
        desired_set(vm, desired_make(DESIRED(OFF), DECIDED_BY(USER), user), now);
    /* The user confirms that the VM was deleted. A former host must still clean up after it. */
    bool is_needed = vm->protect && vm->n_former_hosts > 0;
    if (vm->missing && vm->desired->target == DESIRED(OFF) && !is_needed) {
        ha_delete(ha, vm, now);
        return;
    }
    HA_SET(vm, missing, 0);
    ha_commit(ha, vm, now);
}

/* Deletes the records of a host that will not return. */
static int forget_host(struct ha *ha, const char *host, struct ha_time now, struct err *err)
{
    size_t n;
    _cleanup_(freep) Skein__VmRecord **vms = list_vms(ha, host, &n);
    if (ha_host(ha, host) == NULL)
        return err_set(err, ERR_NOT_FOUND, "host %s is not in the inventory; try: skein vm list",
                       host);
    for (size_t i = 0; i < n; i++)
        if (vms[i]->protect && strcmp(vms[i]->host, host) == 0 &&
            check_not_held(ha, vms[i], err) < 0)
            return -(int)err->code;
    for (size_t i = 0; i < n; i++) {
        if (strcmp(vms[i]->host, host) != 0)
            continue;
        Skein__VmRecord *vm = ha_edit(ha, vms[i]->uuid, NULL, now);
        desired_set(vm, desired_make(DESIRED(OFF), DECIDED_BY(USER), NULL), now);
        ha_delete(ha, vm, now);
    }
    return 0;
}

int ha_apply_command(struct ha *ha, const struct ha_command *c, const ProtobufCBinaryData *envelope,
                     struct ha_time now, struct err *err)
{
    if (c->verb == HA_ENABLE)
        return enable(ha, c, envelope, now, err);
    if (c->verb == HA_DISABLE)
        return disable(ha, c, envelope, now, err);
    if (c->verb == HA_CONFIRM)
        return confirm(ha, c, now, err);
    if (c->host[0] != '\0')
        return forget_host(ha, c->host, now, err);
    if (check_vms(ha, c, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < c->n_uuids; i++) {
        if (c->verb == HA_RESTART)
            ha_request_restart(ha, c->uuids[i], c->person, now);
        else
            acknowledge(ha, c->uuids[i], c->person, now);
    }
    return 0;
}
