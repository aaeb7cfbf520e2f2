/* planning.h - the inputs of planning: the policy versions that run, the reservations, and the
 * snapshots that are built from them. New plans, validations, previews and placements all use
 * these. Pure. */
#ifndef SKEIN_AGENT_CORE_PLANNING_PLANNING_H
#define SKEIN_AGENT_CORE_PLANNING_PLANNING_H

#include "agent/core/arbiter/proposal.h"
#include "agent/core/model/reservations.h"
#include "agent/core/planning/start_order.h"
#include "agent/core/term/term.h"
#include "planner/core/model/fleet_model.h"

#define LEADER_DRAIN_SETTING "policies.drain"

/* What is remembered of a version that is in shadow, since this agent plans. */
struct shadow {
    unsigned rounds;              /* with an answer */
    unsigned proposed;            /* of them: with moves */
    unsigned agreed, differed;    /* of them: against the active version on the same snapshot */
    char compared[HASH_HEX_SIZE]; /* the snapshot of the last comparison */
    json_t *recorded;             /* owned: the moves that entered the audit last, or NULL ... */
    msec recorded_at;             /* ... mono */
};

/* What a worker process is asked, and what came of it last. */
struct question {
    msec next;      /* mono */
    uint64_t token; /* awaited; 0: none */
    msec asked;     /* mono */
    uint64_t seed;
    char *snapshot; /* owned: what was asked about */
    size_t snapshot_len;
    unsigned *snapshot_holders; /* see snapshot_share() */
    char snapshot_digest[HASH_HEX_SIZE];
    struct future_snapshot *future; /* owned; see question_take_snapshot() */
    const struct err *check; /* the plan checker's verdict on the answer, if a task has made it */
    unsigned failures;       /* in a row */
    msec at;                 /* wall, of the last outcome; 0: none yet */
    char *outcome;           /* owned */
    json_t *health;          /* owned, or NULL */
    json_t *refused;         /* owned; of the last outcome, or NULL */
    struct planning_terms terms; /* of a policy's evaluation */
    bool is_replanning;          /* the next evaluation keeps these terms */
};

/* A test run of a policy version in the worker, which shows whether the policy can plan drains. */
struct drain_trial {
    char digest[HASH_HEX_SIZE]; /* digest of the policy version */
    uint64_t token;             /* awaited; 0: none */
    bool has_drain_class, empties_draining_hosts;
};

/* The worker's check of a newly activated version, which shows its hooks (policy_hooks.h). */
struct hooks_trial {
    char digest[HASH_HEX_SIZE]; /* of the policy version */
    uint64_t token;             /* awaited; 0: none */
};

/* One version of a policy. */
struct evaluator {
    struct question q;
    char *policy; /* owned */
    bool in_shadow;
    const struct work *class;   /* the ordinary kind of its class; NULL until it has answered */
    char digest[HASH_HEX_SIZE]; /* of the version that runs; "" before the first round */
    bool is_stuck; /* its last run exceeded its time in code that Lua cannot interrupt */
    bool proven;   /* it has answered */
    char broken[HASH_HEX_SIZE]; /* a version that never answered: the one before it runs */
    char broken_why[200];
    struct err guard_error;    /* its last failure as a guard of another policy */
    msec guard_failed_at;      /* mono */
    msec omitted_until;        /* mono; see planning_note_hung_policy() */
    char heard[HASH_HEX_SIZE]; /* the snapshot that was answered last ... */
    json_t *moves;             /* ... and the answer: [{"vm", "uuid", "from", "to", "reason"}], or
                                * NULL; owned */
    msec cooldown;             /* the cooldown that this policy version declares */
    json_t *stops;             /* owned, or NULL: the UUIDs that its last answer asks to stop ... */
    msec answered_at;          /* ... mono; 0: it has not answered this leader */
    char *memory;              /* see policy_memory.h; owned; NULL until this version answers */
    bool is_memory_stored;     /* the voters have `memory` */
    struct hooks_trial hooks_trial;
    msec hooks_compared_at; /* q.at of the last answer that policy_hooks.h has read */
    struct shadow shadow;
    struct drain_trial trial;
    bool implicit;        /* the drains' policy, where the configuration does not name it: it ... */
    bool resting;         /* ... rests while no host is being drained */
    unsigned disagreed;   /* evaluations in a row that did not repeat the plan that waits */
    msec disagreed_since; /* mono: the first of them */
    unsigned wanted;      /* evaluations in a row that proposed moves */
    msec wanted_since;    /* of the world: the first of them */
    msec blocked_since;   /* mono: triggered without a possible move since then; 0: not so */
    bool blocked;         /* this has lasted long enough for a health finding */
};

