/* lower.h - a model and a goal as a bare instance: which resources there are, who may move, what
 * rules mean in counts, what each pair's policy says. Pure. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_LOWER_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_LOWER_H

#include "planner/core/constraints/problem.h"
#include "planner/core/constraints/verdicts.h"
#include "planner/core/model/arena.h"
#include "planner/core/search/instance.h"
#include "planner/core/search/state.h"

/* The indexes of the resources that every search instance has. They are followed by one resource
 * for each huge page size, each storage pool (lower_pools.h) and each limit of the problem. */
enum lower_resource {
    LOWER_MEMORY,   /* MiB for VMs, hard */
    LOWER_VCPUS,    /* hard */
    LOWER_CPU,      /* milli-cores used: soft; up to the safety level where hosts are packed */
    LOWER_LOAD,     /* the caller's own, hard where there is one */
    LOWER_DISK,     /* MiB of local storage for copied disks; what a mover left is not given back */
    LOWER_RESIDENT, /* MiB of physical memory; a hard limit on overcommitted hosts */
    LOWER_PAGES     /* first of the huge-page sizes */
};

/* Above this many hosts, searches limit the work that would otherwise grow with the fleet. */
#define LOWER_LARGE_FLEET_HOSTS 128

#define LOWER_PLENTY ((int64_t)1 << 60) /* a capacity that is no limit */

struct lower_pool {
    const char *directory, *name; /* the pool's directory and name on the source; may be NULL */
    int64_t growth_mib;           /* of the thin disks that can come together in such a pool */
};

struct lower {
    const struct planner_problem *p;
    const struct model *m;
    struct instance in;
    struct arena arena; /* owns the instance's arrays */

    struct planner_weights weights;
    int deepest;        /* components of the longest failure domain */
    bool has_drawbacks; /* false: drawbacks_rank() is 0 for all pairs */

    int64_t page_kib[INSTANCE_RESOURCES_MAX]; /* [resource] size, 0 where it is no page pool */
    /* [resource] Set from first_pool up to first_limit; LOWER_DISK has only growth_mib. */
    struct lower_pool pools[INSTANCE_RESOURCES_MAX];
    int first_pool;
    int arrival_resource;      /* see add_arrival_resource(); -1: none */
    int first_limit;           /* the resource of p->limits[0] */
    int64_t *promised;         /* [host * R + r] of the capacity, to moves under way: taken off */
    int64_t *resident_at_home; /* [host] MiB that the host's VMs occupy in the snapshot */
    bool *runs;                /* [vm] it has a host, and holds resources */
    bool *arrives;             /* [vm] it runs, and is being migrated to another host */
    int *numa_vms, n_numa_vms; /* those bound to NUMA nodes */
    int *disk_kinds, n_disk_kinds; /* a VM for each list of storages among those with local disks */
    int64_t *disk_price;           /* [vm] see lower_move_price(); NULL: 0 for all */
    enum fit_code *movable;        /* [vm] FIT_OK, or why it stays */
    int *block; /* [vm] a number shared by VMs that only move together; own index else */
    int *block_first, *block_vms; /* [block] list, CSR by block number; n_vms + 1 */

    int *place_rule_first, *place_rule; /* [vm] must rules run-on and not-on, CSR */
    int *wish_rule_first, *wish_rule;   /* [vm] the same for should */
    uint8_t **rule_host;                /* [rule][host]: named by a run-on or not-on */
    int *class_of;                      /* [vm] of VMs that fit the same hosts */
    int *shape_of;                      /* [vm] its class if resident memory is ignored */
    int n_classes;
    bool *tells_vms_apart; /* [host] it has saved images, or another host has its UUID */
    uint8_t **class_row;   /* [class][host] see lower_classes.c */
    uint8_t **restart_row; /* [shape][host] 0: not asked, 1: yes, 2: no; see survive_hosts.c */
    const struct model *after_failure; /* m with its sleeping reserve up; NULL until it is needed */
    uint8_t *tied; /* [vm] shared by all N+k checks, or NULL; see survive_hosts.c */

    struct verdicts *verdicts; /* borrowed, or points to no_verdicts */
    struct verdicts no_verdicts;
    int64_t conflict_tries; /* left; see conflict.h */
};

/* Borrows both. If verdicts is NULL, no policy is asked. */
struct lower *lower_new(const struct planner_problem *p, struct verdicts *verdicts);
void lower_free(struct lower *l);
/* Call after should rules between VMs were appended to the model. Only for PLANNER_MOVES. */
void lower_update_rules(struct lower *l);

static inline void lower_freep(struct lower **l)
{
    lower_free(*l);
}

static inline int64_t known_or_zero(int64_t q)
{
    return q == QUANTITY_UNKNOWN ? 0 : q;
}

static inline int64_t host_sum_vm_memory_mib(const struct model *m, const struct model_host *h)
{
    int64_t sum = 0;
    for (int i = 0; i < h->n_vms; i++)
        if (vm_takes_resources(&m->vms[h->vms[i]]))
            sum = sat_add(sum, known_or_zero(m->vms[h->vms[i]].memory_mib));
    return sum;
}

/* Returns true if the host is up and its reported values are plausible. */
static inline bool lower_host_is_usable(const struct model_host *h)
{
    return h->state == HOST_UP && h->implausible == NULL;
}

/* Returns the root of v in a union-find forest, with path halving. */
static inline int union_find_root(int *parent, int v)
{
    while (parent[v] != v)
        v = parent[v] = parent[parent[v]];
    return v;
}

