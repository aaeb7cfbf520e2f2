/* verdicts.h - the policy's latest answer about each pair; and what the steps of a plan were found
 * not to allow as things stand. Pure. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_VERDICTS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_VERDICTS_H

#include "planner/core/constraints/problem.h"
#include "planner/core/model/arena.h"

struct verdict_slot {
    uint64_t key;                          /* vm * n_hosts + host + 1; 0: free */
    const struct planner_verdict *verdict; /* perhaps shared with others; NULL: not asked */
    const struct planner_verdict *refusal; /* of the steps, if `opened` is still the same */
    unsigned opened;
    unsigned asked; /* verdicts.moves when the verdict was given */
};

struct verdicts {
    void (*judge)(void *ctx, int vm, int host, struct planner_verdict *ret); /* NULL: no policy */
    void (*state)(void *ctx, const int *at);                                 /* or NULL */
    void *ctx;
    uint64_t n_hosts;
    struct verdict_slot *slots; /* hash */
    size_t n, n_slots;
    unsigned opened;                    /* times */
    const struct planner_verdict *last; /* in the arena */
    bool has_refusals;                  /* verdicts_close() was called */
    bool lenient;                       /* refusals of the steps do not count for now */
    bool deferred;     /* the policy is left out for now; verdicts_ask_now() follows */
    bool closed;       /* what was not asked before is not asked now, and refused */
    int holding_host;  /* holds displaced VMs during a search, so is never judged; or MODEL_NONE */
    int *at;           /* [vm] the placement that is followed, or NULL; owned */
    unsigned *changed; /* [host] `moves` when a VM last came or left; owned */
    unsigned moves;    /* that were followed */
    struct arena arena;
};

void verdicts_init(struct verdicts *v, const struct planner_problem *p);
void verdicts_done(struct verdicts *v);

/* NULL where nobody says anything. */
const struct planner_verdict *verdicts_ask(struct verdicts *v, int vm, int host);

/* Ask anew, about the placement `at`. Call verdicts_enter() whenever that has changed. */
void verdicts_enter(struct verdicts *v, const int *at);
const struct planner_verdict *verdicts_ask_now(struct verdicts *v, int vm, int host);

/* Until verdicts_unfollow(), verdicts_ask() asks about this placement after the moves that
 * verdicts_moved() reports. A pair is asked about again after its source or destination changes. */
void verdicts_follow(struct verdicts *v, const int *at, int n_vms);
void verdicts_moved(struct verdicts *v, int vm, int host);
void verdicts_unfollow(struct verdicts *v);

/* What is known already; NULL: nothing. */
const struct planner_verdict *verdicts_known(struct verdicts *v, int vm, int host);

/* The pair is refused, whatever the policy says, until verdicts_reopen(). */
void verdicts_close(struct verdicts *v, int vm, int host, const struct fit_refusal *why);
void verdicts_reopen(struct verdicts *v);

#endif
