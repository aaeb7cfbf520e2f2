/* action.h - within exec: one action, and what its states share. Not for others. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_ACTION_H
#define SKEIN_AGENT_CORE_EXECUTION_ACTION_H

#include "agent/core/execution/convergence.h"
#include "agent/core/execution/exec.h"
#include "agent/core/execution/headway.h"
#include "agent/core/execution/stored_plans.h"
#include "agent/core/permits/budget.h"
#include "agent/core/permits/confirm.h"
#include "agent/core/permits/verify.h"
#include "agent/core/plan/plan.h"
#include "planner/core/model/manager.h"
#include "proto/codec.h"

/* All in ms. */
#define EXEC_RETRY 1000          /* between tries of what may come right by itself */
#define EXEC_PROGRESS_EVERY 500  /* what people watch */
#define EXEC_ABORT_GRACE 30000   /* an aborted job has to end: libvirt's keepalive and undo */
#define EXEC_JOB_PATIENCE 30000  /* for a hypervisor's short answer; later ones count as none */
#define EXEC_TIDY_PATIENCE 60000 /* to get a definition removed that is only in the way */
#define EXEC_STOOD_STILL 1000    /* without a tick */
#define EXEC_WATCH_EVERY 10000   /* between looks at what an operator must see to */
#define EXEC_HANDOVER_AGAIN 3000 /* interval between attempts to resume or remove a paused copy */
/* For this long after a migration began, the VM cannot have failed and then migrated again. */
#define EXEC_HANDOVER_RECENT 60000
#define EXEC_KEEP (24 * 3600000LL) /* a reported end is remembered: permits live minutes */

/* So long both sides must show the same before "it stayed". */
#define EXEC_AGREE 1000
#define EXEC_AGREE_ALONE 10000    /* the other side is silent: nothing is started on that word */
#define EXEC_AGREE_UNLOCKED 30000 /* nor does a lock keep it from starting a second copy */
#define EXEC_AGREE_ODD 15000      /* before anything that is no ordinary end of a move */

/* From STARTED to the job. */
#define EXEC_ORDER_LATEST 30000 /* a slow disk, a slow hypervisor, its keepalive */
#define EXEC_ORDER_SOON 15000   /* the destination cannot be asked whether the guest arrives */
#define EXEC_ORDER_SLACK 2000   /* a job's age may be off: its answer took so long */

struct action_way;

/* For a handover: the VM's state on the source when first observed after the migration job. */
enum source_end {
    SOURCE_END_UNSEEN,
    SOURCE_END_WATCHED,  /* not observed yet; this process monitors the migration job */
    SOURCE_END_PROVEN,   /* the migration stopped the source VM, so the copy may run */
    SOURCE_END_UNPROVEN, /* the source VM kept running, or was observed too late */
};

/* What was last seen on one side. */
struct glance {
    bool done;  /* this round has its answer, or will have none */
    bool known; /* and it is this: */
    bool told;  /* by that host's agent, which compared it with what it was ... */
    bool blind; /* ... or could not */
    struct hv_seen seen;
    msec job_began; /* mono, at the latest; 0: no job, or not known */
    struct err err; /* not known: why */
};

enum settled {
    SETTLED_NOT, /* one side does not say, or it is still under way */
    SETTLED_MOVED,
    SETTLED_STAYED,
    SETTLED_ALONE,    /* it runs here; the other side does not say anything */
    SETTLED_STOPPED,  /* it did not move, and is shut off, paused or crashed here */
    SETTLED_HALTED,   /* the migration left it paused here, and nothing of it is there */
    SETTLED_DOUBLE,   /* it runs there; what the migration left paused here is in the way */
    SETTLED_HANDOVER, /* the destination has a paused copy to resume or remove (base/handover.h) */
    SETTLED_BROKEN,   /* post-copy broke: its memory is on both hosts, and it can go on */
    SETTLED_LOST,     /* post-copy broke, and what had gone on there is gone */
    SETTLED_ELSEWHERE,
    SETTLED_GONE, /* neither here nor there */
    SETTLED_ODD,  /* both sides say what they have, and it makes no sense */
};

