/* scheduled_drain.h - a drain that starts at a later time. Pure.
 *
 * The command is stored as a standing order. When it is due, the voters apply the drain that it
 * contains, and the order then approves the plans of that drain. */
#ifndef SKEIN_AGENT_CORE_ORDERS_SCHEDULED_DRAIN_H
#define SKEIN_AGENT_CORE_ORDERS_SCHEDULED_DRAIN_H

#include "agent/core/orders/admin.h"
#include "agent/core/orders/order.h"

#define SCHEDULED_DRAIN_TYPE "drain-schedule"

int scheduled_drain_read_order(const json_t *command, struct order *ret, struct err *err);
/* Gives the drain that starts at this time. The drain's ID is that of the standing order. */
int scheduled_drain_read(const struct trust_command *t, msec at, struct admin_command *ret,
                         struct err *err);

#endif
