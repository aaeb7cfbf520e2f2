/* needs/answer.c - from an evaluation's answer to a plan that the state takes, or to the reason
 * why there is none. An evaluation that fails costs only itself. */
#include <stdio.h>

#include "agent/core/arbiter/scopes.h"
#include "agent/core/base/task.h"
#include "agent/core/needs/drains.h"
#include "agent/core/needs/needs.h"
#include "agent/core/needs/stopped_vms.h"
#include "agent/core/planning/policy_memory.h"
#include "planner/core/plan/empty_plan.h"
#include "proto/json_read.h"

#define REFUSED_MAX 200 /* VMs whose refusals are kept for the status */

#define GUARD_ERROR_MS ((msec)12 * 3600000) /* a failure at night is still shown in the morning */

#define EMERGENCY_CONTINUES_MS ((msec)5 * 60000)

/* One VM's cooldown would delay all starts of the plan, and a failed start has its own back-off. */
static msec cooldown_time(const struct needs *needs, const struct plan_body *body)
{
    if (body->vm_power && !body->emergency)
        return 0;
    return planning_is_drain_policy(needs->planning, body->policy) ? 0 : LEADER_COOLDOWN_MS;
}

static bool has_migrated_since(const struct state *state, const struct plan_item *item)
{
    FOR_EACH_PLAN (p, state)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (i->move->type == PLAN_MIGRATE && plan_move_same_subject(i->move, item->move) &&
                plan_item_state(i) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
                i->report->ended_at_ms > item->report->ended_at_ms)
                return true;
    return false;
}

/* Returns true if the action is a migration whose destination has reported the VM. */
static bool has_arrived(const struct view *view, const struct plan_item *item)
{
    const struct view_host *host;
    if (item->move->type != PLAN_MIGRATE ||
        plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        return false;
    return view_vm(view, item->move->uuid, &host) != NULL && text_is(host->name, item->move->to);
}

static bool starts_at_destination(const struct plan_body *body, const struct plan_move *earlier)
{
    const struct plan_move *next = plan_body_next_of_subject(body, earlier, NULL);
    return next != NULL && text_is(next->from, earlier->to);
}

static bool moved_lately(const struct needs *needs, const struct step *s, const struct view *view,
                         const struct state *state, const struct plan_body *body,
                         const struct plan_move **ret)
{
    bool is_first = work_of(body)->priority == WORK_PRIORITY_FIRST;
    FOR_EACH_PLAN (p, state) {
        /* One VM that other work has just moved must not delay a whole evacuation. */
        if (is_first && work_kind_of(p->body) != work_kind_of(body))
            continue;
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            if (is_first && plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_CANCELLED)
                continue; /* the VM has not moved, and still has to leave */
            if (!term_has_just_acted(s, item, cooldown_time(needs, body)))
                continue;
            /* Without a cooldown, only a plan from an older snapshot has to wait. */
            if (cooldown_time(needs, body) == 0 && has_arrived(view, item) &&
                starts_at_destination(body, item->move))
                continue;
            if (is_first && has_migrated_since(state, item))
                continue; /* only the VM's last migration counts */
            /* A successful wake-up has no cooldown, as the minimum uptime limits power cycles. */
            for (const struct plan_move *m = NULL;
                 (m = plan_body_next_of_subject(body, item->move, m)) != NULL;)
                if (m->type != PLAN_WAKE ||
                    plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED) {
                    *ret = item->move;
                    return true;
                }
        }
    }
    return false;
}

static const char *describe_past(enum plan_action_type type)
{
    if (type == PLAN_WAKE)
        return "was woken";
    return type == PLAN_STANDBY ? "was sent into standby" : "moved";
}

void needs_body_refused(const struct needs *needs, struct step *s, struct question *q,
                        const char *policy, const struct err *err)
{
    planning_keep_snapshot(needs->planning, s, q);
    effect_audit(s, "plan.refused", "{s:s?, s:s, s:s, s:s}", "policy", policy, "snapshot",
                 q->snapshot_digest, "code", err_name(err->code), "reason", err->msg);
    question_set_outcome(q, s, err->msg);
    q->failures++;
}

