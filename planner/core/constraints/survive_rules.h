/* survive_rules.h - the must rules that restrict where the VMs of a lost host can restart. Pure.
 *
 * A rule does not count if the fleet has too few hosts to keep it after the loss, whatever their
 * load: a VM pinned to one host, or three replicas on three hosts. Otherwise one such rule would
 * make N+k impossible for the whole fleet. Hosts that are out of service do not count here, so a
 * rule never blocks a drain by this route. Hosts in standby do count. Rules of type keep never
 * count. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_SURVIVE_RULES_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_SURVIVE_RULES_H

#include "planner/core/constraints/lower.h"

/* Where the VMs are while those of the lost hosts restart. */
struct restart_view {
    const int *at;          /* [vm] host before the loss, or -1 */
    const bool *lost;       /* [host] */
    const int *restarted;   /* [vm] new host of a VM from a lost host, or -1 */
    const int *n_on;        /* [host] VMs before the loss */
    const int *took;        /* [host] VMs restarted there */
    const int *head, *next; /* [host], [vm] lists of each host's VMs before the loss; -1 ends one */
    const int *exclusive_on; /* [host] exclusive rules with members there before the loss */
    bool any_linked;         /* a member of a rule between VMs has restarted */
};

struct restart_rules;

/* The rules that count for the loss of k hosts; NULL if there are none. Without `between_vms`, only
 * run-on and not-on count. Borrows l. */
struct restart_rules *restart_rules_new(const struct lower *l, int k, bool between_vms);
void restart_rules_free(struct restart_rules *r);

/* Does any rule between VMs count? The functions below accept NULL. */
bool restart_rules_link_vms(const struct restart_rules *r);

/* Do run-on and not-on allow the VM on the host? */
bool restart_rules_allow_host(const struct restart_rules *r, int vm, int host);

/* Do the rules between VMs allow the VM to restart on the host? */
bool restart_rules_allow(const struct restart_rules *r, const struct restart_view *view, int vm,
                         int host);

/* Can the answer of restart_rules_allow() depend on where other VMs of its host restart? */
bool restart_rules_order_matters(const struct restart_rules *r, const int *at, int vm);

/* Is the VM a member of a rule between VMs? */
bool restart_rules_has_peers(const struct restart_rules *r, int vm);

/* Set marks[host] for each host that runs a VM which shares a rule with this one. */
void restart_rules_mark_peers(const struct restart_rules *r, const int *at, int vm, bool *marks);

#endif
