/* state/orders.c - standing orders: given, taken back, and used for plans that wait. */
#include "agent/core/orders/site_drain.h"
#include "agent/core/state/automation.h"
#include "agent/core/state/later_plans.h"
#include "agent/core/state/scheduled_drains.h"
#include "agent/core/state/state_priv.h"
#include "proto/canon.h"

#define HOUR ((msec)3600000)

static bool is_order(const Skein__Vote *v)
{
    return strcmp(v->verdict, gate_verb_name(GATE_ORDER)) == 0;
}

int state_read_order(const Skein__Vote *v, struct order *ret, struct err *err)
{
    _cleanup_json_ json_t *command = NULL;
    if (!v->has_command)
        return err_set(err, ERR_INVALID, "a standing order is missing its signed command");
    if (canon_parse((const char *)v->command.data, v->command.len, "order", &command, err) < 0)
        return -(int)err->code;
    return order_read(command, ret, err);
}

static bool has_expired(const struct state *st, size_t i)
{
    return (msec)st->orders[i]->expires_at_ms <= st->last.at;
}

/* An expired order is kept while its expiry is reported. It has no effect on any log entry, because
 * older voters delete it immediately. Returns the number of orders that have not expired. */
static size_t forget_expired(struct state *st)
{
    size_t expired = 0;
    for (size_t i = st->n_orders; i-- > 0;) {
        if (!has_expired(st, i))
            continue;
        if (expired < ROUTINE_ORDERS_MAX && st->last.at < automation_reported_until(st->orders[i]))
            expired++;
        else
            messages_remove(st->orders, &st->n_orders, i);
    }
    return st->n_orders - expired;
}

/* After a user has added or removed an order, earlier expiries of that policy are not reported. */
void state_forget_expired_orders(struct state *st, const char *policy)
{
    struct order o;
    struct err err;
    for (size_t i = st->n_orders; i-- > 0;)
        if (has_expired(st, i) && state_read_order(st->orders[i], &o, &err) == 0 &&
            strcmp(o.policy, policy) == 0)
            messages_remove(st->orders, &st->n_orders, i);
}

static void forget_expired_of(struct state *st, const struct order *changed)
{
    if (changed->rolled[0] == '\0')
        state_forget_expired_orders(st, changed->policy);
}

/* The order that the new one replaces, or NULL. */
static const Skein__Vote *replaced_by(const struct state *st, const struct order *next)
{
    struct order o;
    struct err err;
    if (next->start_at != 0)
        return state_find_waiting_drain(st, next, st->last.at);
    for (size_t i = 0; next->until_revoked && i < st->n_orders; i++)
        if (state_read_order(st->orders[i], &o, &err) == 0 && o.until_revoked &&
            strcmp(o.policy, next->policy) == 0)
            return st->orders[i];
    return NULL;
}

size_t state_orders(const struct state *st, Skein__Vote *const **ret)
{
    *ret = st->orders;
    return st->n_orders;
}

/* By its digest, or the beginning of it. */
static int find_order(const struct state *st, const char *id, size_t *ret, struct err *err)
{
    size_t found = 0, len = strlen(id);
    for (size_t i = 0; i < st->n_orders; i++)
        if (len > 0 && !has_expired(st, i) && strncmp(st->orders[i]->key, id, len) == 0) {
            *ret = i;
            found++;
        }
    if (found == 1)
        return 0;
    return err_set(err, found == 0 ? ERR_NOT_FOUND : ERR_CONFLICT, "there %s standing order %.64s",
                   found == 0 ? "is no" : "is more than one", id);
}

/* Puts the open plans of a replaced order under its successor, if the successor covers them. */
static void hand_over_plans(struct state *st, const char *replaced, const Skein__Vote *successor,
                            const struct order *terms)
{
    for (size_t i = 0; i < st->n_plans; i++) {
        struct plan *p = st->plans[i];
        size_t k = FIND_POINTER_INDEX_BY_TEXT(p->votes, p->n_votes, key, replaced);
        if (k == p->n_votes || plan_state_ended(p->state) ||
            order_covers(terms, p->body, st->last.at, &(struct err){0}) < 0 ||
            state_count_order_actions(st, successor->key, st->last.at) + p->body->n_moves >
                terms->moves_per_hour)
            continue;
        Skein__Vote *vote = CODEC_COPY(successor);
        vote->at_ms = p->votes[k]->at_ms; /* a notice period does not start again */
        skein__vote__free_unpacked(p->votes[k], NULL);
        p->votes[k] = vote;
    }
}

static bool is_urgent(const struct order *o)
{
    bool drains_now = o->rolled[0] != '\0' && o->start_at == 0;
    return drains_now || order_names_emergencies(o);
}

static int check_room(const struct state *st, const struct order *o, size_t in_force,
                      struct err *err)
{
    size_t limit = shared_limit_max(SHARED_ORDERS, st->last.with_reserves && is_urgent(o));
    if (in_force < limit)
        return 0;
    return err_set(err, ERR_LIMIT,
                   "the limit of %zu standing orders has been reached; remove one first (skein "
                   "order remove)",
                   limit);
}

