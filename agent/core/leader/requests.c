/* leader/requests.c - what is planned without a policy, one at a time: what a person asked for, the
 * VMs that come home to a host that was restored, and the waves of site drains. */
#include <stdio.h>

#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/placement.h"
#include "agent/core/leader/start_plan.h"
#include "agent/core/orders/site_drain.h"
#include "agent/core/orders/start_request.h"

#define FAILURES_MAX 3     /* a person waits for the answer */
#define WAVE_RETRY_MS 5000 /* between two attempts to plan a wave */

void leader_request_key(char key[LEADER_KEY_SIZE], const char *nonce)
{
    snprintf(key, LEADER_KEY_SIZE, "request %s", nonce);
}

void leader_close_request(struct leader *d, struct step *s, const char *nonce, const char *reason)
{
    char key[LEADER_KEY_SIZE];
    leader_request_key(key, nonce);
    if (leader_busy(d, key))
        return;
    Skein__RequestClose close = SKEIN__REQUEST_CLOSE__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    close.nonce = (char *)nonce;
    _cleanup_(freep) char *text = leader_text(reason);
    close.reason = text;
    entry.kind_case = SKEIN__ENTRY__KIND_CLOSE;
    entry.close = &close;
    leader_propose(d, s, key, &entry);
}

/* The oldest request that is not answered and not just being answered; expired ones are closed. */
static const Skein__RequestRecord *next_request(struct leader *d, struct step *s,
                                                const struct state *state)
{
    Skein__RequestRecord *const *requests;
    size_t n = state_requests(state, &requests);
    const Skein__RequestRecord *next = NULL;
    for (size_t i = 0; i < n; i++) {
        const Skein__RequestRecord *r = requests[i];
        char key[LEADER_KEY_SIZE];
        if (!state_request_open(r)) /* most: asked ten times a second */
            continue;
        leader_request_key(key, r->nonce);
        if (leader_busy(d, key))
            continue;
        if ((msec)r->vote->expires_at_ms <= s->now.wall)
            leader_close_request(d, s, r->nonce, "the request expired before it could be planned");
        else if (next == NULL)
            next = r;
    }
    return next;
}

void leader_return_key(char key[LEADER_KEY_SIZE], const char *host)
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
    struct plan *const *plans;
    for (size_t i = state_plans(state, &plans); i-- > 0;) {
        const struct plan *p = plans[i];
        bool ended = plan_state_ended(p->state);
        bool lately = ended && s->now.wall - p->changed_at < LEADER_SEEN_MS;
        bool waits = !ended && strcmp(p->body->class, "restore") == 0;
        if ((lately || waits) && touches(p, host))
            return true;
    }
    return false;
}

/* A restored host to which VMs are still to come home. */
static const Skein__HostAdmin *next_return(const struct leader *d, const struct step *s,
                                           const struct state *state)
{
    Skein__HostAdmin *const *hosts;
    size_t n = admin_hosts(state_admin(state), &hosts);
    for (size_t i = 0; i < n && s->now.mono >= d->return_at; i++) {
        char key[LEADER_KEY_SIZE];
        leader_return_key(key, hosts[i]->host);
        if (hosts[i]->state == SKEIN__HOST_STATE__HOST_UP && hosts[i]->n_departures > 0 &&
            !leader_busy(d, key) && !returning(s, state, hosts[i]->host))
            return hosts[i];
    }
    return NULL;
}

/* ---- asking ---- */

static void add_move(struct evaluation *q, const char *uuid, const char *to)
{
    q->moves = xrealloc(q->moves, q->n_moves + 1, sizeof *q->moves);
    struct evaluation_move *m = &q->moves[q->n_moves++];
    snprintf(m->uuid, sizeof m->uuid, "%s", uuid);
    snprintf(m->to, sizeof m->to, "%s", to);
}

