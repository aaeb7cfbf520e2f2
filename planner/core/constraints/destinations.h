/* destinations.h - the fitness (model/fitness.h) of all hosts while a plan moves VMs, and the
 * limits and costs that make a search respect it. Pure. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_DESTINATIONS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_DESTINATIONS_H

#include "planner/core/constraints/lower.h"
#include "proto/base/util.h"

struct destinations;

/* Borrows the problem's model, and reads its mode, time and fitness terms. */
struct destinations *destinations_new(const struct planner_problem *p);
void destinations_free(struct destinations *d); /* NULL is fine */
DEFINE_CLEANUP(struct destinations, destinations_free)

/* Returns the worst level to which work with this need may fill a host. */
enum fitness_level destinations_worst_level(enum planner_need need);

/* Returns the need of a goal that a user has asked for. */
enum planner_need destinations_need_of_goal(enum planner_mode mode);

/* Counts the VM on `to` instead of `from` in the answers of the next three functions. */
void destinations_move(struct destinations *d, int vm, int from, int to);
enum fitness_level destinations_level(const struct destinations *d, int host);
/* Returns what it costs that the VM arrives on the host: 0 if the host stays fit. */
int64_t destinations_arrival_cost(const struct destinations *d, int vm, int host);
/* Returns true if the VM's arrival would leave the host worse than `level`. ret may be NULL. */
bool destinations_refuse(const struct destinations *d, int vm, int host, enum fitness_level level,
                         struct planner_verdict *ret);

/* Returns a problem whose plans leave no destination worse than `level`. It borrows from d. */
struct planner_problem destinations_restrict(struct destinations *d,
                                             const struct planner_problem *p,
                                             enum fitness_level level);

/* ---- for the search of a restricted problem ---- */

void destinations_add_cost_curves(struct lower *l);
/* Returns the cost of each arrival on a host that is under pressure or too hot. */
int64_t destinations_condition_cost(const struct destinations *d, int host);
/* Returns by how much the moves in s have raised the cost of these curves. */
int64_t destinations_added_cost(const struct lower *l, const struct state *s);
/* Returns true if the VM must not go to this source of a problem with `trades_calm_vms`. */
bool destinations_source_refuses(const struct lower *l, int vm, int host);

#endif
