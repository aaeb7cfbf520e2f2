/* state/votes.c - people's commands: verified, counted, never taken twice. */
#include "agent/core/ha/failures.h"
#include "agent/core/orders/admin_vms.h"
#include "agent/core/orders/spread_request.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/orders/tags.h"
#include "agent/core/state/bulk_commands.h"
#include "agent/core/state/changes.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/policy_level.h"
#include "agent/core/state/replay_list.h"
#include "agent/core/state/revision.h"
#include "agent/core/state/scheduled_drains.h"
#include "agent/core/state/state_priv.h"
#include "agent/core/state/trial.h"
#include "proto/base/shell.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/removal.h"

/* ---- votes ---- */

Skein__Vote *state_vote_record(const struct gate_vote *v, const ProtobufCBinaryData *envelope,
                               msec at)
{
    Skein__Vote r = command_vote(gate_verb_name(v->verb), COMMAND_BY(v), envelope, at);
    CODEC_SET(&r, rollback, v->rollback);
    r.has_privileged = r.privileged = v->privileged;
    r.ticket = v->ticket[0] != '\0' ? (char *)v->ticket : NULL;
    _cleanup_(freep) char *scope = NULL;
    if (v->later_plans.kind != LATER_PLANS_NONE) {
        _cleanup_json_ json_t *member = later_plans_to_json(&v->later_plans);
        scope = json_dumps(member, JSON_COMPACT | JSON_SORT_KEYS);
        CODEC_SET(&r, command, (ProtobufCBinaryData){strlen(scope), (uint8_t *)scope});
    }
    if (v->verb == GATE_ROLLBACK) {
        r.plan = (char *)v->plan;
        r.digest = (char *)v->digest;
    }
    return (Skein__Vote *)codec_copy(&r.base);
}

/* The request that came with a plan was compared with it then (state/plans.c). */
static void set_how(struct gate_vote *v, const struct migration_choice *how)
{
    if (v->verb != GATE_MIGRATE || gate_same_how(NULL, how))
        return;
    _cleanup_json_ json_t *o = migration_request(how);
    _cleanup_(freep) char *text = json_dumps(o, JSON_COMPACT);
    set_text(v->parameters, sizeof v->parameters, text);
}

/* What a plan's votes said when they were verified. */
static size_t read_votes(const struct plan *p, struct gate_vote *votes)
{
    for (size_t i = 0; i < p->n_votes; i++) {
        const Skein__Vote *r = p->votes[i];
        struct gate_vote v = {.roles = r->roles, .expires_at = 0};
        for (int verb = GATE_APPROVE; verb <= GATE_SPREAD; verb++)
            if (strcmp(r->verdict, gate_verb_name((enum gate_verb)verb)) == 0) {
                v.verb = (enum gate_verb)verb;
                v.expires_at =
                    (msec)r->expires_at_ms; /* a newer version's verdict counts for nothing */
            }
        v.rollback = r->rollback != 0;
        v.privileged = r->privileged != 0;
        set_text(v.person, sizeof v.person, r->person);
        set_text(v.key, sizeof v.key, r->key);
        /* The request for a rollback and what it stands on are about the plan rolled back. */
        bool other = r->plan != NULL && r->digest != NULL;
        set_text(v.plan, sizeof v.plan, other ? r->plan : p->body->id);
        set_text(v.digest, sizeof v.digest, other ? r->digest : p->body->digest);
        bool starts = start_request_of(p->body, v.parameters);
        const struct plan_move *subject = &p->body->moves[starts ? p->body->n_moves - 1 : 0];
        set_text(v.uuid, sizeof v.uuid, subject->uuid);
        set_text(v.to, sizeof v.to, subject->to);
        for (size_t k = 1; k < p->body->n_moves && v.n_with < GATE_GROUP_MAX; k++)
            set_text(v.with[v.n_with++], UUID_SIZE, p->body->moves[k].uuid);
        if (!starts)
            set_how(&v, &p->body->moves[0].how);
        set_text(v.reason, sizeof v.reason, r->reason);
        set_text(v.ticket, sizeof v.ticket, r->ticket);
        struct err err;
        if (v.verb == GATE_ORDER) {
            set_text(v.envelope_digest, sizeof v.envelope_digest, r->key);
            if (state_read_order(r, &v.order, &err) < 0)
                v.expires_at = 0; /* it was read before it came in: counts for nothing */
        }
        votes[i] = v;
    }
    return p->n_votes;
}