/* Of a move that the VM's manager carries out. */
struct carry {
    uint64_t request; /* to the holder; 0: none yet */
    Skein__CarryWish wish;
    msec ask_mono;   /* not before */
    msec heard_mono; /* when the holder last heard the manager; 0: it was not asked yet */
    msec runs_since; /* mono; 0: it does not yet */
    msec room_mono;  /* when the destination is next told to keep the room */
    bool taken;      /* the holder has verified it */
    bool ended;      /* the manager is through with it ... */
    bool done;       /* ... and says that the VM moved */
};

/* The transfer of the VM's state after its migration (execution/transfer.c). */
struct state_transfer {
    uint64_t job;      /* 0: none is running */
    msec retry_mono;   /* not before */
    msec failing_mono; /* since when it has failed; 0: it has not */
    msec renewal_mono; /* when a verbatim copy next renews its reservation */
    bool pending;      /* as this host last reported */
    struct err err;    /* of the last attempt */
};

/* The destination's proof of its disk copies (execution/proof.c). */
struct copy_proof {
    uint64_t request;       /* 0: none is open */
    Skein__CopyStage stage; /* of the latest request */
    msec asked_mono;
    uint64_t checked_here, checked_there; /* bytes that each host has read */
    uint64_t job;    /* the HV_TAKE_PROOF after the arrival; 0: none is running */
    bool is_awaited; /* the VM has arrived, and the originals are not decided */
    bool is_taken;   /* they are decided */
    bool is_missing; /* ... and stay, because the destination gives no proof */
    struct err err;  /* why the last attempt failed */
};

/* Of a start that a recovery plan orders (execution/restart.c). */
struct restart {
    bool in_place;        /* this host ran the VM last, and uses its own definition if it has one */
    msec down_since;      /* wall */
    uint64_t fingerprint; /* of the record */
    uint64_t claim;       /* the reporter's handle; 0: none */
    Skein__HostSigned *definition; /* owned; the domain XML, signed by the VM's last host */
    bool claiming;                 /* the start waits for the claim's result */
};

/* The state of execution/guest_check.c. */
struct guest_check {
    bool expects_route; /* this host should still reach the guest after the migration */
    bool answered;
    unsigned failures;
    uint64_t job; /* the running probe; 0: none */
    msec retry_mono;
};

struct action {
    Skein__JournalRecord *record; /* as the journal has it, or will; owned */
    enum plan_action_type type;   /* as of a plan_move */
    const struct action_way *way; /* NULL: a migration */
    enum exec_state state;
    msec since_mono;    /* in this state */
    msec deadline_mono; /* of this state */
    bool loaded;        /* from the journal, before its first tick */
    bool journaled;

    struct budget_order order; /* the standing order that approves it, if it is one */

    /* of the plan */
    bool is_plan_stored;       /* the journal has the body in a separate record (stored_plans.h) */
    bool destination_has_plan; /* assumed until the destination asks for it (plan/cache.h) */
    struct hv_move move;       /* without the address */
    char *address_seal;        /* owned; from the destination's reservation; NULL: none */
    msec estimate_ms;
    char *files; /* owned; see base/approved_files.h */
    bool ejects;

    /* before the start */
    struct confirm *confirm; /* owned; the voters are being asked */
    msec word_mono;          /* when they were asked for the word that this host has of them */
    char *asker;             /* owned: whom to answer when the voters have spoken ... */
    uint64_t asked;          /* ... and to which request; 0: nobody waits */
    msec start_by_mono;
    msec retry_mono; /* not before */

    bool hooks_asked; /* of the gate rules, for this start */

    bool autostart;                /* it starts with this host, as was just seen */
    char changed[512], wrong[512]; /* as its destination compared it with what it was; "" */
    bool cancelled;
    struct err outcome; /* what is to be told of a failure; ERR_OK: nothing yet */

