/* holder_moves.c - the moves that a holder asks of the manager, a carriage each. */
#include "agent/core/managers/holder_priv.h"

#include <stdio.h>

#include "agent/core/managers/part.h"
#include "agent/core/permits/confirm.h"
#include "proto/codec.h"

/* All in ms. */
#define AGAIN 1000           /* between looks at a move, and tries to prepare it */
#define WISH_AGAIN 3000      /* between orders to abort or to finish */
#define WORD_FRESH 3000      /* that the voters' word is good for, as on a source */
#define BEGIN_WITHIN 15000   /* from the journal to the manager, or not at all */
#define NEVER_ARRIVED 60000  /* the manager answers, and has no record of the request */
#define KEEP (24 * 3600000L) /* its source may be away, and ask how it ended */

enum stage { CONFIRM, PREPARE, BEGIN, FOLLOW, ENDED };

struct carriage {
    /* Owned. Its state: STARTED, the manager may have been asked; DONE and UNDONE, as it says;
     * job_over: it was never asked. Of a refusal the hosts have to show that it was one. */
    Skein__JournalRecord *record;
    enum stage stage;
    struct budget_order order;
    struct confirm *confirm; /* owned; CONFIRM */
    bool prepared;
    msec start_by_mono, word_mono;
    uint64_t job, wish_job;    /* 0: none */
    msec next_mono, wish_mono; /* not before */
    msec heard_mono;           /* the manager, last */
    msec none_since;           /* it has had no record of the move; 0: it has one */
    Skein__CarryWish wish;
    struct manager_progress progress;
    struct err err; /* of the last call */
};

static struct carriage *add(struct holder *h, const Skein__JournalRecord *record)
{
    struct carriage *c = *ARRAY_APPEND(h->carriages, h->n, h->cap, xcalloc(1, sizeof *c));
    c->record = CODEC_COPY(record);
    return c;
}

static void drop(struct holder *h, size_t i)
{
    struct carriage *c = h->carriages[i];
    skein__journal_record__free_unpacked(c->record, NULL);
    confirm_free(c->confirm);
    free(c);
    h->carriages[i] = h->carriages[--h->n];
}

void carriages_free(struct holder *h)
{
    while (h->n > 0)
        drop(h, 0);
    free(h->carriages);
}

void holder_load(struct holder *h, const Skein__JournalRecord *r)
{
    budget_load(h->budget, r);
    if (r->carriage == NULL || r->carriage->from == NULL || r->carriage->to == NULL ||
        r->plan == NULL || r->action == NULL || r->uuid == NULL || r->vm == NULL ||
        r->from == NULL || r->to == NULL || r->permit == NULL || r->permit->id == NULL)
        return;
    add(h, r)->stage = r->state == SKEIN__JOURNAL_STATE__JOURNAL_STARTED ? FOLLOW : ENDED;
}

static void journal(struct step *s, const struct carriage *c, const Skein__JournalRecord *record)
{
    _cleanup_(freep) char *key = xasprintf("carriage:%s", c->record->permit->id);
    effect_journal(s, key, record);
}

static void audit(struct step *s, const struct carriage *c, const char *event)
{
    const Skein__JournalRecord *r = c->record;
    effect_audit(s, event, "{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s*, s:s*}", "manager",
                 s->conf->manager.name, "plan", r->plan, "action", r->action, "vm", r->vm, "uuid",
                 r->uuid, "from", r->from, "to", r->to, "permit", r->permit->id, "code", r->code,
                 "reason", r->message);
}

static uint64_t call(struct step *s, const struct carriage *c, enum manager_verb verb)
{
    const Skein__JournalRecord *r = c->record;
    struct manager_call q = {.verb = verb, .move.since = (msec)r->started_at_ms};
    snprintf(q.move.uuid, sizeof q.move.uuid, "%s", r->uuid);
    snprintf(q.move.from, sizeof q.move.from, "%s", r->carriage->from);
    snprintf(q.move.to, sizeof q.move.to, "%s", r->carriage->to);
    snprintf(q.move.key, sizeof q.move.key, "%s", r->permit->id);
    snprintf(q.move.mark, sizeof q.move.mark, "%s", or_empty(r->carriage->mark));
    return holder_call(s, &q, verb == MANAGER_BEGIN ? s->now.mono + BEGIN_WITHIN : 0);
}

