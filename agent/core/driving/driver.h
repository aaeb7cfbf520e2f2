/* driver.h - carries out stored plans: validation, permits, and the hosts' reports. Pure.
 *
 * The driver makes no plans, and does not know which need a plan answers. */
#ifndef SKEIN_AGENT_CORE_DRIVING_DRIVER_H
#define SKEIN_AGENT_CORE_DRIVING_DRIVER_H

#include "agent/core/arbiter/admission.h"
#include "agent/core/planning/planning.h"

#define LEADER_UNDECIDED (-1)
#define LEADER_ASKED 8 /* questions to a source whose answers are still heard */
#define LEADER_MOVED_BY_HAND "the VM was moved outside this plan and runs on %s"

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

/* Where a VM is, as a plan's move has its way. */
enum vm_place { PLACE_SOURCE, PLACE_DESTINATION, PLACE_ELSEWHERE, PLACE_GONE, PLACE_UNSURE };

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
    bool was_incoming;    /* the destination has reported the VM as incoming */
    bool has_left_link;   /* the outcome is unknown, but a host has shown that no data flows */
    int agreed;           /* what both sides show: Skein__ActionState, or -1 */
    msec agreed_since;    /* mono */
    int astray;           /* pending: where the VM is instead; enum vm_place */
    msec astray_since;    /* mono; 0: it is in its place */
    msec blocked_since;   /* mono; 0: nothing is in the way */
    msec manager_since;   /* mono: it first waited for its VM's manager; 0: never */
    msec cleanup_by;      /* mono: a retry stops waiting for a busy manager; 0: it is not busy */
    struct err invalid;   /* why validation holds the action back; ERR_OK: it does not */
    const char *limit;    /* the limit on concurrent migrations that it waits for, or NULL */
    bool is_ready;        /* at its last examination, it waited only for hooks or validation */
    msec invalid_since;   /* mono; 0: not refused */
    msec next_validation; /* mono */
    struct err start_verdict;  /* for driver_start_check() */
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

/* What a gate rule's hooks were asked about a move, or (action "") about a plan's notice. */
struct inquiry {
    char plan[PLAN_ID_SIZE], action[PLAN_ACTION_ID_MAX];
    uint64_t token;       /* awaited; 0: none */
    msec asked, answered; /* mono; 0: never */
    struct err err;       /* the last answer: ERR_OK yes, ERR_DENIED no, others wait */
};

struct driver {
    struct term *term;         /* borrowed */
    struct planning *planning; /* borrowed */
    struct plan_runs *runs;
    size_t n_runs, cap_runs;
    struct inquiry *inquiries;
    size_t n_inquiries, cap_inquiries;
    struct validation *validations; /* one per plan; see driving/validate.c */
    size_t n_validations, cap_validations;
    /* {HOST: the priority of a migration that waits for the host's next slot in this tick} */
    json_t *full_sources, *full_destinations;
    json_t *full_links;           /* the same for the links between sites, by driver_name_link() */
    uint64_t ticks;               /* counts the calls of leader_tick() */
    uint64_t constraints_version; /* counts the changes that outdate a validation in progress */
    unsigned slot_priority; /* in this tick, only work of this priority or better takes a slot */
    msec revisit_at;        /* mono: of what needs an operator */
    msec overloaded_at;     /* mono; see drive_pass_note_expired_start(); 0: never */
    uint64_t start_check;   /* the job of driver_start_check() */
};

/* What drives one action: read-only but for run. */
struct drive {
    struct driver *driver;
    struct step *s;
    const struct view *view;
    const struct state *state;
    const struct plan *p;
    const struct plan_item *i;
    struct run *run;         /* borrowed from driver */
    struct drive_pass *pass; /* driving/drive_pass.h; NULL unless the plan is running */
};

struct driver *driver_new(struct planning *planning);
void driver_free(struct driver *driver);
/* Clears what is valid only within one term. */
void driver_end_term(struct driver *driver);

/* ---- drive.c ---- */

bool driver_action_busy(const struct drive *v); /* term_is_busy of this action */
/* Proposes a report as it came; the caller has seen that it is not busy. */
struct proposal *driver_propose_report(struct driver *driver, struct step *s,
                                       const Skein__ActionReport *report);
