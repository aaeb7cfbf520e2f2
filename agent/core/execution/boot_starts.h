/* boot_starts.h - repeats the starts that the gate had to refuse while the host was booting. Pure.
 *
 * Autostart and libvirt-guests run before the agent has reached the voters. A protected VM that was
 * interrupted is restarted by a recovery plan. The other VMs are started here, one at a time, if
 * they still belong to this host and the leader confirms that they run nowhere else. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_BOOT_STARTS_H
#define SKEIN_AGENT_CORE_EXECUTION_BOOT_STARTS_H

#include "agent/core/inventory/reporter.h"

struct boot_starts {
    struct hv_move *vms; /* uuid and vm; the first one is being started; owned */
    size_t n, cap;
    uint64_t claim; /* of the first VM; 0: none */
    uint64_t job;   /* 0: none is running */
};

void boot_starts_add(struct boot_starts *b, const char *uuid);
/* The reporter must have the records of this host's VMs. */
void boot_starts_tick(struct boot_starts *b, struct step *s, struct reporter *reporter);
/* True if the result was that of such a start. */
bool boot_starts_hv(struct boot_starts *b, struct step *s, struct reporter *reporter,
                    const struct hv_result *result);

#endif