/* err NULL: the manager says that the VM moved. */
static void end(struct holder *h, struct step *s, struct carriage *c, const struct err *err)
{
    Skein__JournalRecord *r = c->record;
    r->state =
        err == NULL ? SKEIN__JOURNAL_STATE__JOURNAL_DONE : SKEIN__JOURNAL_STATE__JOURNAL_UNDONE;
    r->code = err != NULL ? xstrdup(err_name(err->code)) : NULL;
    r->message = err != NULL ? xstrdup(err->msg) : NULL;
    r->has_job_over = r->job_over = c->stage < BEGIN;
    CODEC_SET(r, ended_at_ms, (uint64_t)s->now.wall);
    c->stage = ENDED;
    c->job = c->wish_job = 0;
    confirm_free(TAKE_PTR(c->confirm));
    journal(s, c, r);
    audit(s, c, "manager.ended");
    holder_look_soon(h, s);
}

/* ---- up to the order ---- */

static void ask_voters(const struct holder *h, struct step *s, struct carriage *c)
{
    c->stage = CONFIRM;
    c->word_mono = s->now.mono;
    c->confirm =
        confirm_new(s, OWNER_MANAGER, h->state, h->term, c->record->permit, c->start_by_mono);
}

/* Journal first: the shell makes it durable before the driver is called. */
static void begin(struct holder *h, struct step *s, struct carriage *c)
{
    Skein__JournalRecord *r = c->record;
    c->stage = BEGIN;
    r->state = SKEIN__JOURNAL_STATE__JOURNAL_STARTED;
    CODEC_SET(r, started_at_ms, (uint64_t)s->now.wall);
    journal(s, c, r);
    budget_spend(h->budget, s, &c->order, r->plan, r->action);
    audit(s, c, "manager.asked");
    c->job = call(s, c, MANAGER_BEGIN);
}

static void tick_confirm(struct holder *h, struct step *s, struct carriage *c)
{
    struct err err;
    enum confirm_outcome outcome = confirm_tick(c->confirm, s, h->state, h->term);
    if (outcome == CONFIRM_ASKING)
        return;
    if (confirm_why(c->confirm, outcome, &err) < 0) {
        end(h, s, c, &err);
        return;
    }
    confirm_free(TAKE_PTR(c->confirm));
    c->stage = PREPARE;
    if (c->prepared && s->now.mono < c->start_by_mono)
        begin(h, s, c);
}

/* A host that was restored or woken a moment ago is still closed: the manager would refuse it. */
static void tick_prepare(struct holder *h, struct step *s, struct carriage *c)
{
    const Skein__ManagerHost *to = part_host(&s->conf->manager, h->facts, c->record->to);
    if (s->now.mono >= c->start_by_mono) {
        if (c->err.code == ERR_OK)
            err_set(&c->err, ERR_UNAVAILABLE, "%s did not respond before permit %s expired",
                    s->conf->manager.name, c->record->permit->id);
        end(h, s, c, &c->err);
    } else if (to != NULL && (to->ours || to->closed != NULL)) {
        err_set(&c->err, ERR_UNAVAILABLE, "%s does not schedule VMs on host %s: %s",
                s->conf->manager.name, c->record->to,
                to->closed != NULL ? to->closed : "the host is still disabled");
        holder_look_soon(h, s);
    } else if (c->job == 0 && s->now.mono >= c->next_mono) {
        c->job = call(s, c, MANAGER_PREPARE);
    }
}

/* What the manager is busy with, and a manager that is away, are waited for while the permit is
 * good. */
static void prepared(struct holder *h, struct step *s, struct carriage *c,
                     const struct hv_result *result)
{
    enum err_code code = result->err.code;
    if (code == ERR_CONFLICT || code == ERR_UNAVAILABLE || code == ERR_TIMEOUT ||
        code == ERR_UNKNOWN || s->now.mono >= c->start_by_mono)
        return;
    if (code != ERR_OK) {
        end(h, s, c, &result->err);
        return;
    }
    c->record->carriage->mark = xstrdup(result->carried.text);
    c->prepared = true;
    if (s->now.mono - c->word_mono < WORD_FRESH)
        begin(h, s, c);
    else
        ask_voters(h, s, c);
}

static void begun(struct holder *h, struct step *s, struct carriage *c, const struct err *err)
{
    if (err->code == ERR_OK || err->code == ERR_UNKNOWN || err->code == ERR_TIMEOUT) {
        c->stage = FOLLOW;
        holder_look_soon(h, s);
    } else {
        end(h, s, c, err);
    }
}

/* ---- from the order on ---- */

