#include "agent/core/ha/restart.h"

int ha_check_start(const struct ha *ha, const char *uuid, const char *host, const char *digest,
                   struct err *err)
{
    char current[HASH_HEX_SIZE];
    const Skein__VmRecord *vm = ha_vm(ha, uuid);
    if (vm == NULL || vm->definition == NULL)
        return err_set(err, ERR_CONFLICT, "the inventory has no definition of VM %s", uuid);
    ha_definition_digest(vm->definition, current);
    if (digest == NULL || strcmp(digest, current) != 0)
        return err_set(err, ERR_CONFLICT, "the definition of VM %s has changed", vm->name);
    Skein__VmClaim claim = SKEIN__VM_CLAIM__INIT;
    claim.uuid = vm->uuid;
    claim.kind = HA_CLAIM(RESTART);
    claim.fingerprint = vm->fingerprint;
    return ha_check_claim(ha, host, &claim, err);
}
