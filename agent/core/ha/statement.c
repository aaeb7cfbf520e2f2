/* statement.c - what a host's reports and claims do to the records. */
#include "agent/core/base/disk_key.h"
#include "agent/core/ha/deleted.h"
#include "agent/core/ha/desired.h"
#include "agent/core/ha/failures.h"
#include "agent/core/ha/ha_priv.h"
#include "agent/core/ha/protection.h"
#include "agent/core/ha/whole.h"
#include "agent/core/ha/writers.h"

/* The boot of a holder that has not reported the VM. The host's record cannot supply it, because a
 * host without VMs sends no statement after a reboot. It differs from every reported boot, so a VM
 * that such a holder finds shut off counts as interrupted. */
#define BOOT_UNKNOWN 0

/* ---- may the VM start? ---- */

static int check_restartable(const struct ha *ha, const Skein__VmRecord *vm, struct err *err)
{
    if (ha->consent_vote == NULL)
        return err_set(err, ERR_CONFLICT, "high availability is disabled");
    if (!vm->protect)
        return err_set(err, ERR_CONFLICT, "VM %s is not protected", vm->name);
    if (vm->state != HA_RECORD(INTERRUPTED))
        return err_set(err, ERR_CONFLICT, "VM %s is recorded as %s on %s", vm->name,
                       ha_state_name(vm->state), vm->host);
    if (ha_check_start_after_shutdown_or_restore(ha, vm, err) < 0)
        return -(int)err->code;
    return ha_reject_vm_causing_host_failures(ha, vm, err);
}

int ha_check_restart(const struct ha *ha, const Skein__VmRecord *vm, struct err *err)
{
    if (check_restartable(ha, vm, err) < 0)
        return -(int)err->code;
    if (vm->n_holders > 0)
        return err_set(err, ERR_UNAVAILABLE, "VM %s may still be running on %s", vm->name,
                       vm->holders[0]->host);
    return writers_check_restart(ha, vm, err);
}

static int check_no_other_holder(const Skein__VmRecord *vm, const char *host, struct err *err)
{
    for (size_t i = 0; i < vm->n_holders; i++)
        if (strcmp(vm->holders[i]->host, host) != 0)
            return err_set(err, ERR_CONFLICT, "VM %s may be running on %s", vm->name,
                           vm->holders[i]->host);
    return 0;
}

int ha_check_claim(const struct ha *ha, const char *host, const Skein__VmClaim *claim,
                   struct err *err)
{
    if (claim->uuid == NULL || !uuid_is_valid(claim->uuid))
        return err_set(err, ERR_INVALID, "a claim of %s has no valid UUID", host);
    const Skein__VmRecord *vm = ha_vm(ha, claim->uuid);
    if (vm == NULL && claim->kind == HA_CLAIM(RESTART))
        return err_set(err, ERR_CONFLICT, "VM %s is not in the inventory", claim->uuid);
    if (writers_check_claim(ha, host, claim, err) < 0)
        return -(int)err->code;
    if (vm == NULL)
        return 0;
    if (claim->kind == HA_CLAIM(RESTART) && check_restartable(ha, vm, err) < 0)
        return -(int)err->code;
    if (claim->kind == HA_CLAIM(RESTART) && claim->fingerprint != vm->fingerprint)
        return err_set(err, ERR_CONFLICT, "the definition of VM %s has changed", vm->name);
    if (!vm->protect)
        return 0;
    if (vm->n_holders >= HA_HOLDERS_MAX && ha_holder(vm, host) == NULL)
        return err_set(err, ERR_LIMIT, "VM %s already has %d holders", vm->name, HA_HOLDERS_MAX);
    /* Otherwise a failure of the destination would restart a VM that a user has shut down. */
    if (claim->kind == HA_CLAIM(INCOMING) && vm->n_holders == 0 && vm->state == HA_RECORD(STOPPED))
        return err_set(err, ERR_CONFLICT,
                       "VM %s is recorded as stopped on %s, so it cannot arrive by migration; if "
                       "it runs on a host that does not report to Skein, save its definition on %s "
                       "(virsh dumpxml), and undefine it there",
                       vm->name, vm->host, vm->host);
    if (claim->kind == HA_CLAIM(INCOMING))
        return 0;
    if (check_no_other_holder(vm, host, err) < 0 ||
        ha_check_start_after_shutdown_or_restore(ha, vm, err) < 0)
        return -(int)err->code;
    if (claim->kind != HA_CLAIM(RESTART) && ha_is_superseded(vm, host))
        return err_set(err, ERR_CONFLICT,
                       "VM %s was restarted on %s, so its definition on %s is obsolete", vm->name,
                       vm->host, host);
    return 0;
}