/* Who left this host for its drain comes home. */
static void ask_return(struct requests *r, struct evaluation *q, const Skein__HostAdmin *home)
{
    for (size_t i = 0; i < home->n_departures && i < PLAN_MOVES_MAX; i++)
        add_move(q, home->departures[i]->uuid, home->host);
    q->class = "restore";
    q->reason = xasprintf("%s was restored by %s, so the drained VMs migrate back", home->host,
                          home->vote->person);
    snprintf(r->home, sizeof r->home, "%s", home->host);
    snprintf(r->home_person, sizeof r->home_person, "%s", home->vote->person);
    r->nonce[0] = '\0';
}

/* Each VM to where the plan's first move of it took it from. */
static void ask_rollback(struct evaluation *q, const struct state *state,
                         const Skein__RequestRecord *request)
{
    const struct plan *p = state_plan(state, request->rolls_back);
    for (size_t i = 0; p != NULL && i < p->body->n_moves; i++) {
        bool again = false;
        for (size_t k = 0; k < q->n_moves; k++)
            again = again || strcmp(q->moves[k].uuid, p->body->moves[i].uuid) == 0;
        if (!again && plan_item_state(&p->items[i]) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
            p->body->moves[i].type == PLAN_MIGRATE)
            add_move(q, p->body->moves[i].uuid, p->body->moves[i].from);
    }
    q->class = "rollback";
    q->reason = xasprintf("rollback of plan %s, requested by %s%s%s", request->rolls_back,
                          request->vote->person, request->vote->reason[0] != '\0' ? ": " : "",
                          request->vote->reason);
}

static void ask_request(struct requests *r, struct evaluation *q, const struct state *state,
                        const Skein__RequestRecord *request)
{
    const char *why = request->vote->reason;
    snprintf(r->nonce, sizeof r->nonce, "%s", request->nonce);
    r->home[0] = '\0';
    if (request->rolls_back != NULL) {
        ask_rollback(q, state, request);
        return;
    }
    snprintf(q->uuid, sizeof q->uuid, "%s", request->uuid);
    snprintf(q->to, sizeof q->to, "%s", request->to);
    q->drill = request->drill;
    if (request->drill)
        q->class = "drill";
    if (request->parameters != NULL)
        q->parameters = xstrdup(request->parameters);
    q->reason = xasprintf("requested by %s%s%s", request->vote->person,
                          why != NULL && why[0] != '\0' ? ": " : "", why != NULL ? why : "");
}

/* The class "drain" makes the evaluator read the parameters as the order of a site drain. */
static void ask_wave(struct leader *d, struct step *s, const struct view *view,
                     const struct state *state)
{
    struct requests *r = &d->requests;
    _cleanup_json_ json_t *drain = leader_next_site_drain(d, s, view, state);
    if (drain == NULL)
        return;
    r->wave_at = s->now.mono + WAVE_RETRY_MS;
    struct evaluation *q = leader_question_make(d, &r->q, s, view, state, NULL, false);
    if (q == NULL)
        return;
    q->class = "drain";
    q->parameters = json_dumps(drain, JSON_COMPACT);
    q->reason = xasprintf(SITE_DRAIN_REASON, json_string_value(json_object_get(drain, "site")),
                          json_string_value(json_object_get(drain, "to_site")));
    r->nonce[0] = r->home[0] = '\0';
    snprintf(r->wave_person, sizeof r->wave_person, "%s",
             json_string_value(json_object_get(drain, "person")));
    leader_question_ask(&r->q, s, q);
}

/* A start needs no search, so the leader makes the plan at once. Takes e. */
static void plan_start(struct leader *d, struct step *s, const struct view *view,
                       const struct state *state, const Skein__RequestRecord *request,
                       struct evaluation *e)
{
    struct evaluated answer = {0};
    struct err err = {0};
    int rc = leader_start_plan(d, s, view, state, request, e, &d->requests.q, &answer, &err);
    leader_requests_heard(d, s, view, state, NULL, rc < 0 ? err.msg : NULL, &answer);
    leader_question_forget(&d->requests.q);
    free(answer.body);
    evaluation_free(e);
}

/* An attempt is repeated only after a delay, but a queue of requests must not wait that long. */
static bool last_is_answered(const struct requests *r, const struct state *state)
{
    const Skein__RequestRecord *last = state_request(state, r->nonce);
    return last != NULL && !state_request_open(last);
}

