/* freeze.h - finds the freezes that affect HA or a plan, and sets the shutdown freeze. Pure. */
#ifndef SKEIN_AGENT_CORE_ORDERS_FREEZE_H
#define SKEIN_AGENT_CORE_ORDERS_FREEZE_H

#include "agent/core/orders/admin.h"

/* Returns the active freeze that stops fencing and restarts, or NULL. */
const Skein__Freeze *admin_find_ha_freeze(const struct admin *a, msec wall);
/* Returns the active freeze that stops this plan, or NULL. */
const Skein__Freeze *admin_find_plan_freeze(const struct admin *a, const struct plan_body *body,
                                            msec wall);
/* Starts the freeze for a cluster shutdown, or ends that freeze if vote is NULL. The freeze does
 * not expire, and skein unfreeze does not end it. */
void admin_freeze_for_shutdown(struct admin *a, const Skein__Vote *vote);

#endif
