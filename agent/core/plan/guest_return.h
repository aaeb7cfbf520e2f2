/* guest_return.h - the plan that returns a guest which has stopped answering after a migration.
 *
 * The leader makes it (needs/silent_guests.c). The approval of the migration covers it, which the
 * voters check against the stored plans, and skein-hostd against its ledger. */
#ifndef SKEIN_AGENT_CORE_PLAN_GUEST_RETURN_H
#define SKEIN_AGENT_CORE_PLAN_GUEST_RETURN_H

#include "agent/core/plan/plan.h"

static inline bool plan_is_guest_return(const struct plan_body *body)
{
    return body->policy[0] == '\0' && work_kind_of(body) == WORK_SAFETY;
}

/* Returns true for a return that needs no approval of its own, because it does nothing else. */
static inline bool plan_is_plain_guest_return(const struct plan_body *body)
{
    if (!plan_is_guest_return(body) || body->n_moves != 1)
        return false;
    const struct plan_move *m = body->moves;
    if (m->type != PLAN_MIGRATE || m->how.mode == MIGRATE_OFFLINE)
        return false;
    return m->how.accepted == 0 && !m->how.between_sites && m->map == NULL;
}

/* Returns true if an earlier approval covers the plan. */
static inline bool plan_is_preapproved(const struct plan_body *body)
{
    return plan_class_is_preapproved(body->class) || plan_is_plain_guest_return(body);
}

#endif
