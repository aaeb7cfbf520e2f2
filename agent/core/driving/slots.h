/* slots.h - the limits on concurrent migrations and starts, and who gets the next free slot. */
#ifndef SKEIN_AGENT_CORE_DRIVING_SLOTS_H
#define SKEIN_AGENT_CORE_DRIVING_SLOTS_H

#include "agent/core/driving/driver.h"

/* Returns true if the action is a migration that counts against the limits. */
bool slots_is_held_by(struct driver *driver, const struct plan *p, const struct plan_item *item);

/* Returns the limit that keeps the action from starting now, or NULL. */
const char *slots_find_limit(const struct drive *v);

/* Keeps less urgent work from taking the slot that the action waits for. `limit` is the result of
 * slots_find_limit(). */
void slots_claim_next(const struct drive *v, const char *limit);

#endif