static void tick_follow(struct step *s, struct carriage *c)
{
    if (c->job == 0 && s->now.mono >= c->next_mono)
        c->job = call(s, c, MANAGER_FOLLOW);
    if (c->wish != SKEIN__CARRY_WISH__WISH_MOVE && c->wish_job == 0 && s->now.mono >= c->wish_mono)
        c->wish_job =
            call(s, c, c->wish == SKEIN__CARRY_WISH__WISH_ABORT ? MANAGER_ABORT : MANAGER_FORCE);
}

static void followed(struct holder *h, struct step *s, struct carriage *c,
                     const struct hv_result *result)
{
    const struct manager_progress *p = &result->carried;
    const char *manager = s->conf->manager.name;
    struct err err;
    if (result->err.code != ERR_OK || p->phase != SKEIN__CARRY_PHASE__CARRY_NONE)
        c->none_since = 0;
    else if (c->none_since == 0)
        c->none_since = MAX(s->now.mono, (msec)1);
    if (result->err.code != ERR_OK)
        return;
    if (p->phase == SKEIN__CARRY_PHASE__CARRY_DONE) {
        end(h, s, c, NULL);
    } else if (p->phase == SKEIN__CARRY_PHASE__CARRY_FAILED) {
        /* Who aborted it there does not want it tried again. */
        err_set(&err, p->cancelled ? ERR_CANCELLED : ERR_HYPERVISOR, "%s: %s", manager,
                p->text[0] != '\0' ? p->text : "the migration failed");
        end(h, s, c, &err);
    } else if (c->none_since != 0 && s->now.mono - c->none_since >= NEVER_ARRIVED) {
        err_set(&err, ERR_UNAVAILABLE, "%s has no record of the migration request", manager);
        end(h, s, c, &err);
    } else {
        c->progress = *p;
    }
}

/* ---- a source's request ---- */

static struct carriage *find(const struct holder *h, const char *permit)
{
    return FIND_POINTER_BY_TEXT(h->carriages, h->n, record->permit->id, permit);
}

static void answer(struct step *s, const char *to, uint64_t id, Skein__Carried *carried)
{
    Skein__Reply reply = SKEIN__REPLY__INIT;
    carried->has_phase = 1;
    reply.kind_case = SKEIN__REPLY__KIND_CARRIED;
    reply.carried = carried;
    effect_reply(s, to, id, &reply, NULL);
}

static void answer_known(struct step *s, const struct carriage *c, uint64_t id)
{
    const Skein__JournalRecord *r = c->record;
    Skein__Carried carried = SKEIN__CARRIED__INIT;
    Skein__Progress progress = SKEIN__PROGRESS__INIT;
    if (c->stage == ENDED) {
        carried.phase = r->state == SKEIN__JOURNAL_STATE__JOURNAL_DONE
                            ? SKEIN__CARRY_PHASE__CARRY_DONE
                            : SKEIN__CARRY_PHASE__CARRY_FAILED;
        carried.code = r->code;
        carried.message = r->message;
        carried.has_untouched = carried.untouched = r->job_over;
    } else {
        carried.phase = MAX(c->progress.phase, SKEIN__CARRY_PHASE__CARRY_WAITS);
        carried.message = c->err.code != ERR_OK ? (char *)c->err.msg : NULL;
        carried.has_silent_ms = c->heard_mono != 0;
        carried.silent_ms = (uint64_t)(s->now.mono - c->heard_mono);
    }
    progress.phase = (char *)c->progress.text;
    CODEC_SET(&progress, total_mib, c->progress.total_mib);
    CODEC_SET(&progress, remaining_mib, c->progress.remaining_mib);
    CODEC_SET(&progress, transferred_mib, c->progress.transferred_mib);
    carried.progress = &progress;
    answer(s, r->from, id, &carried);
}

/* An abort stays one. */
static void take_wish(struct holder *h, struct step *s, struct carriage *c, Skein__CarryWish wish)
{
    bool abort = wish == SKEIN__CARRY_WISH__WISH_ABORT;
    bool force = wish == SKEIN__CARRY_WISH__WISH_FORCE && c->record->carriage->may_force &&
                 c->stage == FOLLOW;
    if (c->stage == ENDED || c->wish == wish || c->wish == SKEIN__CARRY_WISH__WISH_ABORT ||
        (!abort && !force))
        return;
    if (c->stage == CONFIRM || c->stage == PREPARE) {
        struct err err;
        err_set(&err, ERR_CANCELLED, "the source host %s cancelled the migration", c->record->from);
        end(h, s, c, &err);
        return;
    }
    c->wish = wish;
    c->wish_mono = 0;
    audit(s, c, abort ? "manager.abort" : "manager.force");
}

