#include "agent/core/ha/single_copy.h"

#include "agent/core/ha/protection.h"
#include "agent/core/ha/whole.h"
#include "agent/core/ha/writers.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

const char *single_copy_find_other_holder(const Skein__VmRecord *vm, const char *host)
{
    if (vm == NULL || vm->protect || text_is(vm->obstacle, HA_OBSTACLE_NOT_SELECTED) ||
        text_is(vm->obstacle, HA_OBSTACLE_MANAGED))
        return NULL;
    for (size_t i = 0; i < vm->n_holders; i++)
        if (strcmp(vm->holders[i]->host, host) != 0)
            return vm->holders[i]->host;
    return NULL;
}

int single_copy_check_unattended_start(const struct ha *ha, const char *uuid, const char *host,
                                       const Skein__WrittenDisks *disks, struct err *err)
{
    const Skein__VmRecord *vm = ha_vm(ha, uuid);
    for (size_t i = 0; vm != NULL && i < vm->n_holders; i++)
        if (strcmp(vm->holders[i]->host, host) != 0)
            return err_set(err, ERR_CONFLICT, "VM %s may be running on %s", vm->name,
                           vm->holders[i]->host);
    if (vm != NULL && ha_check_start_after_shutdown_or_restore(ha, vm, err) < 0)
        return -(int)err->code;
    return writers_check_unattended_start(ha, uuid, host, disks, err);
}

int single_copy_check_claims(const struct ha *ha, const char *host,
                             const Skein__HostStatement *statement, struct err *err)
{
    for (size_t i = 0; i < statement->n_claims; i++) {
        const Skein__VmClaim *claim = statement->claims[i];
        if (claim->at_boot &&
            single_copy_check_unattended_start(ha, claim->uuid, host, claim->disks, err) < 0)
            return -(int)err->code;
        if (ha_consent(ha) == NULL)
            continue;
        const Skein__VmRecord *vm = ha_vm(ha, claim->uuid);
        const char *holder = single_copy_find_other_holder(vm, host);
        if (holder == NULL || claim->kind != HA_CLAIM(START))
            continue;
        if (!ha_is_lost(ha_host(ha, holder)))
            return err_set(err, ERR_CONFLICT, "VM %s may be running on %s", vm->name, holder);
        return err_set(err, ERR_CONFLICT,
                       "VM %s may be running on %s, which is unreachable (if that host is powered "
                       "off, run: %s)",
                       vm->name, holder, SHELL("skein ha confirm %s", holder));
    }
    return 0;
}
