/* guest_check.h - checks that a guest still answers after its migration. Pure.
 *
 * The source probes the addresses that answered before. A probe from the destination proves little,
 * because it reaches the guest over the local bridge even if the switch lacks the VLAN. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_GUEST_CHECK_H
#define SKEIN_AGENT_CORE_EXECUTION_GUEST_CHECK_H

#include "agent/core/execution/action.h"

/* Call this while the VM is still on this host. */
void guest_check_prepare(const struct exec *e, struct action *a, const struct step *s,
                         const Skein__VmDetail *vm);

/* Call this each time that the VM is seen on the destination, until it returns true. */
bool guest_check_is_finished(struct action *a, struct step *s);
bool guest_check_has_failed(const struct action *a);

/* Keeps probing a silent guest after its action has ended, to notice a repair. Returns true while
 * it does, because the action's record must stay for that long. */
bool guest_check_watch(struct action *a, struct step *s);

/* Returns true if the result belongs to this action's probe. */
bool guest_check_hv(struct action *a, struct step *s, const struct hv_result *result);

/* Adds the guests that are still silent to this host's report. */
void guest_check_report(const struct exec *e, msec wall, Skein__HostCapability *cap);

#endif
