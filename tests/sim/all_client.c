/* all_client.c - sends one request at a time to the leader, and waits for the answer. */
#include "tests/lib/signed_samples.h"
#include "tests/sim/all.h"

#define TIMEOUT_MS 10000
#define POLL_MS 50
#define HTTP_OK 200

void all_take_answer(struct sim *s, const struct effect *e)
{
    if (e->status != HTTP_OK)
        all_note_full_queue(s, e);
    if (e->token != s->all->awaited)
        return;
    s->all->awaited = 0;
    s->all->status = e->status;
    s->all->answer = json_loadb((const char *)e->data, e->len, 0, NULL);
}

/* A request without a body is a GET. */
static Skein__ApiCall make_call(const char *path, const char *body)
{
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    call.method = (char *)(body != NULL ? "POST" : "GET");
    call.path = (char *)path;
    call.has_body = body != NULL;
    call.body = (ProtobufCBinaryData){.data = (uint8_t *)body, .len = strlen(or_empty(body))};
    return call;
}

/* Returns false if no leader runs. */
static bool send_to_leader(struct sim *s, uint64_t token, const Skein__ApiCall *call)
{
    int leader = s->agreement.leader;
    if (leader < 0 || !agent_reachable(s, leader, leader))
        return false;
    agent_step(s, &s->hosts[leader],
               &(struct event){.kind = EVENT_API, .token = token, .call = call});
    return true;
}

static bool request(struct sim *s, const char *path, const char *body)
{
    struct all_sim *all = s->all;
    _cleanup_(freep) char *route = xstrdup(path);
    char *query = route;
    Skein__ApiCall call = make_call(strsep(&query, "?"), body);
    call.query = query;
    json_decref(TAKE_PTR(all->answer));
    all->status = 0;
    all->awaited = ++s->people.nonce;
    if (!send_to_leader(s, all->awaited, &call))
        return false;
    for (msec until = s->now + TIMEOUT_MS; all->status == 0 && s->now < until;)
        sim_wait(s, POLL_MS);
    all->awaited = 0;
    return all->status == HTTP_OK;
}

json_t *all_get(struct sim *s, const char *path)
{
    return request(s, path, NULL) ? json_incref(s->all->answer) : NULL;
}

json_t *all_post_and_wait(struct sim *s, const char *path, const json_t *body)
{
    _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT);
    request(s, path, text);
    return json_incref(s->all->answer);
}

void all_post(struct sim *s, const char *path, const char *query, const char *user, json_t *body)
{
    _cleanup_json_ json_t *owned = body;
    _cleanup_(freep) char *text = json_dumps(owned, JSON_COMPACT);
    Skein__ApiCall call = make_call(path, text);
    call.query = (char *)query;
    call.guest = (char *)user;
    send_to_leader(s, ++s->people.nonce, &call);
}

static bool send(struct sim *s, const char *user, json_t *command, bool is_forced)
{
    _cleanup_json_ json_t *owned = command;
    if (command == NULL)
        return false;
    /* A drawn member takes the same way as the option. That of a shutdown is older. */
    if (!json_path_equals(command, "type", "cluster-shutdown") &&
        json_object_del(command, "force") == 0)
        is_forced = true;
    const struct command_row *row = command_find_definition_by_type(text_of(owned, "type"), NULL);
    _cleanup_(freep) char *route = signed_path(row->route, text_at(command, "plan"));
    _cleanup_(freep) char *path = is_forced ? people_force(s, route, command) : xstrdup(route);
    msec sent_at = s->now;
    _cleanup_(freep) char *envelope = people_sign(s, user, json_incref(command));
    if (s->conf.trace) {
        _cleanup_(freep) char *text = json_dumps(command, JSON_COMPACT);
        sim_trace(s, "%s sends %s: %.200s", user, row->type, text);
    }
    all_note_members(s->conf.report, command);
    bool is_accepted = request(s, path, envelope);
    all_check_reserve(s, command, is_accepted ? NULL : s->all->answer);
    if (!is_accepted) {
        all_check_refusal(s, command, s->all->answer);
        return false;
    }
    all_check_effect(s, command, s->all->answer);
    if (!is_forced)
        all_check_order_is_safe(s, command, sent_at);
    if (text_is(row->type, "ha-enable"))
        s->ha->fences_per_hour =
            MAX(s->ha->fences_per_hour, (unsigned)json_integer_at_path(command, "fences_per_hour"));
    if (text_is(row->type, "cluster-backup")) {
        free(s->all->backup);
        s->all->backup = json_dumps(s->all->answer, JSON_COMPACT | JSON_ENSURE_ASCII);
    }
    return true;
}

bool all_send_as(struct sim *s, const char *user, json_t *command)
{
    return send(s, user, command, false);
}

bool all_force(struct sim *s, json_t *command)
{
    return send(s, ALL_ADMIN, command, true);
}

bool all_send(struct sim *s, json_t *command)
{
    return all_send_as(s, ALL_ADMIN, command);
}

bool all_send_about_plan(struct sim *s, const char *user, const char *type, const char *plan)
{
    const struct plan *p = state_plan(s->witness, plan);
    if (p == NULL)
        return false;
    return all_send_as(s, user,
                       json_pack("{s:s, s:s, s:s, s:s}", "type", type, "plan", p->body->id,
                                 "digest", p->body->digest, "ticket", ALL_TICKET));
}

void all_approve_plans(struct sim *s, unsigned percent)
{
    static const char *const approvers[] = {"anna", "bert"};
    _cleanup_json_ json_t *ids = json_array(); /* the list of plans changes during a request */
    FOR_EACH_PLAN (p, s->witness)
        if (p->state == ALL_PLAN(PENDING_APPROVAL) && !all_is_burst_plan(s, p) &&
            all_percent(s, percent))
            json_array_append_new(ids, json_string(p->body->id));
    JSON_EACH (id, ids) {
        for (size_t i = 0; i < ARRAY_SIZE(approvers); i++) {
            const struct plan *p = state_plan(s->witness, json_string_value(id));
            if (p != NULL && plan_state_waits(p->state))
                all_send_about_plan(s, approvers[i], "approve", p->body->id);
        }
    }
}
