/* needs/requests.c - what is planned without a policy, one at a time: what a person asked for, the
 * VMs that come home to a host that was restored, and the waves of site drains. */
#include <stdio.h>

#include "agent/core/arbiter/claims.h"
#include "agent/core/needs/needs.h"
#include "agent/core/needs/start_plan.h"
#include "agent/core/orders/site_drain.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/planning/placement.h"
#include "proto/base/shell.h"

#define FAILURES_MAX 3     /* a person waits for the answer */
#define WAVE_RETRY_MS 5000 /* between two attempts to plan a wave */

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

/* The oldest request that is not answered and not just being answered; expired ones are closed. */
static const Skein__RequestRecord *next_request(struct needs *needs, struct step *s,
                                                const struct state *state)
{
    const Skein__RequestRecord *next = NULL;
    Skein__RequestRecord *const *requests = NULL;
    size_t n_requests = state_requests(state, &requests);
    for (size_t i = 0; i < n_requests; i++) {
        Skein__RequestRecord *r = requests[i];
        char key[LEADER_KEY_SIZE];
        if (!state_request_open(r)) /* most: asked ten times a second */
            continue;
        leader_request_key(key, r->nonce);
        if (term_is_busy(needs->term, key))
            continue;
        if ((msec)r->vote->expires_at_ms <= s->now.wall)
            needs_close_request(needs, s, r->nonce,
                                "the request expired before it could be planned");
        else if (next == NULL)
            next = r;
    }
    return next;
}

/* Builds the key that identifies the leader's proposal to return VMs to a host. */
static void leader_return_key(char key[LEADER_KEY_SIZE], const char *host)
{
    snprintf(key, LEADER_KEY_SIZE, "return %.140s", host);
}

static bool touches(const struct plan *p, const char *host)
{
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (strcmp(p->body->moves[i].from, host) == 0 || strcmp(p->body->moves[i].to, host) == 0)
            return true;
    return false;
}

/* Is there a plan already that brings VMs home to this host? Or did one that touches it end just
 * now, so that hosts have yet to tell where their VMs are? */
static bool returning(const struct step *s, const struct state *state, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        bool ended = plan_state_ended(p->state);
        bool lately = ended && is_within(s->now.wall, p->changed_at, LEADER_SEEN_MS);
        bool waits = !ended && work_kind_of(p->body) == WORK_RESTORE;
        if ((lately || waits) && touches(p, host))
            return true;
    }
    return false;
}

/* Returns a restored host whose VMs have yet to return. The hosts take turns, so that a VM that
 * cannot return does not delay the other hosts. */