/* ---- holders ---- */

/* NULL if the VM has too many holders. */
static Skein__VmHolder *add_holder(Skein__VmRecord *vm, const char *host, uint64_t boot)
{
    Skein__VmHolder *holder = (Skein__VmHolder *)ha_holder(vm, host);
    if (holder == NULL && vm->n_holders >= HA_HOLDERS_MAX)
        return NULL;
    if (holder == NULL) {
        holder = codec_new_message(&skein__vm_holder__descriptor);
        holder->host = xstrdup(host);
        ARRAY_PUSH(vm->holders, vm->n_holders, holder);
    }
    HA_SET(holder, boot, boot);
    return holder;
}

void ha_hand_over(const struct ha *ha, Skein__VmRecord *vm, const char *host, struct ha_time now)
{
    ha_drop_holder(vm, vm->host);
    replace_copy(&vm->host, host);
    add_holder(vm, host, BOOT_UNKNOWN);
    const Skein__HostRecord *h = ha_host(ha, host);
    if (ha_is_proven_lost(h))
        ha_interrupt(vm, h, h->proof->kind, now.at);
}

void ha_move_definition(Skein__VmRecord *vm, const char *host)
{
    replace_copy(&vm->host, host);
    /* A restart on another host makes this definition obsolete. */
    if (vm->protect && vm->state == HA_RECORD(INTERRUPTED))
        ha_add_former_host(vm, host);
}

/* Returns true if the holder comes from ha_hand_over(), and has not reported since. */
static bool is_presumed(const Skein__VmRecord *vm, const Skein__VmHolder *holder)
{
    return holder != NULL && holder->boot == BOOT_UNKNOWN && !holder->runs && !vm->protect;
}

static void drop_former_host(Skein__VmRecord *vm, const char *host)
{
    size_t kept = 0;
    for (size_t i = 0; i < vm->n_former_hosts; i++) {
        if (strcmp(vm->former_hosts[i], host) != 0)
            vm->former_hosts[kept++] = vm->former_hosts[i];
        else
            free(vm->former_hosts[i]);
    }
    vm->n_former_hosts = kept;
}

/* A claim or report after a reboot proves that the copy of the earlier boot has ended. */
static void notice_reboot(const struct ha *ha, Skein__VmRecord *vm, const char *host, uint64_t boot,
                          msec at)
{
    const Skein__VmHolder *holder = ha_holder(vm, host);
    if (holder != NULL && holder->boot != boot)
        ha_interrupt(vm, ha_host(ha, host), HA_PROOF(REBOOT), at);
}

static bool has_space_for(const struct ha *ha, const char *uuid)
{
    return !ha_is_full(ha) || ha_vm(ha, uuid) != NULL;
}

/* disks NULL: they are unchanged. */
static void take_disks(struct ha *ha, Skein__VmRecord *vm, const Skein__WrittenDisks *disks,
                       struct ha_time now)
{
    if (!now.with_disks || disks == NULL || disks->n_keys > DISK_KEYS_MAX ||
        written_disks_equal(disks, vm->disks))
        return;
    skein__written_disks__free_unpacked(TAKE_PTR(vm->disks), NULL);
    if (disks->n_keys > 0)
        vm->disks = (Skein__WrittenDisks *)codec_copy(&disks->base);
    if (vm->protect)
        ha->protected_revision = now.index;
}

static void apply_claim(struct ha *ha, const char *host, uint64_t boot, const Skein__VmClaim *claim,
                        struct ha_time now)
{
    if (!has_space_for(ha, claim->uuid))
        return;
    Skein__VmRecord *vm = ha_edit(ha, claim->uuid, host, now);
    Skein__RecordState before = vm->state;
    notice_reboot(ha, vm, host, boot, now.at);
    add_holder(vm, host, boot);
    desired_follow_state(vm, before, NULL, now);
    take_disks(ha, vm, claim->disks, now);
    if (claim->kind != HA_CLAIM(START))
        drop_former_host(vm, host);
    ha_commit(ha, vm, now);
}

/* ---- reports ---- */

