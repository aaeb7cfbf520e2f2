/* leader/answer.c - from an evaluation's answer to a plan that the state takes, or to the reason
 * why there is none. An evaluation that fails costs only itself. */
#include <stdio.h>

#include "agent/core/arbiter/scopes.h"
#include "agent/core/base/task.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/wake_duty.h"
#include "agent/core/orders/tags.h"
#include "proto/json_read.h"

#define REFUSED_MAX 200 /* VMs whose refusals are kept for the status */

#define GUARD_ERROR_MS ((msec)12 * 3600000) /* a failure at night is still shown in the morning */

#define BLOCKED_MS ((msec)15 * 60000)          /* longer than a host needs to cool after a plan */
#define BLOCKED_COOLDOWN_MS ((msec)35 * 60000) /* longer than the shipped policies' cooldowns */

static msec cooldown_time(const struct leader *d, const char *policy)
{
    return leader_is_drain_policy(d, policy) ? 0 : LEADER_COOLDOWN_MS;
}

static bool moved_lately(const struct leader *d, const struct step *s, const struct state *state,
                         const struct plan_body *body, const char **ret_vm)
{
    bool is_first = work_of(body)->priority == WORK_PRIORITY_FIRST;
    FOR_EACH_PLAN (p, state) {
        /* One VM that other work has just moved must not delay a whole evacuation. */
        if (is_first && work_kind_of(p->body) != work_kind_of(body))
            continue;
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            if (item->permit == NULL || item->report == NULL ||
                !leader_lately(s, (msec)item->report->ended_at_ms, cooldown_time(d, body->policy)))
                continue;
            /* A successful wake-up has no cooldown, as the minimum uptime limits power cycles. */
            for (const struct plan_move *m = NULL;
                 (m = plan_body_next_of_subject(body, item->move, m)) != NULL;)
                if (m->type != PLAN_WAKE ||
                    plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED) {
                    *ret_vm = item->move->vm;
                    return true;
                }
        }
    }
    return false;
}

/* Is it about this move's VM, and about one of its hosts, by their tags? */
static bool is_tagged(const struct gate_rule *rule, const struct settings *settings,
                      const struct view *view, const struct plan_move *move)
{
    const struct view_host *host, *from = view_find(view, move->from),
                                  *to = view_find(view, move->to);
    return tags_vm_matches(settings, rule, view_vm(view, move->uuid, &host)) &&
           (tags_host_matches(settings, rule, move->from, from != NULL ? from->capability : NULL) ||
            tags_host_matches(settings, rule, move->to, to != NULL ? to->capability : NULL));
}

/* The names (borrowed) of gate rules that the tags of a plan's VMs and hosts bring in; to be freed.
 * The voters take the planner's word for it; source and destination look for themselves. */
static char **tag_gates(const struct state *state, const struct view *view,
                        const struct plan_body *body, size_t *ret_n)
{
    const struct gate_rules *rules = state_gates(state);
    char **names = xcalloc(rules != NULL ? rules->n : 0, sizeof *names);
    *ret_n = 0;
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *r = &rules->rules[i];
        bool tagged = false;
        for (size_t k = 0; r->n_tags + r->n_host_tags > 0 && !tagged && k < body->n_moves; k++)
            tagged = is_tagged(r, state_settings(state), view, &body->moves[k]);
        if (tagged)
            names[(*ret_n)++] = r->name;
    }
    return names;
}

void leader_put_plan(struct leader *d, struct step *s, const struct view *view,
                     const struct state *state, const struct question *q,
                     const struct evaluated *answer, const struct plan_body *body,
                     const struct leader_origin *origin)
{
    Skein__PlanPut put = SKEIN__PLAN_PUT__INIT;
    if (leader_busy(d, origin->key))
        return;
    put.id = (char *)body->id;
    put.digest = (char *)body->digest;
    put.has_body = put.has_state = put.has_expires_at_ms = 1;
    put.body = (ProtobufCBinaryData){.len = answer->body_len, .data = (uint8_t *)answer->body};
    put.state = SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL;
    put.expires_at_ms =
        (uint64_t)(s->now.wall + (body->patience > 0 ? body->patience : d->conf->plan_lifetime));
    put.author = (char *)(uintptr_t)origin->author;
    put.request = (char *)(uintptr_t)origin->request;
    _cleanup_(freep) char **gates = tag_gates(state, view, body, &put.n_gates);
    put.gates = gates;
    put.has_four_eyes = put.four_eyes = 1;
    put.has_one_person = put.one_person = view_voters_speak(view, d->conf, VIEW_SPEAKS_ONE_PERSON);
    if (answer->health != NULL && strlen(answer->health) <= CODEC_TEXT_MAX)
        put.health = answer->health;
    leader_keep_snapshot(d, s, q);
    leader_origins(state, body, &put);
    struct proposal *p = leader_propose(d, s, origin->key, LEADER_ENTRY(PLAN, plan, &put));
    codec_free_message_list(put.origins, put.n_origins);
    if (origin->request != NULL)
        snprintf(p->request, sizeof p->request, "%s", origin->request);
}

