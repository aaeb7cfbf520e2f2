/* sleeping_reserve.h - when a host in standby counts towards N+k, and which voter may sleep. Pure.
 *
 * Policies, placements, the forecast of high availability and the estimates share this definition.
 * A host qualifies if it has passed its wake test, and if a survivor of any single failure can wake
 * it. The leader states what prevents the latter in the host's "reserve_obstacle". */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_SLEEPING_RESERVE_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_SLEEPING_RESERVE_H

#include <jansson.h>

#include "planner/core/constraints/fit.h"

/* If any active policy's parameter "reserve" has this value, it applies to the whole cluster. */
#define SLEEPING_RESERVE_VALUE "standby"
#define SLEEPING_RESERVE_VOTERS 3 /* the fewest with which a failure leaves a quorum */
#define SLEEPING_RESERVE_FEW_VOTERS                                                                \
    "the cluster has fewer than three voters; add a host or a witness"

/* Returns true if these parameters of the policy let the reserve sleep. params may be NULL. */
bool sleeping_reserve_is_requested(const json_t *params);
bool sleeping_reserve_is_on(const struct model *m);
/* Returns false if the reserve may sleep and no VM would restart, so that no host wakes for it. */
bool sleeping_reserve_is_worth_a_wake_up(const struct model *m);

/* Returns true if the host would return from standby after the failure of any other host. */
bool sleeping_reserve_host_qualifies(const struct model_host *h);
/* Returns true if the host counts towards N+k while it is in standby. */
bool sleeping_reserve_counts_host(const struct model *m, int host);
/* Returns m, or a copy in the arena in which the hosts in standby that count are up. */
const struct model *sleeping_reserve_assume_woken(const struct model *m, struct arena *arena);

/* Returns true if the host has a VM that no plan for saving power can move. An obstacle that
 * ends by itself, such as a backup, does not count. ret may be NULL. */
bool sleeping_reserve_host_has_pinned_vm(const struct model *m, int host, struct fit_refusal *ret);
/* Returns the host's idle power for each GiB that VMs can use, in watts. */
double sleeping_reserve_get_idle_cost(const struct model_host *h);

/* Returns the one running voter that may enter standby, or MODEL_NONE. */
int sleeping_reserve_find_spare_voter(const struct model *m);
/* Sets `spare_voter` of that host, in a new copy of m->hosts. */
void sleeping_reserve_mark_spare_voter(struct model *m);

/* Returns the sentence that states the price of a sleeping reserve. wake_seconds is at most 0 if it
 * has not been measured. To be freed. */
char *sleeping_reserve_describe_delay(const char *host, int64_t wake_seconds);

#endif
