/* leader_priv.h - what the files of this folder share: leader.c (the life of plans), evaluate.c
 * (snapshots to questions), answer.c (to plans), drive.c (permits to reports), and smaller ones. */
#ifndef SKEIN_AGENT_CORE_LEADER_LEADER_PRIV_H
#define SKEIN_AGENT_CORE_LEADER_LEADER_PRIV_H

#include "agent/core/arbiter/admission.h"
#include "agent/core/arbiter/proposal.h"
#include "agent/core/leader/leader.h"
#include "agent/core/model/reservations.h"
#include "planner/core/model/fleet_model.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define LEADER_PROPOSAL_MS 10000   /* a proposal without an answer for so long may be made again */
#define LEADER_EVALUATION_MS 60000 /* likewise an evaluation */
#define LEADER_HOME_MS 5000        /* between two plannings of what comes home */
#define LEADER_KEY_SIZE 160
#define LEADER_UNDECIDED (-1)
#define LEADER_TEXT_MAX 1000 /* bytes of a reason or message in an entry */

/* What was handed to the replicated log, or refused a moment ago: its subject ("PLAN",
 * "PLAN/ACTION", "policy NAME", "request NONCE") is left alone until it is answered. */
struct proposal {
    uint64_t token; /* 0: answered with a refusal */
    char key[LEADER_KEY_SIZE];
    msec until;                             /* mono */
    char reply_host[HV_NAME_MAX];           /* "" or whose report it is ... */
    uint64_t reply_id;                      /* ... and the request's id */
    char request[HASH_HEX_SIZE];            /* a plan for this request */
    char out[HV_NAME_MAX], in[HV_NAME_MAX]; /* a permit: between these hosts */
    char starts_on[HV_NAME_MAX];            /* a permit: a VM starts on this host */
    bool statement;                         /* the proposal is a statement of reply_host */
    bool with_disks;                        /* ... and has Entry.with_disks */
    bool permit;                            /* the proposal is a permit of any kind */
};

/* What one side of a move says of the VM. */
struct side {
    uint64_t token; /* of the look that is awaited */
    bool known;
    bool present, running, persistent, job;
};

/* A start or query that may still be answered. */
struct asked {
    uint64_t token;
    bool final; /* a query sent when the permit had expired */
};

#define LEADER_ASKED 8 /* questions to a source whose answers are still heard */

/* Where a VM is, as a plan's move has its way. */
enum place { PLACE_SOURCE, PLACE_DESTINATION, PLACE_ELSEWHERE, PLACE_GONE, PLACE_UNSURE };

/* An action that has not ended, as this planner follows it. */
struct run {
    char plan[PLAN_ID_SIZE], action[PLAN_ACTION_ID_MAX];
    char permit[40];          /* id of the one that the rest is about */
    msec permit_since;        /* monotonic time at which this leader first saw the permit */
    msec next_ask, next_look; /* mono */
    struct asked asked[LEADER_ASKED];
    unsigned n_asked;
    msec answered;    /* mono: the source's last answer, or when the run began */
    bool not_started; /* it answered so, and cannot start under this permit any more */
    bool lost;        /* it should know the action and does not */
    bool stop;        /* it refused for good */
    struct err err;   /* its last refusal */
    bool needs_body;  /* the source does not have the plan */
    struct side from, to;
    bool transient;       /* its source, when the VM was last there, had no definition of it */
    bool has_arrived;     /* the destination has reported the VM as running and defined */
    int agreed;           /* what both sides show: Skein__ActionState, or -1 */
    msec agreed_since;    /* mono */
    int astray;           /* pending: where the VM is instead; enum place */
    msec astray_since;    /* mono; 0: it is in its place */
    msec blocked_since;   /* mono; 0: nothing is in the way */
    msec manager_since;   /* mono: it first waited for its VM's manager; 0: never */
    msec cleanup_by;      /* mono: a retry stops waiting for a busy manager; 0: it is not busy */
    struct err invalid;   /* why validation holds the action back; ERR_OK: it does not */
    const char *limit;    /* the limit on concurrent migrations that it waits for, or NULL */
    bool is_ready;        /* at its last examination, it waited only for hooks or validation */
    msec invalid_since;   /* mono; 0: not refused */
    msec next_validation; /* mono */
    struct err start_verdict;  /* for leader_start_check() */
    msec start_verdict_until;  /* mono; 0: there is none */
    Skein__Progress *progress; /* owned */
    msec progress_at;          /* mono: when `progress` arrived */
};