/* An outdated definition is dropped even if there is no space for the new one. */
static void take_definition(const struct ha *ha, Skein__VmRecord *vm, const Skein__VmReport *r,
                            struct ha_time now)
{
    if (r->has_fingerprint && (r->fingerprint != vm->fingerprint || r->definition != NULL)) {
        host_signed_free(TAKE_PTR(vm->definition));
        HA_SET(vm, fingerprint, r->fingerprint);
        if (r->definition != NULL)
            vm->definition = CODEC_COPY(r->definition);
    }
    size_t bytes = host_signed_size(vm->definition);
    if (bytes > HA_DEFINITION_BYTES_MAX ||
        ha->definition_bytes + bytes > ha_definition_bytes_max(now.has_large_tables) ||
        (!r->protect && ha->unprotected_bytes + bytes > HA_UNPROTECTED_BYTES))
        host_signed_free(TAKE_PTR(vm->definition));
}

/* A report without a fingerprint leaves the definition and the protection unchanged. */
static void take_description(const struct ha *ha, Skein__VmRecord *vm, const Skein__VmReport *r,
                             struct ha_time now)
{
    if (r->name != NULL) {
        replace_copy(&vm->name, r->name);
        HA_SET(vm, vcpus, r->vcpus);
        HA_SET(vm, memory_mib, r->memory_mib);
    }
    if (!r->has_fingerprint)
        return;
    take_definition(ha, vm, r, now);
    bool wanted = r->protect && ha->consent_vote != NULL && !ha_failed_unprotected(vm);
    bool has_had_protection = vm->protect || vm->lost_protection;
    HA_SET(vm, protect, wanted && vm->definition != NULL);
    if (now.records_lost_protection)
        HA_SET(vm, lost_protection, has_had_protection && !vm->protect);
    replace_copy(&vm->obstacle, wanted && !vm->protect ? HA_OBSTACLE_NO_SPACE : r->obstacle);
}

static void report_active(Skein__VmRecord *vm, const char *host, uint64_t boot, bool runs, msec at)
{
    /* A second copy on a returning host does not take the VM back from its new host. */
    bool stray = vm->protect && ha_is_superseded(vm, host) && vm->state == HA_RECORD(RUNNING);
    Skein__VmHolder *holder = add_holder(vm, host, boot);
    if (holder == NULL || !runs)
        return;
    HA_SET(holder, runs, 1);
    if (vm->unverified) /* see report_found() */
        free(TAKE_PTR(vm->destination));
    HA_SET(vm, unverified, 0);
    HA_SET(vm, missing, 0);
    if (stray)
        return;
    replace_copy(&vm->host, host);
    drop_former_host(vm, host);
    ha_set_state(vm, HA_RECORD(RUNNING), at);
}

/* Records a guest's fault. After a panic, the host remains a holder until it destroys the guest. */
static void report_fault(struct ha *ha, Skein__VmRecord *vm, const char *host, Skein__VmFault fault,
                         struct ha_time now)
{
    Skein__VmHolder *holder = (Skein__VmHolder *)ha_holder(vm, host);
    if (holder == NULL || now.rules == NULL || holder->fault == fault)
        return;
    HA_SET(holder, fault, fault);
    if (fault == HA_FAULT(PANIC) && now.rules->restarts_panicked)
        ha_handle_vm_crash(ha, vm, host, now);
}

/* One host of a migration has released the VM, and the other has not reported yet. The record stays
 * with a host that has the definition, because a record whose host has no definition is deleted,
 * and the VM would lose its protection. */
static void follow_migration(Skein__VmRecord *vm, const char *host, bool defined, bool has_run)
{
    if (strcmp(vm->host, host) == 0 && !defined) {
        replace_copy(&vm->host, vm->holders[0]->host);
    } else if (strcmp(vm->host, host) != 0 && defined && !has_run) {
        /* The VM has arrived and stopped, or the migration has failed. In the second case, the
         * source reports again that the VM runs. */
        replace_copy(&vm->host, host);
        ha_doubt_holders(vm);
    }
}

static bool runs_on_any_holder(const Skein__VmRecord *vm)
{
    for (size_t i = 0; i < vm->n_holders; i++)
        if (vm->holders[i]->runs)
            return true;
    return false;
}

/* The VM was shut down or destroyed on its own host, so it has not migrated. Another holder may
 * still have a process, and stays. If it runs the VM after all, it reports that again. */