const struct gate_rules *state_gates(const struct state *st)
{
    const struct trust *trust;
    struct err err;
    if (st->conf->trust == NULL || state_trust(st, &trust, &err) < 0)
        return NULL;
    return trust_gates(trust);
}

struct gate_facts state_gate_facts(const struct state *st, const struct plan *p)
{
    return (struct gate_facts){.rules = p->put->gates,
                               .n_rules = p->put->n_gates,
                               .orders = p->put->four_eyes ? st->admin : NULL,
                               .one_person = p->put->one_person};
}

int state_gate(const struct state *st, const struct plan *p, msec wall, struct gate_verdict *ret,
               struct err *err)
{
    _cleanup_(freep) struct gate_vote *votes = xcalloc(p->n_votes + 1, sizeof *votes);
    struct gate_facts facts = state_gate_facts(st, p);
    size_t n = read_votes(p, votes);
    return gate_judge(state_gates(st), &facts, p->body, votes, n, wall, ret, err);
}

/* When the last of what opens its gate came. */
static msec approved_at(const struct plan *p)
{
    msec at = 0;
    for (size_t i = 0; i < p->n_votes; i++) {
        const Skein__Vote *vote = p->votes[i];
        at = MAX(at, (msec)vote->at_ms);
        if (vote->has_command && strcmp(vote->verdict, gate_verb_name(GATE_APPROVE)) == 0)
            at = MAX(at, p->made_at); /* an approval of later plans can be older than the plan */
    }
    return at;
}

static int check_notice(const struct gate_rule *r, const struct plan *p, msec wall, struct err *err)
{
    msec until = sat_add(approved_at(p), r->notice);
    if (r->notice == 0 || wall >= until)
        return 0;
    return err_set(err, ERR_UNAVAILABLE, "approval rule %s: %lld s of the notice period remain",
                   r->name, (long long)((until - wall + 999) / 1000));
}

int state_gate_when(const struct state *st, const struct plan *p, msec wall, struct err *err)
{
    const struct gate_rules *rules = state_gates(st);
    struct gate_facts facts = state_gate_facts(st, p);
    for (size_t i = 0; rules != NULL && i < rules->n; i++)
        if (gate_rule_concerns(&rules->rules[i], p->body, &facts) &&
            check_notice(&rules->rules[i], p, wall, err) < 0)
            return -(int)err->code;
    return gate_when(rules, &facts, p->body, plan_state_running(p->state), wall, err);
}

/* May this action begin, by one rule's canary? */
static int check_canary(const struct gate_rule *r, const struct plan *p, const struct plan_item *i,
                        msec wall, struct err *err)
{
    size_t at = (size_t)(i - p->items);
    msec ended = 0;
    for (size_t k = 0; at >= r->canary && k < r->canary; k++) {
        const struct plan_item *o = &p->items[k];
        Skein__ActionState s = plan_item_state(o);
        if (!plan_action_ended(s))
            return err_set(err, ERR_UNAVAILABLE,
                           "approval rule %s: waiting for the canary VM %s to migrate first",
                           r->name, o->move->vm);
        if (s != SKEIN__ACTION_STATE__ACTION_SUCCEEDED && s != SKEIN__ACTION_STATE__ACTION_SKIPPED)
            return err_set(err, ERR_CANCELLED,
                           "approval rule %s: the migration of the canary VM %s ended as %s",
                           r->name, o->move->vm, plan_action_name(s));
        ended = MAX(ended, (msec)o->report->ended_at_ms);
    }
    if (wall < sat_add(ended, r->soak) && ended > 0)
        return err_set(
            err, ERR_UNAVAILABLE,
            "approval rule %s: %lld s of the soak time after the canary migrations remain", r->name,
            (long long)((ended + r->soak - wall + 999) / 1000));
    return 0;
}

int state_gate_canary(const struct state *st, const struct plan *p, const struct plan_item *i,
                      msec wall, struct err *err)
{
    const struct gate_rules *rules = state_gates(st);
    struct gate_facts facts = state_gate_facts(st, p);
    for (size_t k = 0; rules != NULL && k < rules->n; k++)
        if (rules->rules[k].canary > 0 && gate_rule_concerns(&rules->rules[k], p->body, &facts) &&
            check_canary(&rules->rules[k], p, i, wall, err) < 0)
            return -(int)err->code;
    return 0;
}

