/* room.h - finds room for a new plan among the open plans (plan/shared_limits.h). Pure. */
#ifndef SKEIN_AGENT_CORE_NEEDS_ROOM_H
#define SKEIN_AGENT_CORE_NEEDS_ROOM_H

#include "agent/core/arbiter/arbiter.h"
#include "agent/core/term/term.h"

/* Returns ERR_LIMIT if there is no room. Urgent work that has used up its reserve replaces a
 * routine plan that has not started. This proposes the end of that plan, so propose the new plan
 * next. */
int room_find_for_plan(struct term *term, struct step *s, const struct arbiter *a,
                       const struct plan_body *body, struct err *err);

#endif