void needs_question_failed(const struct needs *needs, struct step *s, struct question *q,
                           const char *policy, const struct err *err)
{
    if (q->failures++ == 0) {
        planning_keep_snapshot(needs->planning, s, q); /* so that it can be replayed */
        effect_audit(s, "policy.failed", "{s:s?, s:s, s:s, s:s}", "policy", policy, "snapshot",
                     q->snapshot_digest, "code", err_name(err->code), "reason", err->msg);
    }
    question_set_outcome(q, s, err->msg);
}

int needs_body_read(const struct step *s, const struct question *q, const char *policy,
                    const char *digest, const struct plan *waiting, const struct evaluated *answer,
                    struct plan_body **ret, struct err *err)
{
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    int rc = plan_body_parse((const uint8_t *)answer->body, answer->body_len, &body, err);
    if (rc < 0)
        return rc;
    if (strcmp(body->snapshot_digest, q->snapshot_digest) != 0)
        return err_set(err, ERR_STALE,
                       "plan %s was made from another snapshot than the one that was evaluated",
                       body->id);
    if (strcmp(body->policy, policy) != 0)
        return err_set(err, ERR_POLICY, "the plan is from policy \"%s\", but \"%s\" was evaluated",
                       body->policy, policy);
    if (digest[0] != '\0' && strcmp(body->policy_digest, digest) != 0)
        return err_set(err, ERR_POLICY,
                       "the plan is from policy version %.12s, but %.12s was evaluated",
                       body->policy_digest, digest);
    bool repeats = waiting != NULL && plan_body_same_moves(waiting->body, body);
    if (!repeats && (rc = question_check_plan(q, answer, moment_world(&s->now), err)) < 0)
        return rc;
    *ret = TAKE_PTR(body);
    return 0;
}

/* Have people ordered something else of hosts since this plan to empty some was made? */
static bool ordered_otherwise(const struct needs *needs, const struct state *state,
                              const struct plan *waiting)
{
    const struct admin *admin = state_admin(state);
    if (!planning_is_drain_policy(needs->planning, waiting->body->policy))
        return false;
    Skein__HostAdmin *const *hosts = NULL;
    for (size_t i = admin_hosts(admin, &hosts); i-- > 0;)
        if ((msec)hosts[i]->since_ms > waiting->made_at)
            return true;
    for (size_t i = 0; i < waiting->body->n_moves; i++) {
        const struct plan_move *m = &waiting->body->moves[i];
        if (!plan_move_is_power(m) && !admin_drains(admin, m->from))
            return true;
    }
    return false;
}

/* Has the waiting plan been contradicted often and long enough to make way? People read plans
 * before they sign them: noise in what is measured must not pull one from under their eyes. What
 * people order is no noise. */
static bool contradicted(const struct needs *needs, struct evaluator *e, const struct step *s,
                         const struct state *state, const struct plan *waiting)
{
    if (ordered_otherwise(needs, state, waiting)) {
        e->disagreed = 0;
        return true;
    }
    if (e->disagreed++ == 0)
        e->disagreed_since = s->now.mono;
    if (e->disagreed < LEADER_DISAGREED || s->now.mono - e->disagreed_since < LEADER_STAND_MS)
        return false;
    e->disagreed = 0;
    return true;
}

/* A policy must propose its plan for a while, so that a spike in the measurements moves nothing.
 * Returns NULL if the plan is due, or else the progress so far. The caller frees the text. */
static char *explain_hold(const struct needs *needs, const struct step *s,
                          const struct evaluator *e, const struct evaluated *answer,
                          const struct work *work)
{
    unsigned runs = MAX(needs->term->conf->policy_agreement, answer->agreement);
    msec hold = MAX(needs->term->conf->policy_hold, answer->hold);
    msec held = sat_sub(moment_world(&s->now), e->wanted_since);
    if (work->skips_debouncing || (e->wanted >= runs && held >= hold))
        return NULL;
    if (e->wanted < runs)
        return xasprintf(
            "the policy has proposed the plan in %u of the required %u consecutive evaluations",
            e->wanted, runs);
    return xasprintf("wanted for %lld of %lld s", (long long)held / 1000, (long long)hold / 1000);
}

/* The policy's last plan has shown that the emergency is no spike. */
static bool continues_evacuation(const struct step *s, const struct state *state,
                                 const struct plan_body *body)
{
    for (size_t i = 0; i < body->n_moves; i++)
        if (plan_move_stops(&body->moves[i]))
            return false;
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (strcmp(p->body->policy, body->policy) == 0)
            return body->emergency && p->body->emergency &&
                   term_is_recent(s, p->changed_at, EMERGENCY_CONTINUES_MS);
    return false;
}

