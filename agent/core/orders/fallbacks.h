/* fallbacks.h - what a drain or a rolling update does with the VMs that cannot migrate. Pure. */
#ifndef SKEIN_AGENT_CORE_ORDERS_FALLBACKS_H
#define SKEIN_AGENT_CORE_ORDERS_FALLBACKS_H

#include "agent/core/orders/command.h"

#define FALLBACKS_MAX 64 /* maximum number of VMs with an individual fallback */

struct vm_fallback {
    char uuid[UUID_SIZE], vm[256], what[16];
};

/* Each fallback is "wait", "skip", "restart", "shutdown" or "suspend". */
struct fallbacks {
    char all[16]; /* the default for VMs that are not in `vms` */
    struct vm_fallback vms[FALLBACKS_MAX];
    size_t n;
};

/* Reads the members "fallback" and "fallbacks" of a command. *ret must be zeroed. */
int drain_fallbacks_parse(const json_t *command, struct fallbacks *ret, struct err *err);

/* Returns true if `what` is the default fallback or the fallback of any VM. */
bool drain_fallbacks_contain(const struct fallbacks *f, const char *what);

/* Returns true if any of the fallbacks shuts a VM down. */
bool drain_fallbacks_shut_down(const struct fallbacks *f);

/* Replaces the fallbacks of a host's record. f may be NULL, which removes them. */
void drain_fallbacks_store_in_host_record(const struct fallbacks *f, Skein__HostAdmin *record);

#endif
