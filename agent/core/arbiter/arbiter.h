/* arbiter.h - decides between competing plans. Pure.
 *
 *   scopes.h     May a policy plan again while one of its plans is open?
 *   claims.h     Which plan may act on a VM or a host?
 *   proposal.h   Does a policy's proposal become a plan?
 *   admission.h  May an approved plan or one of its actions start now?
 *
 * The arbiter has no memory. It derives each answer from the replicated state and the hosts'
 * reports, so a new leader gives the same answers. */
#ifndef SKEIN_AGENT_CORE_ARBITER_ARBITER_H
#define SKEIN_AGENT_CORE_ARBITER_ARBITER_H

#include "agent/core/arbiter/saturation.h"

/* All members are borrowed for one step. */
struct arbiter {
    const struct step *s;
    const struct view *view;
    const struct state *state;
    const struct saturation *saturation;
    const char *drain_policy;
    /* Returns true if the leader has proposed a change of the plan that is not committed yet. */
    bool (*is_changing)(const void *term, const struct plan *p);
    const void *term;
};

/* As work_kind_of(), but a plan that moves a VM off a saturated host is also a relief. */
enum work_kind arbiter_get_kind(const struct arbiter *a, const struct plan_body *body);
unsigned arbiter_get_priority(const struct arbiter *a, const struct plan_body *body);

/* Returns true if two wall-clock times are less than `span` apart, in either direction. A time that
 * a wrong clock has recorded must not count as recent until the correct clock has passed it. */
static inline bool is_within(msec now, msec then, msec span)
{
    return sat_sub(now, then) < span && sat_sub(then, now) < span;
}

#endif