static void report_ended(Skein__VmRecord *vm, const char *host, struct ha_time now)
{
    ha_drop_holder(vm, host);
    if (vm->n_holders == 0) {
        ha_set_state(vm, HA_RECORD(STOPPED), now.at);
        return;
    }
    ha_doubt_holders(vm);
    desired_note_stop(vm, now);
}

static bool has_ended_on_own_host(const Skein__VmRecord *vm, const char *host,
                                  const Skein__VmReport *r, struct ha_time now)
{
    if (!r->ended_here || !now.keeps_desired || !text_is(vm->host, host))
        return false;
    if (ha_holder(vm, host) == NULL)
        return false;
    /* The proof of the other holder's loss can overtake this report. */
    if (vm->state == HA_RECORD(INTERRUPTED))
        return vm->n_holders == 1;
    return vm->state == HA_RECORD(RUNNING);
}

static void report_inactive(struct ha *ha, Skein__VmRecord *vm, const char *host,
                            const Skein__VmReport *r, struct ha_time now)
{
    const Skein__VmHolder *holder = ha_holder(vm, host);
    bool is_involved = holder != NULL || strcmp(vm->host, host) == 0;
    bool has_run = holder != NULL && holder->runs, crashed = r->presence == HA_PRESENCE(CRASHED);
    bool defined = (crashed || r->presence == HA_PRESENCE(STOPPED)) && !ha_is_superseded(vm, host);
    if (crashed && holder != NULL)
        ha_handle_vm_crash(ha, vm, host, now);
    /* If a restart in place has failed, a restart elsewhere makes this definition obsolete. */
    if (now.rules != NULL && holder != NULL && defined && vm->protect &&
        vm->state == HA_RECORD(INTERRUPTED) && strcmp(vm->host, host) == 0)
        ha_add_former_host(vm, host);
    ha_drop_holder(vm, host);
    if (vm->state != HA_RECORD(RUNNING) || !is_involved)
        return;
    if (vm->n_holders > 0) {
        /* The VM last ran here, so the other holders' reports are older than the crash. The source
         * of an earlier migration may be unreachable. A holder that runs the VM reports again. */
        if (now.records_lost_protection && crashed && has_run && text_is(vm->host, host))
            ha_doubt_holders(vm);
        follow_migration(vm, host, defined, has_run);
        /* The other host's report would record a shutdown, which raises no finding. Entries without
         * with_disks must give the same result as on the voters of 0.5.0. */
        if (now.with_disks && crashed && !runs_on_any_holder(vm))
            ha_set_state(vm, HA_RECORD(CRASHED), now.at);
        return;
    }
    if (defined)
        replace_copy(&vm->host, host);
    ha_set_state(vm, crashed ? HA_RECORD(CRASHED) : HA_RECORD(STOPPED), now.at);
    if (crashed && defined && has_run)
        ha_restart_unprotected_after_crash(vm, now);
}

/* The host has no definition of the VM. Returns true if the record is obsolete. An interrupted VM
 * is kept, because its host may have lost its disk, or may have cleaned up after a failed restart.
 */
static bool report_absent(Skein__VmRecord *vm, const char *host, bool removed, msec at)
{
    drop_former_host(vm, host);
    if (strcmp(vm->host, host) != 0 || vm->n_holders > 0 ||
        (vm->state == HA_RECORD(INTERRUPTED) && (!removed || vm->protect)))
        return false;
    ha_set_state(vm, HA_RECORD(STOPPED), at);
    return vm->n_former_hosts == 0 || !vm->protect;
}

/* For a record whose host no longer has the VM. Returns true unless a restored VM may be on a host
 * that has not reported. */
static bool confirm_deletion(const struct ha *ha, Skein__VmRecord *vm, bool removed,
                             struct ha_time now)
{
    if (ha_find_unreported_host(ha, vm) != NULL)
        return false;
    /* The host has seen the deletion itself, or a voter before 0.7.0 would delete the record. */
    if (removed || !now.records_lost_protection)
        return true;
    return !ha_keep_missing_vm(ha, vm, now.at);
}

/* A host has a missing VM that is shut off. After a restore, its definition replaces that of the
 * backup. */
static void report_found(Skein__VmRecord *vm, const char *host, struct ha_time now)
{
    if (vm->missing && !ha_is_superseded(vm, host)) {
        HA_SET(vm, missing, 0);
        ha_move_definition(vm, host);
        return;
    }
    /* The VM may have moved here since the backup. The record follows if its host lacks the VM. */
    if (now.keeps_desired && vm->unverified && vm->destination == NULL)
        replace_copy(&vm->destination, host);
    if (!now.records_lost_protection || !ha_vm_is_missing(vm) || text_is(vm->host, host))
        return;
    replace_copy(&vm->host, host);
    ha_set_state(vm, HA_RECORD(STOPPED), now.at);
}

