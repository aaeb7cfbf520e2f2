/* power_wishes.h - c:standby() and c:wake() in the hook plan. Inside the worker only.
 *
 * The requests join the plan for the policy's other wishes. If no VM moves for those, the planner
 * consolidates the requested hosts, with all the checks of any other consolidation. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_POWER_WISHES_H
#define SKEIN_PLANNER_WORKER_EVALUATE_POWER_WISHES_H

#include "planner/worker/evaluate/wishes.h"

/* The callback of struct api_mover. */
bool power_wishes_add(void *wishes, const struct api_power *request);

/* Returns the reason for one of the requests, or NULL if there is none. */
const char *power_wishes_reason(const struct wishes *w);

/* Removes the hosts that are to enter standby from a VM's destinations, if others remain. */
void power_wishes_spare_hosts(const struct wishes *w, int from, bool *hosts);

/* Completes e->result, which is NULL if the policy has no other wishes. */
int power_wishes_plan(struct wishes *w, struct err *err);

/* Wakes the sleeping voter if c:standby() has named another voter that could take its place. */
void power_wishes_exchange_voter(struct wishes *w);

#endif
