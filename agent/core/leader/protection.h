/* leader/protection.h - checks whether the protected VMs could restart if their host failed.
 *
 * The leader's worker repeats this check after every change, and the leader keeps the last result.
 * The result is only used for reporting, and a real restart never depends on it. */
#ifndef SKEIN_AGENT_CORE_LEADER_PROTECTION_H
#define SKEIN_AGENT_CORE_LEADER_PROTECTION_H

#include "agent/core/leader/leader.h"

/* The result of the last check. The leader owns all members, which are NULL before any check. */
struct protection {
    json_t *outcome;    /* the result of planning_handle_ha_simulation_request() */
    json_t *checked;    /* [UUID] of the checked VMs, sorted */
    json_t *vms;        /* {UUID: why the VM could not restart} */
    json_t *orders;     /* {UUID: start_order_describe()} of the VMs that have a start order */
    msec at;            /* wall */
    bool is_slow;       /* checks are too slow for a caller to wait for the next one */
    struct err failure; /* set if several checks in a row have failed */
};

/* Returns the last result, or NULL if this agent is not the leader or HA is off. d may be NULL. */
const struct protection *leader_get_ha_restart_forecast(const struct leader *d,
                                                        const struct state *state);

/* Removes the predicted restart failures that would also occur without the previewed change. */
void leader_filter_preexisting_ha_risks(const struct leader *d, const json_t *request,
                                        json_t *outcome);

#endif
