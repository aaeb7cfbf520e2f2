/* places.h - may a VM be on a host, were it the only one to move? Pure.
 * Everything that the search and the steps of a plan hold is asked: states, compatibility,
 * capacity, rules, the room for lost hosts. The caller's judge is not. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_PLACES_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_PLACES_H

#include "planner/core/constraints/problem.h"

struct places; /* opaque */

struct places *places_new(const struct planner_problem *p); /* borrows what *p points to */
void places_free(struct places *x);

static inline void places_freep(struct places **x)
{
    places_free(*x);
}

/* The most hosts, up to those asked for, whose loss is survivable. */
int64_t places_n_plus(const struct places *x);

/* FIT_OK, or why not, with the smallest change that would allow it. */
enum fit_code places_ask(struct places *x, int vm, int host, struct fit_refusal *ret);

/* Returns true if places_n_plus() would return all that p asks for, with a third of the work. */
bool places_reserve_holds(const struct planner_problem *p);

#endif
