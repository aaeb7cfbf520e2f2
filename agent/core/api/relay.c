/* relay.c - hands calls on to the leader, and returns the leader's replies to the callers. */
#include <stdio.h>

#include "agent/core/api/calls.h"
#include "agent/core/api/peer_query.h"
#include "agent/core/api/upgrade_status.h"
#include "proto/codec.h"

#define RESEND_MS 200          /* to the new planner, when the one asked said it is none */
#define STATUS_WAIT_MS 2000    /* for the planner's part of a status; then without */
#define STATUS_MAX (4u << 20)  /* bytes of that part: it is read here */
#define PARSED_MAX (64u << 10) /* bytes of any other successful answer that is checked here */

/* ---- handing on to the planner ---- */

bool api_can_reach_leader(const struct api_context *c, struct err *err)
{
    if (c->leader[0] == '\0') {
        api_no_planner(c, err);
        return false;
    }
    const struct view_host *host = view_find(c->view, c->leader);
    if (host != NULL && view_reachable(host))
        return true;
    err_set(err, ERR_UNAVAILABLE,
            "%s cannot reach the leader %s; try again, or run the command on the leader",
            c->step->conf->host, c->leader);
    return false;
}

void api_ask_again(struct api *api, struct api_context *c, struct call *call)
{
    call->stage = CALL_RESEND;
    call->resend_at = c->step->now.mono + RESEND_MS;
    api_add_call(api, call);
}

/* Takes what call holds. */
void api_relay(struct api *api, struct api_context *c, struct call *call, const char *host)
{
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_API;
    Skein__ApiCall sent = *call->call;
    _cleanup_(freep) char *query = sent.query != NULL ? peer_query_write(sent.query) : NULL;
    sent.encoded_query = sent.query;
    sent.query = query;
    request.api = &sent;
    call->stage = CALL_RELAYED;
    call->key = effect_request(c->step, OWNER_API, host, &request);
    snprintf(call->asked, sizeof call->asked, "%s", host);
    api_add_call(api, call);
}

Skein__ApiCall *api_copy_request(const struct api_request *r)
{
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    call.method = (char *)r->method;
    call.path = (char *)r->path;
    call.query = r->query[0] != '\0' ? (char *)r->query : NULL;
    call.has_takes_parts = call.takes_parts = 1;
    call.has_body = strcmp(r->method, "GET") != 0;
    call.body = (ProtobufCBinaryData){.data = (uint8_t *)r->body, .len = r->body_len};
    return CODEC_COPY(&call);
}

int api_hand_on(struct api *api, struct api_context *c, const struct caller *caller,
                const struct api_request *r, bool merges_status, struct err *err)
{
    bool reachable = api_can_reach_leader(c, err);
    bool waits = !reachable && !merges_status && c->step->now.mono < caller->planner_by;
    if ((!reachable && !waits) || !api_can_wait(api, err))
        return -(int)err->code;
    struct call call = {
        .caller = *caller,
        .call = api_copy_request(r),
        .merges_status = merges_status,
    };
    if (merges_status)
        call.caller.deadline = MIN(caller->deadline, c->step->now.mono + STATUS_WAIT_MS);
    if (waits)
        api_ask_again(api, c, &call);
    else
        api_relay(api, c, &call, c->leader);
    return 0;
}

/* A planner judges what people signed once the voters have agreed on a roster, which is a moment
 * after the first of all elections; until then a call waits, here or where it came from. */
bool api_wait_for_roster(struct api *api, struct api_context *c, const struct caller *caller,
                         const struct api_request *r)
{
    struct err err;
    bool judges = c->step->conf->trust->follow == NULL || state_roots(c->state) != NULL;
    if (!api_leads(c) || judges)
        return false;
    if (caller->remote) {
        err_set(&err, ERR_NOT_LEADER,
                "%s cannot act as the leader until the voters have agreed on a roster",
                c->step->conf->host);
        effect_reply(c->step, caller->host, caller->id, NULL, &err);
        return true;
    }
    if (c->step->now.mono >= caller->planner_by || !api_can_wait(api, &err))
        return false;
    struct call call = {.caller = *caller, .call = api_copy_request(r)};
    api_ask_again(api, c, &call);
    return true;
}

