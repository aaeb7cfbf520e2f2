/* reporter_ends.c - finds out whether a VM that no longer runs was stopped here, or has migrated.
 *
 * An observation shows both in the same way. The difference matters only if the VM has another
 * holder, whose failure would restart it, so the hypervisor is asked only then. */
#include "agent/core/inventory/reporter_priv.h"

void reporter_ends_observe(struct local_vm *vm, const Skein__VmDetail *observed)
{
    if (vm->presence == HA_PRESENCE(STOPPED))
        return;
    /* A guest passes through these states on its way down, or is destroyed in them. */
    if (vm->presence == HA_PRESENCE(ACTIVE) &&
        (observed->in_transition || observed->paused_by_io_error))
        return;
    /* A copy that a migration has paused may be destroyed because the VM runs elsewhere. */
    vm->end = vm->presence == HA_PRESENCE(RUNS) ? END_UNASKED : END_UNKNOWN;
    vm->end_job = 0;
}

static bool has_ended(const struct local_vm *vm)
{
    return vm->presence != HA_PRESENCE(RUNS) && vm->presence != HA_PRESENCE(ACTIVE);
}

bool reporter_ends_is_pending(const struct local_vm *vm, const Skein__VmRecord *record)
{
    if (vm->end != END_UNASKED || !has_ended(vm) || record == NULL || !record->protect)
        return false;
    return record->n_holders > 1 || record->state == HA_RECORD(INTERRUPTED);
}

void reporter_ends_ask(struct reporter *r, struct step *s)
{
    for (struct local_vm *vm = r->vms; vm < r->vms + r->n_vms; vm++) {
        if (vm->end == END_UNKNOWN || !has_ended(vm))
            continue;
        const Skein__VmRecord *record = reporter_record(r, vm->uuid);
        /* The end of this run has been recorded, and must not explain a later failure to start. */
        if (record == NULL || ha_holder(record, s->conf->host) == NULL) {
            vm->end = END_UNKNOWN;
            vm->end_job = 0;
        } else if (vm->end_job == 0 && reporter_ends_is_pending(vm, record)) {
            struct hv_job job = {.kind = HV_LOOK};
            memcpy(job.move.uuid, vm->uuid, UUID_SIZE);
            vm->end_job = effect_job(s, OWNER_INVENTORY, &job);
        }
    }
}

void reporter_ends_take(struct reporter *r, const struct hv_result *result)
{
    struct local_vm *vm = FIND_BY_VALUE(r->vms, r->n_vms, end_job, result->job);
    if (vm == NULL)
        return;
    bool was_stopped = strcmp(result->seen.reason, HV_REASON_SHUT_DOWN) == 0 ||
                       strcmp(result->seen.reason, HV_REASON_DESTROYED) == 0;
    vm->end = result->err.code == ERR_OK && was_stopped ? END_HERE : END_UNKNOWN;
    vm->end_job = 0;
    /* A VM that was deleted during its migration has not left by that migration. */
    if (vm->end == END_HERE && vm->detail == NULL)
        vm->was_deleted = true;
}
