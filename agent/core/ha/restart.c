#include "agent/core/ha/restart.h"

void ha_definition_digest(const Skein__HostSigned *definition, char ret[HASH_HEX_SIZE])
{
    uint8_t hash[HASH_SIZE];
    host_signed_digest(definition, "skein.definition/1", hash);
    hash_hex(hash, ret);
}

bool ha_permit_uses_wall_clock(const struct plan_body *body, const struct plan_move *move)
{
    return !plan_class_is_recovery(body->class) ||
           (move->type != PLAN_START && move->type != PLAN_WAKE);
}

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