void leader_requests_tick(struct leader *d, struct step *s, const struct view *view,
                          const struct state *state, bool fresh)
{
    struct requests *r = &d->requests;
    const Skein__RequestRecord *request = next_request(d, s, state);
    leader_tend_reservations(d, s, view, state);
    bool due = s->now.mono >= r->q.next || (request != NULL && last_is_answered(r, state));
    if (r->q.token != 0 || !fresh || !due)
        return;
    const Skein__HostAdmin *home = request == NULL ? next_return(d, s, state) : NULL;
    if (request == NULL && home == NULL) {
        ask_wave(d, s, view, state);
        return;
    }
    r->q.next = s->now.mono + LEADER_RESEND_MS;
    if (home != NULL)
        d->return_at = s->now.mono + LEADER_HOME_MS;
    struct evaluation *q = leader_question_make(d, &r->q, s, view, state, NULL, request != NULL);
    if (q == NULL) {
        if (request != NULL)
            leader_close_request(d, s, request->nonce, r->q.outcome);
        return;
    }
    if (request != NULL)
        ask_request(r, q, state, request);
    else
        ask_return(r, q, home);
    if (request != NULL && start_request_is(request->parameters))
        plan_start(d, s, view, state, request, q);
    else
        leader_question_ask(&r->q, s, q);
}

/* ---- the answer ---- */

static void end(struct leader *d, struct step *s, const char *why)
{
    if (d->requests.nonce[0] != '\0')
        leader_close_request(d, s, d->requests.nonce, why);
}

static void hear_failure(struct leader *d, struct step *s, const struct err *err)
{
    struct question *q = &d->requests.q;
    leader_question_failed(d, s, q, NULL, err);
    if (q->failures < FAILURES_MAX && err->code != ERR_INVALID && err->code != ERR_NOT_FOUND)
        return;
    if (d->requests.nonce[0] != '\0')
        q->failures = 0;
    end(d, s, err->msg);
}

/* The planner migrates VMs with a must affinity together, but a user's signature covers one VM. */
static int check_one_vm(const Skein__RequestRecord *request, const struct plan_body *body,
                        struct err *err)
{
    if (request == NULL || request->rolls_back != NULL || request->drill)
        return 0;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        if (m->type == PLAN_MIGRATE && strcmp(m->uuid, request->uuid) != 0)
            return err_set(err, ERR_CONFLICT,
                           "RULE_AFFINITY: a must rule keeps %s together with %s, but a request "
                           "migrates only one VM; drain the host, or change the rule to a should "
                           "rule; try: skein rule list",
                           request->vm, m->vm);
    return 0;
}

static void put(struct leader *d, struct step *s, const struct view *view,
                const struct state *state, const struct evaluated *answer,
                const struct plan_body *body)
{
    const struct requests *r = &d->requests;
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
    leader_put_plan(d, s, view, state, &r->q, answer, body, &origin);
}

void leader_requests_heard(struct leader *d, struct step *s, const struct view *view,
                           const struct state *state, const struct err *failure,
                           const char *nothing, const struct evaluated *answer)
{
    struct question *q = &d->requests.q;
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    struct err err;
    if (d->requests.nonce[0] == '\0' && d->requests.home[0] == '\0')
        snprintf(d->requests.wave_obstacle, sizeof d->requests.wave_obstacle, "%s",
                 nothing != NULL ? nothing : "");
    if (failure != NULL) {
        hear_failure(d, s, failure);
    } else if (nothing != NULL) {
        q->failures = 0;
        leader_outcome(q, s, nothing);
        end(d, s, nothing);
    } else if (leader_body_read(s, q, "", "", NULL, answer, &body, &err) < 0) {
        leader_body_refused(d, s, q, NULL, &err);
        end(d, s, err.msg);
    } else if (check_one_vm(state_request(state, d->requests.nonce), body, &err) < 0) {
        q->failures = 0;
        leader_outcome(q, s, err.msg);
        end(d, s, err.msg);
    } else {
        q->failures = 0;
        put(d, s, view, state, answer, body);
        _cleanup_(freep) char *text = xasprintf("plan %s made", body->id);
        leader_outcome(q, s, text);
    }
}
