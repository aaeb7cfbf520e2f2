/* estimate.h - the estimator of energy savings, for skein survey and skein power enable.
 *
 * An estimate is a backtest of the policy that skein power enable switches on. Like the morning
 * summary, it takes the power and the night from planner/core/energy.h, and compares with a
 * baseline in which all hosts run and no VM moves. */
#ifndef SKEIN_AGENT_CTL_POLICY_ESTIMATE_H
#define SKEIN_AGENT_CTL_POLICY_ESTIMATE_H

#include "agent/survey/installed.h"
#include "planner/core/energy.h"
#include "planner/trace/trace.h"

#define ESTIMATE_POLICY "night_consolidation"

struct estimate_request {
    const char *const *policies;     /* NULL-terminated; NULL: ESTIMATE_POLICY and balance */
    const json_t *params;            /* as in struct backtest_options, or NULL */
    const char *const *typed_params; /* likewise */
    const char *zone;                /* unless params has one; NULL: UTC */
    const json_t *stored;            /* further policies, from estimate_resume_vms(); or NULL */
    double standby_watts;
    /* Hours whose load the cluster has not measured count as idle, and not as the present load. */
    bool assumes_idle;
    const char *stage;        /* shown with the progress on a terminal, or NULL */
    struct fork_server *stem; /* borrowed, so that many estimates start it only once; or NULL */
};

/* Returns the name of this machine's time zone, or NULL. To be freed. */
char *estimate_find_local_zone(void);
bool estimate_is_known_zone(const char *zone); /* false for NULL */

/* Writes a result of installed_describe() into the snapshot. */
void estimate_assume(json_t *snapshot, const json_t *assumed);
/* Writes the hosts of its model into the snapshot, as they would be after the installation. */
void estimate_assume_installed(json_t *snapshot, const struct model *m,
                               const struct installation *how);
/* Marks the VMs that a policy has stopped as running, because they return. Returns a new list of
 * the active policies that stop and start VMs (stored_policies.h), to be replayed as well. */
json_t *estimate_resume_vms(json_t *snapshot);
/* Wakes all hosts, and removes what held only at the snapshot's moment, such as temperatures. */
void estimate_make_baseline(json_t *snapshot);
/* Returns {"measured", "estimated", "assumed"}, the number of hosts with each energy_source. */
json_t *estimate_count_power_sources(const json_t *snapshot);

/* Estimates a night at the snapshot's load, or at the usual load of its nights if it has learned
 * that. *ret is a new reference: {"hosts": [NAME] in standby, "watts", "hours", "kwh", "assumed",
 * "usual_load", "idle_load" (only if true), "too_short", "window", "plans": [BODY]}.
 * The snapshot is modified, because a copy of a large one takes hundreds of MiB. */
int estimate_night(json_t *snapshot, const struct estimate_request *request, json_t **ret,
                   struct err *err);

/* Replays a week at the snapshot's usual load, or at its present load if it has not learned that.
 * *ret is as for estimate_history(), with "usual_load" if all hours of a day are known. Fails with
 * ERR_LIMIT if that would take too long. */
int estimate_week(const json_t *snapshot, const struct estimate_request *request, json_t **ret,
                  struct err *err);

/* Returns the kWh that a year saves at the rate of a result of estimate_history(). */
double estimate_yearly_kwh(const json_t *history);
/* Returns the names of the hosts that, in such a result, enter standby early and never wake.
 * A new reference. */
json_t *estimate_list_surplus_hosts(const json_t *history);

/* Replays the trace. *ret is a new reference, which docs/reference/survey.md describes. */
int estimate_history(const struct trace *t, const struct estimate_request *request, json_t **ret,
                     struct err *err);

#endif