void leader_body_refused(const struct leader *d, struct step *s, struct question *q,
                         const char *policy, const struct err *err)
{
    leader_keep_snapshot(d, s, q);
    effect_audit(s, "plan.refused", "{s:s?, s:s, s:s, s:s}", "policy", policy, "snapshot",
                 q->snapshot_digest, "code", err_name(err->code), "reason", err->msg);
    leader_outcome(q, s, err->msg);
    q->failures++;
}

void leader_question_failed(const struct leader *d, struct step *s, struct question *q,
                            const char *policy, const struct err *err)
{
    if (q->failures++ == 0) {
        leader_keep_snapshot(d, s, q); /* so that it can be replayed */
        effect_audit(s, "policy.failed", "{s:s?, s:s, s:s, s:s}", "policy", policy, "snapshot",
                     q->snapshot_digest, "code", err_name(err->code), "reason", err->msg);
    }
    leader_outcome(q, s, err->msg);
}

int leader_body_read(const struct step *s, const struct question *q, const char *policy,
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
    if (!repeats && (rc = leader_check_plan(q, answer, moment_world(&s->now), err)) < 0)
        return rc;
    *ret = TAKE_PTR(body);
    return 0;
}

/* Have people ordered something else of hosts since this plan to empty some was made? */
static bool ordered_otherwise(const struct leader *d, const struct state *state,
                              const struct plan *waiting)
{
    const struct admin *admin = state_admin(state);
    if (!leader_is_drain_policy(d, waiting->body->policy))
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
static bool contradicted(const struct leader *d, struct evaluator *e, const struct step *s,
                         const struct state *state, const struct plan *waiting)
{
    if (ordered_otherwise(d, state, waiting)) {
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
static char *explain_hold(const struct leader *d, const struct step *s, const struct evaluator *e,
                          const struct evaluated *answer, const struct work *work)
{
    unsigned runs = MAX(d->conf->policy_agreement, answer->agreement);
    msec hold = MAX(d->conf->policy_hold, answer->hold);
    msec held = sat_sub(moment_world(&s->now), e->wanted_since);
    if (work->skips_debouncing || (e->wanted >= runs && held >= hold))
        return NULL;
    if (e->wanted < runs)
        return xasprintf(
            "the policy has proposed the plan in %u of the required %u consecutive evaluations",
            e->wanted, runs);
    return xasprintf("wanted for %lld of %lld s", (long long)held / 1000, (long long)hold / 1000);
}

/* A sound plan of a policy: is it news? */
static void hear_policy_plan(struct leader *d, struct step *s, const struct view *view,
                             const struct state *state, struct evaluator *e,
                             const struct evaluated *answer, const struct plan_body *body)
{
    const char *vm = NULL;
    const struct arbiter a = leader_get_arbiter(d, s, view, state);
    const struct plan *waiting = leader_find_waiting(state, body->policy);
    _cleanup_(freep) char *text = NULL;
    struct err why;
    enum proposal_verdict verdict = proposal_judge(&a, body, &e->q.terms, &why);
    if (verdict == PROPOSAL_REPLAN) {
        effect_trace(s, "duty: %s: %s", e->policy, why.msg);
        e->q.is_replanning = true;
        e->q.next = 0;
        return;
    }
    if (e->wanted++ == 0)
        e->wanted_since = moment_world(&s->now);
    bool escalates = waiting != NULL && body->emergency && !waiting->body->emergency;
    if (verdict == PROPOSAL_POSTPONE)
        text = xstrdup(why.msg);
    else
        text = leader_explain_drain_policy_conflict(d, state, body);
    if (text != NULL) {
        e->disagreed = 0; /* the waiting plan is judged separately */
    } else if (moved_lately(d, s, state, body, &vm)) {
        text = xasprintf("%s moved less than %d s ago", vm,
                         (int)(cooldown_time(d, body->policy) / 1000));
    } else if (waiting != NULL && plan_body_same_moves(waiting->body, body)) {
        e->disagreed = 0;
        text = xasprintf("plan %s is waiting for approval", waiting->body->id);
    } else if (waiting != NULL && !escalates && !contradicted(d, e, s, state, waiting)) {
        text = xasprintf("plan %s is being checked against the current state, and may be replaced",
                         waiting->body->id);
    } else if (waiting != NULL || (text = explain_hold(d, s, e, answer, work_of(body))) == NULL) {
        e->disagreed = 0;
        e->wanted = 0;
        text = xasprintf("plan %s made", body->id);
        struct leader_origin origin = {.author = "planner"};
        snprintf(origin.key, sizeof origin.key, "policy %.140s", body->policy);
        leader_put_plan(d, s, view, state, &e->q, answer, body, &origin);
    }
    if (verdict == PROPOSAL_POSTPONE && !text_is(e->q.outcome, text))
        effect_trace(s, "duty: %s: %s", e->policy, text);
    leader_outcome(&e->q, s, text);
}

static void hear_nothing(struct leader *d, struct step *s, const struct state *state,
                         struct evaluator *e, const char *why)
{
    e->wanted = 0;
    if (e->q.outcome == NULL || strcmp(e->q.outcome, why) != 0)
        effect_trace(s, "duty: %s: %s", e->policy, why);
    leader_outcome(&e->q, s, why);
    const struct plan *waiting = leader_find_waiting(state, e->policy);
    if (waiting == NULL || !contradicted(d, e, s, state, waiting))
        return;
    _cleanup_(freep) char *reason = xasprintf("the plan is not needed any more: %s", why);
    leader_change(d, s, waiting, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, reason);
}

#define QUOTED_BYTES 100 /* a plan's reason may quote only the beginning of a refusal */

/* Appends " (VM to HOST: message)" for the first refusal. If the text already quotes a refusal,
 * appends only the name of that refusal's VM, unless the text contains that name too. */
static void add_refusal(struct buf *text, const json_t *refusals)
{
    JSON_EACH (one, refusals) {
        const char *message = text_or(one, "message", "refused"), *vm = text_at(one, "vm");
        if (memmem(text->data, text->len, message, strnlen(message, QUOTED_BYTES)) == NULL)
            continue;
        if (vm != NULL && strstr(text->data, vm) == NULL)
            buf_addf(text, " (%s)", vm);
        return;
    }
    const json_t *first = json_array_get(refusals, 0);
    const char *vm = text_at(first, "vm"), *host = text_at(first, "host");
    if (first != NULL)
        buf_addf(text, " (%s%s%s%s%s)", or_empty(vm), vm != NULL && host != NULL ? " to " : "",
                 or_empty(host), vm == NULL && host == NULL ? "" : ": ",
                 text_or(first, "message", "refused"));
}

/* A body without steps says why in its reason and its refusals. The text is to be freed; NULL: the
 * body has steps (or is malformed, which parsing will say). */
static char *read_nothing(struct question *q, const json_t *body)
{
    const json_t *steps = json_object_get(body, "steps");
    if (!json_is_array(steps) || json_array_size(steps) > 0)
        return NULL;
    struct buf text = {0};
    buf_adds(&text, text_or(body, "reason", "nothing to do"));
    add_refusal(&text, json_object_get(body, "refused"));
    JSON_EACH (one, json_object_get(body, "refused")) {
        if (json_find_object_by_string(q->refused, "vm", text_at(one, "vm")) == NULL &&
            json_array_size(q->refused) < REFUSED_MAX) {
            q->refused = q->refused != NULL ? q->refused : json_array();
            json_array_append(q->refused, (json_t *)one);
        }
    }
    return buf_take(&text);
}

static void hear_body(struct leader *d, struct step *s, const struct view *view,
                      const struct state *state, struct evaluator *e,
                      const struct evaluated *answer)
{
    struct err err;
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    const struct plan *waiting = leader_find_waiting(state, e->policy);
    if (leader_body_read(s, &e->q, e->policy, e->digest, waiting, answer, &body, &err) < 0) {
        leader_body_refused(d, s, &e->q, e->policy, &err);
        leader_policy_failed(s, e, state, err.msg);
        return;
    }
    e->q.failures = 0;
    hear_policy_plan(d, s, view, state, e, answer, body);
}

static struct evaluator *find_evaluator(struct leader *d, uint64_t token)
{
    for (size_t i = 0; i < d->n_evaluators; i++)
        if (d->evaluators[i].q.token == token && token != 0)
            return &d->evaluators[i];
    return NULL;
}

struct question *leader_find_question(struct leader *d, uint64_t token)
{
    struct evaluator *e = find_evaluator(d, token);
    if (e != NULL)
        return &e->q;
    return token != 0 && d->requests.q.token == token ? &d->requests.q : NULL;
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
        leader_outcome(&e->q, s, nothing);
        return;
    }
    if (leader_check_plan(&e->q, answer, moment_world(&s->now), &err) < 0) {
        e->q.failures++;
        leader_outcome(&e->q, s, err.msg);
        return;
    }
    e->q.failures = 0;
    e->shadow.proposed++;
    size_t n = json_array_size(e->moves);
    _cleanup_(freep) char *text = xasprintf("would move %zu VM%s", n, n == 1 ? "" : "s");
    leader_outcome(&e->q, s, text);
}

/* What a shadow is compared by. */
static void remember_answer(struct evaluator *e, const struct evaluated *answer, const json_t *body)
{
    json_decref(TAKE_PTR(e->moves));
    e->heard[0] = '\0';
    if (answer == NULL)
        return;
    e->moves = moves_of(body);
    e->cooldown = answer->cooldown;
    _cleanup_json_ json_t *health = json_loads(or_empty(answer->health), 0, NULL);
    json_decref(e->memory);
    e->memory = json_incref(json_object_get(health, "memory"));
    memcpy(e->heard, e->q.snapshot_digest, sizeof e->heard);
}

/* The planner writes "; no moves: " only for a triggered policy (planner/worker/evaluate/body.c).
 * A policy that enforces rules is always triggered, and is not blocked while every must rule holds
 * (planner/core/enforce.c). */
static bool is_blocked(const json_t *body)
{
    const struct work *work = work_get(work_kind_of_class(text_of(body, "class")));
    const char *why = strstr(text_of(body, "reason"), "; no moves: ");
    return work->protects && why != NULL && json_array_size(json_object_get(body, "refused")) > 0 &&
           strstr(why, "rule holds") == NULL && strstr(why, "there are no rules") == NULL;
}

/* Returns true if a VM violates the policy's allow or limits. */
static bool has_misplaced_vms(const struct evaluator *e)
{
    _cleanup_json_ json_t *health = json_loads(or_empty(e->q.health), 0, NULL);
    return json_path_is_true(health, "misplaced");
}

/* Detects a policy that has necessary work but cannot move any VM. `empty` is the
 * answer's body if it has no moves, or NULL. The delays are real time, also in a simulation. */
static void track_blocked(struct evaluator *e, const struct step *s, const json_t *empty)
{
    if (empty == NULL || !(is_blocked(empty) || has_misplaced_vms(e))) {
        e->blocked = false;
        e->blocked_since = 0;
        return;
    }
    bool cools = json_find_object_by_string(json_at(empty, "refused"), "code", "COOLDOWN") != NULL;
    msec delay = timer_period(&s->now, cools ? BLOCKED_COOLDOWN_MS : BLOCKED_MS);
    if (e->blocked_since == 0)
        e->blocked_since = MAX(s->now.mono, (msec)1);
    e->blocked = e->blocked || s->now.mono - e->blocked_since >= delay;
}

/* A guard runs only while another policy plans migrations, so its failure is kept for a while. */
static void track_guard_errors(struct leader *d, const struct step *s, struct evaluator *e)
{
    if (s->now.mono - e->guard_failed_at >= timer_period(&s->now, GUARD_ERROR_MS))
        e->guard_error.code = ERR_OK;
    if (e->q.health == NULL || e->in_shadow)
        return;
    _cleanup_json_ json_t *health = json_loads(e->q.health, 0, NULL);
    JSON_EACH_MEMBER (name, message, json_object_get(health, "guard_errors")) {
        struct evaluator *guard = leader_find_evaluator(d, name, false);
        if (guard == NULL)
            continue;
        err_set(&guard->guard_error, ERR_POLICY, "guard %s fails on the migrations of %s: %s", name,
                e->policy, or_empty(json_string_value(message)));
        guard->guard_failed_at = s->now.mono;
    }
}

static void hear_policy(struct leader *d, struct step *s, const struct view *view,
                        const struct state *state, struct evaluator *e, const struct err *failure,
                        const char *nothing, const struct evaluated *answer, const json_t *body)
{
    const struct plan *own = scopes_find_approved_plan(state, e->policy);
    remember_answer(e, failure != NULL ? NULL : answer, body);
    track_guard_errors(d, s, e);
    track_blocked(e, s, nothing != NULL && !e->in_shadow && own == NULL ? body : NULL);
    if (failure != NULL) {
        e->wanted = 0;
        leader_question_failed(d, s, &e->q, e->policy, failure);
        if (e->q.snapshot != NULL) /* otherwise the policy has not run */
            leader_policy_failed(s, e, state, failure->msg);
    } else if (e->in_shadow) {
        hear_shadow(s, e, answer, nothing);
    } else if (nothing != NULL) {
        e->q.failures = 0;
        hear_nothing(d, s, state, e, nothing);
    } else {
        hear_body(d, s, view, state, e, answer);
    }
    e->proven = e->proven || e->q.failures == 0;
    struct evaluator *shadow = e->in_shadow ? e : leader_find_evaluator(d, e->policy, true);
    if (shadow != NULL)
        leader_shadow_heard(d, s, shadow);
}

/* Returns true if the answer only repeats the policy's waiting plan, and so needs no check. */
static bool repeats_waiting_plan(const struct state *state, const struct evaluator *e,
                                 const struct evaluated *answer)
{
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    struct err err;
    if (e == NULL || e->in_shadow)
        return false;
    const struct plan *waiting = leader_find_waiting(state, e->policy);
    return waiting != NULL &&
           plan_body_parse((const uint8_t *)answer->body, answer->body_len, &body, &err) == 0 &&
           plan_body_same_moves(waiting->body, body);
}

void leader_evaluated(struct leader *d, struct step *s, const struct view *view,
                      const struct state *state, uint64_t token, const struct err *err,
                      const struct evaluated *answer)
{
    struct evaluator *e = find_evaluator(d, token);
    struct question *q = e != NULL ? &e->q : &d->requests.q;
    if (leader_validation_heard(d, s, state, token, err, answer) ||
        wake_duty_take_result(d, s, view, state, token, err, answer) ||
        leader_on_drain_policy_test_result(d, s, state, token, answer) ||
        leader_on_rolling_update_hosts_chosen(d, s, view, state, token, err, answer) ||
        token == 0 || q->token != token || !d->leads)
        return;
    leader_question_take_snapshot(q);
    d->explain_at = 0;
    json_decref(TAKE_PTR(q->refused));
    free(TAKE_PTR(q->health));
    if (answer != NULL && answer->health != NULL)
        q->health = xstrdup(answer->health);
    const struct err lost = {.code = ERR_INTERNAL, .msg = "the evaluation returned no result"};
    const struct err *failure = err->code != ERR_OK ? err : answer == NULL ? &lost : NULL;
    _cleanup_(freep) char *nothing = NULL;
    _cleanup_json_ json_t *body = NULL;
    if (failure == NULL && answer->body == NULL)
        nothing = xstrdup(answer->nothing != NULL ? answer->nothing : "nothing to do");
    else if (failure == NULL &&
             canon_parse(answer->body, answer->body_len, "plan", &body, NULL) == 0)
        nothing = read_nothing(q, body);
    if (failure == NULL && nothing == NULL && q->check == NULL &&
        task_is_worthwhile(s, view_count_vms(view)) && !repeats_waiting_plan(state, e, answer)) {
        leader_check_plan_in_task(d, s, view, state, q, answer);
        return;
    }
    if (e != NULL)
        hear_policy(d, s, view, state, e, failure, nothing, answer, body);
    else
        leader_requests_heard(d, s, view, state, failure, nothing, answer);
    leader_question_forget(q);
}
