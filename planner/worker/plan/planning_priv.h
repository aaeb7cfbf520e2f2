/* planning_priv.h - the kinds of planning requests, and the code that they share. */
#ifndef SKEIN_PLANNER_WORKER_PLAN_PLANNING_PRIV_H
#define SKEIN_PLANNER_WORKER_PLAN_PLANNING_PRIV_H

#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/plan/planning.h"
#include "proto/canon.h"

/* One handler for each kind of request, with the result of planning_handle_request(). The comments
 * below give each outcome's format. A handler that finds no plan has the outcome {"nothing":
 * REASON}. */
typedef int planning_kind(const struct planning *p, json_t **ret, struct err *err);

planning_kind planning_handle_policy_request;
planning_kind planning_handle_goal_request; /* always makes a plan, which can be empty */
/* Without a plan, the outcome can also have "refused": [{"code", "message", "relax"}]. */
planning_kind planning_handle_migration_request;
planning_kind planning_handle_wake_or_standby_request;
planning_kind planning_handle_wake_request;
planning_kind planning_handle_start_request;
/* The outcome is {"policy", "ms", "stopped_by", "hosts": [{"host", "vms"}], "wakes": [HOST],
 *   "moving": [{"vm", "from", "to", "arrives"}], "moves": see planning_list_moves(),
 *   "shut_off": see planning_list_shut_off_vms(),
 *   "blocked": [{"vm", "uuid", "host", "code", "message", "relax", "fallback"}],
 *   "shortfalls": see planning_handle_ha_simulation_request(); only if the request has `vms`}. */
planning_kind planning_handle_drain_request;
/* The outcome is {"hosts": [HOST], "moves": COUNT, "ms", "blocked": [{"host", "vm", "code",
 * "message"}]}, where "blocked" explains the hosts that were skipped. The outcome of a preview is
 * {"waves": [{"hosts", "moves", "ms"}], "vms", "moves", "ms", "blocked"}. */
planning_kind planning_handle_rolling_update_request;
/* The outcome of a preview is {"moves": see planning_list_moves(), with "disk_mib" for a copy,
 *   "hosts": [{"host", "vms_before", "vms_after", "memory_mib_before", "memory_mib_after"}],
 *   "staying": [{"vm", "host", "code", "message"}], "limited": more migrations would help}. */
planning_kind planning_handle_spread_request;
/* The outcome of a preview is the forecast of agent/ctl/orders/site_drain.h, without totals. */
planning_kind planning_handle_site_drain_wave_request;
/* The outcome is {"sufficient", "hosts", "hosts_checked", "shortfalls": [{"host", "vm", "uuid",
 * "code", "reason", "remedy"}]}. */
planning_kind planning_handle_ha_simulation_request;
/* Returns ERR_NOT_FOUND for an unknown zone. The outcome is
 *   {"zone", "hosts", "state", "inlet_celsius",   the worst state and the warmest air of its hosts
 *    "vms", "fits", "seconds", "wakes",           the time includes the wake-ups
 *    "has_quorum",                                most voters are in this zone
 *    "stays": [{"vm", "code", "message"}]} */
planning_kind planning_handle_cooling_request;

/* ---- planning.c ---- */

msec planning_get_time(const struct planning *p);
uint64_t planning_get_random_seed(const struct planning *p);
const char *planning_get_plan_class(const struct planning *p);
/* Returns a copy of the model whose hosts and VMs may be changed. Free it with model_free(). */
struct model *planning_copy_model(const struct model *m);
int planning_find_host(const struct model *m, const json_t *name, int *ret, struct err *err);

/* These functions return new references. */

/* Returns a JSON string without the characters that the worker's parent process rejects. */
json_t *planning_sanitize_text(const char *text);
/* Returns [{"vm", "uuid", "from", "to", "ms", "downtime_ms", "mib", "step", "parameters"}]. */
json_t *planning_list_moves(const struct model *m, const struct planner_result *r);
/* Returns a result that has no plan. Takes ownership of outcome. */
json_t *planning_make_result_from_outcome(json_t *outcome);
json_t *planning_make_result_without_plan(const char *why);
/* Returns a result that holds the plan r. For a preview, the result only lists the migrations. */
int planning_make_result_with_plan(const struct planning *p, const struct model *m,
                                   const struct planner_result *r, json_t **ret, struct err *err);

/* ---- drain.c ---- */

struct drain {
    struct model *model; /* a copy in which the hosts are draining */
    struct evaluation e;
};

/* Evaluates the drain policy as if the hosts in p's request were draining. *ret must be zeroed, and
 * needs drain_done() even after a failure. */
int drain_evaluate_policy(const struct planning *p, struct drain *ret, struct err *err);
void drain_done(struct drain *d);
/* Lists the VMs that cannot leave the drained hosts, as "blocked" in
 * planning_handle_drain_request(). */
json_t *drain_list_blocked_vms(const struct plan_request *request, const struct drain *d);
json_t *drain_list_hosts_to_wake(const struct drain *d); /* returns a list of host names */

/* ---- restart.c ---- */

/* Simulates the failure of each host in `hosts` (NULL: all), and returns the outcome of a "restart"
 * request. m is modified, so it must come from planning_copy_model(). */
int planning_simulate_ha_restarts(const struct plan_request *request, struct model *m,
                                  const json_t *hosts, json_t **ret, struct err *err);

/* ---- shut_off.c ---- */

/* Lists the shut-off VMs of these hosts: [{"vm", "uuid", "host", "autostart"}]. */
json_t *planning_list_shut_off_vms(const struct model *m, const json_t *hosts);
/* Chooses a host for each VM of that list, and sets "to", or "message" if no host can take the VM.
 * `destinations` lists host names (NULL: all). If e is not NULL, its policy's filter applies. */
void planning_place_shut_off_vms(const struct model *m, const json_t *destinations,
                                 struct shared *s, struct evaluation *e, json_t *list);

#endif