int api_repeat_soon(struct api *api, struct api_context *c, const struct caller *caller,
                    const struct api_request *r, struct err *err)
{
    if (!api_can_wait(api, err))
        return -(int)err->code;
    struct call call = {.caller = *caller, .call = api_copy_request(r)};
    api_ask_again(api, c, &call);
    return 0;
}

/* ---- the replies ---- */

void api_answer_merged(struct api_context *c, const struct call *call, const json_t *planner,
                       const char *why)
{
    if (strcmp(call->call->path, "/v1/hosts") == 0)
        api_answer_hosts(c, &call->caller, call->call->query, planner);
    else
        api_answer(c, &call->caller, 200, api_merge_status(c, planner, why));
}

/* A large answer is not parsed here, which would delay the loop and take ten times its size. It is
 * the leader's word either way, and the caller parses it. `large` has an answer in parts. */
static bool pass_on_unparsed(struct api_context *c, const struct call *call,
                             const Skein__ApiAnswer *given, struct buf *large)
{
    if (given->status != 200 || call->merges_status || call->caller.remote)
        return false;
    if (given->parts == 0 && given->body.len > PARSED_MAX)
        buf_add(large, given->body.data, given->body.len);
    if (large->len == 0)
        return false;
    effect_answer_text(c->step, call->caller.token, 200, TAKE_PTR(large->data), large->len);
    return true;
}

static void give_answer(struct api_context *c, const struct call *call,
                        const Skein__ApiAnswer *given, struct buf *large)
{
    struct err err = {0};
    if (pass_on_unparsed(c, call, given, large))
        return;
    _cleanup_(json_decrefp) json_t *body =
        given->parts > 0
            ? json_loadb(large->data, MIN(large->len, STATUS_MAX), JSON_REJECT_DUPLICATES, NULL)
            : json_loadb((const char *)given->body.data, given->body.len, JSON_REJECT_DUPLICATES,
                         NULL);
    bool sound = body != NULL && given->status >= 200 && given->status <= 599;
    if (call->merges_status) {
        api_answer_merged(c, call, sound && given->status == 200 ? body : NULL,
                          "the leader's status could not be read");
    } else if (sound) {
        if (given->status == 404 && !call->to_host)
            api_explain_older_leader(c, body);
        api_answer(c, &call->caller, given->status, TAKE_PTR(body));
    } else {
        err_set(&err, ERR_UNAVAILABLE, "the leader %s sent an invalid response", call->asked);
        api_answer_status(c, &call->caller, 502, &err);
    }
}

static void give_refusal(struct api_context *c, const struct call *call, const Skein__Reply *reply)
{
    struct err err;
    err_set(&err, reply->code != NULL ? err_from_name(reply->code) : ERR_UNKNOWN, "%s",
            reply->message != NULL ? reply->message : "the leader gave no reason");
    if (call->merges_status)
        api_answer_merged(c, call, NULL, err.msg);
    else
        api_answer_err(c, &call->caller, &err);
}

void api_reply(struct api *api, struct api_context *c, const char *from, const Skein__Reply *reply)
{
    struct call *at = api_find_call(api, CALL_RELAYED, reply->id);
    if (at == NULL || strcmp(at->asked, from) != 0)
        return; /* answered already, or not the one who was asked */
    _cleanup_(buf_done) struct buf large = {0};
    bool answers = reply->kind_case == SKEIN__REPLY__KIND_API && reply->code == NULL;
    if (answers && reply->api->parts > 0 &&
        !api_parts_add(&api->parts, reply->id, reply->api, &large))
        return;
    struct call call = api_take_call(api, at);
    if (answers) {
        give_answer(c, &call, reply->api, &large);
    } else if (reply->code != NULL && err_from_name(reply->code) == ERR_NOT_LEADER &&
               c->step->now.mono < call.caller.planner_by) {
        api_ask_again(api, c, &call);
        return;
    } else {
        give_refusal(c, &call, reply);
    }
    api_call_done(&call);
}
