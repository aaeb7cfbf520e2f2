/* evaluate_priv.h - what the files of an evaluation share. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_EVALUATE_PRIV_H
#define SKEIN_PLANNER_WORKER_EVALUATE_EVALUATE_PRIV_H

#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/shared/search.h"

/* The rest is about hosts alone: nothing for filter, permit or migration. */
static inline bool is_move(const struct planner_action *x)
{
    return x->type == PLAN_MIGRATE;
}

void verdict_refuse(struct planner_verdict *ret, enum fit_code code, const char *message);

/* Allocates the lists of sources, candidates and refusals, all of them empty. */
void evaluation_allocate_sources(struct evaluation *e);
/* Adds the VMs of the hosts that are no sources to the candidates. */
void evaluation_let_vms_make_room(struct evaluation *e);

/* Returns how the next search treats the hooks of all policies. */
struct shared_terms evaluation_shared_terms(const struct evaluation *e);

/* Returns true if the VM is on one of the objective's urgent hosts. */
static inline bool evaluation_vm_is_urgent(const struct evaluation *e, int vm)
{
    int host = e->model->vms[vm].host;
    return e->objective.urgent != NULL && host != MODEL_NONE && e->objective.urgent[host];
}

/* Call the functions in e->objective. wanted: the VMs that may move; NULL: all. */
int evaluation_numbers(struct evaluation *e, const bool *wanted, struct err *err);
void evaluation_objective_done(struct evaluation *e);
/* Does a limit or an exclusion refuse this one move in the snapshot? */
bool evaluation_objective_refuses(struct evaluation *e, int vm, int host,
                                  struct planner_verdict *ret);

/* Returns how far the next search may fill a destination (need.c). */
struct planner_fitness evaluation_fitness_terms(const struct evaluation *e);
/* Returns the fitness of the snapshot's hosts, which e owns. */
struct destinations *evaluation_get_destinations(struct evaluation *e);
/* Returns true, and sets ret, if this one move in the snapshot would fill the host further. */
bool evaluation_host_is_unfit(struct evaluation *e, int vm, int host, struct planner_verdict *ret);

/* Show Lua the VM on this host; and show it the placement `at` (NULL: the snapshot). */
void evaluation_place(struct evaluation *e, int vm, int host);
void evaluation_show(struct evaluation *e, const int *at);

/* Returns true if the VM is compatible with the host, given the policy's allowed disk copies. */
bool evaluation_vm_is_compatible_with_host(const struct evaluation *e, int vm, int host);
/* What the core is asked, as the policy's objective has it. */
void evaluation_problem(struct evaluation *e, struct planner_problem *p);
/* Runs one search, and asks the policy about the result. Returns 1 if the policy accepts it. */
int evaluation_search_once(struct evaluation *e, const struct planner_problem *p, struct err *err);
/* Search, ask the policy about what came of it, forbid what it refuses, and search again, until
 * there is an e->result that the policy accepts. */
int evaluation_search(struct evaluation *e, struct err *err);
/* The same within what the policy may move this hour, and only if it is worth its moves. */
int evaluation_plan(struct evaluation *e, struct err *err);
milli evaluation_min_gain(const struct evaluation *e); /* 0: nothing is asked */
bool evaluation_is_worth(const struct evaluation *e);  /* the last search saves enough */
/* Refuse the pair from here on, and say why in the plan; the first word counts. */
void evaluation_refuse(struct evaluation *e, const struct pair *p);
const struct pair *evaluation_refused(const struct evaluation *e, int vm, int host); /* or NULL */
/* Refuses what the filter refuses of e->result's moves in their states; returns how many. */
int evaluation_ask_states(struct evaluation *e, struct err *err);
/* A result with no moves, from the core, so that it has all its parts. */
int evaluation_propose_nothing(struct evaluation *e, const char *reason, struct err *err);
/* An error when the policy's time is over. */
int evaluation_fail_if_spent(const struct evaluation *e, struct err *err);

/* Plans to wake the hosts that a placement, a rolling update or the N+k reserve needs, even if the
 * policy did not trigger. This replaces a consolidation plan, but not a drain's migrations. */
int evaluation_plan_wakeups(struct evaluation *e, struct err *err);

/* Reads the moves of the policy's waiting plan from the snapshot's decision_state: {"waiting":
 * [{"policy": NAME, "moves": [{"vm": UUID, "to": HOST}]}]}. Returns their number, or 0 if any of
 * them is no longer possible. The caller frees *ret. */
int waiting_moves(const struct evaluation *e, struct planner_move **ret);

/* By the measure of the goal, does the old result do no worse than the new? */
bool waiting_is_as_good(const struct evaluation *e, const struct planner_problem *p,
                        const struct planner_result *old, const struct planner_result *new);

#endif