static const Skein__HostAdmin *next_return(struct needs *needs, const struct step *s,
                                           const struct state *state)
{
    Skein__HostAdmin *const *hosts;
    size_t n = admin_hosts(state_admin(state), &hosts);
    for (size_t i = 0; i < n && s->now.mono >= needs->return_at; i++) {
        const Skein__HostAdmin *host = hosts[needs->requests.return_turn++ % n];
        char key[LEADER_KEY_SIZE];
        leader_return_key(key, host->host);
        if (host->state == SKEIN__HOST_STATE__HOST_UP && host->n_departures > 0 &&
            !term_is_busy(needs->term, key) && !returning(s, state, host->host))
            return host;
    }
    return NULL;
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

/* Builds the request that migrates the drained VMs back to this host. If they need several plans,
 * the list begins at a random VM, so that VMs that cannot return do not block the others. */
static json_t *return_request(struct step *s, const Skein__HostAdmin *home)
{
    json_t *moves = json_array();
    size_t n = home->n_departures, first = n > PLAN_RETURN_MOVES_MAX ? step_random(s) % n : 0;
    for (size_t i = 0; i < n && i < PLAN_RETURN_MOVES_MAX; i++)
        add_move(moves, home->departures[(first + i) % n]->uuid, home->host);
    return moves_request("restore", moves,
                         json_sprintf("%s was restored by %s, so the drained VMs migrate back",
                                      home->host, home->vote->person));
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

static json_t *users_request(const struct state *state, const Skein__RequestRecord *request)
{
    if (request->rolls_back != NULL)
        return rollback_request(state, request);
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

/* Builds the worker's job and consumes `request`. On failure, records why and returns NULL. */
static struct evaluation *evaluation_for(struct needs *needs, struct step *s,
                                         const struct view *view, const struct state *state,
                                         json_t *request)
{
    struct evaluation *e = NULL;
    struct err err;
    if (planning_build_job(needs->planning, s, view, state, request, &e, &err) < 0) {
        question_set_outcome(&needs->requests.q, s, err.msg);
        needs->requests.q.failures++;
    }
    json_decref(request);
    return e;
}

static void ask_wave(struct needs *needs, struct step *s, const struct view *view,
                     const struct state *state)
{
    struct requests *r = &needs->requests;
    _cleanup_json_ json_t *drain = needs_next_site_drain(needs, s, view, state);
    if (drain == NULL)
        return;
    r->wave_at = s->now.mono + WAVE_RETRY_MS;
    json_t *reason =
        json_sprintf(SITE_DRAIN_REASON, text_at(drain, "site"), text_at(drain, "to_site"));
    json_t *request = json_pack("{s:s, s:s, s:O, s:o}", "kind", "wave", "class", "drain", "order",
                                drain, "reason", reason);
    struct evaluation *q = evaluation_for(needs, s, view, state, request);
    if (q == NULL)
        return;
    r->nonce[0] = r->home[0] = '\0';
    snprintf(r->wave_person, sizeof r->wave_person, "%s", text_at(drain, "person"));
    question_ask(&r->q, needs->term, s, q, (struct job_recipient){needs_take_answer, needs});
}

/* A start needs no search, so the leader makes the plan without a worker. */
static void plan_start(struct needs *needs, struct step *s, const struct view *view,
                       const struct state *state, const Skein__RequestRecord *request)
{
    _cleanup_json_ json_t *reason = reason_of("", request->vote);
    snprintf(needs->requests.nonce, sizeof needs->requests.nonce, "%s", request->nonce);
    needs->requests.home[0] = '\0';
    needs_start_plan(needs, s, view, state, request, json_string_value(reason));
}

/* An attempt is repeated only after a delay, but a queue of requests must not wait that long. */
static bool last_is_answered(const struct requests *r, const struct state *state)
{
    const Skein__RequestRecord *last = state_request(state, r->nonce);
    return last != NULL && !state_request_open(last);
}

void needs_requests_tick(struct needs *needs, struct step *s, const struct view *view,
                         const struct state *state, bool fresh)
{
    struct requests *r = &needs->requests;
    const Skein__RequestRecord *request = next_request(needs, s, state);
    bool due = s->now.mono >= r->q.next || (request != NULL && last_is_answered(r, state));
    if (jobs_is_open(&needs->term->jobs, r->start_job) || r->q.token != 0 || !fresh || !due)
        return;
    const Skein__HostAdmin *home = request == NULL ? next_return(needs, s, state) : NULL;
    if (request == NULL && home == NULL) {
        ask_wave(needs, s, view, state);
        return;
    }
    r->q.next = s->now.mono + LEADER_RESEND_MS;
    if (home != NULL)
        needs->return_at = s->now.mono + LEADER_HOME_MS;
    if (request != NULL && start_request_is(request->parameters)) {
        plan_start(needs, s, view, state, request);
        return;
    }
    struct evaluation *q =
        evaluation_for(needs, s, view, state,
                       request != NULL ? users_request(state, request) : return_request(s, home));
    if (q == NULL) {
        if (request != NULL)
            needs_close_request(needs, s, request->nonce, r->q.outcome);
        return;
    }
    snprintf(r->nonce, sizeof r->nonce, "%s", request != NULL ? request->nonce : "");
    snprintf(r->home, sizeof r->home, "%s", home != NULL ? home->host : "");
    if (home != NULL)
        snprintf(r->home_person, sizeof r->home_person, "%s", home->vote->person);
    question_ask(&r->q, needs->term, s, q, (struct job_recipient){needs_take_answer, needs});
}

/* ---- the answer ---- */

static void end(struct needs *needs, struct step *s, const char *why)
{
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
    const struct requests *r = &needs->requests;
    const Skein__RequestRecord *request = state_request(state, r->nonce);
    struct leader_origin origin = {.author = r->home_person};
    if (r->home[0] != '\0') {
        leader_return_key(origin.key, r->home);
    } else if (request != NULL) {
        leader_request_key(origin.key, request->nonce);
        origin.author = request->vote->person;
        origin.request = request->nonce;
    } else if (site_drain_is_wave(body)) {
        snprintf(origin.key, sizeof origin.key, LEADER_WAVE_KEY);
        origin.author = r->wave_person;
    } else {
        return;
    }
    needs_store_plan(needs, s, view, state, &r->q, answer, body, &origin);
}

void needs_requests_heard(struct needs *needs, struct step *s, const struct view *view,
                          const struct state *state, const struct err *failure, const char *nothing,
                          const struct evaluated *answer)
{
    struct question *q = &needs->requests.q;
    const struct arbiter a = planning_get_arbiter(needs->planning, s, view, state);
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    struct err err;
    if (needs->requests.nonce[0] == '\0' && needs->requests.home[0] == '\0')
        snprintf(needs->requests.wave_obstacle, sizeof needs->requests.wave_obstacle, "%s",
                 nothing != NULL ? nothing : "");
    if (failure != NULL) {
        hear_failure(needs, s, failure);
    } else if (nothing != NULL) {
        q->failures = 0;
        question_set_outcome(q, s, nothing);
        end(needs, s, nothing);
    } else if (needs_body_read(s, q, "", "", NULL, answer, &body, &err) < 0) {
        needs_body_refused(needs, s, q, NULL, &err);
        end(needs, s, err.msg);
    } else if (check_group(state, state_request(state, needs->requests.nonce), body, s->now.wall,
                           &err) < 0 ||
               claim_check(claims_find_against_plan(&a, body), &err) < 0) {
        q->failures = 0;
        question_set_outcome(q, s, err.msg);
        end(needs, s, err.msg);
    } else {
        q->failures = 0;
        put(needs, s, view, state, answer, body);
        _cleanup_(freep) char *text = xasprintf("plan %s made", body->id);
        question_set_outcome(q, s, text);
    }
}