int state_apply_order(struct state *st, const struct gate_vote *v, const json_t *command,
                      const ProtobufCBinaryData *envelope, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    if (v->order.until_revoked && st->last.at >= sat_add(v->issued_at, ORDER_SUBMIT_MS))
        return err_set(err, ERR_EXPIRED,
                       "the order was signed more than an hour ago; sign it again");
    size_t in_force = forget_expired(st);
    const Skein__Vote *replaced = replaced_by(st, &v->order);
    if (replaced == NULL && check_room(st, &v->order, in_force, err) < 0)
        return -(int)err->code;
    if (canon_dump(command, &text, &len, err) < 0)
        return -(int)err->code;
    Skein__Vote *vote = state_vote_record(v, envelope, st->last.at);
    replace_copy(&vote->key, v->envelope_digest);
    vote->rollback = v->order.rollback;
    CODEC_SET(vote, command, (ProtobufCBinaryData){len, (uint8_t *)TAKE_PTR(text)});
    /* Older voters do not hand plans over, and the large tables prove that none of them remains. */
    if (replaced != NULL && st->has_large_tables)
        hand_over_plans(st, replaced->key, vote, &v->order);
    if (replaced != NULL)
        state_drop_order(st, replaced->key);
    forget_expired_of(st, &v->order);
    ARRAY_APPEND(st->orders, st->n_orders, st->cap_orders, vote);
    st->last.kind = STATE_ORDER;
    st->last.verb = GATE_ORDER;
    snprintf(st->last.about, sizeof st->last.about, "%s (%.12s)", v->order.name,
             v->envelope_digest);
    return 0;
}

/* What waits or runs under it loses the approval: as a vote that ended now, it stays on record. */
static void take_back(struct state *st, const char *digest)
{
    for (size_t i = 0; i < st->n_plans; i++) {
        struct plan *p = st->plans[i];
        for (size_t k = 0; k < p->n_votes && !plan_state_ended(p->state); k++)
            if (is_order(p->votes[k]) && strcmp(p->votes[k]->key, digest) == 0)
                p->votes[k]->expires_at_ms = MIN(p->votes[k]->expires_at_ms, (uint64_t)st->last.at);
    }
}

void state_drop_order(struct state *st, const char *id)
{
    size_t i = 0;
    struct err none;
    if (find_order(st, id, &i, &none) < 0)
        return;
    struct order o;
    if (state_read_order(st->orders[i], &o, &none) == 0 && o.until_revoked)
        settings_revoke(st->settings, st->orders[i]->key, st->last.at);
    take_back(st, st->orders[i]->key);
    messages_remove(st->orders, &st->n_orders, i);
}

void state_pause_site_drains(struct state *st, const char *rolled_back)
{
    const struct plan *p = rolled_back != NULL ? state_find_plan(st, rolled_back) : NULL;
    struct order o;
    struct err err;
    for (size_t i = st->n_orders; p != NULL && i-- > 0;)
        if (state_read_order(st->orders[i], &o, &err) == 0 && site_drain_repeats(&o, p))
            state_drop_order(st, st->orders[i]->key);
}

int state_apply_order_remove(struct state *st, const struct gate_vote *v, struct err *err)
{
    size_t i = 0;
    forget_expired(st);
    if (find_order(st, v->digest, &i, err) < 0)
        return -(int)err->code;
    st->last.kind = STATE_ORDER;
    st->last.verb = GATE_ORDER_REMOVE;
    snprintf(st->last.about, sizeof st->last.about, "%.12s", st->orders[i]->key);
    set_text(st->last.reason, sizeof st->last.reason, v->reason);
    struct order removed;
    struct err unreadable;
    if (state_read_order(st->orders[i], &removed, &unreadable) == 0)
        forget_expired_of(st, &removed);
    state_drop_order(st, v->digest);
    return 0;
}

/* ---- using one ---- */

static bool uses(const struct plan *p, const char *digest)
{
    for (size_t i = 0; i < p->n_votes; i++)
        if (is_order(p->votes[i]) && strcmp(p->votes[i]->key, digest) == 0)
            return true;
    return false;
}

/* Moves under it that began in the last hour or may yet begin. */
unsigned state_count_order_actions(const struct state *st, const char *digest, msec at)
{
    msec hour = state_timer(st, HOUR);
    unsigned n = 0;
    for (size_t i = 0; i < st->n_plans; i++) {
        const struct plan *p = st->plans[i];
        for (size_t k = 0; k < p->body->n_moves && uses(p, digest); k++) {
            const struct plan_item *item = &p->items[k];
            bool begun = item->permit != NULL && (msec)item->permit->issued_at_ms > at - hour;
            n += begun || (item->permit == NULL && !plan_state_ended(p->state));
        }
    }
    return n;
}