/* The runs of one plan. */
struct plan_runs {
    struct plan_body *body; /* shared with the plan */
    struct run **of_action; /* in the order of the actions; owned; NULL: not driven yet, or ended */
    json_t *sent_to;        /* {host: true}: these hosts were sent the body; owned */
    msec active_at;         /* mono: the plan last made progress, or had a known reason to wait */
    bool is_stalled;        /* ... which was at least LEADER_STALLED_MS ago */
};

/* Between two looks at newer files; one that finds none costs nothing. */
#define LEADER_ROOTS_MS 500
#define LEADER_REVISIT_MS 10000
#define LEADER_EXPLAIN_MS 1000 /* between two makings of the idle reason when nothing happens */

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
    struct future_snapshot *future; /* owned; see leader_question_take_snapshot() */
    const struct err *check; /* the plan checker's verdict on the answer, if a task has made it */
    unsigned failures;       /* in a row */
    msec at;                 /* wall, of the last outcome; 0: none yet */
    char *outcome;           /* owned */
    char *health;            /* owned; JSON or NULL */
    json_t *refused;         /* owned; of the last outcome, or NULL */
    struct planning_terms terms; /* of a policy's evaluation */
    bool is_replanning;          /* the next evaluation keeps these terms */
};

/* A test run of a policy version in the worker, which shows whether the policy can plan drains. */
struct drain_trial {
    char digest[HASH_HEX_SIZE]; /* digest of the policy version */
    uint64_t token;             /* awaited; 0: none */
    msec asked;                 /* mono */
    bool has_drain_class, empties_draining_hosts;
};