/* The purpose of a cluster snapshot, which determines what the snapshot includes. */
struct purpose {
    const char *policy;                 /* or NULL */
    const struct plan_request *request; /* NULL when making or validating a policy's plan */
    bool drains;                        /* the snapshot is for the drain policy */
    bool asked;                         /* a user requested the migration of a specific VM */
    struct planning_terms terms;
};

struct planning {
    struct term *term; /* borrowed */
    struct evaluator *evaluators;
    size_t n_evaluators, cap_evaluators;
    unsigned library;                     /* its generation when they were made; 0: none yet */
    char drain_policy[LIBRARY_NAME_SIZE]; /* see planning_get_drain_policy() */
    struct reservations *reservations;    /* for placements */
    struct saturation saturation;
    struct start_order *start_order;
    struct missed_night *missed_night;
};

struct planning *planning_new(struct term *term);
void planning_free(struct planning *planning);

/* ---- drain_policy.c ---- */

void planning_choose_drain_policy(struct planning *planning, struct step *s,
                                  const struct state *state);
/* Returns false while the worker is testing a new policy that may become the drain policy. */
bool planning_has_chosen_drain_policy(const struct planning *planning);
const struct evaluator *
planning_get_drain_policy_evaluator(const struct planning *planning); /* never NULL */
/* Returns the name of the policy that plans drains. */
const char *planning_get_drain_policy(const struct planning *planning);
bool planning_is_drain_policy(const struct planning *planning, const char *policy);
/* Returns true for a policy that can plan drains but is skipped, as it is not the drain policy. */
bool planning_is_unused_drain_policy(const struct planning *planning, const struct evaluator *e);
/* Returns why the plan conflicts with the drain policy, or NULL. The caller frees the text. */
char *planning_explain_drain_policy_conflict(const struct planning *planning,
                                             const struct state *state,
                                             const struct plan_body *body);
/* Refuses self-approval of a custom policy's drain; voters check only maintenance_drain plans. */
int planning_reject_drain_self_approval(const struct planning *planning, const struct state *state,
                                        const struct gate_vote *vote, struct err *err);

/* ---- keep_snapshot.c ---- */

/* Keeps the snapshot of the open question, here and at the other voters. */
void planning_keep_snapshot(const struct planning *planning, struct step *s,
                            const struct question *q);
/* Does the same without a copy, and leaves q without its text. The text must not be shared. */
void planning_take_and_keep_snapshot(const struct planning *planning, struct step *s,
                                     struct question *q);

/* ---- planned.c ---- */

/* Updates the capacity that is reserved for the migrations of open plans, for use by placements. */
void planning_reserve_capacity_for_plans(const struct planning *planning, const struct view *view,
                                         const struct state *state);
/* Adds the capacity that other plans reserve to the snapshot for a new plan. */
void planning_add_reservations_to_snapshot(const struct arbiter *a, const struct purpose *purpose,
                                           json_t *snapshot);

/* ---- planning.c ---- */

struct arbiter planning_get_arbiter(const struct planning *planning, const struct step *s,
                                    const struct view *view, const struct state *state);

/* ---- policies.c ---- */

/* Returns the evaluator of the policy's active or shadow version, or NULL if that does not run. */
struct evaluator *planning_find_evaluator(const struct planning *planning, const char *policy,
                                          bool in_shadow);
/* Which versions run, from the configuration and what the voters hold. */
void planning_evaluators_new(struct planning *planning);
void planning_evaluators_free(struct planning *planning);
void planning_evaluate_now(struct planning *planning); /* policies are asked at the next tick */
void planning_evaluate_policy_now(struct planning *planning, const char *policy);
/* Follows what the voters hold, and has it hold what stands in the configuration's files. */
void planning_update_policies(struct planning *planning, struct step *s, const struct state *state);
/* The text to run now and its digest; NULL: there is none. */
const char *planning_get_source(const struct planning *planning, const struct evaluator *e,
                                const struct state *state, size_t *ret_len,
                                char ret_digest[HASH_HEX_SIZE]);
/* Adds each policy's c.memory to the snapshot's decision_state. */
void planning_add_policy_memory(const struct planning *planning, const struct state *state,
                                json_t *snapshot);
/* The snapshot's guards are the active versions: of a broken one, the version that runs instead. */
void planning_add_guards(const struct planning *planning, const struct state *state,
                         json_t *snapshot);
