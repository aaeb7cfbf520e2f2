/* restart.h - ties a start action of a recovery plan to the VM's record. Pure and deterministic.
 *
 * The action names the digest of the signed definition. The voters confirm a permit only while that
 * definition is current, and the destination starts only a definition with that digest. */
#ifndef SKEIN_AGENT_CORE_HA_RESTART_H
#define SKEIN_AGENT_CORE_HA_RESTART_H

#include "agent/core/ha/ha.h"
#include "agent/core/plan/plan.h"

void ha_definition_digest(const Skein__HostSigned *definition, char ret[HASH_HEX_SIZE]);

/* 0 if the VM is interrupted, has that definition, and has no holder other than host. */
int ha_check_start(const struct ha *ha, const char *uuid, const char *host, const char *digest,
                   struct err *err);

/* Returns false for the start and wake actions of a recovery plan, which must work even if clocks
 * are wrong. Their permits have a duration instead of an expiry time. A late start is safe, because
 * the destination must first become the VM's only holder. A late wake-up is harmless. */
bool ha_permit_uses_wall_clock(const struct plan_body *body, const struct plan_move *move);

#endif
