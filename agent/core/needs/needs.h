/* needs.h - finds the work that the cluster needs, and turns it into plans. Pure. */
#ifndef SKEIN_AGENT_CORE_NEEDS_NEEDS_H
#define SKEIN_AGENT_CORE_NEEDS_NEEDS_H

#include "agent/core/needs/queue.h"
#include "agent/core/planning/planning.h"

/* Whose plan it is. */
struct leader_origin {
    char key[LEADER_KEY_SIZE];
    const char *author, *request; /* request: the nonce, or NULL */
};

/* Users' requests, returns and site waves are planned one at a time, so that each snapshot contains
 * the reservations of the previous plan. The plans then run side by side. */
struct requests {
    struct question q;
    uint64_t start_job;          /* the task that plans the start of a VM */
    char scope[LEADER_KEY_SIZE]; /* of the need that is being planned, or was planned last */
    char author[128];
    char nonce[HASH_HEX_SIZE];      /* if the need is a user's request, or "" */
    char site_drain[HASH_HEX_SIZE]; /* the digest of the order if the need is a wave, or "" */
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
};

/* Why the leader evaluates no policy. This outlasts a term, so that it also shows a leader that
 * is replaced again and again before it can plan. */
struct planning_stop {
    struct err why;   /* ERR_OK: it plans */
    msec since, seen; /* mono: the first and the last tick with such a reason */
};

/* See drains.h. The objects are keyed by the VMs' UUIDs, and are owned or NULL. */
struct drain_answers {
    json_t *asked;     /* the VMs that the drain policy's open question is about */
    json_t *refused;   /* those of its last answer, if that had no plan */
    bool is_postponed; /* its last answer had a plan, which the arbiter has postponed */
};

struct needs {
    struct term *term;         /* borrowed */
    struct planning *planning; /* borrowed */
    struct need_queue queue;
    struct requests requests;
    json_t *wave_obstacles; /* owned; {digest of a site drain: why it got no wave} */
    char *start_obstacle;   /* owned; why the stopped VMs that are due do not start, or NULL */
    json_t *returns;        /* owned, or NULL; {host: its last attempt}, see returns.h */
    struct drain_answers drains;
    struct wake_duty *wake_duty; /* NULL until a host has been in standby */
    struct leader_recovery recovery;
    struct planning_stop stop;
};

/* What the producers share during one tick. */
struct needs_pass {
    struct needs *needs;
    struct step *s;
    const struct view *view;
    const struct state *state;
    bool can_plan;
    size_t n_returns;
    struct question
        *shared;         /* a policy's question whose snapshot other policies can use, or NULL */
    json_t *site_drains; /* owned, or NULL */
};

/* Collects the needs of all producers, and serves them. */
void needs_tick(struct needs *needs, struct step *s, const struct view *view,
                const struct state *state);

struct needs *needs_new(struct planning *planning);
void needs_free(struct needs *needs);
/* Clears what is valid only within one term. */
void needs_end_term(struct needs *needs);

/* Returns why the leader evaluates no policy, or NULL. */
const char *needs_get_stop_reason(const struct needs *needs);
/* Returns true if that has lasted for LEADER_STOPPED_MS. */
bool needs_planning_has_stopped(const struct needs *needs);

/* ---- answer.c ---- */

void needs_body_refused(const struct needs *needs, struct step *s, struct question *q,
                        const char *policy, const struct err *err);
void needs_question_failed(const struct needs *needs, struct step *s, struct question *q,
                           const char *policy, const struct err *err);
/* The answer's plan, where it is what was asked for (policy "": without one; digest "": any) and
 * the independent checker has nothing against it. The checker takes seconds in a large cluster, so
 * it skips a plan that only repeats the moves of `waiting` (or NULL). Never propose such a plan. */
int needs_body_read(const struct step *s, const struct question *q, const char *policy,
                    const char *digest, const struct plan *waiting, const struct evaluated *answer,
                    struct plan_body **ret, struct err *err);
/* Returns the question of a policy or a request that awaits this token, or NULL. */
struct question *needs_find_question(struct needs *needs, uint64_t token);
/* Handles the worker's reply to a policy or a request. The owner is the struct needs. */
job_handler needs_take_answer;

/* ---- check_task.c ---- */

/* Runs the checker as a task, and then calls needs_take_answer() again with q->check set. */
void needs_check_plan_in_task(struct needs *needs, struct step *s, const struct view *view,
                              const struct state *state, const struct question *q,
                              const struct evaluated *answer);

/* ---- evaluate.c ---- */

void needs_evaluators_reset(struct needs *needs, struct step *s);
void needs_state_policies(struct needs_pass *pass);

/* ---- recover.c ---- */

/* True if the next step of a restart should not wait for the next tick. */
bool needs_is_recovering(struct needs *needs, const struct step *s, const struct state *state);
/* Why no plan restarts this VM although the inventory allows it; NULL if nothing is in the way. */
const char *needs_restart_waits(const struct needs *needs, const char *uuid);

/* ---- recover_policies.c ---- */

void needs_forget_restart_advice(struct needs *needs);

/* ---- requests.c ---- */

void needs_close_request(struct needs *needs, struct step *s, const char *nonce,
                         const char *reason);
void needs_state_requests(struct needs_pass *pass);
/* Returns false while another request is being planned or committed. */
bool needs_can_plan_request(const struct needs_pass *pass);
/* Asks the worker for the need's plan. Takes the request (planner/core/plan_request.h). */
int needs_plan_request(struct needs_pass *pass, const struct need *need, const char *author,
                       json_t *request);
/* failure, or nothing (why there is nothing to do), or a body in answer. */
void needs_requests_heard(struct needs *needs, struct step *s, const struct view *view,
                          const struct state *state, const struct err *failure, const char *nothing,
                          const struct evaluated *answer);

/* ---- returns.c ---- */

void needs_state_returns(struct needs_pass *pass);

/* ---- site_waves.c ---- */

void needs_state_site_waves(struct needs_pass *pass);
/* Why the site drain with this digest got no wave at the last attempt, or NULL. */
const char *needs_site_drain_obstacle(const struct needs *needs, const char *digest);
/* Is the host part of one of these drains, and has that drain moved all VMs? */
bool needs_site_is_vacated(const struct needs *needs, const struct step *s, const struct view *view,
                           const struct state *state, const json_t *drains, const char *host);

/* ---- store.c ---- */

/* Returns the names of the approval rules that would apply if this move had a plan of its own.
 * Returns NULL if the plan must stay whole, because its parts would evade a rule for large plans.
 */
json_t *needs_list_approval_rules(const struct state *state, const struct view *view,
                                  const struct plan_body *body, size_t move);

/* Returns ERR_LIMIT if there is no room for another open plan of this kind. */
int needs_store_plan(struct needs *needs, struct step *s, const struct view *view,
                     const struct state *state, const struct question *q,
                     const struct evaluated *answer, const struct plan_body *body,
                     const struct leader_origin *origin, struct err *err);

#endif