int state_judge(const struct state *st, const struct plan *p, msec at, struct err *err)
{
    struct gate_verdict verdict;
    return state_gate(st, p, at, &verdict, err);
}

void state_add_vote(struct plan *p, Skein__Vote *vote)
{
    ARRAY_APPEND(p->votes, p->n_votes, p->cap_votes, vote);
}

/* ---- people's commands ---- */

static int check_unused(const struct state *st, const struct trust_command *c, struct err *err)
{
    if (replay_list_contains(st, c))
        return err_set(err, ERR_EXISTS, "this signed command from %s was already submitted",
                       c->person);
    if (state_reject_stale_command(st, c, err) < 0)
        return -(int)err->code;
    return replay_list_check_space(st, c, err);
}

static int make_room_for_request(struct state *st, struct err *err)
{
    if (st->n_requests < ROUTINE_REQUESTS_MAX)
        return 0;
    for (size_t i = 0; i < st->n_requests; i++) {
        if (state_request_open(st->requests[i]))
            continue;
        messages_remove(st->requests, &st->n_requests, i);
        return 0;
    }
    return err_set(err, ERR_LIMIT, "%d requests are already waiting; try again later",
                   ROUTINE_REQUESTS_MAX);
}

/* What has ended, and moved something, may be put back; once. */
static int check_rollback(const struct state *st, const struct gate_vote *v, struct err *err)
{
    struct plan *p;
    if (state_need_plan(st, v->plan, &p, err) < 0)
        return -(int)err->code;
    if (strcmp(v->digest, p->body->digest) != 0)
        return err_set(err, ERR_DENIED, "plan %s: %s signed a different digest than the plan's",
                       p->body->id, v->person);
    if (!plan_state_ended(p->state))
        return err_set(err, ERR_CONFLICT, "plan %s is %s; try: %s", p->body->id,
                       plan_state_name(p->state), SHELL("skein plan cancel %s", p->body->id));
    if (plan_count(p, SKEIN__ACTION_STATE__ACTION_SUCCEEDED) == 0)
        return err_set(err, ERR_CONFLICT,
                       "plan %s migrated no VMs, so there is nothing to roll back", p->body->id);
    return 0;
}

/* The leader plans a spread from the signed command, which is too large for the parameters. */
static void keep_command(Skein__Vote *vote, const json_t *command)
{
    char *text = json_dumps(command, JSON_COMPACT | JSON_SORT_KEYS);
    CODEC_SET(vote, command, (ProtobufCBinaryData){strlen(text), (uint8_t *)text});
}

static int apply_request(struct state *st, const struct gate_vote *v, const json_t *command,
                         const ProtobufCBinaryData *envelope, struct err *err)
{
    if (v->verb == GATE_ROLLBACK && check_rollback(st, v, err) < 0)
        return -(int)err->code;
    if (state_find_request(st, v->nonce) != NULL)
        return err_set(err, ERR_EXISTS, "this request was already submitted");
    if (make_room_for_request(st, err) < 0)
        return -(int)err->code;
    Skein__RequestRecord r = SKEIN__REQUEST_RECORD__INIT;
    r.nonce = (char *)v->nonce;
    r.vote = state_vote_record(v, envelope, st->last.at);
    if (v->verb == GATE_SPREAD)
        keep_command(r.vote, command);
    if (v->run_for > 0 && st->version >= CLUSTER_VERSION_0_8)
        CODEC_SET(r.vote, run_for_ms, (uint64_t)v->run_for);
    r.vm = (char *)v->vm;
    r.uuid = (char *)v->uuid;
    r.to = (char *)v->to;
    r.parameters = v->parameters[0] != '\0' ? (char *)v->parameters : NULL;
    r.rolls_back = v->verb == GATE_ROLLBACK ? (char *)v->plan : NULL;
    r.has_drill = r.drill = gate_verb_is_wake_standby_or_wake_test(v->verb);
    ARRAY_APPEND(st->requests, st->n_requests, st->cap_requests, CODEC_COPY(&r));
    skein__vote__free_unpacked(r.vote, NULL);
    state_pause_site_drains(st, r.rolls_back);
    st->last.kind = STATE_COMMAND;
    set_text(st->last.request, sizeof st->last.request, v->nonce);
    return 0;
}

