/* anneal.h - the best use of a few moves when hosts have steep costs. Pure.
 *
 * Steepest descent spends its moves on the first good candidates, and cannot make room. This search
 * anneals (Kirkpatrick et al., Science 220, 1983) among all assignments with at most max_moves
 * moved VMs. A step makes up to three changes at once: it moves a VM, moves another VM out of its
 * way, and takes back an earlier move. The temperature is a share of the current cost, because
 * steep costs span many orders of magnitude. */
#ifndef SKEIN_PLANNER_CORE_SEARCH_ANNEAL_H
#define SKEIN_PLANNER_CORE_SEARCH_ANNEAL_H

#include "planner/core/search/descend.h"

/* The state ends no more expensive than it began. Returns false if conf->stop ended the search. */
bool anneal_few_moves(struct state *s, const struct descend_conf *conf);

#endif
