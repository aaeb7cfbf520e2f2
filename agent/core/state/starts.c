#include "agent/core/state/starts.h"

#include "agent/core/ha/single_copy.h"
#include "agent/core/plan/cordon.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/desired.h"
#include "agent/core/state/disk_moves.h"
#include "agent/core/state/version.h"

static bool can_recover(const struct state *st, const Skein__VmRecord *vm)
{
    struct err ignored;
    if (vm->definition == NULL || vm->state != HA_RECORD(INTERRUPTED))
        return false;
    if (ha_check_restart(state_ha(st), vm, &ignored) < 0)
        return false;
    return disk_move_check_restart(st, vm, &ignored) == 0;
}

static bool is_host_in_service(const struct state *st, const char *host)
{
    if (state_get_cluster_shutdown_or_start(st) != NULL)
        return false;
    return !admin_drains(state_admin(st), host) &&
           admin_host_state(state_admin(st), host) != SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

static bool can_start_in_place(const struct state *st, const Skein__VmRecord *vm)
{
    struct err ignored;
    if (!desired_awaits_own_host(vm) || vm->n_holders > 0)
        return false;
    /* A VM that has crashed in a migration may have left its current disks on the other host. */
    if (vm->state == HA_RECORD(CRASHED) && vm->destination != NULL)
        return false;
    if (!is_host_in_service(st, vm->host))
        return false;
    return single_copy_check_unattended_start(state_ha(st), vm->uuid, vm->host, vm->disks,
                                              &ignored) == 0;
}

enum start_method state_choose_start_method(const struct state *st, const Skein__VmRecord *vm,
                                            msec wall)
{
    /* After a failed start, a recovery tries another host at once. */
    if (can_recover(st, vm))
        return START_METHOD_RECOVERY;

    const Skein__DesiredState desired = state_get_desired(st, vm);
    if (vm->missing || wall < state_get_start_retry_time(st, &desired))
        return START_METHOD_NONE;
    if (can_start_in_place(st, vm))
        return START_METHOD_IN_PLACE;
    if (state_stop_has_ended(st, &desired))
        return START_METHOD_AFTER_STOP;
    return START_METHOD_NONE;
}

int state_check_start_despite_cordon(const struct state *st, const struct plan_move *move,
                                     struct err *err)
{
    if (state_cluster_version(st) >= CLUSTER_VERSION_0_8 || !plan_move_starts_defined_vm(move))
        return 0;
    if (admin_host_state(state_admin(st), move->to) != SKEIN__HOST_STATE__HOST_CORDONED)
        return 0;
    return err_set(err, ERR_CANCELLED,
                   "%s is cordoned, and starts no VMs until the upgrade has finished", move->to);
}
