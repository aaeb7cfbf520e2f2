/* plan.h - one plan in the replicated state: what its body says, where it stands, what came of it.
 * Pure and deterministic. state.c changes plans; everyone else reads them. */
#ifndef SKEIN_AGENT_CORE_PLAN_PLAN_H
#define SKEIN_AGENT_CORE_PLAN_PLAN_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/core/plan/work.h"
#include "planner/core/model/migration.h"
#include "planner/core/model/site_map.h"
#include "planner/core/plan/plan_doc.h" /* PLAN_SCHEMA, PLAN_ID_SIZE */
#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/units.h"
#include "proto/base/util.h"
#include "proto/plan_classes.h"
#include "proto/skein.pb-c.h"

#define PLAN_BODY_MAX (512u << 10) /* with its approvals it must fit into one frame */
#define PLAN_MOVES_MAX 1000
#define PLAN_ACTION_ID_MAX 64
#define PLAN_DEFINITION_MAX (256u << 10)

/* An action of a body. This version carries out migrations over TLS, starts VMs, shuts them down,
 * saves them to disk and copies their disks where they are, puts hosts on standby and wakes them,
 * and refuses bodies that ask for anything else. Only migrations go from one host to another: of
 * the others from and to are the host; of those about a host alone vm is its name, and uuid is "".
 * Strings are owned by the body.
 */
struct plan_move {
    enum plan_action_type type; /* not PLAN_RESUME */
    char *id, *vm, *uuid, *from, *to, *reason;
    char *previous;   /* start: the host that the VM last ran on, or NULL */
    char *definition; /* start: the domain XML to define first, or NULL */
    bool autostart;   /* start, with a definition: set the autostart flag */
    bool ejects;      /* migrate: the source may eject media whose files are gone */
    bool is_final;    /* a policy's shutdown: Skein does not start the VM again */
    char *files;      /* that it copies (base/approved_files.h) */
    /* Of a restart: the digest of the signed definition (ha/restart.h), and when the outage began.
     */
    char *definition_digest;
    msec down_since;
    unsigned step; /* from 0; a step begins when the earlier ones have ended */
    struct migration_choice how;
    struct site_map *map;  /* of a migration between sites; NULL: nothing is mapped */
    msec estimate_ms;      /* predictions; 0: none */
    msec slow_estimate_ms; /* for timeouts: also allows for a path that is slower than expected */
    uint32_t estimate_downtime_ms;
    uint64_t estimate_mib;
};

/* What those who carry a plan out need of its body. */
/* Whose word the plan's policy wants besides (its hook `permit`). */
struct plan_ask {
    char *approvers; /* a gate rule's name, a person's, or "approver"; owned */
    char *reason;    /* owned */
};

#define PLAN_ASKS_MAX 16 /* different approvers */

struct plan_body {
    char digest[HASH_HEX_SIZE]; /* recomputed */
    char id[PLAN_ID_SIZE];
    char *class, *reason;              /* owned */
    char *policy, *snapshot_digest;    /* owned; policy is "" for a person's own move */
    char policy_digest[HASH_HEX_SIZE]; /* "" where the body has none */
    struct plan_move *moves;           /* in the order of steps */
    size_t n_moves;
    unsigned n_steps;
    struct plan_ask *asks; /* one of each approvers */
    size_t n_asks;
    msec makespan_ms;     /* the predicted duration; 0: none */
    int64_t n_plus;       /* host failures that the fleet survives after each step, as planned */
    int64_t n_plus_asked; /* and those that the policy asked for */
    bool skips_tied;      /* the N+k check excludes VMs that no other host could run */
    bool urgent;          /* it relieves a host that its policy calls urgent */
    bool emergency;       /* it responds to a cooling failure; only in the class "thermal" */
    bool is_cut_to_size;  /* its drain is too large for one plan */
    bool vm_power;        /* its policy shuts VMs down or starts them */
    bool resumes;         /* it only starts VMs where they have failed; only in the class "start" */
    bool policy_copies;   /* it copies disks for a policy with the option copy_storage */
    bool saves_power;     /* it copies disks for a policy that consolidates (storage_rule.h) */
    msec patience;        /* how long the policy waits for them; 0: as long as for any plan */
    bool has_wake, has_standby;

    /* The actions sorted by ID and by subject (plan/index.c); NULL in a small plan. */
    const struct plan_move **by_id, **by_subject;
    unsigned n_sharers; /* owners besides the first; see plan_body_share() */
};

/* Strict: a field that is missing, of another type or out of range, an action of an unknown type,
 * a VM moved twice in a step are errors that name the place. */
int plan_body_parse(const uint8_t *bytes, size_t len, struct plan_body **ret, struct err *err);
void plan_body_free(struct plan_body *b);
DEFINE_CLEANUP(struct plan_body, plan_body_free)
/* Adds an owner, who must call plan_body_free(). A parsed body never changes. Not thread-safe. */
struct plan_body *plan_body_share(struct plan_body *b);
void plan_body_build_indexes(struct plan_body *b); /* for plan_body_parse() */
/* Returns the next action after `previous` (NULL: the first) that has the same VM or host as
 * `like`, or NULL. See plan_move_same_subject(). */
const struct plan_move *plan_body_next_of_subject(const struct plan_body *b,
                                                  const struct plan_move *like,
                                                  const struct plan_move *previous);
