/* execution/carry.c - a move that the VM's manager carries out. In place of the hypervisor, one
 * holder of the manager's credentials is asked (managers/holder.h), again and again, until it says
 * that the manager is through. Nothing is done to the domain from here. The end is settled as any
 * other, by what both hosts show. */

#include "agent/core/execution/action.h"

/* All in ms. */
#define SILENCE 120000    /* of holder or manager: then the hosts' word alone may end it as moved */
#define FORCE_AFTER 30000 /* a move that may be forced has had its time, or twice the estimate */
#define ROOM_EVERY 10000  /* between reminders to the destination: a sixth of a reservation */

bool carry_is(const struct action *a)
{
    return a->record->holder != NULL;
}

/* A holder that is gone for good must not tie the VM down for ever. */
bool carry_is_pending(const struct action *a, const struct step *s)
{
    return carry_is(a) && a->state == EXEC_NEEDS_OPERATOR && !a->carry.ended &&
           sat_sub(s->now.wall, (msec)a->record->ended_at_ms) < EXEC_KEEP;
}

int carry_choose(const struct exec *e, struct action *a, const Skein__VmDetail *vm, struct err *err)
{
    if (vm->manager == NULL)
        return 0;
    if (!vm->carried)
        return err_set_cause(err, ERR_INCOMPATIBLE, CAUSE_MANAGER,
                             "MANAGED: VM \"%s\" is managed by %s; %s", a->record->vm, vm->manager,
                             manager_remedy(vm->manager));
    if (a->move.how.mode == MIGRATE_OFFLINE)
        return err_set_cause(
            err, ERR_INCOMPATIBLE, CAUSE_MANAGER,
            "MANAGED: VM \"%s\" is run by %s, through which Skein supports only live migrations",
            a->record->vm, vm->manager);
    if (e->holder[0] == '\0')
        return err_set_cause(err, ERR_UNAVAILABLE, CAUSE_MANAGER,
                             "no host with credentials for %s has responded", vm->manager);
    a->record->holder = xstrdup(e->holder);
    a->record->persistent = a->move.persistent = a->autostart = false; /* the manager's matter */
    return 0;
}

/* ---- asking ---- */

static Skein__CarryWish wish_of(struct action *a, const struct step *s)
{
    const struct hv_progress *p = &a->progress;
    bool over = s->now.mono >= a->run_until_mono;
    if (over && a->outcome.code == ERR_OK)
        time_limit_explain(a, s, &a->outcome);
    if (a->cancelled || a->outcome.code != ERR_OK || action_is_terminal(a))
        return SKEIN__CARRY_WISH__WISH_ABORT;
    msec ran = s->now.mono - a->carry.runs_since;
    bool slow = ran >= MAX(FORCE_AFTER, sat_mul(2, a->estimate_ms)) ||
                ran >= a->run_until_mono - s->now.mono;
    bool round = a->move.how.mode == MIGRATE_POSTCOPY_AFTER_PRECOPY && p->total_mib > 0 &&
                 p->transferred_mib >= p->total_mib;
    return migrate_is_postcopy(a->move.how.mode) && a->carry.runs_since != 0 && (slow || round)
               ? SKEIN__CARRY_WISH__WISH_FORCE
               : SKEIN__CARRY_WISH__WISH_MOVE;
}

/* The manager's queue may be longer than a reservation lasts. A look renews that. */
static void keep_room(struct action *a, struct step *s)
{
    if (action_is_terminal(a) || s->now.mono < a->carry.room_mono)
        return;
    a->carry.room_mono = s->now.mono + ROOM_EVERY;
    settle_ask_there(a, s);
}

/* Long after the order, any holder's word will do: the manager has the VM here, and is not busy. */
static bool is_at_rest(const struct action *a, const struct step *s, const struct view_host *own,
                       const Skein__VmDetail *seen)
{
    return action_is_terminal(a) &&
           view_time_since(own, VIEW_LISTED_VMS, s->now) < s->now.mono - a->since_mono &&
           seen->carried && seen->n_blockers == 0;
}

/* Body and approvals go along until the holder has taken it on. Another wish is another question:
 * the answer to an earlier one does not count. */
void carry_ask(const struct exec *e, struct action *a, struct step *s)
{
    struct carry *c = &a->carry;
    if (!carry_is(a) || c->ended || a->finished || s->now.mono < c->ask_mono)
        return;
    keep_room(a, s);
    const struct view_host *own = view_find(e->view, s->conf->host);
    const Skein__VmDetail *seen;
    bool is_listed = action_recall_vm(e, a, s, &seen) == TRI_YES;
    if (is_listed && is_at_rest(a, s, own, seen)) {
        c->ended = true;
        return;
    }
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    if (is_listed)
        vm = *seen;
    vm.uuid = a->record->uuid;
    vm.home = own != NULL ? (Skein__HostCapability *)own->capability : NULL;
    Skein__Reserve move = SKEIN__RESERVE__INIT;
    move.permit = a->record->permit;
    if (!c->taken) {
        CODEC_SET(&move, body, a->record->body);
        move.n_approvals = a->record->n_approvals;
        move.approvals = a->record->approvals;
        move.vm = &vm;
    }
    Skein__Carry carry = SKEIN__CARRY__INIT;
    carry.move = &move;
    CODEC_SET(&carry, wish, wish_of(a, s));
    if (carry.wish != c->wish)
        c->request = 0;
    c->wish = carry.wish;
    c->ask_mono = s->now.mono + (action_is_terminal(a) ? EXEC_WATCH_EVERY : EXEC_PROGRESS_EVERY);
    if (c->heard_mono == 0)
        c->heard_mono = MAX(s->now.mono, (msec)1);
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_CARRY;
    request.carry = &carry;
    verify_ask(s, OWNER_EXEC, a->record->holder, &request, &c->request);
}

