/* freeze.h - finds the freezes that affect HA or a plan, and sets the shutdown freeze. Pure. */
#ifndef SKEIN_AGENT_CORE_ORDERS_FREEZE_H
#define SKEIN_AGENT_CORE_ORDERS_FREEZE_H

#include "agent/core/orders/admin.h"

/* Returns the active freeze that stops fencing and restarts, or NULL. */
const Skein__Freeze *admin_find_freeze_blocking_ha(const struct admin *a, msec wall);
/* Returns the active freeze that stops this plan, or NULL. */
const Skein__Freeze *admin_find_freeze_blocking_plan(const struct admin *a,
                                                     const struct plan_body *body, msec wall);
/* Starts the freeze for a cluster shutdown, or ends that freeze if vote is NULL. The freeze does
 * not expire, and skein unfreeze does not end it. */
void admin_set_cluster_shutdown_freeze(struct admin *a, const Skein__Vote *vote);

#endif
