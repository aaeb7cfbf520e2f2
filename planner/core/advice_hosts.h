/* advice_hosts.h - what the failure and the drain of each host would take.
 *
 * A full plan per host is quadratic in the size of the fleet. So every host first gets a single
 * greedy pass, which is proof enough if it places all VMs. The planner then examines as many hosts
 * as the size of the fleet allows, starting with those for which that pass failed. */
#ifndef SKEIN_PLANNER_CORE_ADVICE_HOSTS_H
#define SKEIN_PLANNER_CORE_ADVICE_HOSTS_H

#include "planner/core/advice.h"

/* Adds each host's "loss" and "works", and the list "stuck", to the advice (see advice.h). */
int advice_assess_hosts(struct model *m, const struct advice_hooks *hooks, json_t *advice,
                        struct err *err);

#endif
