/* points.h - attributes the points of shared_preference() to policies. Inside the worker only. */
#ifndef SKEIN_PLANNER_WORKER_SHARED_POINTS_H
#define SKEIN_PLANNER_WORKER_SHARED_POINTS_H

#include "planner/worker/shared/shared.h"

/* Returns a new list [{"policy", "host": POINTS, "present_host": POINTS}]. Unknown is null. */
json_t *points_list_shares(struct shared *s, int vm, int host);

/* Returns the name of the policy that would lose the most points by the move, or NULL. */
const char *points_find_opponent(struct shared *s, int vm, int host, milli *ret_loss);

/* Returns the name of the policy that prefers `host` to `other` the most, or NULL. */
const char *points_find_advocate(struct shared *s, int vm, int host, int other);

#endif