/* Does this verb make sense in the plan's state? Cancelling does in every one. */
static bool vote_in_time(const struct plan *p, enum gate_verb verb)
{
    switch (verb) {
    case GATE_APPROVE:
        return plan_state_waits(p->state);
    case GATE_REJECT:
        return plan_state_waits(p->state) || p->state == SKEIN__PLAN_STATE__PLAN_APPROVED;
    case GATE_CANCEL:
        return !plan_state_ended(p->state) && p->state != SKEIN__PLAN_STATE__PLAN_CANCELLING;
    case GATE_PAUSE:
        return p->state == SKEIN__PLAN_STATE__PLAN_ONGOING;
    case GATE_RESUME:
        return p->state == SKEIN__PLAN_STATE__PLAN_PAUSED;
    case GATE_MIGRATE:
    case GATE_ORDER:
    case GATE_ORDER_REMOVE:
    case GATE_ROLLBACK:
    case GATE_DRILL:
    case GATE_WAKE:
    case GATE_STANDBY:
    case GATE_SPREAD:
        break;
    }
    return false;
}

/* Cancelling an ended plan confirms that its missing VMs were deleted (driver_revisit()). */
static bool confirms_deletion(const struct state *st, const struct plan *p, enum gate_verb verb)
{
    if (!state_has_host_statuses(st))
        return false; /* a voter older than 0.6.0 would refuse the command */
    return verb == GATE_CANCEL && plan_state_ended(p->state) &&
           plan_count(p, SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR) > 0;
}

static bool suits_all_rules(const struct state *st, const char *ticket)
{
    const struct gate_rules *rules = state_gates(st);
    for (size_t i = 0; rules != NULL && i < rules->n; i++)
        if (!gate_rule_takes_ticket(&rules->rules[i], or_empty(ticket)))
            return false;
    return true;
}

/* An approval without the right ticket does not count, so its signer can replace it. */
static bool corrects_ticket(const struct state *st, const struct gate_vote *v,
                            const Skein__Vote *earlier)
{
    bool is_own_approval = text_is(earlier->verdict, gate_verb_name(GATE_APPROVE)) &&
                           text_is(earlier->person, v->person);
    bool has_new_ticket =
        v->verb == GATE_APPROVE && is_nonempty(v->ticket) && !text_is(earlier->ticket, v->ticket);
    return is_own_approval && has_new_ticket && !suits_all_rules(st, earlier->ticket) &&
           state_has_host_statuses(st);
}

static void drop_corrected_approval(const struct state *st, struct plan *p,
                                    const struct gate_vote *v)
{
    size_t n_kept = 0;
    for (size_t i = 0; i < p->n_votes; i++) {
        if (corrects_ticket(st, v, p->votes[i]))
            skein__vote__free_unpacked(p->votes[i], NULL);
        else
            p->votes[n_kept++] = p->votes[i];
    }
    p->n_votes = n_kept;
}

/* May this person say this of this plan now? */
static int check_vote(const struct state *st, const struct plan *p, const struct gate_vote *v,
                      struct err *err)
{
    struct gate_facts facts = state_gate_facts(st, p);
    bool alone = gate_one_person(state_gates(st), &facts);
    if (strcmp(v->digest, p->body->digest) != 0)
        return err_set(err, ERR_DENIED, "plan %s: %s signed a different digest than the plan's",
                       p->body->id, v->person);
    if (!vote_in_time(p, v->verb) && !confirms_deletion(st, p, v->verb)) {
        bool ended = plan_state_ended(p->state);
        bool is_early = v->verb == GATE_PAUSE && !ended && !plan_state_running(p->state);
        return err_set(err, ERR_STALE, "plan %s is %s: too %s to %s the plan%s", p->body->id,
                       plan_state_name(p->state), is_early ? "early" : "late",
                       gate_verb_name(v->verb),
                       v->verb == GATE_REJECT && !ended ? "; try: skein plan cancel" : "");
    }
    if (v->verb == GATE_APPROVE && !alone && state_gates(st) != NULL &&
        state_gates(st)->one_person &&
        (gate_ordered_by(v, &facts, p->body) ||
         (p->put->request != NULL && strcmp(p->put->author, v->person) == 0)))
        return err_set(err, ERR_DENIED,
                       "plan %s: %s cannot approve it, because it was made before the upgrade; "
                       "cancel the plan and request it again",
                       p->body->id, v->person);
    if (v->verb == GATE_APPROVE && !alone && gate_ordered_by(v, &facts, p->body))
        return err_set(err, ERR_DENIED,
                       "plan %s: %s issued the command that caused this plan and cannot approve "
                       "it; another user must approve the plan",
                       p->body->id, v->person);
    for (size_t i = 0; v->verb == GATE_APPROVE && i < p->n_votes; i++) {
        const Skein__Vote *o = p->votes[i];
        bool same = strcmp(o->person, v->person) == 0 || strcmp(o->key, v->key) == 0;
        bool asked = strcmp(o->verdict, gate_verb_name(GATE_MIGRATE)) == 0 ||
                     strcmp(o->verdict, gate_verb_name(GATE_ROLLBACK)) == 0 ||
                     strcmp(o->verdict, gate_verb_name(GATE_DRILL)) == 0 ||
                     strcmp(o->verdict, gate_verb_name(GATE_WAKE)) == 0 ||
                     strcmp(o->verdict, gate_verb_name(GATE_STANDBY)) == 0 || spread_request_is(o);
        if ((same && asked && alone) || corrects_ticket(st, v, o))
            continue;
        if (same && asked)
            return err_set(err, ERR_DENIED,
                           "plan %s: %s requested this plan and cannot approve it; another user "
                           "must approve the plan, unless the roster allows self-approval",
                           p->body->id, v->person);
        if (same)
            return err_set(err, ERR_EXISTS, "plan %s: %s has already approved this plan",
                           p->body->id, v->person);
    }
    return 0;
}