    uint64_t job;     /* the state's own: LOOK, PRECHECK, MIGRATE, TIDY; 0: none */
    msec job_mono;    /* since when */
    bool migrating;   /* HV_MIGRATE of this life has not come back */
    uint64_t migrate; /* its token */
    uint64_t request; /* reserve or report that is awaited */
    char request_to[HV_NAME_MAX];
    unsigned tries;           /* of the report */
    bool is_closed_by_leader; /* it needs an operator here, but no finding says so */

    /* while it runs */
    msec run_until_mono;
    struct headway headway;
    msec resent_mono;                /* when data was last sent without an advance; 0: never */
    bool forbids_synchronous_writes; /* because of a defect in this host's QEMU */
    msec tick_mono;                  /* RUNNING: last; 0: not yet */
    msec adopted_began;              /* ADOPTED: when that job began, as job_began of a glance */
    uint64_t progress_job, abort_job;
    msec progress_mono, abort_mono;
    struct hv_progress progress;
    bool has_sent_data;
    msec setup_ms;              /* the part of the migration that sent no data; 0 if unknown */
    bool reached_record_budget; /* in an earlier attempt (rekey_guard.h) */
    struct convergence ladder;
    struct carry carry;
    struct state_transfer transfer;
    struct copy_proof proof;
    struct guest_check guest;

    /* observing both sides */
    struct glance here, there;
    uint64_t look_job, remote_job, look_request;
    msec round_mono; /* when this round began */
    msec next_round_mono;
    bool round; /* one is under way */
    enum settled agreed;
    msec agreed_mono;
    msec repair_mono;   /* when it was last tried; 0: never */
    msec handover_mono; /* when the last HV_HANDOVER job was issued; 0: never */
    enum source_end source_end;
    uint64_t disks_job; /* asked to give it back its disks; 0: not now */
    bool disks_back;    /* it has been */
    msec switch_mono;   /* when post-copy was last asked for; 0: never */
    msec idle_mono;     /* no job was seen here since, our call having come back; 0: one was */
    bool finished;      /* it was seen moved: only tidying is left */

    /* shutdown */
    uint64_t repeat_job; /* the repeated request; 0: none is running */
    msec repeat_mono;    /* when the request is next repeated; 0: never */
    uint32_t run;        /* the hv_seen.run that is asked to stop; 0: not known */

    /* start */
    char *definition; /* owned; NULL: the VM is defined on this host */
    struct restart restart;

    /* standby and wake */
    char mac[HV_MAC_SIZE];  /* of the host to be woken; "": not known */
    bool wake_sent;         /* a wake command has succeeded */
    msec repeat_until_mono; /* the leader allows further wake commands until then */
    msec ordered_mono;
    bool away;      /* standby: said goodbye to the mesh */
    msec seen_wall; /* of the last tick since the order; 0: none */
    msec slept_ms;  /* that passed between two ticks */
};

/* Attempts that ended before they began, for the planner's next question. */
#define EXEC_FORGOTTEN 16

struct forgotten {
    char plan[PLAN_ID_SIZE], action[PLAN_ACTION_ID_MAX];
    struct err err;
    uint32_t attempt;   /* of its permit */
    msec deadline_mono; /* of an earlier attempt that had begun; 0: none */
};

struct exec {
    const struct view *view;   /* borrowed */
    const struct state *state; /* borrowed */
    char leader[HV_NAME_MAX];
    struct reporter *reporter; /* borrowed; NULL: this agent restarts no VMs */
    const char *holder;        /* borrowed; see exec_holder() */
    uint64_t term;
    struct action **actions; /* sorted by plan and action */
    size_t n, cap;
    size_t newest;               /* where the last action was inserted; only a hint for searches */
    struct forgotten *forgotten; /* owned: a ring of EXEC_FORGOTTEN; NULL until it is needed */
    unsigned next_forgotten;
    struct verify_refusals refusals;
    struct stored_plans plans;
    struct budget *budget; /* owned */
    size_t arrivals;       /* VMs for which this host holds room, or checks whether it can */
};

