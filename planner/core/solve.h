/* solve.h - what each mode does: from the snapshot's assignment to a better one. Pure; internal to
 * the core. */
#ifndef SKEIN_PLANNER_CORE_SOLVE_H
#define SKEIN_PLANNER_CORE_SOLVE_H

#include "planner/core/constraints/lower.h"
#include "planner/core/search/state.h"

struct solve {
    struct lower *l;
    struct state *s; /* ends at the target */
    const struct planner_problem *p;
    int64_t effort;                   /* evaluations left in all */
    int64_t moved_before;             /* by earlier rounds */
    int64_t n_plus;                   /* hosts whose loss must stay survivable */
    const int64_t *relief_asked;      /* [host] of the whole plan; NULL: p->host_relief */
    bool stopped;                     /* by the caller's clock */
    bool limited;                     /* max_moves left something out */
    struct planner_refusal *refusals; /* owned until handed over */
    size_t n_refusals, cap_refusals;
    int64_t hosts_explained; /* pairs that solve_explain_vm() has examined */
    int64_t relief_missing;
    char reason[FIT_TEXT_MAX]; /* why nothing is to be done */
    bool must_rules_hold;      /* only for PLANNER_ENFORCE */
};

void solve_relieve(struct solve *x);
void solve_drain(struct solve *x);
void solve_moves(struct solve *x);
void solve_enforce(struct solve *x);
void solve_secure(struct solve *x);
void solve_balance(struct solve *x);
void solve_restart(struct solve *x);
void solve_consolidate(struct solve *x);

/* Shared by the modes. */

/* A host with a cost or a distance. Sorted by ascending value, then by host. */
struct host_value {
    int host;
    int64_t value;
};

int solve_compare_hosts_by_value(const void *a, const void *b);

/* All VMs that move with vm, as a list within l. */
const int *solve_block(const struct lower *l, int vm, int *ret_n);

/* Cost of putting vm's block on host; STATE_INFEASIBLE where it cannot. */
int64_t solve_block_delta(struct solve *x, int vm, int host);
void solve_move_block(struct solve *x, int vm, int host);

/* An order in which to try all hosts for one VM. In a very large fleet, the best of a sample is
 * nearly as good as the best of all, so a search can stop when it has enough suitable hosts. */
struct host_scan {
    int next, left;
    int enough;
};

struct host_scan solve_scan_hosts(const struct solve *x, int vm);

static inline int solve_next_host(const struct solve *x, struct host_scan *scan)
{
    int host = scan->next;
    scan->next = host + 1 < x->s->in->n_hosts ? host + 1 : 0;
    scan->left--;
    return host;
}

/* The cheapest host for vm's block as things stand, or MODEL_NONE. The policy is asked in this
 * state, about the most promising hosts first. */
int solve_best_host(struct solve *x, int vm);

/* The same, but the host that is left with the least free memory. */
int solve_tightest_host(struct solve *x, int vm);

/* Does the policy accept vm's block on host? Call verdicts_enter() first. */
bool solve_policy_accepts(struct solve *x, int vm, int host);

bool solve_out_of_effort(struct solve *x);

/* What the problem allows beside those made; INT64_MAX: no bound. */
int64_t solve_moves_left(const struct solve *x);

int64_t solve_count_broken_should_rules(const struct solve *x);

/* May vm's block move, too, with no more moves than the problem allows? If not, refuses it where
 * asked. */
bool solve_may_move(const struct solve *x, int vm);
void solve_refuse_limit(struct solve *x, int vm);
enum fit_code solve_limit_code(struct solve *x); /* and note that something was left out */

struct planner_refusal *solve_refuse(struct solve *x, int vm, int host, const char *code);

/* Why vm's block has no host: one refusal for each of a few hosts, nearest to allowing it first,
 * and one for all. */
void solve_explain_vm(struct solve *x, int vm);

/* Why nothing leaves the sources, as the reason. */
void solve_say_none_leaves(struct solve *x);

/* Add to the reason what keeps the source with the fewest VMs from being emptied, where that is one
 * VM that finds no host even alone. */
void solve_name_obstacle(struct solve *x, char *reason, size_t size);

#endif
