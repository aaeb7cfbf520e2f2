/* guest_return.h - the plan that returns a guest which has stopped answering after a migration.
 *
 * The leader makes it (needs/silent_guests.c). It has no policy, so no standing order covers it. */
#ifndef SKEIN_AGENT_CORE_PLAN_GUEST_RETURN_H
#define SKEIN_AGENT_CORE_PLAN_GUEST_RETURN_H

#include "agent/core/plan/plan.h"

static inline bool plan_is_guest_return(const struct plan_body *body)
{
    return body->policy[0] == '\0' && work_kind_of(body) == WORK_SAFETY;
}

#endif