/* exec.c: VMs that somebody moves away past Skein, as last observed: they take the link, too. */
unsigned exec_moved_by_hand(const struct exec *e, const struct step *s);

/* execution/action.c */
/* Does this host's last list have the action's VM? See reports_recall_vm(). */
enum tri action_recall_vm(const struct exec *e, const struct action *a, const struct step *s,
                          const Skein__VmDetail **ret_vm);
bool action_is_terminal(const struct action *a);
bool action_has_started(const struct action *a); /* the hypervisor may have been told */
void action_goto(struct action *a, struct step *s, enum exec_state to, const char *why);
void action_journal(struct action *a, struct step *s, Skein__JournalState state);
/* A job that is seen on the VM from now on is not this action's. */
void action_job_over(struct action *a, struct step *s);
void action_audit(const struct action *a, struct step *s, const char *event);
/* "move.started", "standby.started", "wake.started": what is "started". */
void action_audit_what(const struct action *a, struct step *s, const char *what);
bool action_is_late(const struct action *a, const struct step *s); /* for its own deadline */
void action_late(const struct action *a, struct err *err);         /* ... in words */
/* What is told of it now; borrows from the action. */
Skein__ActionReport action_report(const struct action *a, const struct step *s);
void exec_send_report(const struct exec *e, struct action *a, struct step *s,
                      Skein__ActionReport r);
/* Returns the action's plan, approvals and permit for hv_job.action, or NULL after it has ended. */
Skein__StartAction *action_get_plan_and_permit(const struct action *a);
uint64_t action_job(struct action *a, struct step *s, enum hv_kind kind);
void action_start_vm_state_query(struct action *a,
                                 struct step *s); /* queries the VM or disk on this host */
void action_query_vm_state_if_due(
    struct action *a, struct step *s); /* calls action_start_vm_state_query() periodically */
/* Moves the action to RUNNING. The journal entry is on disk before any job of this step starts. */
void action_set_running(struct exec *e, struct action *a, struct step *s, const char *why);
/* Nothing was started: forget it, tell who asked; a is freed. */
void action_forget(struct exec *e, struct step *s, struct action *a, const struct err *err);
/* The three ends. The report goes out from the next tick on. */
void action_done(struct action *a, struct step *s, const char *message);
void action_undone(struct action *a, struct step *s, const struct err *err);
void action_needs_operator(struct action *a, struct step *s, const char *why);
/* The same, with another cause (proto/base/cause.h) than that of the first failure. */
void action_needs_operator_for(struct action *a, struct step *s, const char *cause,
                               const char *why);
/* After NEEDS_OPERATOR: somebody has put it right, or it did by itself. done: as it was meant to
 * end; now: how it is. Told like any end. */
void action_resolved(struct action *a, struct step *s, bool done, const char *now);
/* After NEEDS_OPERATOR for a loss that nothing repairs: fails once a user has closed the action. */
void action_await_acknowledgement(struct action *a, struct step *s);
void action_forget_baseline(Skein__JournalRecord *r); /* what its VM was like before it moved */
void action_answer_start(struct action *a, struct step *s, const struct err *err);
void action_answer(struct step *s, const char *to, uint64_t id, Skein__ActionReport *report);
/* Out of the collection and the journal; a is freed. */
void action_remove(struct exec *e, struct step *s, struct action *a);
void action_free(struct action *a);
void action_progress(const struct exec *e, const struct action *a, struct step *s,
                     const char *phase);

/* execution/move.c: routes all states but SETTLE and the ends. move_tick: true when a was freed;
 * move_hv: true when the result was this action's. */
void move_confirm(struct exec *e, struct action *a, struct step *s);
/* Before the hypervisor is told anything: what people froze or cancelled meanwhile holds within
 * seconds, so that the voters' word has to be of just now. False: it is not, and they are asked
 * again; what was about to begin does so when they have answered. */