static bool is_own(const struct state *st, const struct plan *p)
{
    struct gate_verdict verdict;
    struct err err;
    state_gate(st, p, st->last.at, &verdict, &err);
    return verdict.one_person;
}

static Skein__PlanState after_vote(const struct state *st, const struct plan *p,
                                   enum gate_verb verb)
{
    struct err why;
    if (confirms_deletion(st, p, verb))
        return p->state;
    if (verb == GATE_PAUSE)
        return SKEIN__PLAN_STATE__PLAN_PAUSED;
    if (verb == GATE_RESUME)
        return SKEIN__PLAN_STATE__PLAN_ONGOING;
    if (verb == GATE_REJECT)
        return SKEIN__PLAN_STATE__PLAN_REJECTED;
    if (verb == GATE_CANCEL)
        return plan_state_running(p->state) ? SKEIN__PLAN_STATE__PLAN_CANCELLING
                                            : SKEIN__PLAN_STATE__PLAN_CANCELLED;
    return state_judge(st, p, st->last.at, &why) == 0 ? SKEIN__PLAN_STATE__PLAN_APPROVED : p->state;
}

static int apply_vote(struct state *st, const struct gate_vote *v,
                      const ProtobufCBinaryData *envelope, struct err *err)
{
    struct plan *p;
    if (state_need_plan(st, v->plan, &p, err) < 0 || check_vote(st, p, v, err) < 0)
        return -(int)err->code;
    /* The last place is kept for a no. Pausing and resuming may be done often: the plan's state is
     * all that is kept of them. */
    bool kept = v->verb != GATE_PAUSE && v->verb != GATE_RESUME;
    size_t limit = v->verb == GATE_APPROVE ? GATE_VOTES_MAX - 1 : GATE_VOTES_MAX;
    if (kept && p->n_votes >= limit)
        return err_set(err, ERR_LIMIT, "plan %s has too many signed commands", p->body->id);
    drop_corrected_approval(st, p, v);
    if (kept)
        state_add_vote(p, state_vote_record(v, envelope, st->last.at));
    set_text(st->last.reason, sizeof st->last.reason, v->reason);
    st->last.kind = STATE_APPROVAL;
    st->last.verb = v->verb;
    st->last.one_person = v->verb == GATE_APPROVE && is_own(st, p);
    st->last.from = st->last.to = p->state;
    Skein__PlanState to = after_vote(st, p, v->verb);
    if (to != p->state) {
        _cleanup_(freep) char *reason =
            xasprintf("%s by %s%s%s", v->verb == GATE_RESUME ? "resumed" : plan_state_name(to),
                      v->person, v->reason[0] != '\0' ? ": " : "", v->reason);
        state_set(st, p, to, reason);
    }
    /* If a "restore" plan is rejected, cancel the pending returns of its VMs. Voters of version
     * 0.3.0 do not, so first check that the HA failure rules are in use, which proves that no such
     * voter remains. */
    if (to == SKEIN__PLAN_STATE__PLAN_REJECTED && strcmp(p->body->class, "restore") == 0 &&
        ha_failure_rules_were_used(st->ha))
        for (size_t i = 0; i < p->body->n_moves; i++)
            admin_moved(st->admin, p, &p->body->moves[i]); /* cancel the VM's pending return */
    return 0;
}

