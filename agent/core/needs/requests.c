/* requests.c - plans that the worker makes without a policy, such as those that users request. */
#include <stdio.h>

#include "agent/core/arbiter/claims.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/needs/needs.h"
#include "agent/core/needs/returns.h"
#include "agent/core/needs/start_plan.h"
#include "agent/core/needs/starts.h"
#include "agent/core/orders/spread_request.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/planning/placement.h"
#include "proto/base/shell.h"

#define FAILURES_MAX 3 /* a person waits for the answer */

/* Builds the key that identifies the leader's proposal for a user's request. */
static void leader_request_key(char key[LEADER_KEY_SIZE], const char *nonce)
{
    snprintf(key, LEADER_KEY_SIZE, "request %s", nonce);
}

void needs_close_request(struct needs *needs, struct step *s, const char *nonce, const char *reason)
{
    char key[LEADER_KEY_SIZE];
    leader_request_key(key, nonce);
    if (term_is_busy(needs->term, key))
        return;
    Skein__RequestClose close = SKEIN__REQUEST_CLOSE__INIT;
    close.nonce = (char *)nonce;
    _cleanup_(freep) char *text = term_clean_text(reason);
    close.reason = text;
    term_propose(needs->term, s, key, LEADER_ENTRY(CLOSE, close, &close));
}

/* ---- asking ---- */

/* The functions that build a planning request return a new reference. */

/* Builds a request for the given migrations. Takes ownership of moves and reason. */
static json_t *moves_request(const char *class, json_t *moves, json_t *reason)
{
    return json_pack("{s:s, s:s, s:o, s:o*}", "kind", "moves", "class", class, "moves", moves,
                     "reason", reason);
}

static void add_move(json_t *moves, const char *uuid, const char *to)
{
    json_array_append_new(moves, json_pack("{s:s, s:s}", "vm", uuid, "to", to));
}

/* Returns the text "requested by PERSON: REASON", after the prefix. */
static json_t *reason_of(const char *prefix, const Skein__Vote *vote)
{
    const char *why = vote->reason != NULL ? vote->reason : "";
    return json_sprintf("%srequested by %s%s%s", prefix, vote->person, why[0] != '\0' ? ": " : "",
                        why);
}

