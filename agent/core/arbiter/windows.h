/* windows.h - keeps the time window of some hosts or VMs from delaying the work of the others.
 *
 * An approval rule applies to a whole plan. A drain or an emergency that a closed window would
 * delay is therefore planned again without that rule's hosts and VMs. A drain also leaves out the
 * other VMs of such a VM's host. What is left out gets a later plan, which waits for the window. */
#ifndef SKEIN_AGENT_CORE_ARBITER_WINDOWS_H
#define SKEIN_AGENT_CORE_ARBITER_WINDOWS_H

#include "agent/core/arbiter/arbiter.h"
#include "planner/core/model/fleet_model.h"

/* Returns true if a closed window would delay a migration that could do without that rule. */
bool windows_delay_unrelated_work(const struct arbiter *a, const struct plan_body *body);
/* Hides the hosts and VMs whose window is closed for this kind of work. */
void windows_mark_fleet(const struct arbiter *a, enum work_kind kind, struct fleet_model *fleet);

/* Like windows_delay_unrelated_work(), for the preview of a drain. */
bool windows_delay_unrelated_preview(const struct arbiter *a, const json_t *preview);
/* Adds a caution to the preview of a drain for each closed window that its VMs must wait for. */
void windows_add_cautions(const struct arbiter *a, json_t *preview);
/* Returns a new array of the rules whose windows, open or not, apply to an emergency:
 * [{"rule", "hosts"}]. A rule for all hosts has no "hosts". */
json_t *windows_list_for_emergencies(const struct arbiter *a);

#endif
