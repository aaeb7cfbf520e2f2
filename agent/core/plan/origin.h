/* origin.h - who ordered and approved a plan, for people. Pure. */
#ifndef SKEIN_AGENT_CORE_PLAN_ORIGIN_H
#define SKEIN_AGENT_CORE_PLAN_ORIGIN_H

#include "agent/core/plan/plan.h"

/* The command behind this action. NULL: the plan is neither a drain nor a restore, or an older
 * leader made it. */
const Skein__PlanOrigin *plan_origin(const struct plan *p, const struct plan_move *m);
/* "drain of hv3: new DIMM"; to be freed. */
char *plan_origin_text(const Skein__PlanOrigin *origin);
/* [{"host", "cause", "person", "roll", "text"}]; a new reference. */
json_t *plan_origins_json(const struct plan *p);

/* "anna, bert" or "anna (standing order)"; to be freed. */
char *plan_approvers(const struct plan *p);
/* The names of the plan's first VMs, for lists; a new reference. */
json_t *plan_vm_names(const struct plan *p);

#endif
