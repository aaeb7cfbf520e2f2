/* facts.h - what the driver knows for certain about hosts.
 *
 * Silence is no such fact. A host counts as off only if a fence agent or an operator has proven it.
 */
#ifndef SKEIN_AGENT_CORE_DRIVING_FACTS_H
#define SKEIN_AGENT_CORE_DRIVING_FACTS_H

#include "agent/core/driving/driver.h"
#include "agent/core/fleet/reports.h"

bool facts_host_is_off(const struct view *view, const struct state *state, const char *host);
/* Returns true if another plan has migrated the VM to this host since that time (wall). */
bool facts_vm_was_taken_to(const struct drive *v, const char *host, msec since);
/* Cancels an action without a permit if one of its hosts is off or removed, and returns true. */
bool facts_cancel_if_host_is_gone(const struct drive *v);

bool facts_host_is_reachable(const struct drive *v, const char *host);
bool facts_hypervisor_works(const struct drive *v, const char *name);
/* Returns true if the host is reachable, and reports that its hypervisor does not respond. */
bool facts_hypervisor_is_down(const struct drive *v, const char *name);

/* Does the source of the move have its VM? *ret_vm is NULL unless the answer is yes. */
enum tri facts_find_vm(const struct view *view, const struct step *s, const struct plan_move *m,
                       const Skein__VmDetail **ret_vm);

#endif