/* Ends an action that waits for a retry, with the result of its last attempt. */
void driver_keep_last_failure(const struct drive *v);
/* Proposes the planner's own finding, unless it is busy. */
void driver_found(const struct drive *v, Skein__ActionState state, enum err_code code,
                  const char *message, const char *evidence);
/* The same, with the cause of the failure (proto/base/cause.h). */
void driver_found_cause(const struct drive *v, Skein__ActionState state, enum err_code code,
                        const char *cause, const char *message, const char *evidence);
/* Moves that needed an operator: no more when the VM runs on a third host. */
void driver_revisit(struct driver *driver, struct step *s, const struct view *view,
                    const struct state *state, const struct plan *p);
void driver_drive(struct driver *driver, struct step *s, const struct view *view,
                  const struct state *state, const struct plan *p);

/* ---- hear.c ---- */

/* An attempt that failed on the way and left the VM where it was is not the action's end, as long
 * as there are attempts left: the action may wait for another permit. */
bool driver_may_return(const struct plan *p, const struct plan_item *item);
/* True if the VM runs, or a user has paused it. vm may be NULL. */
bool driver_vm_is_live(const Skein__VmDetail *vm);
/* The host where a VM runs that is on neither end of its migration, as all three say; NULL: none.
 */
const char *driver_runs_elsewhere(const struct step *s, const struct view *view,
                                  const struct plan_move *m);
/* Returns how an action of the plan ends if its VM was shut down or deleted meanwhile. */
Skein__ActionState driver_get_state_for_ended_vm(const struct plan *p);
/* A reply to an OWNER_LEADER request. */
void driver_reply(struct driver *driver, struct step *s, const struct view *view,
                  const struct state *state, const char *host, const Skein__Reply *reply);
/* Request.report from a source (or destination): answered without error once it is committed, or
 * once there is nothing more to say of that action (ended otherwise, or unknown here). */
void driver_report(struct driver *driver, struct step *s, const struct view *view,
                   const struct state *state, const char *host, uint64_t id,
                   const Skein__ActionReport *report);
void driver_progress(struct driver *driver, struct step *s, const struct state *state,
                     const char *host, const Skein__Progress *progress);
/* The latest of a running action, or NULL; borrowed until the next call. */
const Skein__Progress *driver_progress_of(const struct driver *driver, const char *plan,
                                          const char *action);

/* ---- hooks.c ---- */

void driver_hooks_forget_ended(struct driver *driver, const struct state *state);
/* May this move have a permit, by the hooks? 0; ERR_DENIED: no; ERR_UNAVAILABLE: not yet. */
int driver_hooks_allow(struct driver *driver, struct step *s, const struct view *view,
                       const struct state *state, const struct plan *p,
                       const struct plan_item *item, struct err *err);
/* Do the owners know of an approved plan, for as long as the rules want? */
bool driver_hooks_told(struct driver *driver, struct step *s, const struct view *view,
                       const struct state *state, const struct plan *p);
/* ERR_DENIED: they said no when they were told. */
int driver_hooks_vetoed(const struct driver *driver, const struct plan *p, struct err *err);
/* Returns the last answer of a hook that is delaying the plan, or 0. */
int driver_hooks_hold(const struct driver *driver, const struct plan *p, struct err *err);
/* Handles the answer of an approval hook, and ignores the results of other jobs. */
void driver_take_hook_answer(struct driver *driver, struct step *s, const struct hv_result *result);

/* ---- lifecycle.c ---- */

/* Advances every open plan, in the order of priority. */
void driver_tend_plans(struct driver *driver, struct step *s, const struct view *view,
                       const struct state *state);
/* Starts a plan's next migration without waiting for the next tick, if the plan has none running.
 * Call this after a log entry is committed or a worker has replied. */
void driver_start_next_migration(struct driver *driver, struct step *s, const struct view *view,
                                 const struct state *state);

/* ---- links.c ---- */

/* Two such migrations share one bandwidth limit, and count as one arrival on a destination. */
bool driver_shares_shaper(const struct plan_move *a, const struct plan_move *b);
/* False while the migration has to wait for its turn on a link with a budget. */
bool driver_link_has_room(const struct drive *v);
/* Returns a name, which the caller frees, or NULL unless the migration takes turns on a link. */
char *driver_name_link(const struct drive *v);
/* May the migration start, as far as sites are concerned? ERR_UNAVAILABLE: it has to wait. */
int driver_check_link(const struct drive *v, const Skein__VmDetail *vm, struct err *err);

