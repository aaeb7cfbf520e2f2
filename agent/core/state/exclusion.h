/* exclusion.h - the voters' own check that two plans never act on one VM at the same time. Pure.
 *
 * A log entry with `with_claims` is refused only if it permits an action while another plan has a
 * permit for the same subject. For older entries, a running plan locks every subject that it names.
 * Restarts and wake-ups are exempt from both rules, because the failure of a host leaves actions
 * unfinished. The inventory keeps a restarted VM from running twice. */
#ifndef SKEIN_AGENT_CORE_STATE_EXCLUSION_H
#define SKEIN_AGENT_CORE_STATE_EXCLUSION_H

#include "agent/core/state/state.h"

struct claim {
    const struct plan *holder;      /* NULL if there is no claim */
    const struct plan_move *wanted; /* the other plan's action for the claimed VM or host */
};

/* Returns 0 if there is no claim, or else ERR_CONFLICT with the subject and the holder. */
int claim_check(struct claim claim, struct err *err);

/* Finds another plan that has a permit for the subject of this action of p. */
struct claim exclusion_find_permit(const struct state *st, const struct plan *p,
                                   const struct plan_move *move);

#endif