static int apply_plan_command(struct state *st, const struct trust_command *c,
                              const Skein__EnvelopePut *put, struct err *err)
{
    struct gate_vote v;
    if (gate_command(c, &v, err) < 0)
        return -(int)err->code;
    set_text(st->last.plan, sizeof st->last.plan, v.plan);
    if (v.verb == GATE_ORDER && json_path_is_true(c->command, "activate"))
        return policy_level_apply_auto(st, &v, c->command, put, err);
    if (v.verb == GATE_ORDER)
        return state_apply_order(st, &v, c->command, &put->envelope, err);
    if (v.verb == GATE_ORDER_REMOVE)
        return state_apply_order_remove(st, &v, err);
    if (gate_asks_for_plan(v.verb))
        return apply_request(st, &v, c->command, &put->envelope, err);
    return apply_vote(st, &v, &put->envelope, err);
}

/* What it is about, for the audit. */
static void describe(const struct admin_command *c, char *ret, size_t size)
{
    struct buf text = {0};
    for (size_t i = 0; i < c->n_hosts; i++)
        buf_addf(&text, "%s%s", i > 0 ? ", " : "", c->hosts[i]);
    if (c->uuid[0] != '\0')
        buf_addf(&text, "VM %s (%s)", c->vm, c->uuid);
    for (unsigned w = 0; w < ADMIN_WITHOUT_COUNT; w++)
        if ((c->without & 1u << w) != 0)
            buf_addf(&text, " without %s", admin_without_name(w));
    if (c->until != 0)
        buf_addf(&text, "%suntil %s", text.len > 0 ? " " : "", TIME_TEXT(c->until));
    buf_adds(&text, c->id);
    snprintf(ret, size, "%s", text.data != NULL ? text.data : "");
    buf_done(&text);
}

/* Moves of a drain that nothing holds up any more when its host is restored. */
static void note_leaving(struct state *st, const struct admin_command *c)
{
    for (size_t i = 0; i < st->n_plans; i++)
        for (size_t k = 0; k < st->plans[i]->body->n_moves; k++) {
            const struct plan_item *item = &st->plans[i]->items[k];
            Skein__ActionState now = plan_item_state(item);
            bool leaves =
                item->move->type == PLAN_MIGRATE && (now == SKEIN__ACTION_STATE__ACTION_PERMITTED ||
                                                     now == SKEIN__ACTION_STATE__ACTION_RUNNING ||
                                                     now == SKEIN__ACTION_STATE__ACTION_UNKNOWN);
            for (size_t h = 0; leaves && h < c->n_hosts; h++)
                if (strcmp(c->hosts[h], item->move->from) == 0)
                    admin_leaves(st->admin, st->plans[i], item->move);
        }
}

static void omit_hosts_that_stay_in_maintenance(const struct state *st, struct admin_command *drain)
{
    size_t kept = 0;
    for (size_t i = 0; i < drain->n_hosts; i++)
        if (!state_drain_keeps_maintenance(st, drain->hosts[i]))
            memmove(drain->hosts[kept++], drain->hosts[i], sizeof drain->hosts[i]);
    drain->n_hosts = kept;
}

/* Records an applied command, or one VM's part of it. */
static void note_order(struct state *st, const struct admin_command *c)
{
    for (size_t i = 0; c->verb == ADMIN_HOLD && i < st->n_plans; i++)
        admin_hold_after(st->admin, c->uuid, st->plans[i]->made_at);
    timeline_note_command(st->timeline, c, st->last.at);
    st->last.kind = STATE_ADMIN;
    st->last.admin = c->verb;
    set_text(st->last.reason, sizeof st->last.reason, c->reason);
}

static int apply_to_vms(struct state *st, const struct trust_command *t,
                        const Skein__EnvelopePut *put, struct err *err)
{
    _cleanup_(freep) struct admin_command *c = xmalloc(sizeof *c);
    _cleanup_json_ json_t *parts = admin_split_by_vm(t->command);
    _cleanup_(buf_done) struct buf about = {0};
    if (admin_apply_to_vms(st->admin, t, &put->envelope, st->last.at, err) < 0)
        return -(int)err->code;
    buf_addf(&about, "%zu VMs:", json_array_size(parts));
    JSON_EACH_AT (i, part, parts) {
        admin_read_part(t, part, c, err); /* it was read before it was applied */
        note_order(st, c);
        buf_addf(&about, "%s %s", i > 0 ? "," : "", c->vm[0] != '\0' ? c->vm : c->uuid);
    }
    text_cut(about.data, sizeof st->last.about - 1);
    set_text(st->last.about, sizeof st->last.about, about.data);
    return 0;
}

