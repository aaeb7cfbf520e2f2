/* leader/recover_priv.h - one round of planning restarts, which recover.c runs. */
#ifndef SKEIN_AGENT_CORE_LEADER_RECOVER_PRIV_H
#define SKEIN_AGENT_CORE_LEADER_RECOVER_PRIV_H

#include "agent/core/fleet/restart_plan.h"
#include "agent/core/ha/restart.h"
#include "agent/core/leader/leader_priv.h"

#define RECOVERY_KEY "recovery"

/* An action of a recovery plan. */
struct recovery_attempt {
    const struct plan_item *item;
    bool open;
    msec ended; /* wall */
};

struct recovery_round {
    struct leader *d;
    struct step *s;
    const struct view *view;
    const struct state *state;
    json_t *vetoes;                    /* of the policies; owned; NULL: they have not been asked */
    struct recovery_attempt *attempts; /* sorted by UUID; wake actions come first */
    size_t n_attempts, cap_attempts;
    struct restart_vm *vms;
    size_t n_vms, cap_vms;
};

/* ---- recover_attempts.c ---- */

void recovery_collect_attempts(struct recovery_round *r);
/* The attempts with this UUID are those from *ret to the returned index. */
size_t recovery_find_attempts(const struct recovery_round *r, const char *uuid, size_t *ret);
/* A time in the future comes from a clock that was ahead. It is not recent, because it would delay
 * a restart by the clock's error. */
bool recovery_is_recent(const struct recovery_round *r, msec at, msec period);
bool recovery_is_due(const struct recovery_round *r, const Skein__VmRecord *vm);
/* {host: reason} of the hosts on which the VM has recently failed to start. */
json_t *recovery_hosts_to_avoid(const struct recovery_round *r, const Skein__VmRecord *vm);
/* The reason why the VM may be restarted, for its start action. */
json_t *recovery_restart_reason(const struct recovery_round *r, const Skein__VmRecord *vm);

/* ---- recover_vms.c ---- */

void recovery_add_due_vms(struct recovery_round *r);
/* The VMs that earlier plans are starting take capacity, and count for the rules. */
void recovery_add_starting_vms(struct recovery_round *r);

/* The more important VMs of the hosts that have just failed or rebooted. Call it last. */
void recovery_add_expected_vms(struct recovery_round *r);
uint32_t recovery_priority(const struct restart_vm *vm);

/* ---- recover_room.c ---- */

/* The members of struct restart_terms, as new references. The first function also updates the
 * leader's list of the hosts that are being woken. */
json_t *recovery_unwakeable_hosts(const struct recovery_round *r);
json_t *recovery_immobile_vms(const struct recovery_round *r);
/* Postpones the VMs that lacked capacity while a make-room plan is in progress. */
void recovery_await_capacity(struct recovery_round *r);
/* Proposes the make-room plan in doc, unless such a plan already exists. */
void recovery_propose_make_room(struct recovery_round *r, const struct question *q,
                                const json_t *doc);

/* ---- recover_plan.c ---- */

/* Chooses hosts for r->vms, and proposes the plan. */
int recovery_make_plan(struct recovery_round *r, struct err *err);

#endif
