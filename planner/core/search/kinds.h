/* kinds.h - what each kind of rule demands, described once: of an assignment, of the end of a move,
 * while it runs, and of moves at the same time. The search, the order of steps and the explanation
 * of conflicts all ask here. Pure. */
#ifndef SKEIN_PLANNER_CORE_SEARCH_KINDS_H
#define SKEIN_PLANNER_CORE_SEARCH_KINDS_H

#include "planner/core/search/state.h"

/* When others of a set that moves in this step may move, too. */
enum kind_step {
    STEP_ONE,   /* never */
    STEP_APART, /* where none comes to another's domain */
    STEP_EMPTY, /* the same, where all come to domains that none of the set is in */
    STEP_KNOWN  /* where all come to domains that some of the set are in */
};

/* One VM of the set that runs. */
struct kind_member {
    int domain;
    int on;     /* of_hosts: VMs on its host in all */
    int beside; /* two_sets: those of `other` in its domain */
};

struct kind {
    bool two_sets;    /* it speaks of the set and of `other` */
    bool of_hosts;    /* it speaks of all VMs on the set's hosts */
    bool both_ends;   /* a VM that moves counts where it was and where it comes */
    bool only_grows;  /* more VMs never mend it, so that some of them tell */
    bool by_presence; /* whether it holds depends only on which domains have any of its sets */
    /* Violations among members, which are sorted by domain. */
    int64_t (*count)(const struct inst_rule *r, const struct kind_member *members, int n);
    /* Their change once a VM has moved between two domains; as_other: one of `other`. */
    int64_t (*change)(const struct state *s, int rule, bool as_other, int from, int to);
    /* Their change once a VM that is on no host has been put into the domain. */
    int64_t (*added)(const struct state *s, int rule, bool as_other, int domain);
};

const struct kind *kind_of(const struct inst_rule *r);

/* Violations of an assignment; sorts members. */
int64_t kind_count(const struct inst_rule *r, struct kind_member *members, int n);

/* Would a VM's move make this hard rule worse than it was at the start, at its end or while it
 * runs? change: kind's. */
bool kind_breaks(const struct state *s, int rule, bool as_other, int64_t change, int from, int to);

/* of_hosts: what a stranger's move changes; and does it break the hard rule? */
int64_t kind_change_by_stranger(const struct state *s, int rule, int from, int to);
bool kind_breaks_by_stranger(const struct state *s, int rule, int to);

/* Would several VMs that come to host together break the hard rule while they move? */
bool kind_breaks_together(const struct state *s, int rule, const int *vms, int n, int host);

/* Is it a hard rule that has to hold after a step only, so that its VMs may leave together where
 * none may alone? */
bool kind_ties(const struct inst_rule *r);

/* Do the VMs of the set that share a host move as one? */
bool kind_moves_as_one(const struct instance *in, const struct inst_rule *r);

enum kind_step kind_step(const struct state *s, int rule);

#endif
