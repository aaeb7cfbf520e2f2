/* calls.c - the calls that wait.
 * A call is answered exactly once: at once, or when what it waits for has come, or when its time is
 * up. What it may wait for: the planner's answer (other agents hand the call on), the commit of an
 * envelope (at the planner), the plan that answers a request. */
#include "agent/core/api/calls.h"

#include "agent/core/api/handover.h"
#include "agent/core/api/invitations.h"

/* ---- the list ---- */

struct api *api_new(void)
{
    return xcalloc(1, sizeof(struct api));
}

void api_call_done(struct call *call)
{
    skein__api_call__free_unpacked(call->call, NULL);
    json_decref(call->answer);
}

void api_free(struct api *api)
{
    if (api == NULL)
        return;
    for (size_t i = 0; i < api->n; i++)
        api_call_done(&api->calls[i]);
    parts_done(&api->parts);
    api_placements_free(api->placements);
    api_previews_free(api->previews);
    json_decref(api->vm_findings.last);
    json_decref(api->alarm_watch.absent_since);
    json_decref(api->invitations);
    json_decref(api->manifests);
    api_expire_requests(api, INT64_MAX);
    free(api->kept);
    free(api->calls);
    free(api);
}

/* Calls are few: a list will do. */
struct call *api_find_call(struct api *api, enum call_stage stage, uint64_t key)
{
    for (size_t i = 0; i < api->n; i++)
        if (api->calls[i].stage == stage && api->calls[i].key == key)
            return &api->calls[i];
    return NULL;
}

void api_add_call(struct api *api, const struct call *call)
{
    ARRAY_APPEND(api->calls, api->n, api->cap, *call);
}

/* Out of the list; the caller of this function owns what it holds. */
struct call api_take_call(struct api *api, struct call *at)
{
    struct call call = *at;
    *at = api->calls[--api->n];
    return call;
}

static bool has_room(const struct api *api, bool is_urgent, struct err *err)
{
    if (api->n < shared_limit_max(SHARED_CALLS, is_urgent))
        return true;
    err_set(err, ERR_UNAVAILABLE, "%zu requests are already waiting; try again later", api->n);
    return false;
}

bool api_can_wait(const struct api *api, struct err *err)
{
    return has_room(api, true, err);
}

bool api_can_take_routine_work(const struct api *api, struct err *err)
{
    return has_room(api, false, err);
}

/* ---- time passes ---- */

/* A placement may be repeated: at worst, an unused reservation remains until it expires. */
static bool is_repeatable(const Skein__ApiCall *call)
{
    return strcmp(call->method, "GET") == 0 || strcmp(call->path, "/v1/placements") == 0 ||
           strcmp(call->path, "/v1/previews") == 0 || strcmp(call->path, "/v1/roots") == 0 ||
           strcmp(call->path, "/v1/commands/check") == 0 ||
           strcmp(call->path, "/v1/power/preview") == 0 ||
           starts_with(call->path, INVITATIONS_PATH);
}

static void expire(struct api_context *c, const struct call *call)
{
    struct err err;
    bool reads = call->call != NULL && is_repeatable(call->call);
    if (call->merges_status) {
        err_set(&err, ERR_TIMEOUT, "the leader %s is not responding", call->asked);
        api_answer_merged(c, call, NULL, err.msg);
        return;
    }
    if (call->to_host)
        err_set(&err, ERR_TIMEOUT, "%s did not respond in time; try: skein status", call->asked);
    else if (reads)
        err_set(&err, ERR_TIMEOUT, "the leader %s did not respond in time; try: skein status",
                call->asked);
    else if (call->is_reservation)
        err_set(&err, ERR_TIMEOUT,
                "the voters did not store the change to the reservations in time; try: skein "
                "vm place --list");
    else if (call->stage == CALL_PLANNING)
        err_set(&err, ERR_TIMEOUT,
                "the request is recorded, but there is no plan for it yet; try: skein plan list");
    else
        err_set(&err, ERR_TIMEOUT,
                "it is not known whether the command was recorded; check its result before you "
                "sign the command again; try: skein plan list");
    api_answer_err(c, &call->caller, &err);
}

/* A reading call is asked of the new planner too; a signed one may have been recorded already. */
static bool leader_changed(const struct api_context *c, const struct call *call)
{
    return call->stage == CALL_RELAYED && !call->to_host && is_repeatable(call->call) &&
           c->leader[0] != '\0' && strcmp(c->leader, call->asked) != 0;
}

/* Goes on with one call; when it leaves the list, the last one takes its place. */
static void advance(struct api *api, struct api_context *c, struct call *at)
{
    msec now = c->step->now.mono;
    if (now >= at->caller.deadline) {
        struct call call = api_take_call(api, at);
        expire(c, &call);
        api_call_done(&call);
        return;
    }
    bool again = (at->stage == CALL_RESEND && now >= at->resend_at) || leader_changed(c, at);
    if (again) {
        struct call call = api_take_call(api, at);
        api_serve(api, c, &call.caller, call.call);
        api_call_done(&call);
    } else if (at->stage == CALL_PLANNING && api_answer_request(c, at)) {
        api_take_call(api, at);
    }
}

bool api_waits(const struct api *api)
{
    return api->n > 0 || api_placements_wait(api) || api->previews != NULL;
}

void api_tick(struct api *api, struct api_context *c)
{
    vm_findings_tick(&api->vm_findings, c); /* first, because the model can fill many ticks */
    api_expire_requests(api, c->step->now.mono);
    api_placements_tick(api, c);
    api_previews_tick(api, c);
    alarms_tick(&api->alarm_watch, c);
    /* From the end: what takes a place that became free was looked at or is new. */
    for (size_t i = api->n; i > 0; i--)
        if (i <= api->n)
            advance(api, c, &api->calls[i - 1]);
    if (api_find_call(api, CALL_RELAYED, api->parts.id) == NULL)
        parts_done(&api->parts);
}