static void plan_again(struct evaluator *e)
{
    e->q.is_replanning = true;
    e->q.next = 0;
}

/* A sound plan of a policy: is it news? */
static void hear_policy_plan(struct needs *needs, struct step *s, const struct view *view,
                             const struct state *state, struct evaluator *e,
                             const struct evaluated *answer, const struct plan_body *body)
{
    const struct plan_move *moved = NULL;
    const struct arbiter a = planning_get_arbiter(needs->planning, s, view, state);
    const struct plan *waiting = scopes_find_waiting_plan(state, body->policy);
    _cleanup_(freep) char *text = NULL;
    struct err why;
    enum proposal_verdict verdict = proposal_judge(&a, body, &e->q.terms, &why);
    if (verdict == PROPOSAL_REPLAN) {
        effect_trace(s, "duty: %s: %s", e->policy, why.msg);
        plan_again(e);
        return;
    }
    bool must_wait =
        verdict == PROPOSAL_ACCEPT && moved_lately(needs, s, view, state, body, &moved);
    /* A relief can move a VM despite its cooldown, but must not wait for one if others can go. */
    if (must_wait && arbiter_get_kind(&a, body) == WORK_RELIEF && !e->q.terms.without_moved_vms) {
        effect_trace(s, "duty: %s: planning around %s, which has just moved", e->policy, moved->vm);
        e->q.terms.without_moved_vms = true;
        plan_again(e);
        return;
    }
    if (e->wanted++ == 0)
        e->wanted_since = moment_world(&s->now);
    bool escalates = waiting != NULL && body->emergency && !waiting->body->emergency;
    if (planning_is_drain_policy(needs->planning, e->policy))
        needs->drains.is_postponed = verdict == PROPOSAL_POSTPONE;
    if (verdict == PROPOSAL_POSTPONE)
        text = xstrdup(why.msg);
    else
        text = planning_explain_drain_policy_conflict(needs->planning, state, body);
    if (text != NULL) {
        e->disagreed = 0; /* the waiting plan is judged separately */
    } else if (must_wait) {
        msec cooldown = MAX(cooldown_time(needs, body), (msec)LEADER_SEEN_MS);
        text = xasprintf("%s %s less than %d s ago", moved->vm, describe_past(moved->type),
                         (int)(cooldown / 1000));
    } else if (waiting != NULL && plan_body_same_moves(waiting->body, body)) {
        e->disagreed = 0;
        text = xasprintf("plan %s is waiting for approval", waiting->body->id);
    } else if (waiting != NULL && !escalates && !contradicted(needs, e, s, state, waiting)) {
        text = xasprintf("plan %s is being checked against the current state, and may be replaced",
                         waiting->body->id);
    } else if (waiting != NULL || continues_evacuation(s, state, body) ||
               (text = explain_hold(needs, s, e, answer, work_of(body))) == NULL) {
        e->disagreed = 0;
        e->wanted = 0;
        struct leader_origin origin = {.author = "planner"};
        snprintf(origin.key, sizeof origin.key, "policy %.140s", body->policy);
        if (needs_store_plan(needs, s, view, state, &e->q, answer, body, &origin, &why) < 0)
            text = xstrdup(why.msg);
        else
            text = xasprintf("plan %s made", body->id);
    }
    if (verdict == PROPOSAL_POSTPONE && !text_is(e->q.outcome, text))
        effect_trace(s, "duty: %s: %s", e->policy, text);
    question_set_outcome(&e->q, s, text);
}

static void hear_nothing(struct needs *needs, struct step *s, const struct state *state,
                         struct evaluator *e, const char *why)
{
    e->wanted = 0;
    if (e->q.outcome == NULL || strcmp(e->q.outcome, why) != 0)
        effect_trace(s, "duty: %s: %s", e->policy, why);
    question_set_outcome(&e->q, s, why);
    const struct plan *waiting = scopes_find_waiting_plan(state, e->policy);
    if (waiting == NULL || !contradicted(needs, e, s, state, waiting))
        return;
    _cleanup_(freep) char *reason = xasprintf("the plan is not needed any more: %s", why);
    term_change_plan(needs->term, s, waiting, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, reason);
}

