/* evaluate.h - one evaluation: trigger, sources, select, search (which asks filter and score),
 * filter and permit again on each projected state of the plan's steps, accept. Inside the worker
 * only. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_EVALUATE_H
#define SKEIN_PLANNER_WORKER_EVALUATE_EVALUATE_H

#include "planner/core/planner.h"
#include "planner/worker/api/hooks.h"
#include "planner/worker/evaluate/allowance.h"
#include "planner/worker/evaluate/task.h"
#include "planner/worker/shared/shared.h"

struct pair {
    int vm, host;
    struct planner_verdict verdict;
    int next; /* another one of the VM in evaluation.refused, or -1 */
};

#define EVALUATION_GUARDED_MAX 16

struct evaluation {
    const struct worker_request *req;  /* borrowed, as the next two */
    struct sandbox_clock *clock;       /* NULL: nobody else counts Lua's time */
    struct sandbox_coverage *coverage; /* NULL: not wanted */

    /* May be set beforehand: it is then borrowed, and unchanged after evaluation_done(). */
    struct model *model;
    int64_t part_moves;      /* if not 0, plan only this many of the migrations */
    bool is_preview;         /* plan all VMs together, whatever approval rules apply to them */
    const char *only_source; /* if not NULL, the policy's other sources are left alone */

    /* The rest is evaluation_run()'s. */
    struct policy policy;
    struct sandbox *sandbox;
    struct api *api;
    struct hooks hooks;
    struct guard *guards;         /* other policies, see guard.h */
    char unguarded[FIT_TEXT_MAX]; /* one of them that cannot be asked, and why; "": none */
    json_t *guard_errors;         /* {policy: message} of guards that failed to load, or NULL */
    struct shared *shared;        /* see evaluation_load_shared() */
    struct wishes *wishes;        /* only for a policy without a trigger */
    json_t *memory;               /* c.memory after the evaluation, or NULL */
    json_t *kept_awake;           /* {host: {"policy", "reason"}}, or NULL; see kept_awake.h */
    json_t *unmet;                /* {subject: text}, or NULL; see unmet.h */
    json_t *settings;             /* [{name, params}] */
    msec now;
    uint64_t seed;
    unsigned trigger_reads; /* api_cluster_reads() after trigger and sources */
    bool triggered;
    char reason[FIT_TEXT_MAX];
    enum decision_code decision; /* why nothing is proposed, if the result does not show that */
    int n_in_cooldown;           /* VMs of the sources, if nothing is proposed */
    char not_started[FIT_TEXT_MAX], not_stopped[FIT_TEXT_MAX]; /* one obstacle of each, or "" */
    json_t *also_not_started; /* [name] of the VMs that not_started does not name, or NULL */

    struct objective objective;
    bool *is_source, *candidate, *nobody;
    int *sources;
    int n_sources;
    int64_t *vm_load, *host_room, *host_relief, *host_gain, *vm_cost, *vm_order;
    int64_t *vm_tier, *host_tier;
    struct destinations *destinations; /* for explanations; made at its first use */
    struct planner_limit
        limits[PLANNER_LIMITS_MAX]; /* comfort limits last; their arrays are owned */
    int n_limits, n_firm_limits;
    struct planner_verdict *excluded; /* [n_hosts], or NULL */
    bool emergency;                   /* comfort limits and no_return are left out */
    bool allows_returns;              /* no_return alone is left out */
    const int *at_wanted;  /* the placement that the search asks about; NULL: the snapshot */
    int *at_shown;         /* [n_vms] the placement that Lua sees */
    int n_shown;           /* VMs that Lua sees away from their host */
    bool at_stale;         /* the two may differ */
    bool depends_on_state; /* a pair was refused in a state other than the snapshot */
    int64_t causes_work;   /* spent on finding that out */
    int64_t search_lua_ns; /* CPU time of the policy's hook calls during the search */
    bool lua_ran_late;     /* the clock ended the questions, not their budget */
    struct pair *refused;  /* in projected states of earlier rounds */
    size_t n_refused, cap_refused;
    int *refused_of;                             /* [n_vms] the VM's newest in refused, or -1 */
    struct pair guarded[EVALUATION_GUARDED_MAX]; /* what guards refused the search: one a VM */
    int n_guarded;
    struct allowance allowance;
    int64_t saved, spent; /* by the moves that the newest search for the goal found, ... */
    bool limited;         /* ... to which more would have belonged */
    bool none_moves;      /* nothing may move: only hosts are woken, or put on standby */
    json_t *approvals;    /* that permit asks for */
    struct approval_rules *approval_rules; /* see approval_groups.h; or NULL */
    bool avoids_delays;                    /* these have added should rules to the model */
    json_t *operation; /* the whole drain, if the result is only a part of it; or NULL */
    struct planner_result *result;
    msec search_until; /* CLOCK_MONOTONIC: the search ends early there */
};

