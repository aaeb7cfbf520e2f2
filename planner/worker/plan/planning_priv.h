/* planning_priv.h - the kinds of planning requests, and the code that they share. */
#ifndef SKEIN_PLANNER_WORKER_PLAN_PLANNING_PRIV_H
#define SKEIN_PLANNER_WORKER_PLAN_PLANNING_PRIV_H

#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/plan/planning.h"
#include "proto/canon.h"

/* Each kind returns the answer of planning_run(). The comments describe the outcomes. A kind that
 * makes a plan has the outcome {"nothing": REASON} if it finds none. */
typedef int planning_kind(const struct planning *p, json_t **ret, struct err *err);

planning_kind planning_run_policy;
planning_kind planning_run_goal; /* always makes a plan, which can be empty */
/* Without a plan, the outcome can also have "refused": [{"code", "message", "relax"}]. */
planning_kind planning_run_moves;
planning_kind planning_run_wake_test;
/* {"policy", "ms", "stopped_by", "hosts": [{"host", "vms"}],
 *  "moving": [{"vm", "from", "to", "arrives"}],
 *  "moves": as planning_moves_json(), "wakes": [HOST], "shut_off": as planning_list_shut_off(),
 *  "blocked": [{"vm", "uuid", "host", "code", "message", "relax", "fallback"}],
 *  "shortfalls": as in planning_run_restart(), after the drain; only if the request has `vms`} */
planning_kind planning_run_drain;
/* {"hosts": [HOST], "moves", "ms", "blocked": [{"host", "vm", "code", "message"}]}, where "moves"
 * is a number, and "blocked" explains the hosts that were passed over.
 * A preview: {"waves": [{"hosts", "moves", "ms"}], "vms", "moves", "ms", "blocked"}. */
planning_kind planning_run_roll;
/* A preview: the forecast of agent/ctl/orders/site_drain.h, without its totals. */
planning_kind planning_run_wave;
/* {"sufficient", "hosts", "hosts_checked",
 *  "shortfalls": [{"host", "vm", "uuid", "code", "reason", "remedy"}]} */
planning_kind planning_run_restart;

/* ---- planning.c ---- */

msec planning_now(const struct planning *p);
uint64_t planning_seed(const struct planning *p);
const char *planning_class(const struct planning *p);
/* A copy of the model whose hosts and VMs may be changed. Free it with model_free(). */
struct model *planning_copy_model(const struct model *m);
int planning_find_host(const struct model *m, const json_t *name, int *ret, struct err *err);

/* These functions return new references. */

/* Returns a JSON string without the characters that the worker's parent process rejects. */
json_t *planning_sanitize_text(const char *text);
/* The migrations: [{"vm", "uuid", "from", "to", "ms", "downtime_ms", "mib", "step"}]. */
json_t *planning_moves_json(const struct model *m, const struct planner_result *r);
/* Returns a result that has no plan. Takes ownership of outcome. */
json_t *planning_reply_outcome(json_t *outcome);
json_t *planning_reply_no_plan(const char *why);
/* Returns a result with the plan for a request without a policy. A preview gets {"moves"}. */
int planning_reply_plan(const struct planning *p, const struct model *m,
                        const struct planner_result *r, json_t **ret, struct err *err);

/* ---- drain.c ---- */

struct drain {
    struct model *model; /* with the assumed changes */
    struct evaluation e;
};

/* Evaluates the drain policy as if the hosts in p's request were draining. *ret must be zeroed, and
 * needs drain_done() even after a failure. */
int drain_evaluate(const struct planning *p, struct drain *ret, struct err *err);
void drain_done(struct drain *d);
/* The VMs that stay on the request's hosts, as in the outcome of planning_run_drain(). */
json_t *drain_list_blocked_vms(const struct plan_request *request, const struct drain *d);
json_t *drain_list_woken_hosts(const struct drain *d); /* [NAME] of the hosts that the plan wakes */

/* ---- restart.c ---- */

/* Computes the outcome of planning_run_restart() on m, which must come from planning_copy_model()
 * and is modified. hosts is [NAME] of the hosts to fail one at a time, or NULL for all hosts. */
int planning_check_restarts(const struct plan_request *request, struct model *m,
                            const json_t *hosts, json_t **ret, struct err *err);

/* ---- shut_off.c ---- */

/* The shut-off VMs of the hosts: [{"vm", "uuid", "host", "autostart"}]. */
json_t *planning_list_shut_off(const struct model *m, const json_t *hosts);
/* Adds to each VM of that list either "to", its new host, or "message", why no host can take it.
 * destinations: [NAME], or NULL for all hosts. e: the policy whose filter applies, or NULL. */
void planning_place_shut_off(const struct model *m, const json_t *destinations,
                             struct evaluation *e, json_t *list);

#endif