/* Builds the request that returns each VM to the source of its first migration in the plan. */
static json_t *rollback_request(const struct state *state, const Skein__RequestRecord *request)
{
    const struct plan *p = state_plan(state, request->rolls_back);
    _cleanup_json_ json_t *seen = json_object();
    json_t *moves = json_array();
    for (size_t i = 0; p != NULL && i < p->body->n_moves; i++) {
        const struct plan_move *m = &p->body->moves[i];
        if (m->type != PLAN_MIGRATE || json_object_get(seen, m->uuid) != NULL ||
            plan_item_state(&p->items[i]) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
            continue;
        json_object_set_new(seen, m->uuid, json_true());
        add_move(moves, m->uuid, m->from);
    }
    _cleanup_(freep) char *prefix = xasprintf("rollback of plan %s, ", request->rolls_back);
    return moves_request("rollback", moves, reason_of(prefix, request->vote));
}

static json_t *spread_request(const Skein__Vote *vote)
{
    json_t *doc = spread_request_to_planning_request(vote);
    json_object_set_new(doc, "reason", reason_of("even spread, ", vote));
    return doc;
}

static json_t *users_request(const struct state *state, const Skein__RequestRecord *request)
{
    if (request->rolls_back != NULL)
        return rollback_request(state, request);
    if (spread_request_is(request->vote))
        return spread_request(request->vote);
    if (request->drill)
        return json_pack("{s:s, s:s, s:[s], s:o*}", "kind", "drill", "class",
                         request->vote->verdict, "hosts", request->to, "reason",
                         reason_of("", request->vote));
    json_t *moves = json_array();
    add_move(moves, request->uuid, request->to);
    json_t *doc = moves_request("user", moves, reason_of("", request->vote));
    if (request->parameters != NULL)
        json_object_set_new(doc, "parameters", json_loads(request->parameters, 0, NULL));
    return doc;
}

bool needs_can_plan_request(const struct needs_pass *pass)
{
    const struct requests *r = &pass->needs->requests;
    const struct term *term = pass->needs->term;
    bool is_planning = r->q.token != 0 || jobs_is_open(&term->jobs, r->start_job);
    return pass->can_plan && !is_planning && !term_is_busy(term, r->scope);
}

static void begin_request(struct requests *r, const struct need *need, const char *author)
{
    memcpy(r->scope, need->scope, sizeof r->scope);
    snprintf(r->author, sizeof r->author, "%s", author);
    r->nonce[0] = r->site_drain[0] = '\0';
}

int needs_plan_request(struct needs_pass *pass, const struct need *need, const char *author,
                       json_t *request)
{
    struct needs *needs = pass->needs;
    struct question *q = &needs->requests.q;
    struct evaluation *job = NULL;
    struct err err;
    begin_request(&needs->requests, need, author);
    int rc =
        planning_build_job(needs->planning, pass->s, pass->view, pass->state, request, &job, &err);
    json_decref(request);
    if (rc < 0)
        question_set_outcome(q, pass->s, err.msg);
    else
        question_ask(q, needs->term, pass->s, job,
                     (struct job_recipient){needs_take_answer, needs});
    return rc;
}

/* A start needs no search, so the leader makes the plan without a worker. */
static void plan_start(struct needs_pass *pass, const struct need *need)
{
    const Skein__RequestRecord *request = need->subject;
    struct requests *r = &pass->needs->requests;
    _cleanup_json_ json_t *reason = reason_of("", request->vote);
    begin_request(r, need, request->vote->person);
    snprintf(r->nonce, sizeof r->nonce, "%s", request->nonce);
    needs_start_plan(pass->needs, pass->s, pass->view, pass->state, request,
                     json_string_value(reason));
}

/* The last report of a host that has just failed must not answer "the host is already awake". */
static bool awaits_report_before_wake(const struct needs_pass *pass,
                                      const Skein__RequestRecord *request)
{
    if (!request->drill || !text_is(request->vote->verdict, gate_verb_name(GATE_WAKE)))
        return false;
    const struct view_host *host = view_find(pass->view, request->to);
    msec since = reports_since_wall(pass->s, (msec)request->vote->at_ms);
    return reports_is_awake(host, pass->s, REPORTS_ANY_TIME) &&
           !reports_is_awake(host, pass->s, since);
}

static msec plan_users_request(struct needs_pass *pass, const struct need *need)
{
    const Skein__RequestRecord *request = need->subject;
    struct requests *r = &pass->needs->requests;
    if (!needs_can_plan_request(pass) || awaits_report_before_wake(pass, request))
        return NEED_KEEPS_TURN;
    if (start_request_is(request->parameters) || spread_request_starts_vms(request->vote))
        plan_start(pass, need);
    else if (needs_plan_request(pass, need, request->vote->person,
                                users_request(pass->state, request)) == 0)
        snprintf(r->nonce, sizeof r->nonce, "%s", request->nonce);
    else
        needs_close_request(pass->needs, pass->s, request->nonce, r->q.outcome);
    return LEADER_RESEND_MS;
}

void needs_state_requests(struct needs_pass *pass)
{
    static const struct producer producer = {"request", plan_users_request};
    Skein__RequestRecord *const *requests = NULL;
    size_t n_requests = state_requests(pass->state, &requests);
    for (size_t i = 0; i < n_requests; i++) {
        const Skein__RequestRecord *r = requests[i];
        if (!state_request_open(r))
            continue;
        if ((msec)r->vote->expires_at_ms <= pass->s->now.wall)
            needs_close_request(pass->needs, pass->s, r->nonce,
                                "the request expired before it could be planned");
        else
            need_queue_state(&pass->needs->queue, &producer, WORK_USER, r->nonce, r);
    }
}

/* ---- the answer ---- */

static void end(struct needs *needs, struct step *s, const char *why)
{
    needs_note_start_obstacle(needs, why);
    needs_note_return_obstacle(needs, why, false);
    if (needs->requests.nonce[0] != '\0')
        needs_close_request(needs, s, needs->requests.nonce, why);
}

static void hear_failure(struct needs *needs, struct step *s, const struct err *err)
{
    struct question *q = &needs->requests.q;
    needs_question_failed(needs, s, q, NULL, err);
    if (q->failures < FAILURES_MAX && err->code != ERR_INVALID && err->code != ERR_NOT_FOUND)
        return;
    if (needs->requests.nonce[0] != '\0')
        q->failures = 0;
    end(needs, s, err->msg);
}

/* Refuses a plan that, due to an affinity rule, moves VMs that the signed request does not name. */
static int check_group(const struct state *state, const Skein__RequestRecord *request,
                       const struct plan_body *body, msec wall, struct err *err)
{
    if (request == NULL || request->rolls_back != NULL || request->drill)
        return 0;
    if (spread_request_is(request->vote)) /* the worker has kept to the signed migrations */
        return 0;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        if (m->type == PLAN_MIGRATE && strcmp(m->uuid, request->uuid) != 0 &&
            !state_plan_matches_vm_group_request(state, request, body, wall))
            return err_set(err, ERR_CONFLICT,
                           "RULE_AFFINITY: a must rule keeps %s together with %s, but the request "
                           "does not include that VM; a request can migrate up to %d VMs, without "
                           "--disks and --accept-loss; try: %s",
                           request->vm, m->vm, GATE_GROUP_MAX + 1,
                           SHELL("skein migrate %s %s", request->vm, request->to));
    return 0;
}

static void put(struct needs *needs, struct step *s, const struct view *view,
                const struct state *state, const struct evaluated *answer,
                const struct plan_body *body)
{
    struct requests *r = &needs->requests;
    struct leader_origin origin = {.author = r->author};
    struct err err;
    memcpy(origin.key, r->scope, sizeof origin.key);
    if (r->nonce[0] != '\0')
        origin.request = r->nonce;
    if (needs_store_plan(needs, s, view, state, &r->q, answer, body, &origin, &err) < 0) {
        question_set_outcome(&r->q, s, err.msg);
        end(needs, s, err.msg);
        return;
    }
    _cleanup_(freep) char *text = xasprintf("plan %s made", body->id);
    question_set_outcome(&r->q, s, text);
}

void needs_requests_heard(struct needs *needs, struct step *s, const struct view *view,
                          const struct state *state, const struct err *failure, const char *nothing,
                          const struct evaluated *answer)
{
    struct question *q = &needs->requests.q;
    const struct arbiter a = planning_get_arbiter(needs->planning, s, view, state);
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    struct err err;
    if (needs->requests.site_drain[0] != '\0')
        json_object_set_new(needs->wave_obstacles, needs->requests.site_drain,
                            json_pack("s?", nothing));
    if (failure != NULL) {
        hear_failure(needs, s, failure);
    } else if (nothing != NULL) {
        q->failures = 0;
        question_set_outcome(q, s, nothing);
        end(needs, s, nothing);
        needs_note_return_obstacle(needs, nothing, true);
    } else if (needs_body_read(s, q, "", "", NULL, answer, &body, &err) < 0) {
        needs_body_refused(needs, s, q, NULL, &err);
        end(needs, s, err.msg);
    } else if (check_group(state, state_request(state, needs->requests.nonce), body, s->now.wall,
                           &err) < 0 ||
               claim_check(claims_find_against_plan(&a, body), &err) < 0 ||
               proposal_check_size_rules(&a, body, &err) < 0) {
        q->failures = 0;
        question_set_outcome(q, s, err.msg);
        end(needs, s, err.msg);
    } else {
        q->failures = 0;
        needs_note_start_obstacle(needs, NULL);
        needs_note_return_obstacle(needs, NULL, false);
        put(needs, s, view, state, answer, body);
    }
}
