/* partial.h - the hooks' answers for a placement that sees only some hosts of a large cluster.
 * Inside the worker only. planner/core/place.h describes the terms. */
#ifndef SKEIN_PLANNER_WORKER_SHARED_PARTIAL_H
#define SKEIN_PLANNER_WORKER_SHARED_PARTIAL_H

#include "planner/worker/shared/shared.h"

/* Adds "preferences" and the "traits" on which they depend. Returns false if they depend on more
 * than traits. Call this before any question to allow, whose reads would count as well. */
bool partial_add_preferences(struct shared *s, int vm, json_t *terms);

/* Adds the traits that allow has read, so that the leader finds the few hosts that it may allow. */
void partial_add_traits(const struct shared *s, json_t *terms);

/* Returns true if an answer could differ with all hosts. Clears *racks_may_help unless complete
 * racks may suffice. */
bool partial_needs_cluster(const struct shared *s, bool *racks_may_help);

#endif
