/* connectivity.h - what the hosts report about their guests' networks. Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_CONNECTIVITY_H
#define SKEIN_AGENT_CORE_MODEL_CONNECTIVITY_H

#include "agent/core/fleet/view.h"
#include "agent/core/plan/plan.h"

struct fleet_model;
struct state;

/* How long the old host probes a silent guest, which may have been deleted or have a new address.
 */
#define CONNECTIVITY_SILENCE_MS (30 * 24 * (msec)3600000)

/* Returns NULL if nothing is known about the network. cap may be NULL. */
const Skein__HostNetwork *connectivity_find(const Skein__HostCapability *cap, const char *name);
bool connectivity_ends_at_host(const Skein__HostNetwork *network);

/* Returns true if the leader needs the new report at once. */
bool connectivity_differs(const Skein__HostCapability *a, const Skein__HostCapability *b);

/* Returns the VM if the report is recent and the VM still runs on that host, or else NULL. */
const Skein__VmDetail *connectivity_silent_vm(const struct view *view,
                                              const Skein__SilentGuest *guest, msec wall);

/* Returns true if `source`, which may be NULL, reports this VM as such a guest. */
bool connectivity_is_reported_silent(const struct view_host *source, const struct view *view,
                                     const char *uuid, msec wall);

/* Marks the networks of silent guests in the hosts of the fleet, also after the guests' return. */
void connectivity_put_silent_guests(struct fleet_model *fleet, const struct view *view,
                                    const struct state *state, msec wall);

/* Fails if another guest of the plan fell silent on the destination of this migration. */
int connectivity_check_destination(const struct plan *plan, const struct plan_move *move,
                                   struct err *err);

#endif