/* A roll approves its own drains, not what people order of its hosts meanwhile. */
static int check_roll(const struct state *st, const struct plan *p, const Skein__Vote *vote,
                      struct err *err)
{
    char id[ROLL_ID_SIZE];
    set_text(id, sizeof id, vote->key);
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (p->body->moves[i].type == PLAN_MIGRATE &&
            !admin_is_taken(st->admin, p->body->moves[i].from, id))
            return err_set(err, ERR_DENIED, "host %s is not being drained by rolling update %s",
                           p->body->moves[i].from, id);
    return 0;
}

static int check_use(const struct state *st, const struct plan *p, const Skein__Vote *vote, msec at,
                     struct err *err)
{
    struct order o;
    if ((msec)vote->expires_at_ms <= at)
        return err_set(err, ERR_EXPIRED, "the standing order has expired");
    if (!plan_state_waits(p->state))
        return err_set(err, ERR_STALE, "plan %s is %s", p->body->id, plan_state_name(p->state));
    if (uses(p, vote->key))
        return err_set(err, ERR_EXISTS, "plan %s is already covered by this standing order",
                       p->body->id);
    if (library_check_policy_may_run_plan(st->library, p->body->policy, p->body->class, err) < 0 ||
        state_read_order(vote, &o, err) < 0 || order_covers(&o, p->body, at, err) < 0 ||
        (o.rolled[0] != '\0' && o.to_hosts[0] == '\0' && check_roll(st, p, vote, err) < 0))
        return -(int)err->code;
    if (o.start_at != 0 && !state_scheduled_drain_has_started(st, vote))
        return err_set(err, ERR_DENIED, "the scheduled drain has not started");
    if (!st->has_large_tables) /* a voter of version 0.4.0 also applies this limit to a roll */
        o.moves_per_hour = MIN(o.moves_per_hour, (unsigned)ORDER_MOVES_MAX);
    unsigned n = state_count_order_actions(st, vote->key, at);
    if (n + p->body->n_moves > o.moves_per_hour)
        return err_set(err, ERR_LIMIT,
                       "standing order %s has already used %u of its %u migrations per hour",
                       o.name, n, o.moves_per_hour);
    if (p->n_votes >= GATE_VOTES_MAX - 1)
        return err_set(err, ERR_LIMIT, "plan %s has too many signed commands", p->body->id);
    return 0;
}

const Skein__Vote *state_order_for(const struct state *st, const struct plan *p, msec wall,
                                   struct err *err)
{
    struct err why;
    err_set(err, ERR_NOT_FOUND, "no standing order is active");
    /* The leader asks for every waiting plan in every tick, and reading the orders is costly. */
    if (p->body->policy[0] == '\0' && !site_drain_is_wave(p->body))
        return NULL;
    /* If an approval rule requires users, every order that covers the plan is added in vain. */
    if (p->n_votes >= GATE_VOTES_MAX / 2) {
        err_set(err, ERR_LIMIT, "plan %s keeps its remaining approvals for users", p->body->id);
        return NULL;
    }
    for (size_t i = 0; i < st->n_orders; i++) {
        if (check_use(st, p, st->orders[i], wall, &why) == 0 &&
            automation_check_signer(st, st->orders[i], wall, &why) == 0)
            return st->orders[i];
        struct order o; /* of those for its policy, the reason is worth telling */
        if (state_read_order(st->orders[i], &o, err) == 0 && strcmp(o.policy, p->body->policy) == 0)
            *err = why;
    }
    return NULL;
}

int state_apply_order_use(struct state *st, const Skein__OrderUse *use, struct err *err)
{
    struct plan *p;
    size_t i = 0;
    if (use->order == NULL || strlen(use->order) != HASH_HEX_SIZE - 1)
        return err_set(err, ERR_INVALID, "order: a field is missing");
    const struct plan *earlier = state_plan(st, use->order);
    if (earlier != NULL)
        return state_extend_approval(st, earlier, use->plan, err);
    forget_expired(st);
    if (use->plan == NULL && find_order(st, use->order, &i, err) == 0)
        return state_start_scheduled_drain(st, st->orders[i], err);
    if (state_need_plan(st, use->plan, &p, err) < 0 || find_order(st, use->order, &i, err) < 0 ||
        check_use(st, p, st->orders[i], st->last.at, err) < 0)
        return -(int)err->code;
    Skein__Vote *vote = (Skein__Vote *)codec_copy(&st->orders[i]->base);
    vote->at_ms = (uint64_t)st->last.at;
    state_add_vote(p, vote);
    st->last.kind = STATE_APPROVAL;
    st->last.verb = GATE_ORDER;
    set_text(st->last.plan, sizeof st->last.plan, p->body->id);
    set_text(st->last.who, sizeof st->last.who, vote->person);
    set_text(st->last.reason, sizeof st->last.reason, vote->reason);
    st->last.from = st->last.to = p->state;
    if (state_judge(st, p, st->last.at, err) < 0)
        return 0; /* the gate wants more */
    _cleanup_(freep) char *reason =
        xasprintf("by standing order %.12s of %s", vote->key, vote->person);
    state_set(st, p, SKEIN__PLAN_STATE__PLAN_APPROVED, reason);
    return 0;
}
