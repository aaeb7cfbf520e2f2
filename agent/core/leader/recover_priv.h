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
bool recovery_is_due(const struct recovery_round *r, const Skein__VmRecord *vm);
/* {host: reason} of the hosts on which the VM has recently failed to start. */
json_t *recovery_hosts_to_avoid(const struct recovery_round *r, const Skein__VmRecord *vm);
/* The reason why the VM may be restarted, for its start action. */
json_t *recovery_proof_text(const struct recovery_round *r, const Skein__VmRecord *vm);

/* ---- recover_vms.c ---- */

void recovery_add_due_vms(struct recovery_round *r);
/* The VMs that earlier plans are starting take capacity, and count for the rules. */
void recovery_add_starting_vms(struct recovery_round *r);

/* ---- recover_plan.c ---- */

/* Chooses hosts for r->vms, and proposes the plan. */
int recovery_make_plan(struct recovery_round *r, struct err *err);

#endif
