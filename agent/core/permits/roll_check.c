#include "agent/core/permits/roll_check.h"

/* The voters let a host's turn begin within a window; it hears of that a moment later. */
#define OVERRUN_MS 60000
#define FRESH_MS 10000 /* of this host's own look at its VMs: three are missed */

static int check_time(const struct step *s, const struct state *state,
                      const struct roll_command *roll, struct err *err)
{
    const struct roll_terms *t = &roll->terms;
    if (s->now.wall >= roll->expires_at)
        return err_set(err, ERR_EXPIRED, "the rolling update's signature has expired");
    if (!window_open(t->windows, t->n_windows, s->now.wall) &&
        !window_open(t->windows, t->n_windows, s->now.wall - OVERRUN_MS))
        return err_set(err, ERR_UNAVAILABLE,
                       "the current time is outside the rolling update's time windows");
    if (admin_freeze(state_admin(state), s->now.wall) != NULL)
        return err_set(err, ERR_UNAVAILABLE, "the cluster is frozen");
    return 0;
}

static int check_empty(const struct step *s, const struct view *view, const struct state *state,
                       size_t moves, const char *id, struct err *err)
{
    const struct view_host *own = view_find(view, s->conf->host);
    if (!admin_is_taken(state_admin(state), s->conf->host, id))
        return err_set(err, ERR_CONFLICT,
                       "the host has no record of being drained by this rolling update");
    if (own == NULL || own->detail_mono == 0 || s->now.mono - own->detail_mono > FRESH_MS)
        return err_set(err, ERR_UNAVAILABLE,
                       "the host's hypervisor does not report which VMs are running");
    const Skein__VmDetail *vm = view_active_vm(own);
    if (vm != NULL)
        return err_set(err, ERR_CONFLICT, "VM %s runs there",
                       vm->name != NULL ? vm->name : "without a name");
    return moves > 0 ? err_set(err, ERR_CONFLICT, "a migration is still in progress on the host")
                     : 0;
}

/* Each signature lets the program run once: the roll's own, and those that resume it. */
static int check_again(const struct step *s, const Skein__Vote *again, struct roll_task *task,
                       struct err *err)
{
    _cleanup_(freep) struct roll_command *c = xmalloc(sizeof *c);
    if (roll_verify(again, s->conf->trust, s->conf->cluster_uuid, s->now.wall, c, err) < 0)
        return -(int)err->code;
    if (c->verb != ROLL_RESUME || c->skip || strcmp(c->id, task->roll) != 0)
        return err_set(err, ERR_DENIED, "no user has signed a retry of rolling update %s",
                       task->roll);
    memcpy(task->run, c->digest, sizeof task->run - 1);
    return 0;
}

int roll_check(const struct step *s, const struct view *view, const struct state *state,
               size_t moves, const Skein__RollAsk *ask, struct roll_task *ret, struct err *err)
{
    _cleanup_(freep) struct roll_command *c = xmalloc(sizeof *c);
    struct roll_task task = {.works = ask->works, .since_ms = ask->since_ms};
    if (roll_verify(ask->roll, s->conf->trust, s->conf->cluster_uuid, s->now.wall, c, err) < 0)
        return -(int)err->code;
    if (c->verb != ROLL_START || !roll_names(c->terms.hosts, s->conf->host))
        return err_set(err, ERR_DENIED,
                       "the command signed by %s is not a rolling update of this host", c->person);
    memcpy(task.roll, c->id, sizeof task.roll);
    memcpy(task.run, c->id, sizeof task.run);
    memcpy(task.program, c->terms.program, sizeof task.program);
    if (ask->again != NULL && check_again(s, ask->again, &task, err) < 0)
        return -(int)err->code;
    if (check_time(s, state, c, &task.not_now) == 0 && task.works)
        check_empty(s, view, state, moves, c->id, &task.not_now);
    *ret = task;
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
        effect_roll(s, from, &task);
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
