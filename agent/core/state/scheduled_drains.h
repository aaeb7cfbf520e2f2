/* scheduled_drains.h - starts and ends the drains of orders/scheduled_drain.h. Pure.
 * A scheduled drain has started if a host is draining under the ID of its order. */
#ifndef SKEIN_AGENT_CORE_STATE_SCHEDULED_DRAINS_H
#define SKEIN_AGENT_CORE_STATE_SCHEDULED_DRAINS_H

#include "agent/core/orders/scheduled_drain.h"
#include "agent/core/state/state.h"

bool state_scheduled_drain_has_started(const struct state *st, const Skein__Vote *order);
/* Returns true, and the order's terms, if this standing order is a drain that has yet to start. */
bool state_scheduled_drain_waits(const struct state *st, const Skein__Vote *order, msec wall,
                                 struct order *ret);
bool state_scheduled_drain_is_due(const struct state *st, const Skein__Vote *order, msec wall);
int state_start_scheduled_drain(struct state *st, const Skein__Vote *order, struct err *err);

/* Call these before and after a command that can end a drain. The second removes the orders whose
 * drain has ended, so that they do not start again. */
json_t *state_list_started_drains(const struct state *st);
void state_drop_ended_drains(struct state *st, const json_t *started);

/* Returns the schedule of the same hosts that has not started yet, or NULL. */
const Skein__Vote *state_find_waiting_drain(const struct state *st, const struct order *schedule,
                                            msec wall);

#endif