static int apply_admin(struct state *st, const struct trust_command *t,
                       const Skein__EnvelopePut *put, struct err *err)
{
    _cleanup_(freep) struct admin_command *c = xcalloc(1, sizeof *c);
    if (admin_read(t, c, err) < 0)
        return -(int)err->code;
    if (json_at(t->command, "with") != NULL)
        return apply_to_vms(st, t, put, err);
    if (c->verb == ADMIN_RESTORE && put->leaving) /* else not all voters would */
        note_leaving(st, c);
    _cleanup_json_ json_t *scheduled = state_list_started_drains(st);
    _cleanup_(freep) struct admin_command *applied = xmemdup(c, sizeof *c);
    if (c->verb == ADMIN_DRAIN && st->last.with_reserves) /* all voters have protocol version 17 */
        omit_hosts_that_stay_in_maintenance(st, applied);
    if (admin_apply(st->admin, applied, &put->envelope, st->last.at, st->last.with_reserves, err) <
        0)
        return -(int)err->code;
    state_drop_ended_drains(st, scheduled);
    /* Admin only: `skein host remove` */
    bool is_removal =
        c->verb == ADMIN_RESTORE && c->no_return && text_is(c->reason, REMOVAL_REASON);
    for (size_t i = 0; is_removal && (t->roles & TRUST_ADMIN) != 0 && i < c->n_hosts; i++)
        state_set_host_phase(st, c->hosts[i], HOST_PHASE(REMOVED));
    note_order(st, c);
    st->last.is_forced = json_is_true(json_object_get(t->command, "force"));
    describe(c, st->last.about, sizeof st->last.about);
    return 0;
}

static int apply_policy(struct state *st, const struct trust_command *t,
                        const Skein__EnvelopePut *put, struct err *err)
{
    _cleanup_(library_command_done) struct library_command c = {0};
    if (library_read(t, &c, err) < 0)
        return -(int)err->code;
    if (c.verb == LIBRARY_SWITCH)
        return policy_level_apply_switch(st, &c, put, err);
    if (library_apply(st->library, &c, &put->envelope, st->last.at, err) < 0)
        return -(int)err->code;
    note_applied(st, STATE_POLICY, c.policy, c.reason);
    st->last.policy = c.verb;
    set_text(st->last.digest, sizeof st->last.digest, c.digest);
    return 0;
}

static int apply_rule(struct state *st, const struct trust_command *t,
                      const Skein__EnvelopePut *put, struct err *err)
{
    _cleanup_(rulebook_command_done) struct rulebook_command c = {0};
    if (rulebook_read(t, &c, err) < 0 ||
        rulebook_apply(st->rulebook, &c, &put->envelope, st->last.at, err) < 0)
        return -(int)err->code;
    note_applied(st, STATE_RULE, c.name, c.reason);
    st->last.rule = c.verb;
    st->last.is_forced = json_is_true(json_object_get(t->command, "force"));
    return 0;
}

static int apply_settings(struct state *st, const struct trust_command *c,
                          const Skein__EnvelopePut *put, struct err *err)
{
    _cleanup_(buf_done) struct buf keys = {0};
    if (tags_check_command(state_gates(st), c, err) < 0 ||
        (!st->has_large_tables &&
         settings_check_shared_limits(st->settings, c, put->envelope.len, err) < 0) ||
        settings_apply(st->settings, c, &put->envelope, st->last.at, err) < 0)
        return -(int)err->code;
    /* For the audit log, which must not contain the values. */
    JSON_EACH_MEMBER (key, value, settings_command_values(c))
        buf_addf(&keys, "%s%s %s", keys.len > 0 ? ", " : "", json_is_null(value) ? "unset" : "set",
                 key);
    _cleanup_(freep) char *about = buf_take(&keys);
    text_cut(about, sizeof st->last.about - 1);
    note_applied(st, STATE_SETTINGS, about, text_at(c->command, "reason"));
    return 0;
}