/* A body without steps says why in its reason and its refusals. The text is to be freed; NULL: the
 * body has steps (or is malformed, which parsing will say). */
static char *read_nothing(struct question *q, const json_t *body)
{
    const json_t *steps = json_object_get(body, "steps");
    if (!json_is_array(steps) || json_array_size(steps) > 0)
        return NULL;
    JSON_EACH (one, json_object_get(body, "refused")) {
        if (json_find_object_by_string(q->refused, "vm", text_at(one, "vm")) == NULL &&
            json_array_size(q->refused) < REFUSED_MAX) {
            q->refused = q->refused != NULL ? q->refused : json_array();
            json_array_append(q->refused, (json_t *)one);
        }
    }
    return empty_plan_describe(body);
}

static void hear_body(struct needs *needs, struct step *s, const struct view *view,
                      const struct state *state, struct evaluator *e,
                      const struct evaluated *answer)
{
    struct err err;
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    const struct plan *waiting = scopes_find_waiting_plan(state, e->policy);
    if (needs_body_read(s, &e->q, e->policy, e->digest, waiting, answer, &body, &err) < 0) {
        needs_body_refused(needs, s, &e->q, e->policy, &err);
        planning_policy_failed(s, e, state, err.msg);
        return;
    }
    e->q.failures = 0;
    hear_policy_plan(needs, s, view, state, e, answer, body);
}

static struct evaluator *find_evaluator(struct needs *needs, uint64_t token)
{
    for (size_t i = 0; i < needs->planning->n_evaluators; i++)
        if (needs->planning->evaluators[i].q.token == token && token != 0)
            return &needs->planning->evaluators[i];
    return NULL;
}

struct question *needs_find_question(struct needs *needs, uint64_t token)
{
    struct evaluator *e = find_evaluator(needs, token);
    if (e != NULL)
        return &e->q;
    return token != 0 && needs->requests.q.token == token ? &needs->requests.q : NULL;
}

/* The moves of a body, in their order: what an evaluation would have done, in short. A new list. */
static json_t *moves_of(const json_t *body)
{
    json_t *moves = json_array();
    JSON_EACH (step, json_object_get(body, "steps"))
        JSON_EACH (action, json_object_get(step, "actions"))
            json_array_append_new(moves, json_pack("{s:O?, s:O?, s:O?, s:O?, s:O?}", "vm",
                                                   json_object_get(action, "vm"), "uuid",
                                                   json_object_get(action, "uuid"), "from",
                                                   json_object_get(action, "from"), "to",
                                                   json_object_get(action, "to"), "reason",
                                                   json_object_get(action, "reason")));
    return moves;
}

/* Nothing comes of it but the record. */
static void hear_shadow(const struct step *s, struct evaluator *e, const struct evaluated *answer,
                        const char *nothing)
{
    struct err err;
    e->shadow.rounds++;
    if (nothing != NULL) {
        e->q.failures = 0;
        question_set_outcome(&e->q, s, nothing);
        return;
    }
    if (question_check_plan(&e->q, answer, moment_world(&s->now), &err) < 0) {
        e->q.failures++;
        question_set_outcome(&e->q, s, err.msg);
        return;
    }
    e->q.failures = 0;
    e->shadow.proposed++;
    size_t n = json_array_size(e->moves);
    _cleanup_(freep) char *text = xasprintf("would move %zu VM%s", n, n == 1 ? "" : "s");
    question_set_outcome(&e->q, s, text);
}

/* What a shadow is compared by. */
static void remember_answer(struct evaluator *e, const struct evaluated *answer, const json_t *body)
{
    json_decref(TAKE_PTR(e->moves));
    e->heard[0] = '\0';
    if (answer == NULL)
        return;
    e->class = work_get(work_kind_of_class(text_of(body, "class")));
    e->moves = moves_of(body);
    e->cooldown = answer->cooldown;
    policy_memory_take(e, json_object_get(e->q.health, "memory"));
    memcpy(e->heard, e->q.snapshot_digest, sizeof e->heard);
}

static bool is_blocked(const struct evaluator *e, const json_t *body)
{
    if (json_array_size(json_object_get(body, "refused")) == 0 || !e->class->protects)
        return false;
    return json_path_is_true(e->q.health, "unmet_need");
}

