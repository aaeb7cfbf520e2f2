/* later_plans.h - extends the approval of a large drain or return to its later plans.
 *
 * The plan's body names the hosts of a drain, and the leader names those of a return. The user sees
 * them before signing. */
#ifndef SKEIN_AGENT_CTL_PLAN_LATER_PLANS_H
#define SKEIN_AGENT_CTL_PLAN_LATER_PLANS_H

#include <jansson.h>
#include <stdio.h>

#include "proto/base/units.h"

/* Returns the approval's member "later_plans" as a new reference. Returns NULL if the plan is a
 * whole operation, or if an agent is too old for that member. */
json_t *plan_get_later_plans(const json_t *doc);
/* Returns the additional lifetime that an approval needs for the later plans. */
msec plan_get_later_plans_lifetime(const json_t *doc);
/* Prints what else an approval of the plan covers, if anything. */
void plan_print_later_plans(FILE *to, const json_t *doc);

#endif