/* ---- obstacles.c ---- */

/* Finds what delays an approved plan: the arbiter, a hook, validation or a limit on concurrency. */
void driver_find_obstacle(const struct driver *driver, const struct step *s,
                          const struct view *view, const struct state *state, const struct plan *p,
                          struct admission *ret);
/* Sets is_stalled for each running plan. */
void driver_watch_for_stalls(struct driver *driver, const struct step *s, const struct view *view,
                             const struct state *state);

/* ---- permit.c ---- */

/* As the view has it; *ret_host: "" or where it is. */
enum vm_place driver_find_vm(const struct drive *v, const char **ret_host);
/* Do moves between hosts that live wait for this one, or people for the end of a plan that they
 * cancelled, while one of its hosts has long been away? */
bool driver_holds_up_others(const struct drive *v);
/* For an UNKNOWN migration. Returns true if one of its hypervisors cannot be asked, while
 * migrations between other hosts wait for its step or its slot. */
bool driver_outcome_holds_up_plan(const struct drive *v);
void driver_drive_pending(const struct drive *v);
void driver_retry(const struct drive *v);

/* ---- power.c ---- */

/* Who is asked to act, and answers for it: of a wake whom its permit names. NULL: nobody yet. */
const char *driver_actor(const struct plan_item *i);
/* What is known of a host that sleeps, for whoever wakes it; or NULL. */
const Skein__HostCapability *driver_sleeper(const struct drive *v);
/* Who may be asked to wake this host: rather the one before, or this agent. NULL: nobody can. */
const char *driver_waker(const struct drive *v);
/* Is there still something to do? Else *ret_why says why not, or is NULL until a new report of the
 * host confirms that. */
bool driver_power_is_due(const struct drive *v, const char **ret_why);
/* What is seen of it, where whoever acts does not tell: SUCCEEDED, FAILED or LEADER_UNDECIDED. */
int driver_power_agreement(const struct drive *v);

/* ---- runs.c ---- */

struct plan_runs *driver_find_plan_runs(const struct driver *driver,
                                        const char *plan); /* or NULL */
struct run *driver_find_run(struct driver *driver, const char *plan,
                            const char *action); /* or NULL */
struct run *driver_find_or_add_run(struct driver *driver, const struct step *s,
                                   const struct plan *p, const struct plan_item *item);
void driver_runs_clear(struct driver *driver);
void driver_runs_forget_ended(struct driver *driver, const struct state *state);

/* ---- start_check.c ---- */

/* Checks whether the host can still take the VM of this start action. Returns false while a task
 * is working on that. Otherwise sets *ret to the obstacle, or to ERR_OK. */
bool driver_start_check(const struct drive *v, struct err *ret);
/* Returns true if an HA restart needs that check, because an approval rule may have delayed it or a
 * placement rule has changed. Other restarts directly follow their planning, and must not wait. */
bool driver_restart_may_be_outdated(const struct drive *v);

/* ---- validate.c ---- */

/* True if the action may have a permit now. Otherwise it waits, and is cancelled if it stays
 * refused. */
bool driver_validate(const struct drive *v);
/* ERR_CONFLICT if validation is holding back an action of this plan. */
int driver_validation_holds(const struct driver *driver, const struct plan *p, struct err *err);
/* Why actions of a plan that has not started would be refused now: a list of sentences, a new
 * reference. */
json_t *driver_objections(const struct driver *driver, const struct step *s,
                          const struct view *view, const struct state *state, const struct plan *p);

/* ---- verdicts.c ---- */

/* Drops the records of plans that have ended; all records if state is NULL. */
void driver_validations_forget(struct driver *driver, const struct state *state);
/* Call this for each permit that changes where VMs can run. */
void driver_validation_note_permit(const struct drive *v);
/* Call this function before driver_objections(). It asks the policy about a plan that has not
 * started, unless the last answer is recent. True: the answer is pending, so call it again soon. */
bool driver_preview(struct driver *driver, struct step *s, const struct view *view,
                    const struct state *state, const struct plan *p);

#endif
