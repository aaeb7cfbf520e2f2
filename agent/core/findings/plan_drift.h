/* plan_drift.h - what has changed since a plan was made, as far as its moves stand on it: so that
 * whoever is to approve it sees which facts differ. Whatever else changes in the fleet is no
 * concern of it. Pure. */
#ifndef SKEIN_AGENT_CORE_FINDINGS_PLAN_DRIFT_H
#define SKEIN_AGENT_CORE_FINDINGS_PLAN_DRIFT_H

#include "agent/core/fleet/view.h"
#include "agent/core/orders/admin.h"

#define PLAN_DRIFT_MAX 50 /* facts that are told */

/* A list of sentences; empty: it stands as it was made. A new reference. */
json_t *plan_drift_facts(const struct plan *p, const struct view *view, const struct admin *admin,
                         msec wall);

#endif