/* Returns the active policy whose code has hung a worker, or NULL. `failure` may be NULL. */
struct evaluator *planning_find_hung_policy(const struct planning *planning,
                                            const struct err *failure);
/* If the job has failed because a policy that it only consulted has hung, later jobs treat that
 * policy as failed for a while. Returns true in that case, so the job is worth repeating. */
bool planning_note_hung_policy(struct planning *planning, const struct step *s, uint64_t token,
                               const struct err *failure);
/* A version that fails before it ever answered makes way for the one before it. */
void planning_policy_failed(struct step *s, struct evaluator *e, const struct state *state,
                            const char *why);
/* A shadow's answer, or its active version's, came: counts, compares, records. */
void planning_shadow_heard(struct planning *planning, struct step *s, struct evaluator *shadow);

/* ---- question.c ---- */

void question_forget(struct question *q); /* no answer is awaited any more */
/* Call this when the answer has arrived. The snapshot stays NULL if its task has failed. */
void question_take_snapshot(struct question *q);
void question_done(struct question *q);
void question_set_outcome(struct question *q, const struct step *s, const char *text);
/* Asks, and remembers what. Takes question. */
void question_ask(struct question *q, struct term *term, struct step *s,
                  struct evaluation *question, struct job_recipient recipient);
/* Runs the independent plan checker on the answer, unless q already has its verdict. */
int question_check_plan(const struct question *q, const struct evaluated *answer, msec now,
                        struct err *err);

/* ---- roll_options.c ---- */

json_t *planning_list_hosts_awaiting_update(const Skein__Roll *roll); /* a new reference */
/* Returns the JSON options that the running rolling update adds to a drain request, or NULL. */
json_t *planning_get_rolling_update_drain_options(const struct state *state);
/* What the roll asks of a drain enters the snapshot that it is planned from. */
void planning_roll_prefer(const struct state *state, struct fleet_model *fleet);

/* ---- snapshots.c ---- */

/* Removes the rules that keep VMs in place after a failed migration. */
void planning_drop_back_off(json_t *snapshot);
/* Marks the hosts whose VMs are not known, so that no plan uses them. Their VMs stay in the fleet,
 * for the rules. drained: the names of the hosts that a preview drains, or NULL. */
void planning_mark_unknown_hosts(const struct step *s, const struct view *view,
                                 const json_t *drained, struct fleet_model *fleet);
/* Returns the fleet with all that only the leader knows, or NULL with an error. */
struct fleet_model *planning_build_fleet(const struct planning *planning, const struct step *s,
                                         const struct view *view, const struct state *state,
                                         const struct purpose *purpose, uint64_t seed,
                                         struct err *err);
/* Builds an evaluation of the policy with a new seed and snapshot. `asked` is true if a user
 * requested a specific VM's migration. */
struct evaluation *question_make(const struct planning *planning, struct question *q,
                                 struct step *s, const struct view *view, const struct state *state,
                                 const char *policy, bool asked);
/* Adds the name and the current source of the policy to the question. */
void planning_put_policy(const struct planning *planning, const struct evaluator *e,
                         const struct state *state, struct evaluation *question);
/* Builds the worker's job for a planning request (planner/core/plan_request.h) on the current
 * snapshot. Both plans and previews use this function. request is borrowed. */
int planning_build_job(const struct planning *planning, struct step *s, const struct view *view,
                       const struct state *state, json_t *request, struct evaluation **ret,
                       struct err *err);
/* Builds the worker's job that runs the policy and source of `version` on the current snapshot.
 * request is a preview of the kind "policy", and is borrowed. */
struct evaluation *planning_build_policy_preview(const struct planning *planning, struct step *s,
                                                 const struct view *view, const struct state *state,
                                                 json_t *request, const struct evaluation *version);

/* ---- what_if.c ---- */

/* Adds the protected VMs to the request and, if `order` is set, their start orders to `orders`. */
void planning_list_protected_vms(const struct state *state, json_t *request,
                                 struct start_order *order, json_t *orders);
/* Adds the protected VMs to a preview request, so the preview can predict failed HA restarts. */
void planning_add_protected_vms_to_request(const struct state *state, json_t *request);
/* Applies the request's hypothetical changes, "rule" and "placed", to the snapshot. */
int planning_apply_what_if_changes(struct fleet_model *fleet, const struct plan_request *request,
                                   struct err *err);

/* Returns true if the restart check includes this VM. */
static inline bool protection_covers(const Skein__VmRecord *vm)
{
    return vm->protect && vm->state == HA_RECORD(RUNNING);
}

#endif
