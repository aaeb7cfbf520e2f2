/* needs/recover_priv.h - the steps of one round of HA restart planning, called by recover.c. */
#ifndef SKEIN_AGENT_CORE_NEEDS_RECOVER_PRIV_H
#define SKEIN_AGENT_CORE_NEEDS_RECOVER_PRIV_H

#include "agent/core/base/arena_message.h"
#include "agent/core/ha/restart.h"
#include "agent/core/needs/needs.h"
#include "agent/core/restart/restart_plan.h"
#include "planner/core/model/fleet_model.h"

#define RECOVERY_KEY "recovery"

/* An action of a recovery plan. */
struct recovery_attempt {
    const struct plan_item *item;
    bool open;
    msec planned, ended; /* wall */
};

struct recovery_round {
    struct needs *needs;
    struct step *s; /* of the current event */
    const struct view *view;
    const struct state *state;
    bool is_ahead;    /* the round only asks the policies, and proposes no plan */
    json_t *vetoes;   /* of filters: {UUID: {host: reason}, RESTART_TAG_RULES: [rule]}; owned */
    json_t *verdicts; /* see struct restart_terms; owned */
    struct recovery_attempt *attempts; /* sorted by UUID; wake actions come first */
    size_t n_attempts, cap_attempts;
    struct restart_vm *vms;
    size_t n_vms, cap_vms;
    struct host_signed_reader reader; /* of the definitions */

    /* A round can outlive its event while it waits for a task (recover_task.c). */
    unsigned n_owners;
    struct arena arena;       /* holds the definitions and the copied records of `vms` */
    bool has_copied_records;  /* true once a task has started */
    struct question question; /* holds the snapshot */
    json_t *subjects;         /* [UUID] by priority, for the policies to judge; owned, or NULL */
    struct restart_needs shortage;
    struct err room_verdict; /* the plan checker's, on shortage.room */
};

/* ---- recover.c ---- */

/* Also forgets the waiting VMs once no VM is down. */
bool recovery_is_round_due(struct needs_pass *pass);
msec recovery_plan_round(struct needs_pass *pass,
                         const struct need *need); /* see struct producer */

struct recovery_round *recovery_new_round(struct needs *needs, struct step *s,
                                          const struct view *view, const struct state *state);
void recovery_release_round(struct recovery_round *r);
DEFINE_CLEANUP(struct recovery_round, recovery_release_round)
/* Records why VMs have to wait. failure: of the whole round, or ERR_OK. */
void recovery_end_round(struct recovery_round *r, const struct err *failure);

/* ---- recover_task.c ---- */

/* May write only the round's snapshot, subjects, shortage and room_verdict, and the results in
 * struct restart_vm. */
typedef int recovery_work(struct recovery_round *r, const void *input, struct err *err);
typedef void recovery_next(struct recovery_round *r, const struct err *failure);

/* Runs `work` as a task, and then calls `next` unless the leader has changed. A
 * VM that no longer needs its restart by then is marked as planned. */
void recovery_run_task(struct recovery_round *r, recovery_work *work, const void *input,
                       recovery_next *next);

/* Returns a new round with copies of r's VMs. A task's work collects further VMs in it, because
 * that can require decoding every definition. */
struct recovery_round *recovery_new_scratch_round(const struct recovery_round *r);

/* ---- recover_attempts.c ---- */

void recovery_collect_restart_attempts(struct recovery_round *r);
/* The attempts with this UUID are those from *ret to the returned index. */
size_t recovery_find_vm_restart_attempts(const struct recovery_round *r, const char *uuid,
                                         size_t *ret);
/* Returns true if `at` is within the last `period`. A time in the future is not recent, because a
 * clock that was ahead would otherwise delay a restart. */
bool recovery_time_is_recent(const struct recovery_round *r, msec at, msec period);
bool recovery_vm_needs_restart(const struct recovery_round *r, const Skein__VmRecord *vm);
/* {host: reason} of the hosts on which the VM has recently failed to start. */
json_t *recovery_list_hosts_to_avoid(const struct recovery_round *r, const Skein__VmRecord *vm);
/* Returns the text that explains, in the start action, why the VM may be restarted. */
json_t *recovery_format_restart_reason(const struct recovery_round *r, const Skein__VmRecord *vm);

/* ---- recover_vms.c ---- */

void recovery_add_vms_to_restart(struct recovery_round *r);
/* The VMs that earlier plans are starting take capacity, and count for the rules. */
void recovery_account_for_starting_vms(struct recovery_round *r);

/* Returns {UUID: true} for the unprotected VMs that a cluster start has yet to start. They start on
 * their own hosts without a search, so a restart must treat them as if they were running. */
json_t *recovery_list_vms_of_cluster_start(const struct recovery_round *r);

/* Adds the higher-priority VMs of hosts that have just failed or rebooted. Call this last. */
void recovery_add_vms_of_just_failed_hosts(struct recovery_round *r);
/* Returns {UUID: true} for the VMs that are down, and the protected VMs of unreachable hosts. */
json_t *recovery_list_vms_at_risk(const struct needs *needs, const struct view *view,
                                  const struct state *state);
/* Adds the VMs of that list as expected, unless the round has them already. */
void recovery_add_vms_at_risk(struct recovery_round *r, const json_t *uuids);
void recovery_sort_vms_by_priority(struct recovery_round *r);
uint32_t recovery_get_vm_priority(const struct restart_vm *vm);

/* ---- recover_room.c ---- */

/* Both functions return a new reference for a member of struct restart_terms.
 * recovery_list_unwakeable_hosts() also updates the leader's list of the hosts being woken. */
json_t *recovery_list_unwakeable_hosts(const struct recovery_round *r);
json_t *recovery_list_unmovable_vms(const struct recovery_round *r);
/* While a make-room plan is running, postpones the VMs that are waiting for that capacity. */
void recovery_postpone_vms_awaiting_capacity(struct recovery_round *r);
/* Sets r->room_verdict. This reads the whole snapshot, so it belongs in a task. */
void recovery_check_plan_to_free_capacity(struct recovery_round *r);
/* Proposes the make-room plan in doc, unless such a plan already exists. */
void recovery_propose_plan_to_free_capacity(struct recovery_round *r, const struct question *q,
                                            const json_t *doc);

/* ---- recover_policies.c ---- */

void recovery_ask_policies_ahead(struct needs *needs, struct step *s, const struct view *view,
                                 const struct state *state);
/* Sets r->vetoes and r->verdicts from the answers that have arrived so far. */
void recovery_take_advice(struct recovery_round *r);

/* ---- recover_plan.c ---- */

/* Stores the round's snapshot in q. Returns its fleet, which the caller owns, or NULL. */
struct fleet_model *recovery_take_snapshot(const struct recovery_round *r, struct question *q,
                                           struct err *err);

/* Chooses hosts for r->vms, proposes the plan and ends the round, possibly in a later event. */
void recovery_propose_restart_plan(struct recovery_round *r);

#endif
