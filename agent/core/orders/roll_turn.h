/* roll_turn.h - verifies that a rolling update authorizes this host to run its program. Pure. */
#ifndef SKEIN_AGENT_CORE_ORDERS_ROLL_TURN_H
#define SKEIN_AGENT_CORE_ORDERS_ROLL_TURN_H

#include "agent/core/orders/roll.h"

/* Fails unless an admin has signed a rolling update of this host. Sets ret->not_now if the
 * signature has expired, or if wall is outside the update's time windows. */
int roll_verify_host_update_is_signed(const struct trust *trust, const char *cluster_uuid,
                                      const char *host, msec wall, const Skein__RollAsk *ask,
                                      struct roll_task *ret, struct err *err);

#endif
