/* protection.h - why a VM is not protected, and what an operator can do about it. Pure. */
#ifndef SKEIN_AGENT_CORE_HA_PROTECTION_H
#define SKEIN_AGENT_CORE_HA_PROTECTION_H

#include <stdbool.h>

#include "proto/skein.pb-c.h"

/* The codes are stored in the records and appear in the API: never rename one. */
#define HA_OBSTACLE_DISABLED "HA_DISABLED"
#define HA_OBSTACLE_NOT_SELECTED "NOT_SELECTED"
#define HA_OBSTACLE_MANAGED "OTHER_MANAGER"
#define HA_OBSTACLE_TRANSIENT "TRANSIENT"
#define HA_OBSTACLE_LOCAL_DISK "LOCAL_DISK"
#define HA_OBSTACLE_LOCAL_NVRAM "LOCAL_NVRAM"
#define HA_OBSTACLE_LOCAL_TPM "LOCAL_TPM"
#define HA_OBSTACLE_DISKS_DIFFER "DISKS_DIFFER"
#define HA_OBSTACLE_NO_GATE "NO_START_GATE"
#define HA_OBSTACLE_NO_DEFINITION "NO_DEFINITION"
#define HA_OBSTACLE_NO_SPACE "INVENTORY_FULL"
#define HA_OBSTACLE_PENDING "PENDING"
#define HA_OBSTACLE_FAILED_UNPROTECTED "FAILED_UNPROTECTED"

/* The VM tag that allows a restart with the default UEFI variables. */
#define HA_TAG_FRESH_NVRAM "ha.fresh-nvram"
bool ha_accepts_fresh_nvram(const Skein__VmDetail *vm);

struct ha_obstacle {
    const char *code, *reason, *remedy;
};

/* Never NULL; an unknown code, which a newer agent may send, gets a general text. */
const struct ha_obstacle *ha_obstacle_describe(const char *code);
/* The first obstacle that a VM's details show, or NULL. */
const char *ha_obstacle_of(const Skein__VmDetail *vm);
/* True if the VM is down, and was not protected when its host failed or has lost its protection
 * since. Such a VM must not become protected before it runs or is acknowledged, because that would
 * restart it. vm may be NULL. */
bool ha_failed_unprotected(const Skein__VmRecord *vm);

#endif
