/* late_copies.h - stops a VM that has started with this host although it belongs elsewhere. Pure.
 *
 * A VM with local disks starts with its host, and waits for no voter. If a user has restored it on
 * another host meanwhile, this copy is outdated. The reporter holds it back from the inventory, and
 * it is stopped (libvirt/vm/late_copy.h) if the other host's libvirt confirms that it has the VM.
 * The definition and the disks stay. A check is repeated until it has a clear answer. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_LATE_COPIES_H
#define SKEIN_AGENT_CORE_EXECUTION_LATE_COPIES_H

#include "agent/core/inventory/reporter.h"

struct late_copy {
    char uuid[UUID_SIZE], vm[HV_NAME_MAX];
    char host[HV_NAME_MAX]; /* of the VM's record */
    uint64_t job;           /* 0: the copy waits for its next check */
    msec next_mono;
    bool is_recorded_as_running; /* on that host */
    bool is_listed;              /* by the reporter, in this tick */
};

struct late_copies {
    struct late_copy *items; /* owned */
    size_t n, cap;
};

void late_copies_tick(struct late_copies *l, struct step *s, const struct reporter *reporter);
/* Returns true if the result belongs to such a copy. */
bool late_copies_hv(struct late_copies *l, struct step *s, struct reporter *reporter,
                    const struct hv_result *result);

#endif