static bool is_silent(const struct action *a, const struct step *s)
{
    return a->carry.heard_mono != 0 && s->now.mono - a->carry.heard_mono >= SILENCE;
}

void carry_tick(struct action *a, struct step *s)
{
    if (is_silent(a, s))
        settle_begin(a, s, "no status was received from the manager");
    else if (s->now.mono >= sat_add(a->run_until_mono, EXEC_ABORT_GRACE))
        settle_begin(a, s, "the manager did not end the migration after the timeout");
}

/* ---- answers ---- */

static enum err_code code_of(const char *name)
{
    return name != NULL ? MAX(err_from_name(name), ERR_INVALID) : ERR_UNAVAILABLE;
}

static void ended(struct action *a, struct step *s, const Skein__Carried *said)
{
    a->carry.ended = true;
    a->carry.done = said->phase == SKEIN__CARRY_PHASE__CARRY_DONE;
    if (!a->carry.done && a->outcome.code == ERR_OK)
        err_set_cause(
            &a->outcome, code_of(said->code), CAUSE_MANAGER, "%s",
            said->message != NULL
                ? said->message
                : "the host that holds the manager's credentials has no record of the migration");
    if (a->carry.done && a->progress.transferred_mib > 0)
        CODEC_SET(a->record, transferred_mib,
                  a->progress.transferred_mib + a->progress.remaining_mib);
    if (said->untouched && !a->carry.done && a->state != EXEC_SETTLE)
        action_goto(a, s, EXEC_SETTLE, "the request was never sent to the manager");
    if (said->untouched && !a->carry.done)
        action_undone(a, s, &a->outcome);
    else
        settle_begin(a, s, "the manager has finished the migration");
}

/* A question that is on its way may still be taken on: only the answer to an abort is the last. */
static void refused(struct action *a, struct step *s, const Skein__Reply *reply)
{
    enum err_code code = code_of(reply->code);
    bool passes = code == ERR_UNAVAILABLE || code == ERR_CONFLICT || code == ERR_LIMIT;
    if (a->carry.taken) { /* it was restarted before it had written anything down */
        a->carry.taken = false;
        a->carry.request = 0;
        return;
    }
    if (a->outcome.code == ERR_OK && (!passes || s->now.mono >= a->start_by_mono))
        err_set_cause(&a->outcome, code, CAUSE_MANAGER,
                      "%s refuses to send the request to the manager: %s", a->record->holder,
                      or_empty(reply->message));
    if (a->carry.wish == SKEIN__CARRY_WISH__WISH_ABORT)
        ended(a, s, &(Skein__Carried){.phase = SKEIN__CARRY_PHASE__CARRY_FAILED});
}

static void goes_on(const struct exec *e, struct action *a, struct step *s,
                    const Skein__Carried *said)
{
    struct carry *c = &a->carry;
    const Skein__Progress *p = said->progress;
    bool runs = said->phase == SKEIN__CARRY_PHASE__CARRY_RUNS;
    c->taken = true;
    if (said->has_silent_ms && said->silent_ms < SILENCE)
        c->heard_mono = MAX(c->heard_mono, s->now.mono - (msec)said->silent_ms);
    if (runs && c->runs_since == 0)
        c->runs_since = MAX(s->now.mono, (msec)1);
    if (p != NULL && p->total_mib > 0) /* towards the end Nova tells no bytes any more */
        a->progress = (struct hv_progress){.total_mib = p->total_mib,
                                           .remaining_mib = p->remaining_mib,
                                           .transferred_mib = p->transferred_mib};
    if (p != NULL)
        a->progress.elapsed_ms =
            (uint64_t)MAX(sat_sub(s->now.wall, (msec)a->record->started_at_ms), 0);
    time_limit_follow_progress(e, a, s);
    if (a->state == EXEC_SETTLE && !is_silent(a, s) && s->now.mono < a->run_until_mono)
        action_goto(a, s, EXEC_ADOPTED, "the manager is still migrating the VM");
    bool word = p != NULL && p->phase != NULL && p->phase[0] != '\0';
    action_progress(e, a, s,
                    said->message != NULL ? "waiting for the manager"
                    : word                ? p->phase
                                          : "the migration was requested from the manager");
}

bool carry_reply(const struct exec *e, struct action *a, struct step *s, const char *from,
                 const Skein__Reply *reply)
{
    if (a->carry.request == 0 || a->carry.request != reply->id ||
        strcmp(from, a->record->holder) != 0)
        return false;
    bool refusal = reply->kind_case != SKEIN__REPLY__KIND_CARRIED;
    bool over = refusal || reply->carried->phase >= SKEIN__CARRY_PHASE__CARRY_DONE;
    if (a->carry.ended || action_is_terminal(a))
        a->carry.ended |= over;
    else if (refusal)
        refused(a, s, reply);
    else if (over)
        ended(a, s, reply->carried);
    else
        goes_on(e, a, s, reply->carried);
    return true;
}

/* ---- settling ---- */

/* While the manager may still act, a VM that is where it was proves nothing. What a migration left
 * broken is the manager's to mend, or a person's. */
enum settled carry_settled(const struct action *a, const struct step *s, enum settled what)
{
    if (!carry_is(a) || !action_has_started(a) || a->finished)
        return what;
    if (!a->carry.ended)
        return what == SETTLED_MOVED && is_silent(a, s) ? what : SETTLED_NOT;
    if (what == SETTLED_HALTED || what == SETTLED_DOUBLE || what == SETTLED_BROKEN)
        return SETTLED_ODD;
    return what;
}