/* Returns true if a VM violates the policy's allow or limits. */
static bool has_misplaced_vms(const struct evaluator *e)
{
    return json_path_is_true(e->q.health, "misplaced");
}

/* Returns true if the policy's plan moves some VMs, but finds no host for a misplaced one. */
static bool has_stranded_vm(const struct evaluator *e)
{
    return text_at(e->q.health, "stranded") != NULL;
}

/* Detects a policy that cannot do necessary work. `body` is the answer's, or NULL. The policy is
 * idle if it proposes no move and has no approved plan. The delays are real time, also in a
 * simulation. */
static void track_blocked(struct evaluator *e, const struct step *s, const json_t *body,
                          bool is_idle)
{
    bool moves_nothing = is_idle && body != NULL && (is_blocked(e, body) || has_misplaced_vms(e));
    if (e->in_shadow || !(moves_nothing || has_stranded_vm(e))) {
        e->blocked = false;
        e->blocked_since = 0;
        return;
    }
    bool cools = json_find_object_by_string(json_at(body, "refused"), "code", "COOLDOWN") != NULL;
    msec delay = timer_period(&s->now, cools ? LEADER_BLOCKED_COOLDOWN_MS : LEADER_BLOCKED_MS);
    if (e->blocked_since == 0)
        e->blocked_since = MAX(s->now.mono, (msec)1);
    e->blocked = e->blocked || s->now.mono - e->blocked_since >= delay;
}

/* A guard runs only while another policy plans migrations, so its failure is kept for a while. */
static void track_guard_errors(struct needs *needs, const struct step *s, struct evaluator *e)
{
    if (s->now.mono - e->guard_failed_at >= timer_period(&s->now, GUARD_ERROR_MS))
        e->guard_error.code = ERR_OK;
    if (e->q.health == NULL || e->in_shadow)
        return;
    JSON_EACH_MEMBER (name, message, json_object_get(e->q.health, "guard_errors")) {
        struct evaluator *guard = planning_find_evaluator(needs->planning, name, false);
        if (guard == NULL || guard->omitted_until != 0) /* the first error names the line */
            continue;
        err_set(&guard->guard_error, ERR_POLICY, "guard %s fails on the migrations of %s: %s", name,
                e->policy, or_empty(json_string_value(message)));
        guard->guard_failed_at = s->now.mono;
    }
}

/* Returns a shutdown of the plan that the policy's last answer no longer asks for, or NULL. */
static const struct plan_move *find_unwanted_shutdown(const struct evaluator *e,
                                                      const struct view *view, const struct plan *p)
{
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++) {
        const struct view_host *host;
        if (m->type != PLAN_SHUTDOWN || json_list_contains(e->stops, m->uuid))
            continue;
        const Skein__VmDetail *vm = view_vm(view, m->uuid, &host);
        if (vm != NULL && vm->state == SKEIN__VM_STATE__VM_RUNNING)
            return m;
    }
    return NULL;
}

/* One answer is enough, because a VM that keeps running is the safe outcome. */
static void withdraw_unwanted_shutdowns(struct needs *needs, struct step *s,
                                        const struct view *view, const struct state *state,
                                        const struct evaluator *e)
{
    const struct arbiter a = planning_get_arbiter(needs->planning, s, view, state);
    FOR_EACH_PLAN (p, state) {
        /* In a plan that has begun, the validation cancels each such shutdown when it is due. */
        if (p->state != SKEIN__PLAN_STATE__PLAN_APPROVED)
            continue;
        if (!text_is(p->body->policy, e->policy) || !scopes_plan_awaits_shutdown(&a, p))
            continue;
        const struct plan_move *m = find_unwanted_shutdown(e, view, p);
        if (m == NULL)
            continue;
        _cleanup_(freep) char *reason =
            xasprintf("policy %s no longer asks for the shutdown of %s", e->policy, m->vm);
        term_change_plan(needs->term, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, reason);
    }
}