/* One version of a policy. */
struct evaluator {
    struct question q;
    char *policy; /* owned */
    bool in_shadow;
    char digest[HASH_HEX_SIZE]; /* of the version that runs; "" before the first round */
    bool proven;                /* it has answered */
    char broken[HASH_HEX_SIZE]; /* a version that never answered: the one before it runs */
    char broken_why[200];
    struct err guard_error;    /* its last failure as a guard of another policy */
    msec guard_failed_at;      /* mono */
    char heard[HASH_HEX_SIZE]; /* the snapshot that was answered last ... */
    json_t *moves;             /* ... and the answer: [{"vm", "uuid", "from", "to", "reason"}], or
                                * NULL; owned */
    msec cooldown;             /* the cooldown that this policy version declares */
    json_t *memory;            /* c.memory after this version's last evaluation; owned, or NULL */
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

/* What is planned without a policy, one at a time. */
struct requests {
    struct question q;
    char nonce[HASH_HEX_SIZE]; /* of a person's request; or "" and ... */
    char home[HV_NAME_MAX];    /* ... the restored host to which VMs come home ... */
    char home_person[128];     /* ... and who restored it */
    char wave_person[128];     /* or, if both are "", who signed the site drain */
    msec wave_at;              /* mono: when the next site drain is examined */
    bool is_planning_start;    /* a task is making the plan for `nonce` */
    size_t wave_turn, return_turn;
    char wave_order[HASH_HEX_SIZE];  /* the site drain that was examined last ... */
    char wave_obstacle[ERR_MSG_MAX]; /* ... and why it got no wave, or "" */
};

/* What drives one action: read-only but for run. */
struct drive {
    struct leader *d;
    struct step *s;
    const struct view *view;
    const struct state *state;
    const struct plan *p;
    const struct plan_item *i;
    struct run *run;         /* borrowed from d */
    struct drive_pass *pass; /* leader/drive_pass.h; NULL unless the plan is running */
};

/* What a gate rule's hooks were asked about a move, or (action "") about a plan's notice. */
struct inquiry {
    char plan[PLAN_ID_SIZE], action[PLAN_ACTION_ID_MAX];
    uint64_t token;       /* awaited; 0: none */
    msec asked, answered; /* mono; 0: never */
    struct err err;       /* the last answer: ERR_OK yes, ERR_DENIED no, others wait */
};

struct leader_told { /* what an agent that does not vote was told of people's orders */
    char *host;      /* owned */
    msec at;         /* mono; 0: never */
    uint64_t index;  /* of the state, when its bulletin was last compared */
    uint8_t hash[HASH_SIZE];
    msec settings_sent, settings_at;    /* which version of the settings, and when (mono) */
    struct settings_transfer *transfer; /* owned; NULL: none is under way or has just ended */
};

struct leader_absence { /* of a voter */
    char host[HV_NAME_MAX];
    msec since; /* mono */
};

/* What this planner knows of the present stage of one host of the roll. */
struct roll_watch {
    uint64_t since_ms; /* the stage's, in the state */
    msec began, heard; /* mono: its time counts from there; its last answer, or 0 */
    msec well_since;   /* mono: all answers since were yes */
    Skein__RollAnswer answer;
    char message[ERR_MSG_MAX];
};

struct leader_roll {
    char id[ROLL_ID_SIZE];
    struct roll_watch *hosts; /* as the roll has them; owned */
    msec look_at, wave_at;    /* mono: not before */
    uint64_t token;           /* identifies the pending request to choose the next hosts; 0: none */
    msec asked;               /* mono */
    msec stuck_since;         /* mono: no host can be next; 0: not so */
    char waits[400];          /* why none is */
};

/* Of the VMs that are to be restarted. */
struct leader_recovery {
    struct restart_advice *advice; /* see recover_policies.c; NULL: no VM is at risk */
    msec returning_since;  /* mono: VMs have waited for their own hosts since then; 0: none does */
    msec next;             /* mono: when the waiting VMs are planned again */
    uint64_t index;        /* of the state, at the last look */
    msec hurried_at;       /* mono: since then, the leader has made ... */
    unsigned hurried;      /* ... this many extra ticks */
    json_t *waiting;       /* {UUID: why no host can take the VM}; owned, or NULL */
    json_t *waking;        /* {host: monotonic start time of its wake-up}; owned, or NULL */
    json_t *short_of_room; /* {UUID: true}: VMs that wait for the make-room plan; owned, or NULL */
    msec no_room_until;    /* no make-room plan is proposed before this monotonic time */
    bool is_planning;      /* a round is waiting for a task */
    bool has_task_failed;  /* the next round does its work on the main loop */
};

struct leader {
    const struct node_conf *conf;
    uint64_t term;
    msec roots_at; /* mono: when roots are looked at again */
    bool leads;
    bool uses_claims;       /* all voters support them; see state/exclusion.h */
    unsigned slot_priority; /* in this tick, only work of this priority or better takes a slot */
    char leader[HV_NAME_MAX];
    struct proposal *proposals;
    size_t n_proposals, cap_proposals;
    struct plan_runs *runs;
    size_t n_runs, cap_runs;
    struct inquiry *inquiries;
    size_t n_inquiries, cap_inquiries;
    struct validation *validations; /* one per plan; see leader/validate.c */
    size_t n_validations, cap_validations;
    uint64_t ticks; /* counts the calls of leader_tick() */
    uint64_t epoch; /* counts changes of role; the result of an earlier epoch's task is discarded */
    uint64_t constraints_version; /* counts the changes that outdate a validation in progress */
    struct evaluator *evaluators;
    size_t n_evaluators, cap_evaluators;
    char drain_policy[LIBRARY_NAME_SIZE]; /* see leader_get_drain_policy() */
    struct requests requests;
    struct reservations *reservations; /* for placements */
    unsigned library;                  /* its generation when they were made; 0: none yet */
    msec bulletin_at;                  /* mono */
    size_t
        bulletin_next; /* the host in the view at which the current round of bulletins continues */
    struct leader_told *told; /* sorted by host */
    size_t n_told, cap_told;
    msec return_at; /* mono: when to plan again what comes home */
    char idle[512];
    msec led_until;     /* mono: it last planned then; 0: never */
    msec trusted_since; /* mono: older details are of an earlier time as planner: VMs have moved */
    msec began;         /* mono: leads since then */
    msec leader_lost;   /* monotonic time at which a leader was last known; 0: never */
    msec outage_ended;  /* monotonic time at which the last long period without a leader ended */
    msec records_at;    /* mono: when the host records are compared with the reports again */
    msec voters_at;     /* mono: when it is looked again who should vote */
    struct leader_absence absences[GROUP_VOTERS_MAX];
    size_t n_absences;
    msec yield_at;     /* mono: not before it is another one asked to plan */
    msec explain_at;   /* mono: when idle is to be made anew */
    msec revisit_at;   /* mono: of what needs an operator */
    msec shutdowns_at; /* mono: when hosts' word of them is looked at again */
    struct leader_roll roll;
    struct saturation saturation;
    struct wake_duty *wake_duty; /* NULL until a host has been in standby */