static int apply_token(struct state *st, const struct trust_command *t,
                       const Skein__EnvelopePut *put, struct err *err)
{
    _cleanup_(freep) struct tokens_command *c = xcalloc(1, sizeof *c);
    if (tokens_read(t, c, err) < 0 ||
        tokens_apply(st->tokens, c, &put->envelope, st->last.at, err) < 0)
        return -(int)err->code;
    note_applied(st, STATE_TOKEN, tokens_find(st->tokens, c->id)->host, c->reason);
    st->last.token = c->verb;
    set_text(st->last.digest, sizeof st->last.digest, c->id);
    return 0;
}

int state_apply_token_use(struct state *st, const Skein__TokenUse *use, struct err *err)
{
    const Skein__Token *token;
    if (tokens_use(st->tokens, use, st->last.at, &token, err) < 0)
        return -(int)err->code;
    st->last.kind = STATE_TOKEN;
    st->last.token = TOKENS_USE;
    set_text(st->last.about, sizeof st->last.about, token->host);
    snprintf(st->last.digest, sizeof st->last.digest, "%.*s", TOKENS_ID_SIZE - 1, token->hash);
    set_text(st->last.who, sizeof st->last.who, token->issuer);
    return 0;
}

typedef int apply_function(struct state *st, const struct trust_command *c,
                           const Skein__EnvelopePut *put, struct err *err);

#define APPLY(family, rows, admit, apply) [family] = (apply),
static apply_function *const apply_functions[] = {COMMAND_FAMILIES(APPLY)};

int state_apply_command(struct state *st, const struct trust_command *c,
                        const Skein__EnvelopePut *put, struct err *err)
{
    enum command_family family;
    if (command_find_definition_by_type(command_type(c), &family) == NULL ||
        apply_functions[family] == NULL)
        return command_set_unsupported_error(command_type(c), err);
    /* Expire old entries before the replay check, because older voters do so in this order. */
    if (family == FAMILY_ADMIN)
        admin_expire(st->admin, st->last.at);
    if (check_unused(st, c, err) < 0) {
        /* Record the plan ID, so that the audit log shows it for a replayed command. */
        set_text(st->last.plan, sizeof st->last.plan,
                 json_string_value(json_object_get(c->command, "plan")));
        return -(int)err->code;
    }
    if (policy_level_check_version(st, c->command, err) < 0 ||
        bulk_command_check_version(st, c->command, err) < 0 ||
        revision_check(st, c->command, st->last.at, err) < 0)
        return -(int)err->code;
    return apply_functions[family](st, c, put, err);
}

int state_open_envelope(struct state *st, const Skein__EnvelopePut *put, struct trust_command *ret,
                        struct err *err)
{
    const struct trust *trust;
    st->last.command = true;
    if (!put->has_envelope)
        return err_set(err, ERR_INVALID, "the command has no signed envelope");
    if (state_trust(st, &trust, err) < 0)
        return -(int)err->code;
    return command_open(trust, st->conf->cluster_uuid, put->envelope.data, put->envelope.len,
                        st->last.at, ret, err);
}

int state_apply_opened(struct state *st, const struct trust_command *c,
                       const Skein__EnvelopePut *put, struct err *err)
{
    st->last.command = true;
    set_text(st->last.who, sizeof st->last.who, c->person);
    replay_list_expire(st);
    _cleanup_json_ json_t *before = st->is_trial ? NULL : changes_read_values(st, c);
    int rc = state_apply_command(st, c, put, err);
    if (rc != 0)
        return rc;
    replay_list_add(st, c);
    if (!st->is_trial)
        timeline_add_command(st, c, before);
    return 0;
}

int state_apply_envelope(struct state *st, const Skein__EnvelopePut *put, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command c = {0};
    if (state_open_envelope(st, put, &c, err) < 0)
        return -(int)err->code;
    return state_apply_opened(st, &c, put, err);
}

int state_apply_close(struct state *st, const Skein__RequestClose *close, struct err *err)
{
    Skein__RequestRecord *r = state_find_request(st, close->nonce);
    if (r == NULL)
        return err_set(err, ERR_NOT_FOUND, "the request does not exist");
    if (!state_request_open(r))
        return err_set(err, ERR_CONFLICT, "the request was already answered");
    r->message = xstrdup(close->reason != NULL ? close->reason : "");
    st->last.kind = STATE_COMMAND;
    set_text(st->last.request, sizeof st->last.request, r->nonce);
    set_text(st->last.who, sizeof st->last.who, r->vote->person);
    return 0;
}
