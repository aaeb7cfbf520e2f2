/* restart_terms.c - the terms of a restart that a host can check without the inventory. */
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
