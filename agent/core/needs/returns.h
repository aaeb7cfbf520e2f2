/* returns.h - why the drained VMs of a restored host have got no plan. Pure. */
#ifndef SKEIN_AGENT_CORE_NEEDS_RETURNS_H
#define SKEIN_AGENT_CORE_NEEDS_RETURNS_H

#include "agent/core/needs/needs.h"

/* Returns an open plan of any restore that involves the host, or NULL. The host's return is planned
 * after that plan has ended. */
const struct plan *needs_find_plan_delaying_return(const struct state *state, const char *host);

/* Call this with the result of each request. `obstacle` is NULL if it has got a plan.
 * `is_refusal` means that the planner has found no migration, whereas other obstacles pass. */
void needs_note_return_obstacle(struct needs *needs, const char *obstacle, bool is_refusal);
/* Returns {"reason", "is_refusal", "held": {UUID: true}} if the last attempt under this order made
 * no plan, and otherwise NULL. */
const json_t *needs_find_failed_return(const struct needs *needs, const Skein__HostAdmin *order);

#endif
