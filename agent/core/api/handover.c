#include "agent/core/api/handover.h"

#include "agent/core/api/calls.h"
#include "agent/core/term/term.h"
#include "proto/codec.h"

/* Hosts report at once to a new leader, but one that has just failed never does. Together with
 * API_ELECTION_MS, this stays below API_TIMEOUT_MS. */
#define REPORTS_MS 4000

struct kept_request {
    uint64_t token;       /* of the caller */
    msec until;           /* mono */
    Skein__ApiCall *call; /* owned */
};

/* ---- the leader's own clients ---- */

static Skein__ApiCall *take_at(struct api *api, size_t i)
{
    Skein__ApiCall *call = api->kept[i].call;
    api->kept[i] = api->kept[--api->n_kept];
    return call;
}

/* Returns NULL if the caller's request is not kept. */
static Skein__ApiCall *take_request(struct api *api, const struct caller *caller)
{
    if (api == NULL || caller->remote)
        return NULL;
    for (size_t i = 0; i < api->n_kept; i++)
        if (api->kept[i].token == caller->token)
            return take_at(api, i);
    return NULL;
}

void api_drop_request(struct api *api, const struct caller *caller)
{
    skein__api_call__free_unpacked(take_request(api, caller), NULL);
}

void api_keep_request(struct api_context *c, const struct caller *caller,
                      const Skein__ApiCall *call)
{
    struct api *api = c->api;
    if (api == NULL || caller->remote || !text_is(call->method, "POST"))
        return;
    api_drop_request(api, caller); /* a request that waits is served several times */
    const struct kept_request kept = {caller->token, caller->planner_by, CODEC_COPY(call)};
    ARRAY_APPEND(api->kept, api->n_kept, api->cap_kept, kept);
}

void api_expire_requests(struct api *api, msec now)
{
    for (size_t i = api->n_kept; i-- > 0;)
        if (now >= api->kept[i].until)
            skein__api_call__free_unpacked(take_at(api, i), NULL);
}

bool api_pass_to_next_leader(struct api_context *c, const struct caller *caller,
                             const struct err *err)
{
    if (err->code != ERR_NOT_LEADER)
        return false;
    if (caller->remote) { /* the agent that has handed the request on repeats it */
        effect_reply(c->step, caller->host, caller->id, NULL, err);
        return true;
    }
    if (c->api == NULL || c->step->now.mono >= caller->planner_by ||
        !api_can_wait(c->api, &(struct err){0}))
        return false;
    struct call call = {.caller = *caller, .call = take_request(c->api, caller)};
    if (call.call == NULL)
        return false;
    call.caller.keeps_restarts = false; /* the next leader checks that itself */
    api_ask_again(c->api, c, &call);
    return true;
}

/* ---- the time after a change ---- */

static bool has_leader_changed_within(const struct api_context *c, msec span)
{
    return c->leader_changed_mono != 0 && c->step->now.mono - c->leader_changed_mono < span;
}

bool api_is_changing_leader(const struct api_context *c)
{
    return has_leader_changed_within(c, API_ELECTION_MS);
}

bool api_awaits_reports(const struct api_context *c)
{
    struct err ignored;
    return api_leads(c) && has_leader_changed_within(c, REPORTS_MS) &&
           term_check_can_plan(leader_get_term(c->duty), c->step, c->view, c->state, &ignored) < 0;
}
