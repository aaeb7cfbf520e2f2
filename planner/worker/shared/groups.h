/* groups.h - finds the VMs that share a host and prefer each other. Inside the worker only.
 *
 * The first VM of such a group to leave would lose points, although the whole group loses none. */
#ifndef SKEIN_PLANNER_WORKER_SHARED_GROUPS_H
#define SKEIN_PLANNER_WORKER_SHARED_GROUPS_H

#include "planner/worker/shared/shared.h"

struct groups {
    struct model model; /* borrows from the problem's, and has an affinity rule for each group */
    int *rule_of;       /* [n_vms] the rule of the VM's group, or MODEL_NONE */
};

/* Examines the problem's sources. Returns NULL if there is no group. */
struct groups *groups_find(struct shared *s, const struct planner_problem *p);
void groups_free(struct groups *g); /* NULL is fine */
DEFINE_CLEANUP(struct groups, groups_free)

bool groups_are_split(const struct groups *g, const struct planner_result *r);

/* Like shared_preference() of all policies, with the VM's whole group on the host. g may be NULL.
 */
milli groups_preference(const struct groups *g, struct shared *s, int vm, int host);

#endif
