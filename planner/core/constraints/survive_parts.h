/* survive_parts.h - the state of the N+k check, shared by the files survive*.c. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_SURVIVE_PARTS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_SURVIVE_PARTS_H

#include "planner/core/constraints/survive.h"
#include "planner/core/constraints/survive_rules.h"

#define PACKING_HOSTS 40 /* of one margin */
/* The shortfall reported for a VM that no amount of free memory would help. */
#define NOWHERE ((int64_t)1 << 32)

/* Each VM, the largest first, goes to the host that has most left, least, or that comes first. TURN
 * is the first of them, and where it gets stuck, turning back to try the next best host: what it
 * finds is what counts, for the checker too, which does the same. The others are asked of steps
 * where they sufficed at the beginning, so that whoever judges by one of them alone agrees. */
enum way { MOST_LEFT, LEAST_LEFT, FIRST, WAYS, TURN = WAYS };

/* What is known of the VM and each host; from two sources, and what the second is. */
struct answers {
    int source;            /* of what is in `there`; -1: nothing is */
    uint8_t *home, *there; /* [host] 0: not asked; else 1 + could_come() */
};

struct survive {
    struct lower *l;
    const struct state *s;
    int k;
    bool few;              /* so few sets that each can be looked at */
    bool knows_free_space; /* of any storage of any host */
    unsigned ways;         /* bits of those that suffice */
    bool steps;            /* asked of steps: all of them must */
    bool one_pass;         /* see survive_estimate_n_plus_k_shortfall() */
    int64_t *left;         /* [host * R + r] */
    bool *up, *lost;       /* [host] */
    bool *near;            /* [host] see survive_is_near() */
    int *order;            /* hosts, those with most memory left first */
    bool sorted;           /* order is up to date */
    int *seen_at;          /* [vm] its host when stock was last taken */
    int *head, *next;      /* [host], [vm] lists of the VMs by host; -1 ends a list */
    bool *changed;         /* [host] since its margin was last looked at */
    bool *tighter;         /* [host] it has received a VM or gone down since then */
    int *margin;           /* [host * (PACKING_HOSTS + 1)] see survive_margin.c; NULL: not kept */
    struct restart_rules *rules; /* NULL: none count */
    int *restarted;              /* [vm] new host of a lost VM, or -1 */
    int n_restarted_linked;      /* restarted VMs that are members of a rule between VMs */
    int *by_size;                /* all VMs, the largest first */
    int *vms;                    /* of the lost hosts, the largest first */
    int n_vms;
    int *placed;       /* [n_vms of vms] the host, to be taken back */
    int *used, n_used; /* hosts that took some */
    int *took;         /* [host] how many */
    int64_t turns;
    int *chosen;         /* [k] hosts lost just now */
    int *worst, n_worst; /* [k] whose loss was last found too much: looked at first */
    /* [vm] caches whether the VM is tied to its host (survive.h): 0 is unknown, 1 is no, and 2 is
     * yes. The pointer is NULL if the reserve excludes no VM. */
    uint8_t *tied;
    bool by_class;           /* see survive_new_by_class() */
    struct answers *answers; /* [vm]; NULL: too many */
    uint8_t *answer;         /* their memory */
};

static inline int64_t demand(const struct survive *x, int vm, size_t r)
{
    return x->s->in->demand[(size_t)vm * (size_t)x->s->in->n_resources + r];
}

static inline bool counts(const struct survive *x, size_t r)
{
    return r == LOWER_MEMORY || r == LOWER_VCPUS || r == LOWER_RESIDENT || x->l->page_kib[r] > 0;
}

static inline int64_t memory_left(const struct survive *x, int host)
{
    return x->left[(size_t)host * (size_t)x->s->in->n_resources + LOWER_MEMORY];
}

/* ---- survive_hosts.c ---- */

/* Is the VM compatible with the host, and do run-on and not-on allow it there? */
bool survive_may_run(const struct survive *x, int vm, int host);

/* Returns true if the VM is excluded from the N+k reserve (see survive.h). */
bool survive_vm_is_excluded_from_n_plus_k(const struct survive *x, int vm);

/* With x->lost lost and x->restarted placed, can the VM restart on the host? */
bool survive_can_take(const struct survive *x, int vm, int host);
/* The same, if the host had enough capacity. */
bool survive_would_take(const struct survive *x, int vm, int host);

/* Restart the VM on the host (sign 1), or take that back (sign -1). */
void survive_take(struct survive *x, int vm, int host, int sign);

/* qsort_r() comparators for hosts and for VMs, largest first. ctx is the struct survive. */
int survive_compare_free_memory(const void *a, const void *b, void *ctx);
int survive_compare_vm_size(const void *a, const void *b, void *ctx);
void survive_sort_hosts_by_free_capacity(struct survive *x);

/* Fills x->vms with the VMs on the lost hosts, except those that the N+k reserve excludes. */
void survive_collect_vms_of_failed_hosts(struct survive *x, const int *lost, int n_lost);
/* The same, including the excluded VMs. */
void survive_collect_all_vms_of_host(struct survive *x, int host);
/* Tries each packing strategy (enum way) in the bit mask `asked`, and returns the mask of those
 * that place all of x->vms. When checking a plan step, stops at the first strategy that fails. */
unsigned survive_try_bin_packing_strategies(struct survive *x, unsigned asked);
/* Returns the capacity that would be missing if the first `depth` hosts of x->chosen failed. */
int64_t survive_get_missing_capacity(struct survive *x, int depth);

/* ---- fast paths ---- */

/* survive_plenty.c: is there so much room that no set of k hosts has to be examined? */
bool survive_is_plenty(const struct survive *x);

/* survive_margin.c: drop the margins that x->changed and x->tighter invalidate, and clear both. */
void survive_margins_expire(struct survive *x);

/* With only this host lost, is every way of packing its VMs certain to succeed? With x->by_class,
 * one way suffices. */
bool survive_has_margin(struct survive *x, int host);

#endif