/* Returns true if the VM has left this host by a permitted live migration, and the destination has
 * not reported it yet. The start gate makes the destination of a protected VM a holder in advance.
 */
static bool has_left_running(const Skein__VmRecord *vm, const char *host, const Skein__VmReport *r)
{
    if (vm->destination == NULL || r->presence != HA_PRESENCE(ABSENT) || vm->protect)
        return false;
    if (vm->unverified) /* it may have been shut down since the backup */
        return false;
    return vm->n_holders == 1 && text_is(vm->host, host) && ha_vm_runs_on_its_host(vm);
}

static bool is_transient(const Skein__VmRecord *vm)
{
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    struct err ignored;
    if (vm->definition == NULL ||
        host_signed_peek(vm->definition, &skein__vm_definition__descriptor, &m, &ignored) < 0)
        return text_is(vm->obstacle, HA_OBSTACLE_TRANSIENT);
    const Skein__VmDetail *detail = ((const Skein__VmDefinition *)m)->vm;
    return detail != NULL && detail->has_persistent && !detail->persistent;
}

static bool may_exist_elsewhere(const Skein__VmRecord *vm, const Skein__VmReport *r)
{
    /* Another manager accounts for its own VMs, and whole.h for those of a backup. */
    if (text_is(vm->obstacle, HA_OBSTACLE_MANAGED) || vm->unverified)
        return false;
    /* The record may have the last definition of a VM whose host was reinstalled. */
    if (!r->unexplained)
        return false;
    return !is_transient(vm); /* such a VM disappears whenever it ends */
}

/* The VM's own host no longer has it. Returns true unless the VM has been deleted. */
static bool follow_departure(Skein__VmRecord *vm, Skein__RecordState before,
                             const Skein__VmReport *r, struct ha_time now)
{
    if (vm->destination != NULL) {
        ha_move_definition(vm, vm->destination);
        return true;
    }
    if (!may_exist_elsewhere(vm, r) || vm->state == HA_RECORD(INTERRUPTED))
        return false;
    HA_SET(vm, missing, 1);
    /* This state raises the finding that the VM is down, but causes no restart. */
    if (before == HA_RECORD(RUNNING) && vm->desired->target == DESIRED(RUNNING))
        ha_set_state(vm, HA_RECORD(CRASHED), now.at);
    return true;
}

/* Returns true if the record is obsolete. */
static bool report_gone(struct ha *ha, Skein__VmRecord *vm, const char *host,
                        Skein__RecordState before, const Skein__VmReport *r, struct ha_time now)
{
    bool removed = r->presence == HA_PRESENCE(REMOVED);
    bool was_last_host = text_is(vm->host, host) && vm->n_holders == 0;
    if (now.keeps_desired && was_last_host && follow_departure(vm, before, r, now)) {
        drop_former_host(vm, host);
        return false;
    }
    return report_absent(vm, host, removed, now.at) && confirm_deletion(ha, vm, removed, now);
}

static void apply_report(struct ha *ha, const char *host, uint64_t boot, const Skein__VmReport *r,
                         struct ha_time now)
{
    bool runs = r->presence == HA_PRESENCE(RUNS);
    bool absent = r->presence == HA_PRESENCE(REMOVED) || r->presence == HA_PRESENCE(ABSENT);
    bool is_new = ha_vm(ha, r->uuid) == NULL;
    if (!has_space_for(ha, r->uuid) || (absent && is_new))
        return;
    Skein__VmRecord *vm = ha_edit(ha, r->uuid, host, now);
    Skein__RecordState before = vm->state;
    if (is_new && now.keeps_desired)
        deleted_restore_desired(ha, vm, now);
    if (runs || r->presence == HA_PRESENCE(ACTIVE)) {
        report_active(vm, host, boot, runs, now.at);
        report_fault(ha, vm, host, r->fault, now);
    } else if (has_left_running(vm, host, r)) {
        ha_hand_over(ha, vm, vm->destination, now);
    } else {
        /* A presumed holder may have listed its VMs before this one arrived. */
        if (!absent || !is_presumed(vm, ha_holder(vm, host)))
            notice_reboot(ha, vm, host, boot, now.at);
        if (!absent)
            report_found(vm, host, now);
        if (has_ended_on_own_host(vm, host, r, now))
            report_ended(vm, host, now);
        else
            report_inactive(ha, vm, host, r, now);
    }
    if (absent && report_gone(ha, vm, host, before, r, now)) {
        /* Only a VM that was not running can have moved to another host instead. */
        if (before == HA_RECORD(RUNNING))
            desired_follow_state(vm, before, NULL, now);
        ha_delete(ha, vm, now);
        return;
    }
    /* Nobody has seen the start of a new VM, so it overrides no policy. */
    desired_follow_state(vm, before, is_new ? NULL : r, now);
    if (!absent && strcmp(vm->host, host) == 0) {
        take_description(ha, vm, r, now);
        take_disks(ha, vm, r->disks, now);
    }
    ha_commit(ha, vm, now);
}

