/* site_drain.h - the signed order that moves all VMs of one site to another. Pure.
 *
 *   {"type": "site-drain", "site", "to_site", "hosts": [...], "to_hosts": [...], "wave_size",
 *    "together", "forecast": {"waves", "vms", "mib", "seconds"}}
 *
 * It is a standing order (order.h): an admin signs it, it ends with its envelope, and both hosts of
 * a migration verify it. It lists the hosts, so a later change of the sites cannot widen it. */
#ifndef SKEIN_AGENT_CORE_ORDERS_SITE_DRAIN_H
#define SKEIN_AGENT_CORE_ORDERS_SITE_DRAIN_H

#include "agent/core/orders/order.h"
#include "planner/core/site_waves.h"

int site_drain_read(const json_t *command, struct order *ret, struct err *err);

/* Is the plan a wave of some site drain? */
bool site_drain_is_wave(const struct plan_body *body);

/* 0 if the order approves the plan, otherwise ERR_DENIED. */
int site_drain_covers(const struct order *o, const struct plan_body *body, struct err *err);

/* Is the order a site drain that would move the plan's VMs again after a rollback of the plan? */
bool site_drain_repeats(const struct order *o, const struct plan *p);

#endif