static const Skein__VmDetail *known_vm(const struct holder *h, const Skein__VmDetail *described)
{
    for (size_t i = 0; described != NULL && described->uuid != NULL && i < h->facts->n_vms; i++) {
        const Skein__VmDetail *vm = h->facts->vms[i]->vm;
        if (vm != NULL && text_is(vm->uuid, described->uuid))
            return vm;
    }
    return NULL;
}

static int check_others(const struct holder *h, const struct step *s, const struct plan_body *body,
                        const struct plan_move *move, const struct budget_order *order,
                        struct err *err)
{
    unsigned pending = 0;
    for (size_t i = 0; i < h->n; i++) {
        const struct carriage *c = h->carriages[i];
        if (c->stage != ENDED && strcmp(c->record->uuid, move->uuid) == 0)
            return err_set(err, ERR_CONFLICT,
                           "VM %s is already part of action %s/%s, which has not finished",
                           move->vm, c->record->plan, c->record->action);
        pending += c->stage < BEGIN && order->order[0] != '\0' &&
                   strcmp(c->order.order, order->order) == 0;
    }
    return budget_check(h->budget, order, pending, body->id, move->id, &s->now, err);
}

/* Gate rules go by the tags that the manager has for the VM, not by those that its source names. */
static int check_request(const struct holder *h, const struct step *s, const char *from,
                         const Skein__Reserve *q, struct budget_order *ret_order,
                         struct plan_body **ret_body, const struct plan_move **ret_move,
                         struct err *err)
{
    static const Skein__HostCapability untagged = SKEIN__HOST_CAPABILITY__INIT;
    const char *manager = s->conf->manager.name;
    struct gate_verdict verdict;
    if (h->facts == NULL)
        return err_set(err, ERR_UNAVAILABLE, "%s has not responded yet", manager);
    const Skein__VmDetail *known = known_vm(h, q->vm);
    if (known == NULL)
        return err_set(err, ERR_NOT_FOUND, "%s does not know this VM", manager);
    Skein__VmDetail vm = *q->vm;
    vm.tags = known->n_tags > 0 ? known->tags : vm.tags;
    vm.n_tags = known->n_tags > 0 ? known->n_tags : vm.n_tags;
    const struct verify_facts facts = {
        .vm = &vm, .host = vm.home != NULL ? vm.home : &untagged, .orders = state_admin(h->state)};
    int rc = verify_action(s, &q->body, q->approvals, q->n_approvals, q->permit, &facts, &verdict,
                           ret_body, ret_move, err);
    if (rc < 0)
        return rc;
    const struct plan_move *move = *ret_move;
    if (strcmp(q->permit->source, from) != 0)
        return err_set(err, ERR_DENIED, "permit %s was issued for source host %s, not for %s",
                       q->permit->id, q->permit->source, from);
    if (strcmp(vm.uuid, move->uuid) != 0)
        return err_set(err, ERR_INVALID,
                       "the VM in the request is not the VM of the plan's action");
    if (move->type != PLAN_MIGRATE || move->how.mode == MIGRATE_OFFLINE)
        return err_set(err, ERR_UNSUPPORTED, "only live migrations can be delegated to %s",
                       manager);
    *ret_order = budget_order_of(&verdict);
    rc = verify_orders(s, h->state, *ret_body, move, q->permit, err);
    return rc < 0 ? rc : check_others(h, s, *ret_body, move, ret_order, err);
}

static int take_on(struct holder *h, struct step *s, const char *from, const Skein__Reserve *q,
                   struct err *err)
{
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    const struct plan_move *move = NULL;
    struct budget_order order;
    int rc = check_request(h, s, from, q, &order, &body, &move, err);
    if (rc < 0)
        return rc;
    const Skein__ManagerHost *source = part_host(&s->conf->manager, h->facts, move->from);
    const Skein__ManagerHost *destination = part_host(&s->conf->manager, h->facts, move->to);
    if (source == NULL || destination == NULL)
        return err_set(err, ERR_INCOMPATIBLE, "%s does not know host %s", s->conf->manager.name,
                       source == NULL ? move->from : move->to);
    Skein__Carriage carriage = SKEIN__CARRIAGE__INIT;
    carriage.from = source->name;
    carriage.to = destination->name;
    carriage.has_may_force = carriage.may_force = migrate_is_postcopy(move->how.mode);
    Skein__JournalRecord r = SKEIN__JOURNAL_RECORD__INIT;
    r.has_state = r.has_acts_as_destination = r.acts_as_destination = 1; /* it is no source's */
    r.plan = body->id;
    r.action = move->id;
    r.uuid = move->uuid;
    r.vm = move->vm;
    r.from = move->from;
    r.to = move->to;
    r.permit = q->permit;
    r.carriage = &carriage;
    struct carriage *c = add(h, &r);
    c->order = order;
    c->heard_mono = MAX(s->now.mono, (msec)1);
    c->start_by_mono = verify_start_by(s, q->permit);
    ask_voters(h, s, c);
    return 0;
}

