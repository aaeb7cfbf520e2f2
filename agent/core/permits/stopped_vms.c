#include "agent/core/permits/stopped_vms.h"

#include "agent/core/orders/tags.h"
#include "agent/core/state/desired.h"
#include "planner/core/constraints/fit.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

static bool is_stopped(const Skein__VmDetail *vm)
{
    return vm->uuid != NULL && vm->state == SKEIN__VM_STATE__VM_STOPPED;
}

static bool is_held(const struct admin *admin, const Skein__VmDetail *vm, const struct moment *now)
{
    /* A host reports a local hold as a backup. */
    for (size_t i = 0; i < vm->n_blockers; i++)
        if (fit_blocker_code(vm->blockers[i]) == FIT_BACKUP)
            return true;
    if (admin != NULL && admin_hold(admin, vm->uuid, now->wall) != NULL)
        return true;
    return admin_get_vm_hold_expiry_times(admin, vm, now->wall).metadata_ms >
           (uint64_t)moment_world(now);
}

int stopped_vms_check_holds(const struct admin *admin, Skein__VmDetail *const *vms, size_t n,
                            const struct moment *now, struct err *err)
{
    for (size_t i = 0; i < n; i++)
        if (is_stopped(vms[i]) && is_held(admin, vms[i], now))
            return err_set(err, ERR_CONFLICT, "its shut-off VM %s is on hold",
                           or_empty(vms[i]->name));
    return 0;
}

/* If such a VM starts with its host, the policy stops it again. */
static bool is_stopped_by_policy(const struct state *state, const struct settings *settings,
                                 const Skein__VmDetail *vm)
{
    if (state == NULL)
        return tags_get_for_vm(settings, vm, TAG_POWER_POLICY) != NULL;
    const Skein__VmRecord *record = ha_vm(state_ha(state), vm->uuid);
    if (record == NULL)
        return false;
    const Skein__DesiredState desired = state_get_desired(state, record);
    return desired_get_policy(&desired) != NULL;
}

int stopped_vms_check_autostart(const struct state *state, const struct settings *settings,
                                Skein__VmDetail *const *vms, size_t n, struct err *err)
{
    for (size_t i = 0; i < n; i++) {
        const char *name = or_empty(vms[i]->name);
        if (is_stopped(vms[i]) && vms[i]->autostart &&
            !is_stopped_by_policy(state, settings, vms[i]))
            return err_set(err, ERR_CONFLICT,
                           "a wake-up would start its shut-off VM %s; on that host, run: %s", name,
                           SHELL("virsh autostart --disable %s", name));
    }
    return 0;
}
