/* later_plans.h - an approval that also covers the later plans of a drain or a return.
 *
 * Such an approval has the member "later_plans": {"class": "drain" or "restore", "hosts": [...]}.
 * The voters add it to the later plans (state/later_plans.c). Each host checks for itself that a
 * plan stays within the signed scope. */
#ifndef SKEIN_AGENT_CORE_ORDERS_LATER_PLANS_H
#define SKEIN_AGENT_CORE_ORDERS_LATER_PLANS_H

#include "agent/core/orders/roll.h"
#include "agent/core/plan/plan.h"

enum later_plans_kind {
    LATER_PLANS_NONE,
    LATER_PLANS_DRAIN,  /* migrations away from the hosts */
    LATER_PLANS_RETURN, /* migrations to the hosts */
};

struct later_plans {
    enum later_plans_kind kind;
    char hosts[ROLL_NAMES_SIZE]; /* for roll_names() */
};

/* Reads the member "later_plans". NULL results in LATER_PLANS_NONE. */
int later_plans_read(const json_t *member, struct later_plans *ret, struct err *err);
json_t *later_plans_to_json(const struct later_plans *scope); /* a new reference */

/* Returns the drained or restored host of a migration. */
const char *later_plans_get_host(const struct later_plans *scope, const struct plan_move *move);
/* Returns true if the plan only wakes hosts and migrates VMs within the scope and within a site,
 * over TLS and without a loss, and if its policy asks for no particular approver. */
bool later_plans_cover(const struct later_plans *scope, const struct plan_body *body);

#endif