/* Returns true if the placement `at` puts all members of the set on one host. */
bool lower_vm_set_is_on_one_host(const struct inst_set *set, const int *at);

/* Hosts whose loss is to stay survivable: the caller's, or the snapshot's limit. */
static inline int64_t lower_n_plus(const struct planner_problem *p)
{
    return p->n_plus == QUANTITY_UNKNOWN ? p->model->limits.n_plus : p->n_plus;
}

static inline int64_t lower_safety_pct(const struct planner_problem *p)
{
    return p->safety_pct > 0 ? p->safety_pct : 85;
}

/* Weights of one mode where the caller gave none. */
struct planner_weights lower_default_weights(enum planner_mode mode);

/* The caller's, or the mode's where it gave none. */
struct planner_weights lower_weights(const struct planner_problem *p);

/* Imbalance, of LOWER_CPU or LOWER_MEMORY: what the host's use is a share of, 0 where the host does
 * not count; and how many halves of the whole that resource makes. */
int64_t lower_even_base(const struct lower *l, int host, int resource);
int lower_even_halves(const struct lower *l, int resource);

/* What it is worth that the host is not in use: idle watts by its curve, else those it draws. */
int64_t lower_host_worth(const struct lower *l, int host);

/* May packing empty the host, and is that worth its VMs' moves? What those cost in *ret_cost. */
bool lower_may_empty(const struct lower *l, int host, int64_t *ret_cost);
int64_t lower_empty_worth(const struct lower *l, int host);

/* What a move counts where plans are compared by their moves: each the same, unless the policy has
 * weights or costs of its own, or the mode is balance; then what it costs. Above 0. */
int64_t lower_move_price(const struct lower *l, int vm);

/* What the VM's should rules of placement cost with it on host. */
int64_t lower_wishes(const struct lower *l, int vm, int host);

/* What should rules of placement cost more (or less) where the VM is on host, not at home. */
int64_t lower_wish_cost(const struct lower *l, int vm, int host);
int64_t lower_thermal_cost(const struct lower *l, int vm, int host);
int64_t lower_drawback_cost(const struct lower *l, int vm, int host);
/* Returns the cost of ignoring a kept copy of the VM's disks, and of blocking a spare host. */
int64_t lower_disk_cost(const struct lower *l, int vm, int host);
/* Checks the host's write budget for the VM alone. ret may be NULL. */
enum fit_code lower_check_writes(const struct lower *l, int vm, int host, struct fit_refusal *ret);
/* Returns true if the move only optimises, and the host has a drawback for the VM. */
bool lower_drawback_forbids(const struct lower *l, int vm, int host);

/* ---- lower_objective.c: the parts of a policy's objective that are data ---- */

/* Demands and capacities of the problem's limits. */
void lower_limits(struct lower *l);

/* The costs of hosts by their load. */
void lower_curves(struct lower *l);

/* The first limit that blocks the pair because a load or a room is unknown, or NULL. */
const struct planner_limit *lower_unknown_limit(const struct planner_problem *p, int vm, int host);

/* Why the pair exceeds the limit: `left` is the host's room, or QUANTITY_UNKNOWN. */
enum fit_code lower_refuse_limit(const struct model *m, const struct planner_limit *limit, int vm,
                                 int host, int64_t left, struct fit_refusal *ret);

/* Is it a should rule that PLANNER_SHOULD_KEEP protects? */
bool lower_rule_is_firm(const struct model_rule *r);

/* For balancing: link the VMs that an affinity rule keeps on one host, so that the search moves
 * them together. They may migrate one by one under a should rule, so that rule becomes a
 * prohibitive cost. lower_groups_harden() makes it a hard rule again, once the steps are known. */
void lower_groups(struct lower *l);
void lower_groups_harden(struct lower *l);

/* Does the move break such a rule about the VM's host? The rule, or MODEL_NONE. */
int lower_kept_wish(const struct lower *l, int vm, int host);

/* Would the move take the VM back to its previous host within no_return_ms? */
bool lower_is_return(const struct lower *l, int vm, int host);

msec lower_cooldown(const struct planner_problem *p, int vm);
int64_t lower_tier(const struct planner_problem *p, int vm);

/* Costs of the instance, once capacities and rules are in it; lower_new() calls it. */
void lower_terms(struct lower *l, const struct planner_weights *w);

/* Hosts that no must rule of placement forbids the VM: the first rule that does, or MODEL_NONE. */
int lower_place_rule(const struct lower *l, int vm, int host);

bool lower_rule_forbids(const struct lower *l, int rule, int host); /* of a run-on or not-on */

/* Why vm cannot go to host as s stands, with the smallest relaxation; FIT_OK: it can. code_text
 * gets the code's name, which may be the policy's own (64 bytes); it may be NULL. */
enum fit_code lower_explain(struct lower *l, const struct state *s, int vm, int host,
                            char code_text[64], struct fit_refusal *ret);

/* The pair was refused so: the advice names what else stands in the way, as far as it is known, or
 * is dropped where nothing can be done about that. */
void lower_advise(struct lower *l, const struct state *s, int vm, int host,
                  struct fit_refusal *ret);

/* With vm on host, the loss of k hosts would be too much. */
enum fit_code lower_refuse_n_plus(const struct lower *l, int vm, int host, int64_t k,
                                  struct fit_refusal *ret);

#endif