static void hear_policy(struct needs *needs, struct step *s, const struct view *view,
                        const struct state *state, struct evaluator *e, const struct err *failure,
                        const char *nothing, const struct evaluated *answer, const json_t *body)
{
    const struct plan *own = scopes_find_approved_plan(state, e->policy);
    const struct evaluator *hung = planning_find_hung_policy(needs->planning, failure);
    _cleanup_(freep) char *unseen_drain = NULL;
    if (hung != NULL && !text_is(hung->policy, e->policy)) { /* the next evaluation omits it */
        question_set_outcome(&e->q, s, failure->msg);
        return;
    }
    if (failure == NULL && !e->in_shadow) {
        struct needs_pass pass = {.needs = needs, .s = s, .view = view, .state = state};
        needs_release_for_policy(&pass, e->policy, json_at(e->q.health, "releases"));
        json_decref(e->stops);
        e->stops = json_incref(json_object_get(e->q.health, "stops"));
        e->answered_at = MAX(s->now.mono, (msec)1);
        withdraw_unwanted_shutdowns(needs, s, view, state, e);
    }
    if (e == planning_get_drain_policy_evaluator(needs->planning)) {
        needs_drain_note_answer(needs, &e->q, nothing);
        unseen_drain = needs_drain_explain_unseen(needs, s, view, state);
    }
    remember_answer(e, failure != NULL ? NULL : answer, body);
    e->is_stuck = failure != NULL && text_is(failure->cause, CAUSE_DEADLINE);
    track_guard_errors(needs, s, e);
    track_blocked(e, s, body, nothing != NULL && own == NULL);
    if (failure != NULL) {
        e->wanted = 0;
        needs_question_failed(needs, s, &e->q, e->policy, failure);
        if (e->q.snapshot != NULL && !task_was_lost(failure)) /* otherwise it may not have run */
            planning_policy_failed(s, e, state, failure->msg);
    } else if (e->in_shadow) {
        hear_shadow(s, e, answer, nothing);
    } else if (nothing != NULL) {
        e->q.failures = 0;
        hear_nothing(needs, s, state, e, unseen_drain != NULL ? unseen_drain : nothing);
    } else {
        hear_body(needs, s, view, state, e, answer);
    }
    e->proven = e->proven || e->q.failures == 0;
    struct evaluator *shadow =
        e->in_shadow ? e : planning_find_evaluator(needs->planning, e->policy, true);
    if (shadow != NULL)
        planning_shadow_heard(needs->planning, s, shadow);
}

/* Returns true if the answer only repeats the policy's waiting plan, and so needs no check. */
static bool repeats_waiting_plan(const struct state *state, const struct evaluator *e,
                                 const struct evaluated *answer)
{
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    struct err err;
    if (e == NULL || e->in_shadow)
        return false;
    const struct plan *waiting = scopes_find_waiting_plan(state, e->policy);
    return waiting != NULL &&
           plan_body_parse((const uint8_t *)answer->body, answer->body_len, &body, &err) == 0 &&
           plan_body_same_moves(waiting->body, body);
}

void needs_take_answer(void *owner, const struct job_reply *reply)
{
    struct needs *needs = owner;
    struct evaluator *e = find_evaluator(needs, reply->token);
    struct question *q = needs_find_question(needs, reply->token);
    const struct evaluated *answer = reply->answer;
    if (q == NULL) /* the policy has been removed */
        return;
    question_take_snapshot(q);
    needs->term->explain_at = 0;
    json_decref(TAKE_PTR(q->refused));
    json_decref(TAKE_PTR(q->health));
    if (answer != NULL && answer->health != NULL)
        q->health = json_loads(answer->health, 0, NULL);
    const struct err *failure = answer == NULL ? reply->err : NULL;
    _cleanup_(freep) char *nothing = NULL;
    _cleanup_json_ json_t *body = NULL;
    if (answer != NULL && answer->body == NULL)
        nothing = xstrdup(answer->nothing != NULL ? answer->nothing : "nothing to do");
    else if (answer != NULL &&
             canon_parse(answer->body, answer->body_len, "plan", &body, NULL) == 0)
        nothing = read_nothing(q, body);
    bool is_unchecked_plan = answer != NULL && nothing == NULL && q->check == NULL;
    if (is_unchecked_plan && !repeats_waiting_plan(reply->state, e, answer)) {
        needs_check_plan_in_task(needs, reply->s, reply->view, reply->state, q, answer);
        return;
    }
    if (e != NULL)
        hear_policy(needs, reply->s, reply->view, reply->state, e, failure, nothing, answer, body);
    else
        needs_requests_heard(needs, reply->s, reply->view, reply->state, failure, nothing, answer);
    question_forget(q);
}