bool move_may_begin(const struct exec *e, struct action *a, struct step *s);
bool move_tick(struct exec *e, struct action *a, struct step *s);
bool move_hv(struct exec *e, struct action *a, struct step *s, const struct hv_result *result);
/* Asks the destination for a reservation. `sources` are addresses for its firewall, or NULL. */
void move_request_dest_reservation(struct action *a, struct step *s, Skein__VmDetail *vm,
                                   const char *sources);
void move_reserved(struct exec *e, struct action *a, struct step *s, const Skein__Reply *reply);
/* Journals the reservation of the reply. False: there is none; a refusal may have ended a. */
bool move_keep_reservation(struct action *a, struct step *s, const Skein__Reply *reply);
void move_tidy(struct action *a, struct step *s);
/* Runs the approval rules' hooks on this host, because the leader is not trusted. Sets a->job.
 * Returns false if there are no hooks, or if they have already run. */
bool move_ask_hooks(const struct exec *e, struct action *a, struct step *s);

/* execution/move_running.c */
void move_abort(struct action *a, struct step *s);
void move_poll_progress(struct action *a, struct step *s); /* if a poll is due */
void move_expire(struct action *a, struct step *s);        /* it has had its time */
void move_adopt(struct action *a, struct step *s);

/* execution/time_limit.c */
msec time_limit_for_estimate(const struct step *s, msec estimate_ms);
/* Call this when the job starts or is adopted. A deadline counts from the first attempt. */
void time_limit_start(struct action *a, const struct step *s);
/* Call this after each update of a->progress. */
void time_limit_follow_progress(const struct exec *e, struct action *a, const struct step *s);
/* Returns the time by which the job should end: the user's deadline, or else the current limit. */
msec time_limit_target(const struct action *a);
/* Describes why the limit was reached. */
void time_limit_explain(const struct action *a, const struct step *s, struct err *err);
/* Returns true if the guest has outpaced the disk copy of an earlier attempt. */
bool time_limit_asks_for_synchronous_writes(const struct action *previous);

/* execution/bandwidth.c. bandwidth_update_share() returns true if the share has changed. */
void bandwidth_choose_initial(const struct exec *e, struct action *a, const struct step *s);
bool bandwidth_update_share(const struct exec *e, struct action *a, const struct step *s);
bool bandwidth_must_be_set_again(const struct action *a, const struct step *s,
                                 const struct hv_progress *now);

/* What people ordered since the voters confirmed, and the time: may it begin now? False: not yet,
 * or a was forgotten and freed. */
bool action_may_begin(struct exec *e, struct action *a, struct step *s);
/* What the hooks say of it; a may be freed. */
void action_asked(struct exec *e, struct action *a, struct step *s, const struct err *err);

/* An action that is no migration, from the confirmed permit on. Of hv true: it was this action's.
 */
struct action_way {
    enum hv_kind look;                                              /* before the order */
    void (*adopt)(struct action *a, struct step *s);                /* of an earlier life */
    void (*tick)(struct exec *e, struct action *a, struct step *s); /* after the first look */
    void (*watch)(struct action *a, struct step *s); /* NEEDS_OPERATOR, until resolved; or NULL */
    bool (*hv)(struct exec *e, struct action *a, struct step *s, const struct hv_result *result);
};

/* execution/power.c: standby and wake. */
extern const struct action_way power_way;
int power_check(const struct exec *e, const struct step *s, const struct plan_move *move,
                struct err *err);
void power_confirmed(struct exec *e, struct action *a, struct step *s);
bool power_reply(struct exec *e, struct action *a, struct step *s, const char *from,
                 const Skein__Reply *reply);
void power_note_leader_query(struct action *a, const struct step *s,
                             const Skein__StartAction *query);
