/* advice.h - what a snapshot tells its operators without any policy: which hosts may fail, what a
 * drain of each host would take, which VMs cannot move and why, and how the hosts differ. Pure: the
 * same snapshot gives the same advice. */
#ifndef SKEIN_PLANNER_CORE_ADVICE_H
#define SKEIN_PLANNER_CORE_ADVICE_H

#include <jansson.h>

#include "planner/core/constraints/problem.h"
#include "planner/core/plan_request.h"

struct advice_hooks {
    /* Runs a drain, restart or cooling request, and returns its result in *ret. */
    int (*plan)(const struct model *m, const struct plan_request *request, json_t **ret,
                struct err *err);
    void (*progress)(size_t done, size_t of); /* NULL: none */
};

/* Computes the advice for a fleet. *ret is a new reference, in which unknown values are null:
 *   {"hosts": [{"name", "state", "vms", "cores", "used_cores", "memory_mib", "used_mib",
 *               "total_mib", "cpu_celsius", "cpu_max_celsius", "inlet_celsius", "watts",
 *               "local_vms",                                    VMs with a local disk
 *               "loss": {"vms": [NAME...], "missing_mib"},      VMs that could not restart
 *               "works": {"moves", "ms", "stays": [NAME...]},   what draining the host takes
 *               "estimated": true}],                            "loss" and "works" are estimates
 *    "stuck": [{"vm", "host", "code", "message", "relax"}],     VMs that no other host accepts
 *    "cooling": [the outcome of a cooling request],             for a few zones, if several exist
 *    "local_networks": see side_effects_list_local_networks(),
 *    "differences": [{"what", "on": [HOST...], "not_on": [HOST...]}]} */
int advice_make(struct model *m, const struct advice_hooks *hooks, json_t **ret, struct err *err);

/* Lists the largest zones that do not contain all hosts, which are usually the rooms, or else the
 * only zone. Returns a new reference. */
json_t *advice_list_cooling_zones(const struct model *m);

#endif
