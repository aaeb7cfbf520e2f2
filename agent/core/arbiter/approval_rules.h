/* approval_rules.h - tells the planner which approval rules select each VM and host.
 *
 * The worker gives each group of VMs with the same rules a plan of its own, so that one VM's window
 * or canary delays no other VM (planner/worker/evaluate/approval_groups.h). */
#ifndef SKEIN_AGENT_CORE_ARBITER_APPROVAL_RULES_H
#define SKEIN_AGENT_CORE_ARBITER_APPROVAL_RULES_H

#include "agent/core/arbiter/arbiter.h"

/* Adds "approval_rules" to the snapshot's decision_state, if drains or emergencies have any. */
void approval_rules_add_to_snapshot(const struct arbiter *a, json_t *snapshot);
/* Returns a new array of the rules whose windows, open or not, apply to an emergency:
 * [{"rule", "hosts"}]. A rule for all hosts has no "hosts". */
json_t *approval_rules_list_emergency_windows(const struct arbiter *a);

#endif