void holder_carry(struct holder *h, struct step *s, const char *from, uint64_t id,
                  const Skein__Carry *carry)
{
    const Skein__Permit *permit = carry->move != NULL ? carry->move->permit : NULL;
    struct err err = {0};
    struct carriage *c = permit != NULL && permit->id != NULL ? find(h, permit->id) : NULL;
    if (permit == NULL || permit->id == NULL) {
        err_set(&err, ERR_INVALID, "the request contains no permit");
    } else if (c != NULL && strcmp(c->record->from, from) != 0) {
        err_set(&err, ERR_DENIED, "permit %s was issued for source host %s, not for %s", permit->id,
                c->record->from, from);
    } else if (c == NULL && carry->wish == SKEIN__CARRY_WISH__WISH_ABORT) {
        /* Not untouched: the record may have been lost or dropped, so the hosts have to tell. */
        Skein__Carried unknown = SKEIN__CARRIED__INIT;
        unknown.phase = SKEIN__CARRY_PHASE__CARRY_FAILED;
        answer(s, from, id, &unknown);
        return;
    } else if (c == NULL && take_on(h, s, from, carry->move, &err) == 0) {
        c = find(h, permit->id);
    }
    if (c == NULL || err.code != ERR_OK) {
        verify_refused(&h->refusals, s, "carry.refused", from, permit, &err);
        effect_reply(s, from, id, NULL, &err);
        return;
    }
    take_wish(h, s, c, carry->wish);
    answer_known(s, c, id);
}

/* ---- routing ---- */

void holder_reply(struct holder *h, struct step *s, const char *from, const Skein__Reply *reply)
{
    for (size_t i = 0; i < h->n; i++) {
        struct carriage *c = h->carriages[i];
        if (c->confirm != NULL && confirm_reply(c->confirm, s, from, reply)) {
            tick_confirm(h, s, c);
            return;
        }
    }
}

static void answered(struct holder *h, struct step *s, struct carriage *c,
                     const struct hv_result *result)
{
    c->job = 0;
    c->next_mono = s->now.mono + AGAIN;
    c->err = result->err;
    if (result->err.code == ERR_OK)
        c->heard_mono = MAX(s->now.mono, (msec)1);
    if (c->stage == PREPARE)
        prepared(h, s, c, result);
    else if (c->stage == BEGIN)
        begun(h, s, c, &result->err);
    else
        followed(h, s, c, result);
}

void carriages_hv(struct holder *h, struct step *s, const struct hv_result *result)
{
    for (size_t i = 0; i < h->n; i++) {
        struct carriage *c = h->carriages[i];
        if (c->job == result->job) {
            answered(h, s, c, result);
        } else if (c->wish_job == result->job) {
            c->wish_job = 0;
            c->wish_mono = s->now.mono + WISH_AGAIN;
        }
    }
}

void carriages_tick(struct holder *h, struct step *s)
{
    for (size_t i = h->n; i-- > 0;) { /* from the end: dropping puts the last into the place */
        struct carriage *c = h->carriages[i];
        msec last = (msec)MAX(c->record->started_at_ms, c->record->ended_at_ms);
        msec may_take = c->stage == FOLLOW ? MIGRATION_DEADLINE_MAX_S * (msec)1000 : 0;
        if (c->stage >= FOLLOW && sat_sub(s->now.wall, last) > may_take + KEEP) {
            journal(s, c, NULL);
            drop(h, i);
        } else if (c->stage == CONFIRM) {
            tick_confirm(h, s, c);
        } else if (c->stage == PREPARE) {
            tick_prepare(h, s, c);
        } else if (c->stage == FOLLOW) {
            tick_follow(s, c);
        }
    }
}

bool carriages_wait(const struct holder *h)
{
    for (size_t i = 0; i < h->n; i++)
        if (h->carriages[i]->stage != ENDED)
            return true;
    return false;
}
