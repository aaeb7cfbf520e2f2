/* needs/recover.c - makes the plans that restart interrupted VMs.
 *
 * A VM is due when state/starts.h selects it and no open plan starts it. The plans in the
 * replicated state are the only memory of earlier attempts, so a new leader continues where the old
 * one stopped. A failed start is not retried within its plan: the next plan avoids that host for a
 * while. A VM without a suitable host waits, and is planned again until a host can take it. */
#include "agent/core/base/task.h"
#include "agent/core/needs/recover_priv.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/state/cluster.h"

#define REPLAN_MS 1000  /* for VMs that wait */
#define REPLAN_FACTOR 3 /* the pause as a multiple of the round's duration; limits CPU use */
#define EXTRA_TICKS 8   /* per second */

struct recovery_round *recovery_new_round(struct needs *needs, struct step *s,
                                          const struct view *view, const struct state *state)
{
    struct recovery_round *r = xmalloc(sizeof *r);
    *r = (struct recovery_round){.needs = needs,
                                 .s = s,
                                 .view = view,
                                 .state = state,
                                 .n_owners = 1,
                                 .question.asked = s->now.mono};
    return r;
}

void recovery_release_round(struct recovery_round *r)
{
    if (--r->n_owners > 0)
        return;
    for (size_t i = 0; i < r->n_vms; i++) {
        json_decref(r->vms[i].excluded);
        free(r->vms[i].host);
    }
    free(r->vms);
    free(r->attempts);
    json_decref(r->vetoes);
    json_decref(r->verdicts);
    json_decref(r->subjects);
    host_signed_reader_done(&r->reader);
    arena_done(&r->arena);
    question_done(&r->question);
    restart_needs_done(&r->shortage);
    free(r);
}

/* Each VM that begins to wait is audited once. failure: of the whole round, or ERR_OK. */
static void note_waiting(const struct recovery_round *r, const struct err *failure)
{
    json_t *waiting = json_object();
    for (size_t i = 0; i < r->n_vms; i++) {
        const struct restart_vm *vm = &r->vms[i];
        const char *why = failure->code != ERR_OK ? failure->msg : vm->why.msg;
        if (vm->planned || (vm->host != NULL && failure->code == ERR_OK))
            continue;
        json_object_set_new(waiting, vm->record->uuid, json_string(why));
        if (json_object_get(r->needs->recovery.waiting, vm->record->uuid) == NULL)
            effect_audit(r->s, "ha.restart_waits", "{s:s, s:s, s:s}", "vm", vm->record->name,
                         "uuid", vm->record->uuid, "reason", why);
    }
    json_decref(r->needs->recovery.waiting);
    r->needs->recovery.waiting = waiting;
}

void recovery_end_round(struct recovery_round *r, const struct err *failure)
{
    struct leader_recovery *recovery = &r->needs->recovery;
    msec now = r->s->now.mono;
    if (!task_was_lost(failure))
        recovery->next = MAX(recovery->next, now + REPLAN_FACTOR * (now - r->question.asked));
    recovery->is_planning = false;
    note_waiting(r, failure);
}

/* True if a VM is due that the last round has not found waiting. */
static bool has_news(const struct recovery_round *r)
{
    Skein__VmRecord *const *vms = NULL;
    for (size_t i = ha_down_vms(state_ha(r->state), &vms); i-- > 0;)
        if (json_object_get(r->needs->recovery.waiting, vms[i]->uuid) == NULL &&
            recovery_vm_needs_restart(r, vms[i]))
            return true;
    return false;
}

static void start_round(struct needs *needs, struct step *s, const struct view *view,
                        const struct state *state)
{
    struct err err = {0};
    bool is_time = s->now.mono >= needs->recovery.next;
    needs->recovery.index = state_index(state);
    _cleanup_(recovery_release_roundp) struct recovery_round *r =
        recovery_new_round(needs, s, view, state);
    recovery_collect_restart_attempts(r);
    if (!is_time && !has_news(r))
        return;
    needs->recovery.next = s->now.mono + REPLAN_MS;
    recovery_take_advice(r);
    recovery_add_vms_to_restart(r);
    if (r->n_vms > 0 && state_cluster_is_shut_down(state)) {
        err_set(&err, ERR_DENIED,
                "the cluster is shut down; to start it, run: skein cluster start");
    } else if (r->n_vms > 0 &&
               admin_find_freeze_blocking_ha(state_admin(state), s->now.wall) != NULL) {
        err_set(&err, ERR_DENIED,
                "the cluster is frozen; to restart the VM, an admin or the "
                "author of the freeze must run: skein unfreeze");
    } else if (r->n_vms > 0) {
        recovery_account_for_starting_vms(r);
        needs->recovery.is_planning = true;
        recovery_propose_restart_plan(r);
        return;
    }
    recovery_end_round(r, &err);
}

msec recovery_plan_round(struct needs_pass *pass, const struct need *need _unused_)
{
    if (pass->needs->recovery.is_planning ||
        !term_knows_fleet(pass->needs->term, pass->s, pass->view) ||
        term_find_unreported_migration(pass->s, pass->view, pass->state) != NULL)
        return NEED_KEEPS_TURN;
    start_round(pass->needs, pass->s, pass->view, pass->state);
    return 0; /* the next VM that goes down must not wait */
}

bool recovery_is_round_due(struct needs_pass *pass)
{
    struct leader_recovery *recovery = &pass->needs->recovery;
    const struct ha *ha = state_ha(pass->state);
    Skein__VmRecord *const *down;
    if (ha_consent(ha) == NULL || ha_down_vms(ha, &down) == 0) {
        json_decref(TAKE_PTR(recovery->waiting));
        recovery->returning_since = 0;
        return false;
    }
    return pass->s->now.mono >= recovery->next || recovery->index != state_index(pass->state);
}

/* The entries that lead from a proof to the first permits follow each other at once. After that,
 * the regular ticks keep up, and cost less in a large recovery. */
bool needs_is_recovering(struct needs *needs, const struct step *s, const struct state *state)
{
    Skein__VmRecord *const *down;
    if (!needs->term->leads || ha_consent(state_ha(state)) == NULL ||
        ha_down_vms(state_ha(state), &down) == 0)
        return false;
    if (ha_count_vms(state_ha(state)) >= task_get_turn_budget(s))
        return false; /* one turn of the loop would contain several long ticks */
    if (s->now.mono >= needs->recovery.hurried_at + REPLAN_MS) {
        needs->recovery.hurried_at = s->now.mono;
        needs->recovery.hurried = 0;
    }
    return needs->recovery.hurried++ < EXTRA_TICKS;
}

const char *needs_restart_waits(const struct needs *needs, const char *uuid)
{
    return needs->term->leads ? json_string_value(json_object_get(needs->recovery.waiting, uuid))
                              : NULL;
}