/* Evaluate: e->result is then the plan, with no actions where none is proposed, and e->reason why.
 * *e begins as {.req = ...}; evaluation_done() whatever comes of it. */
int evaluation_run(struct evaluation *e, struct err *err);
void evaluation_done(struct evaluation *e);

/* Its first part alone: snapshot, sandbox, policy and hooks are there, and nothing was asked. */
int evaluation_load(struct evaluation *e, struct err *err);

/* A manual migration does not keep a VM on a hot host. The model's VMs may be borrowed. */
void evaluation_drop_holds_after_moves(struct model *m);

/* May the policy make this one move in the snapshot, whatever its trigger says? Checks the
 * objective's limits and exclusions, the filter and the guards. Call it after evaluation_load(). */
int evaluation_may_move(struct evaluation *e, int vm, int host, struct planner_verdict *ret,
                        struct err *err);

/* What its first call does beforehand: afterwards the guards and e->limits are there.
 * wanted: [vm] the VMs whose loads are needed, or NULL for all. */
int evaluation_prepare_may_move(struct evaluation *e, const bool *wanted, struct err *err);

/* Add the policy's tag rules to e->model, unless it has rules of these names already. */
int evaluation_add_rules(struct evaluation *e, struct hooks *hooks, struct err *err);

/* Describes a decision about the model, with the request's time, seed and limits. */
struct shared_conf evaluation_shared_conf(const struct worker_request *req, const struct model *m,
                                          enum shared_why why);
/* Loads the policies of the model's list "guards". */
struct shared *evaluation_new_shared(const struct worker_request *req, const struct model *m,
                                     enum shared_why why);
struct shared *evaluation_new_shared_from(const struct shared_conf *conf);
/* Sets e->shared, with the policy itself and those of the snapshot, unless that has been done. */
void evaluation_load_shared(struct evaluation *e);

/* Returns the policy's health with its memory, its last output, its hints and the errors of other
 * policies, as a new reference. Call this once, after the evaluation. */
json_t *evaluation_health(struct evaluation *e);

/* A sandbox as the request wants it. */
int evaluation_sandbox(const struct worker_request *req, struct sandbox_clock *clock, uint64_t seed,
                       struct sandbox_coverage *coverage, struct sandbox **ret, struct err *err);

/* Returns true if the obstacle may end without an operator's help. No fallback applies then. */
bool evaluation_is_refusal_temporary(const struct planner_refusal *r);

/* Adds the policy's refusals and explanations to the result of a finished evaluation. */
void evaluation_add_refusals_and_explanations(struct evaluation *e);
/* Calls evaluation_add_refusals_and_explanations(), and returns the plan's body as a new reference.
 */
int evaluation_body(struct evaluation *e, json_t **ret, struct err *err);

/* Returns a new object for the body's member "operation", which describes the whole drain. */
json_t *evaluation_describe_operation(const struct evaluation *e,
                                      const struct planner_result *whole);

/* What people should know of its snapshot and its scores: [text]; a new reference. */
json_t *evaluation_warnings(const struct evaluation *e);

/* For one VM (MODEL_NONE: all candidates) and host (MODEL_NONE: all others): why it may not go
 * there, or its score: [{vm, host, by, code, message, relax, score, reason}], by being "planner" or
 * the policy; both may refuse one pair. It ends at some EVALUATION_PAIRS_MAX. A new reference. */
#define EVALUATION_PAIRS_MAX 20000
json_t *evaluation_pairs(struct evaluation *e, int vm, int host);

/* Returns a new JSON string with the text, sanitised by sandbox_clean_text(). */
json_t *clean_json(const char *text);

/* Returns the error as a new JSON object {"error": {"code", "message"}}. */
json_t *error_answer(const struct err *err);

#endif
