/* all_placement.h - a search for migrations and starts that respect the must rules.
 *
 * All VMs have the same size, so a placement is one set of VMs for each host. The search finds only
 * sequences that docs/reference/file-formats.md allows, and that move each VM at most once. If it
 * finds nothing, the work counts as infeasible. The report counts the seeds in which a search has
 * given up before it had tried every sequence. */
#ifndef SKEIN_TESTS_SIM_ALL_PLACEMENT_H
#define SKEIN_TESTS_SIM_ALL_PLACEMENT_H

#include "tests/sim/all.h"

#define ALL_RULES_MAX 8
#define ALL_VMS_PER_HOST 9 /* that a host has physical memory for */

/* Sets of VMs and of hosts have one bit for each index. */
#define ALL_BIT(index) ((uint64_t)1 << (index))

enum all_rule_type {
    ALL_RULE_APART,    /* anti-affinity, exclusive and separate */
    ALL_RULE_HOSTS,    /* run-on and not-on */
    ALL_RULE_TOGETHER, /* affinity, and depends-on with two VMs */
    ALL_RULE_AT_MOST,
    ALL_RULE_SPREAD,
    ALL_RULE_KEEP,
};

struct all_rule {
    enum all_rule_type type;
    uint64_t vms;
    uint64_t rivals;    /* the VMs that must stay apart from `vms` */
    uint64_t hosts;     /* on which `vms` may run */
    uint64_t dependent; /* the first VM of a depends-on rule */
    bool spans_room;
    int limit; /* the maximum of hosts, or the minimum of rooms */
};

struct all_placement {
    uint64_t on[ALL_HOSTS_MAX];
    uint64_t placed; /* by the search */
};

struct all_problem {
    int n_hosts, n_vms, n_rules;
    struct all_rule rules[ALL_RULES_MAX]; /* in the order of all_sim.rules */
    struct all_placement start;
    uint64_t unsettled;            /* VMs that may be elsewhere, or soon will be */
    int n_arriving[ALL_HOSTS_MAX]; /* unsettled VMs that take capacity there as well */
    bool *has_given_up;

    /* The caller sets these. */
    uint64_t destinations[SIM_VMS_MAX];
    uint64_t homeless;             /* VMs that must get a new host */
    const struct all_rule *broken; /* a rule that must hold in the end, or NULL */
};

/* Describes the world (all_rules.c). Returns false if a rule concerns an unsettled VM. The open
 * actions of the VMs in `planned` are ignored. */
bool all_read_problem(const struct sim *s, uint64_t planned, struct all_problem *ret);
/* Returns the VMs that migrate together with this one, including it. */
uint64_t all_get_group(const struct all_problem *p, const struct all_placement *at, int vm);
bool all_solve(const struct all_problem *p, struct all_placement *ret); /* `ret` may be NULL */
/* Returns true if the source can be emptied so that any `n_failures` of `hosts` may then fail. */
bool all_keeps_reserve(const struct all_problem *p, int source, uint64_t hosts, int n_failures);

static inline int all_count_bits(uint64_t set)
{
    return __builtin_popcountll(set);
}

#endif
