#include "agent/core/permits/roll_check.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/orders/roll_turn.h"

#define FRESH_MS 10000 /* of this host's own look at its VMs: three are missed */

static int check_empty(const struct step *s, const struct view *view, const struct state *state,
                       size_t moves, const char *id, struct err *err)
{
    const struct view_host *own = view_find(view, s->conf->host);
    if (!admin_is_taken(state_admin(state), s->conf->host, id))
        return err_set(err, ERR_CONFLICT,
                       "the host has no record of being drained by this rolling update");
    if (!reports_are_current(own, s) || !reports_has_counted_vms(own, s->now.mono - FRESH_MS))
        return err_set(err, ERR_UNAVAILABLE,
                       "the host's hypervisor does not report which VMs are running");
    const Skein__VmDetail *vm = view_active_vm(own);
    if (vm != NULL)
        return err_set(err, ERR_CONFLICT, "VM %s runs there",
                       vm->name != NULL ? vm->name : "without a name");
    return moves > 0 ? err_set(err, ERR_CONFLICT, "a migration is still in progress on the host")
                     : 0;
}

int roll_check(const struct step *s, const struct view *view, const struct state *state,
               size_t moves, const Skein__RollAsk *ask, struct roll_task *ret, struct err *err)
{
    const struct node_conf *conf = s->conf;
    int rc = roll_verify_host_update_is_signed(conf->trust, conf->cluster_uuid, conf->host,
                                               s->now.wall, ask, ret, err);
    if (rc < 0 || ret->not_now.code != ERR_OK)
        return rc;
    if (admin_freeze(state_admin(state), s->now.wall) != NULL)
        err_set(&ret->not_now, ERR_UNAVAILABLE, "the cluster is frozen");
    else if (ret->works)
        check_empty(s, view, state, moves, ret->roll, &ret->not_now);
    return 0;
}

void roll_asked(struct step *s, const struct view *view, const struct state *state, size_t moves,
                const char *from, const Skein__RollAsk *ask)
{
    Skein__RollSaid said = SKEIN__ROLL_SAID__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    struct roll_task task;
    struct err err;
    if (roll_check(s, view, state, moves, ask, &task, &err) == 0) {
        effect_roll(s, from, &task, ask);
        return;
    }
    effect_audit(s, "roll.refused", "{s:s, s:s, s:s}", "from", from, "code", err_name(err.code),
                 "reason", err.msg);
    said.has_since_ms = said.has_answer = 1;
    said.since_ms = ask->since_ms;
    said.answer = SKEIN__ROLL_ANSWER__ANSWER_REFUSED;
    said.message = err.msg;
    frame.kind_case = SKEIN__FRAME__KIND_ROLL_SAID;
    frame.roll_said = &said;
    effect_send(s, from, &frame);
}
