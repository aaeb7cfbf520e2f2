/* guard.h - policies that guard: the filters of other active policies, asked about this one's
 * moves, so that none of them has to move back what this one moves. Inside the worker only.
 *
 * The snapshot carries their texts, as it carries everything that a plan depends on. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_GUARD_H
#define SKEIN_PLANNER_WORKER_EVALUATE_GUARD_H

#include "planner/worker/evaluate/evaluate.h"

struct guard; /* opaque */

/* Those of e's snapshot, into e->guards; a class that does not optimise gets only their tag rules.
 * Where one does not load, nobody knows what it would refuse: e->unguarded says so, and nothing
 * moves. */
void guards_load(struct evaluation *e);
void guards_free(struct guard *list);

/* The first refusal goes to ret; false: all accept. view as in hook_judge(). */
bool guards_refuse(struct guard *list, int view, int vm, int host, struct planner_verdict *ret);

/* Adds {policy: message} for each guard whose filter has failed. */
void guards_list_errors(const struct guard *list, json_t *errors);

/* As api_place(), of each. */
void guards_place(struct guard *list, int vm, int host);

/* As api_project(), of each. */
int guards_project(struct guard *list, const struct planner_move *moves, int n, struct err *err);

#endif