bool action_is_in_progress(const struct action *a, const struct step *s);
bool power_is_sleeping(const struct action *a); /* it tells everybody that it sleeps */

/* execution/start.c */
extern const struct action_way start_way;
bool start_reply(struct exec *e, struct action *a, struct step *s, const char *from,
                 const Skein__Reply *reply);
/* In the state LOOK; a may be freed. */
void start_continue(struct exec *e, struct action *a, struct step *s);

/* execution/restart.c */
/* Verifies the consent and, for a start, the signed definition. *ret is NULL for other actions. */
int restart_verify(const struct exec *e, const struct step *s, const struct plan_body *body,
                   const struct plan_move *move, const Skein__StartAction *start,
                   Skein__VmDefinition **ret, struct err *err);
void restart_take(struct action *a, const Skein__VmDefinition *d, const Skein__StartAction *start);
/* True once the voters have made this host the VM's holder. A refusal ends the action. */
bool restart_claim(const struct exec *e, struct action *a, struct step *s);
/* Keeps a restarted VM defined if it may have run. Call this before handling the job's result. */
void restart_keep_vm_defined_if_started(const struct exec *e, struct action *a,
                                        const struct step *s, const struct hv_result *result);
void restart_end_claim(const struct exec *e, struct action *a);

void vm_note_leader_query(struct action *a, const Skein__StartAction *query);
extern const struct action_way vm_way;   /* execution/vm.c: shutdown and suspend */
extern const struct action_way disk_way; /* execution/disk.c: copy-storage */

/* execution/time_limit.c: the job has advanced, so it may run for longer. */
void time_limit_extend(struct action *a, const struct step *s);

/* execution/carry.c */
bool carry_is(const struct action *a);
/* It needs an operator, and the manager may still have it in its queue. */
bool carry_is_pending(const struct action *a, const struct step *s);
/* Before anything is done to a VM: is it another manager's? Then it is carried from now on, or this
 * says why not; ERR_UNAVAILABLE: not yet. */
int carry_choose(const struct exec *e, struct action *a, const Skein__VmDetail *vm,
                 struct err *err);
void carry_ask(const struct exec *e, struct action *a, struct step *s); /* when that is due */
void carry_tick(struct action *a, struct step *s);                      /* RUNNING, ADOPTED */
bool carry_reply(const struct exec *e, struct action *a, struct step *s, const char *from,
                 const Skein__Reply *reply);
/* What the two hosts' word comes to, with the manager's. */
enum settled carry_settled(const struct action *a, const struct step *s, enum settled what);

/* execution/transfer.c. Call transfer_is_finished() once it is known whether the VM has arrived. It
 * starts or repeats the transfer if one is pending, and may end the action as NEEDS_OPERATOR. */
bool transfer_is_finished(struct action *a, struct step *s, bool arrived);
void transfer_give_up(struct action *a, struct step *s);
/* Keeps the destination's reservation while the files of a shut-off VM are being copied. */
void transfer_renew_reservation(struct action *a, struct step *s);
bool transfer_hv(struct action *a, const struct step *s, const struct hv_result *result);

/* execution/settle.c, settle_look.c and settle_decide.c */
enum settled settle_decide(const struct action *a);
const char *settle_state_word(const struct hv_seen *v); /* "shut off" */
void settle_begin(struct action *a, struct step *s, const char *why);
uint64_t settle_ask_there(const struct action *a, struct step *s); /* the request */
void settle_look_here(struct action *a, struct step *s);           /* ADOPTED: fills a->here */
void settle_tick(struct action *a, struct step *s);
/* Gives up at the next tick if only the destination's silence keeps the outcome open. */
void settle_stop_waiting_for_destination(struct action *a, const struct step *s);
void settle_watch(struct action *a, struct step *s); /* NEEDS_OPERATOR */
/* True: it was an answer to this action. */
bool settle_hv(struct action *a, const struct step *s, const struct hv_result *result);
bool settle_reply(struct action *a, const char *from, const Skein__Reply *reply);

#endif