/* ---- statements ---- */

static int check_report(const char *host, const Skein__VmReport *r, struct err *err)
{
    if (r->uuid == NULL || !uuid_is_valid(r->uuid) || (int)r->presence < 0 ||
        r->presence > HA_PRESENCE(REMOVED))
        return err_set(err, ERR_INVALID, "%s sent an invalid VM report", host);
    if (r->definition != NULL &&
        (r->definition->host == NULL || strcmp(r->definition->host, host) != 0))
        return err_set(err, ERR_INVALID, "%s sent a definition that it has not signed", host);
    return 0;
}

int ha_check_statement(const struct ha *ha, const char *host, const Skein__HostStatement *m,
                       struct err *err)
{
    const Skein__HostRecord *h = ha_host(ha, host);
    uint64_t expected = (h != NULL ? h->sequence : 0) + 1;
    if (h == NULL && ha->n_hosts >= HA_HOSTS_MAX)
        return err_set(err, ERR_LIMIT, "the VM inventory is limited to %d hosts", HA_HOSTS_MAX);
    if (m->sequence != expected)
        return err_set(err, ERR_STALE, "statement %llu of %s is out of date; the next one is %llu",
                       (unsigned long long)m->sequence, host, (unsigned long long)expected);
    for (size_t i = 0; i < m->n_vms; i++)
        if (check_report(host, m->vms[i], err) < 0)
            return -(int)err->code;
    for (size_t i = 0; i < m->n_claims; i++)
        if (ha_check_claim(ha, host, m->claims[i], err) < 0)
            return -(int)err->code;
    return 0;
}

static bool holds_vms_of_other_boot(const struct ha *ha, const char *host, uint64_t boot)
{
    Skein__VmRecord *const *vms = NULL;
    for (size_t i = ha_vms_of(ha, host, &vms); i-- > 0;) {
        const Skein__VmHolder *holder = ha_holder(vms[i], host);
        if (holder != NULL && holder->boot != boot && !is_presumed(vms[i], holder))
            return true;
    }
    return false;
}

/* Detects a reboot that was never recorded as a host loss, for example during a loss of quorum. */
static void note_boot(const struct ha *ha, Skein__HostRecord *h, uint64_t boot, struct ha_time now)
{
    if (now.rules == NULL || h->boot == boot)
        return;
    if (!ha_is_lost(h) && holds_vms_of_other_boot(ha, h->host, boot))
        ha_record_host_failure(h, now);
    HA_SET(h, boot, boot);
}

int ha_apply_statement(struct ha *ha, const char *host, const Skein__HostStatement *m,
                       struct ha_time now, struct err *err)
{
    if (ha_check_statement(ha, host, m, err) < 0)
        return -(int)err->code;
    Skein__HostRecord *h = &ha_add_host(ha, host)->record;
    note_boot(ha, h, m->boot, now);
    ha_record_quorum_outage(ha, now);
    HA_SET(h, sequence, m->sequence);
    HA_SET(h, revision, now.index);
    HA_SET(h, loss, 0);
    HA_SET(h, lost_at_ms, 0);
    if (m->n_claims == 0 && m->n_vms < HA_STATEMENT_REPORTS_MAX) /* the report is complete */
        HA_SET(h, unheard, 0);
    for (size_t i = 0; i < m->n_vms; i++)
        apply_report(ha, host, m->boot, m->vms[i], now);
    for (size_t i = 0; i < m->n_claims; i++)
        apply_claim(ha, host, m->boot, m->claims[i], now);
    return 0;
}