const struct plan_move *plan_body_move(const struct plan_body *b, const char *action);
bool plan_move_is_power(const struct plan_move *m);    /* standby or wake: of a host, not of a VM */
bool plan_move_is_in_place(const struct plan_move *m); /* on one host: starts, stops, storage */
bool plan_move_stops(const struct plan_move *m);       /* shutdown or suspend, of a VM */
/* Does a policy shut the VM down or start it? The VM's host then checks TAG_POWER_POLICY. */
bool plan_move_is_policy_power(const struct plan_body *b, const struct plan_move *m);
const char *plan_move_what(const struct plan_move *m); /* "VM" or "host", before its name */
/* Are both about one VM, or both about one host's power? */
bool plan_move_same_subject(const struct plan_move *a, const struct plan_move *b);
/* Who acts under a permit: of a migration the VM's host; of standby the host itself; a host is
 * woken by any other, whom the planner chooses. */
bool plan_move_permits(const struct plan_move *m, const char *source, const char *destination);
bool plan_body_switches_power(const struct plan_body *b); /* is any action standby or wake? */
bool plan_body_only_moves(const struct plan_body *b);     /* is every action a migration? */
bool plan_class_is_recovery(const char *class);
bool plan_class_is_ha(
    const char *class); /* true for recovery and make-room, which enabling HA approves */
bool plan_class_is_wake(const char *class);
bool plan_class_is_preapproved(const char *class); /* true for the HA classes, wake and start */
/* True for recovery and wake, which other plans, general approval rules and the circuit breaker do
 * not delay. */
bool plan_class_never_waits(const char *class);
bool plan_move_restarts_in_place(const struct plan_move *m); /* on the host that last ran the VM */
/* Classes of plans that answer a person's request: user, rollback, drill. */
bool plan_class_is_asked_for(const char *class);
bool plan_move_overrides_holds(const struct plan_body *b, const struct plan_move *m);
/* The same VMs from and to the same hosts, in any order, for the same policy, which asks for the
 * same approvals. */
bool plan_body_same_moves(const struct plan_body *a, const struct plan_body *b);

/* An action's life. */
struct plan_item {
    const struct plan_move *move; /* in plan->body */
    Skein__Permit *permit;        /* the newest, or NULL; owned */
    Skein__ActionReport *report;  /* the newest, or NULL; owned */
};

struct plan {
    Skein__PlanPut *put;    /* id, digest, body bytes, expires_at_ms, author, request; owned */
    struct plan_body *body; /* owned */
    Skein__PlanState state;
    char *reason; /* of the last change of state; owned, never NULL */
    msec made_at, changed_at;
    uint64_t made_in_term;
    struct plan_item *items; /* n = body->n_moves, same order; owned */
    Skein__Vote **votes;     /* owned */
    size_t n_votes, cap_votes;
};

/* Parses and checks put; copies it. State, times and term are the caller's to set. */
int plan_new(const Skein__PlanPut *put, struct plan **ret, struct err *err);
void plan_free(struct plan *p);
DEFINE_CLEANUP(struct plan, plan_free)

const char *plan_state_name(Skein__PlanState s);    /* "PENDING_APPROVAL" */
const char *plan_action_name(Skein__ActionState s); /* "NEEDS_OPERATOR" */
bool plan_state_ended(Skein__PlanState s);          /* nothing changes any more */
bool plan_state_waits(Skein__PlanState s);          /* for people: RECOMMENDED, PENDING_APPROVAL */
bool plan_state_running(Skein__PlanState s);        /* ONGOING, PAUSED, CANCELLING, ROLLING_BACK */
bool plan_action_ended(Skein__ActionState s);       /* NEEDS_OPERATOR too */
bool plan_transition_allowed(Skein__PlanState from, Skein__PlanState to);
bool plan_report_allowed(Skein__ActionState from, Skein__ActionState to);
/* What must hold of every plan after every change; 0, or ERR_INTERNAL naming what does not. */
int plan_invariant(const struct plan *p, struct err *err);

/* The ID of the plan that p rolls back, or NULL. */
const char *plan_rolls_back(const struct plan *p);
struct plan_item *plan_item(const struct plan *p, const char *action); /* or NULL */
/* As plan_body_next_of_subject(), for the actions of a stored plan. */
const struct plan_item *plan_next_item_of_subject(const struct plan *p,
                                                  const struct plan_move *like,
                                                  const struct plan_item *previous);
#define FOR_EACH_ITEM_OF_SUBJECT(item, p, like)                                                    \
    for (const struct plan_item *item = NULL;                                                      \
         (item = plan_next_item_of_subject(p, like, item)) != NULL;)
Skein__ActionState plan_item_state(const struct plan_item *i);
/* A permit was committed and the action has not ended: it takes a place within the limits. */
bool plan_item_live(const struct plan_item *i);
/* An attempt failed and left the VM where it was: it waits for another permit. */
bool plan_item_returned(const struct plan_item *i);
/* The step whose actions may run: the first with an action not ended; n_steps when all ended. */
unsigned plan_step(const struct plan *p);
size_t plan_count(const struct plan *p, Skein__ActionState s);
/* SUCCEEDED, PARTIAL, FAILED or CANCELLED: what a plan whose actions have all ended ends in. */
Skein__PlanState plan_outcome(const struct plan *p);

/* A failure under another permit than the newest: of an attempt that is over. A success under any
 * permit counts. */
bool plan_report_is_stale(const struct plan_item *i, const Skein__ActionReport *r);

/* The votes' envelopes, for Request.start; an array of n_votes to be freed, bytes borrowed. */
ProtobufCBinaryData *plan_envelopes(const struct plan *p);

json_t *plan_signer(const Skein__Vote *v);  /* PEM of his certificate; JSON's null: not known */
json_t *plan_doc(const struct plan *p);     /* skein.plan/1 with approvals and results */
json_t *plan_summary(const struct plan *p); /* one line of a list */
struct hv_clock;                            /* hv.h */
/* What, why, who, how long; predicted and measured, both in real time. clock: the hypervisors'
 * world's; NULL: it is no simulated one. */
json_t *plan_report(const struct plan *p, const struct hv_clock *clock);

#endif