    struct {
        uint64_t index;            /* log index of the cluster shutdown or start */
        msec look_at, progress_at; /* mono */
        msec down_since; /* mono: when this leader first saw the shutdown; 0: there is none */
    } cluster_power;

    json_t *vm_hosts;     /* owned; the host of each running VM, by UUID (leader/origins.c) */
    msec manual_moves_at; /* mono: the next search for migrations outside Skein */
    json_t *next_losses;  /* owned; {host: monotonic time before which no new loss is opened} */
    struct leader_recovery recovery;
    struct start_order *start_order;
    struct leader_protection *protection; /* the HA restart check; NULL before its first run */
    json_t *rule_states;                  /* owned, or NULL; see planner/check/rule_states.h */
    msec rules_at; /* monotonic time of the next check of the placement rules */
    bool is_checking_rules;
    bool is_checking_start; /* a task is running for leader_start_check() */
};

/* The purpose of a cluster snapshot, which determines what the snapshot includes. */
struct purpose {
    const char *policy;                 /* or NULL */
    const struct plan_request *request; /* NULL when making or validating a policy's plan */
    bool drains;                        /* the snapshot is for the drain policy */
    bool asked;                         /* a user requested the migration of a specific VM */
    struct planning_terms terms;
};

/* ---- leader/rule_watch.c ---- */

void leader_update_rule_states(struct leader *d, struct step *s, const struct view *view,
                               const struct state *state);

/* ---- leader/drain_policy.c ---- */

void leader_choose_drain_policy(struct leader *d, struct step *s, const struct state *state);
/* Handles a worker's result. Returns true if the token belongs to a policy version's test run. */
bool leader_on_drain_policy_test_result(struct leader *d, struct step *s, const struct state *state,
                                        uint64_t token, const struct evaluated *answer);
const struct evaluator *leader_get_drain_policy_evaluator(const struct leader *d); /* never NULL */
bool leader_is_drain_policy(const struct leader *d, const char *policy);
/* Returns true for a policy that can plan drains but is skipped, as it is not the drain policy. */
bool leader_is_unused_drain_policy(const struct leader *d, const struct evaluator *e);
/* Returns why the plan conflicts with the drain policy, or NULL. The caller frees the text. */
char *leader_explain_drain_policy_conflict(const struct leader *d, const struct state *state,
                                           const struct plan_body *body);

/* ---- leader/planned.c ---- */

/* Updates the capacity that is reserved for the migrations of open plans, for use by placements. */
void leader_reserve_capacity_for_plans(const struct leader *d, const struct view *view,
                                       const struct state *state);
/* Adds the capacity that other plans reserve to the snapshot for a new plan. */
void leader_add_reservations_to_snapshot(const struct arbiter *a, const struct purpose *purpose,
                                         json_t *snapshot);

/* ---- leader/leader.c ---- */

/* Is there a proposal about this, not yet answered or just refused? */
bool leader_busy(const struct leader *d, const char *key);
/* Builds a temporary log entry of this kind, valid until the end of the enclosing block. */
#define LEADER_ENTRY(kind, member, content)                                                        \
    (&(Skein__Entry){PROTOBUF_C_MESSAGE_INIT(&skein__entry__descriptor),                           \
                     .kind_case = SKEIN__ENTRY__KIND_##kind, .member = (content)})
/* Proposes; borrowed until the next call. */
struct proposal *leader_propose(struct leader *d, struct step *s, const char *key,
                                Skein__Entry *entry);
void leader_change(struct leader *d, struct step *s, const struct plan *p, Skein__PlanState to,
                   const char *reason);
/* Text for an entry: without control characters, short, cut between characters. To be freed. */
char *leader_text(const char *text);
void leader_action_key(char key[LEADER_KEY_SIZE], const char *plan, const char *action);
struct arbiter leader_get_arbiter(const struct leader *d, const struct step *s,
                                  const struct view *view, const struct state *state);

/* ---- leader/idle.c ---- */

/* Makes the idle reason: at once when something was agreed on, evaluated or elected; what only time
 * changes, every second. */
void leader_explain(struct leader *d, const struct step *s, const struct view *view,
                    const struct state *state);

/* ---- leader/origins.c ---- */

/* Sets put->origins; release them with codec_free_message_list(). */
void leader_origins(const struct state *state, const struct plan_body *body, Skein__PlanPut *put);
/* Records the migrations that hosts have seen happen outside Skein. */
void leader_manual_moves(struct leader *d, struct step *s, const struct view *view,
                         const struct state *state);

/* ---- leader/policies.c ---- */

/* Which versions run, from the configuration and what the voters hold. */
void leader_evaluators_new(struct leader *d);
void leader_evaluators_free(struct leader *d);
/* Follows what the voters hold, and has it hold what stands in the configuration's files. */
void leader_policies(struct leader *d, struct step *s, const struct state *state);
/* The text to run now and its digest; NULL: there is none. */
const char *leader_source(const struct leader *d, const struct evaluator *e,
                          const struct state *state, size_t *ret_len,
                          char ret_digest[HASH_HEX_SIZE]);
/* The snapshot's guards are the active versions: of a broken one, the version that runs instead. */
void leader_guards(const struct leader *d, const struct state *state, json_t *snapshot);
/* A version that fails before it ever answered makes way for the one before it. */
void leader_policy_failed(struct step *s, struct evaluator *e, const struct state *state,
                          const char *why);
/* Returns the evaluator of the policy's active or shadow version, or NULL if that does not run. */
struct evaluator *leader_find_evaluator(const struct leader *d, const char *policy, bool in_shadow);
/* A shadow's answer, or its active version's, came: counts, compares, records. */
void leader_shadow_heard(struct leader *d, struct step *s, struct evaluator *shadow);

/* ---- leader/evaluate.c ---- */

void leader_evaluators_reset(struct leader *d, struct step *s);
void leader_evaluate_now(struct leader *d); /* policies are asked at the next tick */
void leader_evaluate(struct leader *d, struct step *s, const struct view *view,
                     const struct state *state);
/* Builds an evaluation of the policy with a new seed and snapshot. `asked` is true if a user
 * requested a specific VM's migration. Returns NULL on failure, and stores the reason in q. */
struct evaluation *leader_question_make(const struct leader *d, struct question *q, struct step *s,
                                        const struct view *view, const struct state *state,
                                        const char *policy, bool asked);
/* Removes the rules that keep VMs in place after a failed migration. */
void leader_drop_back_off(json_t *snapshot);
/* Asks, and remembers what. Takes question. */
void leader_question_ask(struct question *q, struct step *s, struct evaluation *question);
/* Call this when the answer has arrived. The snapshot stays NULL if its task has failed. */
void leader_question_take_snapshot(struct question *q);
/* Returns the fleet with all that only the leader knows, or NULL with an error. */
struct fleet_model *leader_build_fleet(const struct leader *d, const struct step *s,
                                       const struct view *view, const struct state *state,
                                       const struct purpose *purpose, uint64_t seed,
                                       struct err *err);
void leader_question_forget(struct question *q); /* no answer is awaited any more */
void leader_question_done(struct question *q);
/* Is it known what time it is where the hypervisors live? Until then nothing is planned. */
bool leader_time_known(const struct leader *d, const struct step *s);
/* Hosts whose data is fresh enough to plan with, and how many there are that do not sleep. */
bool leader_data_fresh(const struct leader *d, const struct step *s, const struct view *view,
                       const struct state *state, size_t *ret_fresh, size_t *ret_all);

void leader_outcome(struct question *q, const struct step *s, const char *text);
/* The plan of this policy that waits for approval, or NULL. */
const struct plan *leader_find_waiting(const struct state *state, const char *policy);
/* Is that less than this time of the hypervisors' world ago, or so little real time that not all
 * hosts have told what came of it? wall is what an agent's clock said. */
bool leader_lately(const struct step *s, msec wall, msec world_time);

/* ---- leader/requests.c ---- */

void leader_requests_tick(struct leader *d, struct step *s, const struct view *view,
                          const struct state *state, bool fresh);
/* failure, or nothing (why there is nothing to do), or a body in answer. */
void leader_requests_heard(struct leader *d, struct step *s, const struct view *view,
                           const struct state *state, const struct err *failure,
                           const char *nothing, const struct evaluated *answer);
void leader_close_request(struct leader *d, struct step *s, const char *nonce, const char *reason);

/* ---- leader/sites.c ---- */

#define LEADER_WAVE_KEY "site drain" /* the subject of a wave's proposal */

/* May the migration start, as far as sites are concerned? ERR_UNAVAILABLE: it has to wait. */
int leader_check_link(const struct drive *v, struct err *err);
/* False while the migration has to wait for its turn on a link with a budget. */
bool leader_link_has_room(const struct drive *v);
/* Two such migrations share one bandwidth limit, and count as one arrival on a destination. */
bool leader_shares_shaper(const struct plan_move *a, const struct plan_move *b);
/* A drain (sites/sites.h) whose next wave is due, as a new reference; or NULL. */
json_t *leader_next_site_drain(struct leader *d, const struct step *s, const struct view *view,
                               const struct state *state);
/* Is the host part of one of these drains, and has that drain moved all VMs? */
bool leader_site_is_vacated(const struct leader *d, const struct step *s, const struct view *view,
                            const struct state *state, const json_t *drains, const char *host);

/* ---- leader/answer.c ---- */

/* Whose plan it is. */
struct leader_origin {
    char key[LEADER_KEY_SIZE];
    const char *author, *request; /* request: the nonce, or NULL */
};

/* Returns the question of a policy or a request that awaits this token, or NULL. */
struct question *leader_find_question(struct leader *d, uint64_t token);
/* Keeps the snapshot of the open question, here and at the other voters. */
void leader_keep_snapshot(const struct leader *d, struct step *s, const struct question *q);
/* Does the same without a copy, and leaves q without its text. The text must not be shared. */
void leader_take_and_keep_snapshot(const struct leader *d, struct step *s, struct question *q);
/* The answer's plan, where it is what was asked for (policy "": without one; digest "": any) and
 * the independent checker has nothing against it. The checker takes seconds in a large cluster, so
 * it skips a plan that only repeats the moves of `waiting` (or NULL). Never propose such a plan. */
int leader_body_read(const struct step *s, const struct question *q, const char *policy,
                     const char *digest, const struct plan *waiting, const struct evaluated *answer,
                     struct plan_body **ret, struct err *err);
void leader_body_refused(const struct leader *d, struct step *s, struct question *q,
                         const char *policy, const struct err *err);
void leader_question_failed(const struct leader *d, struct step *s, struct question *q,
                            const char *policy, const struct err *err);
void leader_put_plan(struct leader *d, struct step *s, const struct view *view,
                     const struct state *state, const struct question *q,
                     const struct evaluated *answer, const struct plan_body *body,
                     const struct leader_origin *origin);

/* ---- leader/check_task.c ---- */

/* Runs the independent plan checker on the answer, unless q already has its verdict. */
int leader_check_plan(const struct question *q, const struct evaluated *answer, msec now,
                      struct err *err);
/* Runs the checker as a task, and then calls leader_evaluated() again with q->check set. */
void leader_check_plan_in_task(struct leader *d, struct step *s, const struct view *view,
                               const struct state *state, const struct question *q,
                               const struct evaluated *answer);

/* ---- leader/power.c: standby and wake, where they are not like moves ---- */

/* Who is asked to act, and answers for it: of a wake whom its permit names. NULL: nobody yet. */
const char *leader_actor(const struct plan_item *i);
/* Who may be asked to wake this host: rather the one before, or this agent. NULL: nobody can. */
const char *leader_waker(const struct drive *v);
/* Is there still something to do? Else *ret_why says why not. */
bool leader_power_is_due(const struct drive *v, const char **ret_why);
/* What is seen of it, where whoever acts does not tell: SUCCEEDED, FAILED or LEADER_UNDECIDED. */
int leader_power_agreement(const struct drive *v);
/* What is known of a host that sleeps, for whoever wakes it; or NULL. */
const Skein__HostCapability *leader_sleeper(const struct drive *v);

/* ---- leader/hooks.c ---- */

/* May this move have a permit, by the hooks? 0; ERR_DENIED: no; ERR_UNAVAILABLE: not yet. */
int leader_hooks_allow(struct leader *d, struct step *s, const struct view *view,
                       const struct state *state, const struct plan *p,
                       const struct plan_item *item, struct err *err);
/* Do the owners know of an approved plan, for as long as the rules want? */
bool leader_hooks_told(struct leader *d, struct step *s, const struct view *view,
                       const struct state *state, const struct plan *p);
/* ERR_DENIED: they said no when they were told. */
int leader_hooks_vetoed(const struct leader *d, const struct plan *p, struct err *err);
/* Returns the last answer of a hook that is delaying the plan, or 0. */
int leader_hooks_hold(const struct leader *d, const struct plan *p, struct err *err);
void leader_hooks_forget_ended(struct leader *d, const struct state *state);

/* ---- leader/validate.c ---- */

/* True if the action may have a permit now. Otherwise it waits, and is cancelled if it stays
 * refused. */
bool leader_validate(const struct drive *v);
/* Call this for each permit that changes where VMs can run. */
void leader_validation_note_permit(const struct drive *v);
/* True if the evaluation with this token was a validation. */
bool leader_validation_heard(struct leader *d, const struct step *s, const struct state *state,
                             uint64_t token, const struct err *err, const struct evaluated *answer);
/* ERR_CONFLICT if validation is holding back an action of this plan. */
int leader_validation_holds(const struct leader *d, const struct plan *p, struct err *err);
/* Drops the records of plans that have ended; all records if state is NULL. */
void leader_validations_forget(struct leader *d, const struct state *state);

/* ---- leader/inventory.c ---- */

void leader_inventory_committed(struct step *s, const struct state *state, const struct proposal *p,
                                const struct err *err);
/* Tracks periods without a leader. Call this before d->leader changes. */
void leader_track_quorum_loss(struct leader *d, const struct step *s, const char *leader);
void leader_open_losses(struct leader *d, struct step *s, const struct view *view,
                        const struct state *state);
void leader_inventory_audit(struct step *s, const struct state *state,
                            const struct state_change *change);

bool leader_has_just_migrated(const struct step *s, const struct plan_item *item);
/* Returns a migration that has just ended and whose VM no host reports yet, or NULL. A snapshot
 * would omit that VM, and its capacity would appear free. */
const struct plan_move *leader_find_unreported_migration(const struct step *s,
                                                         const struct view *view,
                                                         const struct state *state);
/* A new leader does not know the VMs of a host until that host has reported to it. */
bool leader_knows_fleet(const struct leader *d, const struct step *s, const struct view *view);

/* ---- leader/recover.c ---- */

void leader_recover(struct leader *d, struct step *s, const struct view *view,
                    const struct state *state);

/* ---- leader/recover_policies.c ---- */

void leader_forget_restart_advice(struct leader *d);
/* Returns true if the evaluation with this token was a question about restarts. */
bool leader_recovery_heard(struct leader *d, uint64_t token, const struct evaluated *answer);

/* ---- leader/protection.c ---- */

void leader_update_ha_restart_forecast(struct leader *d, struct step *s, const struct view *view,
                                       const struct state *state);
/* Handles a worker's result. Returns true if the token belongs to the HA restart check. */
bool leader_on_ha_restart_forecast_result(struct leader *d, const struct step *s, uint64_t token,
                                          const struct err *err, const struct evaluated *answer);
/* Applies the request's hypothetical changes, "rule" and "placed", to the snapshot. */
int leader_apply_what_if_changes(struct fleet_model *fleet, const struct plan_request *request,
                                 struct err *err);
void leader_free_ha_restart_forecast(struct leader *d);

/* ---- leader/tell.c ---- */

void leader_tell_others(struct leader *d, struct step *s, const struct view *view,
                        const struct state *state);
void leader_told_clear(struct leader *d);

/* ---- leader/roll.c, leader/cluster_power.c ---- */

void leader_roll(struct leader *d, struct step *s, const struct view *view,
                 const struct state *state);
/* Handles a worker's result. Returns true if it selects the next hosts of the rolling update. */
bool leader_on_rolling_update_hosts_chosen(struct leader *d, struct step *s,
                                           const struct view *view, const struct state *state,
                                           uint64_t token, const struct err *err,
                                           const struct evaluated *answer);
void leader_roll_clear(struct leader *d);
/* What the roll asks of a drain enters the snapshot that it is planned from. */
void leader_roll_prefer(const struct state *state, struct fleet_model *fleet);
void leader_advance_cluster_shutdown_or_start(struct leader *d, struct step *s,
                                              const struct view *view, const struct state *state);

/* ---- leader/yield.c ---- */

/* Where people empty this host another voter plans, if there is one that they do not empty. */
void leader_yield(struct leader *d, struct step *s, const struct view *view,
                  const struct state *state);

/* ---- leader/voters.c ---- */

/* Proposes another group of voters, where there should be one. */
void leader_voters(struct leader *d, struct step *s, const struct view *view,
                   const struct state *state);

/* ---- leader/runs.c ---- */

struct plan_runs *leader_find_plan_runs(const struct leader *d, const char *plan); /* or NULL */
struct run *leader_run(struct leader *d, const char *plan, const char *action);    /* or NULL */
struct run *leader_find_or_add_run(struct leader *d, const struct step *s, const struct plan *p,
                                   const struct plan_item *item);
void leader_runs_clear(struct leader *d);
void leader_runs_forget_ended(struct leader *d, const struct state *state);

/* ---- leader/drive.c ---- */

void leader_drive(struct leader *d, struct step *s, const struct view *view,
                  const struct state *state, const struct plan *p);
/* Moves that needed an operator: no more when the VM runs on a third host. */
void leader_revisit(struct leader *d, struct step *s, const struct view *view,
                    const struct state *state, const struct plan *p);
bool leader_action_busy(const struct drive *v); /* leader_busy of this action */
/* Proposes a report as it came; the caller has seen that it is not busy. */
struct proposal *leader_propose_report(struct leader *d, struct step *s,
                                       const Skein__ActionReport *report);
/* An attempt that failed on the way and left the VM where it was is not the action's end, as long
 * as there are attempts left: the action may wait for another permit. */
bool leader_may_return(const struct plan *p, const struct plan_item *item);
/* Proposes the planner's own finding, unless it is busy. */
void leader_found(const struct drive *v, Skein__ActionState state, enum err_code code,
                  const char *message, const char *evidence);
/* The same, with the cause of the failure (proto/base/cause.h). */
void leader_found_cause(const struct drive *v, Skein__ActionState state, enum err_code code,
                        const char *cause, const char *message, const char *evidence);
/* Ends an action that waits for a retry, with the result of its last attempt. */
void leader_keep_last_failure(const struct drive *v);

/* ---- leader/hear.c ---- */

/* True if the VM runs, or a user has paused it. vm may be NULL. */
bool leader_vm_is_live(const Skein__VmDetail *vm);
/* The host where a VM runs that is on neither end of its migration, as all three say; NULL: none.
 */
const char *leader_runs_elsewhere(const struct step *s, const struct view *view,
                                  const struct plan_move *m);
#define LEADER_MOVED_BY_HAND "the VM was moved outside this plan and runs on %s"

/* ---- leader/permit.c ---- */

void leader_drive_pending(const struct drive *v);
/* Do moves between hosts that live wait for this one, or people for the end of a plan that they
 * cancelled, while one of its hosts has long been away? */
bool leader_holds_up_others(const struct drive *v);
void leader_retry(const struct drive *v);
/* As the view has it; *ret_host: "" or where it is. */
enum place leader_find_vm(const struct drive *v, const char **ret_host);

#endif
