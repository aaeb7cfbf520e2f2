/* api.c - routes, and the calls that wait.
 * A call is answered exactly once: at once, or when what it waits for has come, or when its time is
 * up. What it may wait for: the planner's answer (other agents hand the call on), the commit of an
 * envelope (at the planner), the plan that answers a request. */
#include "agent/core/api/api.h"
#include "agent/core/api/upgrade_status.h"

#include <stdio.h>

#include "agent/core/api/api_priv.h"
#include "agent/core/api/bmcs.h"
#include "agent/core/api/command_check.h"
#include "agent/core/api/ha.h"
#include "agent/core/api/incidents.h"
#include "agent/core/api/invitations.h"
#include "agent/core/api/listing.h"
#include "agent/core/api/obstacles.h"
#include "agent/core/api/peer_query.h"
#include "agent/core/api/power.h"
#include "agent/core/api/power_preview.h"
#include "agent/core/api/progress.h"
#include "agent/core/api/selection.h"
#include "agent/core/api/site_waves.h"
#include "agent/core/api/timeline.h"
#include "agent/core/api/why.h"
#include "agent/core/api/why_vm.h"
#include "agent/core/plan/plan.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

#define RESEND_MS 200         /* to the new planner, when the one asked said it is none */
#define ELECTION_MS 5000      /* for a planner, when there is none yet */
#define STATUS_WAIT_MS 2000   /* for the planner's part of a status; then without */
#define RELAY_MARGIN_MS 1000  /* the planner's own timeout arrives before the asker's ends */
#define STATUS_MAX (4u << 20) /* bytes of that part: it is read here */
#define TARGET_MAX 1024       /* bytes of a path, and of a query */

/* ---- calls ---- */

struct api *api_new(void)
{
    return xcalloc(1, sizeof(struct api));
}

static void call_done(struct call *call)
{
    skein__api_call__free_unpacked(call->call, NULL);
    json_decref(call->answer);
}

void api_free(struct api *api)
{
    if (api == NULL)
        return;
    for (size_t i = 0; i < api->n; i++)
        call_done(&api->calls[i]);
    parts_done(&api->parts);
    api_placements_free(api->placements);
    api_previews_free(api->previews);
    json_decref(api->vm_findings.last);
    json_decref(api->alarm_watch.absent_since);
    json_decref(api->invitations);
    json_decref(api->manifests);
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

/* ---- answers ---- */

unsigned api_status_of(enum err_code code)
{
    static const unsigned short statuses[ERR_COUNT] = {
        [ERR_INVALID] = 400,      [ERR_UNAUTHENTICATED] = 401, [ERR_DENIED] = 403,
        [ERR_EXPIRED] = 403,      [ERR_NOT_FOUND] = 404,       [ERR_EXISTS] = 409,
        [ERR_STALE] = 409,        [ERR_CONFLICT] = 409,        [ERR_CAPACITY] = 409,
        [ERR_INCOMPATIBLE] = 409, [ERR_CANCELLED] = 409,       [ERR_LIMIT] = 429,
        [ERR_UNSUPPORTED] = 501,  [ERR_UNAVAILABLE] = 503,     [ERR_NOT_LEADER] = 503,
        [ERR_TIMEOUT] = 504,      [ERR_UNKNOWN] = 504,
    };

    unsigned status = (size_t)code < ERR_COUNT ? statuses[code] : 0;
    return status != 0 ? status : 500;
}

/* Takes body. */
void api_answer(struct api_context *c, const struct caller *to, unsigned status, json_t *body)
{
    if (to->remote)
        api_send_answer(c->step, to, status, body);
    else
        effect_answer(c->step, to->token, status, body);
}

void api_answer_status(struct api_context *c, const struct caller *to, unsigned status,
                       const struct err *err)
{
    api_answer(c, to, status,
               json_pack("{s:{s:s, s:o}}", "error", "code", err_name(err->code), "message",
                         api_text(err->msg)));
}

void api_answer_err(struct api_context *c, const struct caller *to, const struct err *err)
{
    api_answer_status(c, to, api_status_of(err->code), err);
}

/* ---- handing on to the planner ---- */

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

static bool planner_reachable(const struct api_context *c, struct err *err)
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

/* Nobody was asked, or one who was not the planner: nothing was done, so that asking the next one
 * is safe. Takes what call holds. */
static void ask_again(struct api *api, struct api_context *c, struct call *call)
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

/* A copy to hand on; what a reading call carries as body says nothing. */
static Skein__ApiCall *copy_call(const struct api_request *r)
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
    bool reachable = planner_reachable(c, err);
    bool waits = !reachable && !merges_status && c->step->now.mono < caller->planner_by;
    if ((!reachable && !waits) || !api_can_wait(api, err))
        return -(int)err->code;
    struct call call = {
        .caller = *caller,
        .call = copy_call(r),
        .merges_status = merges_status,
    };
    if (merges_status)
        call.caller.deadline = MIN(caller->deadline, c->step->now.mono + STATUS_WAIT_MS);
    if (waits)
        ask_again(api, c, &call);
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
    struct call call = {.caller = *caller, .call = copy_call(r)};
    ask_again(api, c, &call);
    return true;
}

int api_repeat_soon(struct api *api, struct api_context *c, const struct caller *caller,
                    const struct api_request *r, struct err *err)
{
    if (!api_can_wait(api, err))
        return -(int)err->code;
    struct call call = {.caller = *caller, .call = copy_call(r)};
    ask_again(api, c, &call);
    return 0;
}

/* ---- routes ---- */

enum place {
    HERE,           /* any agent */
    PLANNER,        /* the planner; the others hand on */
    BETTER,         /* the planner knows more; without one, what is known here */
    SHELL,          /* the agent's shell: it never comes here */
    SIGNED_COMMAND, /* a route from command_types.h; the leader proposes the signed command */
};

#define SIGNED(verb, type, route, ...) {"POST", route, .place = SIGNED_COMMAND},
#define SIGNED_ROUTES(family, ROWS, admit, apply) ROWS(SIGNED)

static const struct route {
    const char *method, *pattern; /* "*": a plan's id */
    enum place place;
    api_get *get;         /* GET that cannot fail */
    api_show *show;       /* any other GET */
    api_post *post;       /* POST that needs no signature, or GET that waits */
    bool reads_fleet;     /* a task writes the response; the handler must have no side effects */
    bool refuses_viewers; /* checked by the agent that the user has connected to */
} routes[] = {
    // clang-format off
    {"GET", "/v1/status", HERE, .get = api_status},
    {"GET", "/v1/hosts", HERE, .show = api_show_hosts},
    {"GET", "/v1/vms", BETTER, .show = api_show_vms, .reads_fleet = true},
    {"GET", "/v1/vms/*/places", .place = SHELL},
    {"GET", "/v1/vms/*/definition", PLANNER, .show = api_show_definition, .refuses_viewers = true},
    {"GET", "/v1/vms/*/why", PLANNER, .post = api_explain_vm},
    {"GET", "/v1/why", PLANNER, .post = api_explain},
    {"GET", "/v1/obstacles", BETTER, .show = api_show_obstacles, .reads_fleet = true},
    {"GET", "/v1/waves", PLANNER, .show = api_show_site_waves, .reads_fleet = true},
    {"GET", "/v1/incidents", BETTER, .get = api_show_incidents, .reads_fleet = true},
    {"GET", "/v1/ha", PLANNER, .show = api_show_ha, .reads_fleet = true},
    {"GET", "/v1/leftovers", BETTER, .get = api_show_leftovers, .reads_fleet = true},
    {"GET", "/v1/snapshot", BETTER, .show = api_show_snapshot, .reads_fleet = true},
    {"GET", "/v1/plans", PLANNER, .show = api_show_plans},
    {"GET", "/v1/plans/*", PLANNER, .show = api_show_plan, .reads_fleet = true},
    {"GET", "/v1/plans/*/report", PLANNER, .show = api_show_plan_report},
    {"GET", "/v1/requests/*", PLANNER, .show = api_show_request},
    {"POST", "/v1/placements", PLANNER, .post = api_placement},
    {"POST", "/v1/previews", PLANNER, .post = api_request_preview},
    {"GET", "/v1/reservations", PLANNER, .get = api_show_reservations},
    {"POST", "/v1/reservations/release", PLANNER, .post = api_release},
    {"GET", "/v1/fence", PLANNER, .show = api_show_fence},
    {"GET", "/v1/bmcs", PLANNER, .get = api_show_bmcs},
    {"GET", "/v1/power", PLANNER, .show = api_show_power, .reads_fleet = true},
    {"POST", "/v1/power/preview", PLANNER, .post = api_preview_power_saving},
    {"GET", "/v1/maintenance", PLANNER, .get = api_show_maintenance},
    {"GET", "/v1/progress", PLANNER, .show = api_show_progress},
    {"GET", "/v1/roll", PLANNER, .get = api_show_roll},
    {"GET", "/v1/cluster", PLANNER, .get = api_show_cluster_state},
    {"GET", "/v1/freezes", PLANNER, .get = api_show_freezes},
    {"GET", "/v1/holds", PLANNER, .get = api_show_holds, .reads_fleet = true},
    {"GET", "/v1/exceptions", PLANNER, .get = api_show_exceptions},
    {"GET", "/v1/orders", PLANNER, .get = api_show_orders},
    {"GET", "/v1/alerts", PLANNER, .get = api_show_alerts},
    {"POST", "/v1/alerts", PLANNER, .post = api_alerts},
    {"GET", "/v1/policies", PLANNER, .get = api_show_policies},
    {"GET", "/v1/policies/*", PLANNER, .show = api_show_policy},
    {"GET", "/v1/rules", PLANNER, .get = api_show_rules},
    {"GET", "/v1/config", BETTER, .get = api_show_config},
    {"POST", "/v1/config/compare", .place = SHELL},
    {"GET", "/v1/commands", BETTER, .get = api_list_commands},
    {"POST", "/v1/commands", .place = SIGNED_COMMAND},
    {"GET", "/v1/selection", PLANNER, .show = api_show_selection, .reads_fleet = true},
    {"POST", "/v1/commands/check", PLANNER, .post = api_check_command},
    {"GET", "/v1/tags", PLANNER, .show = api_show_tags, .reads_fleet = true},
    {"GET", "/v1/tokens", PLANNER, .get = api_show_tokens},
    {"POST", "/v1/tokens/use", PLANNER, .post = api_token_use},
    {"GET", "/v1/timeline", PLANNER, .show = api_show_timeline},
    {"GET", "/v1/report", PLANNER, .show = api_show_report},
    {"GET", "/v1/audit", .place = SHELL},
    {"GET", "/v1/audit/verify", .place = SHELL},
    {"GET", "/v1/audit/export", .place = SHELL},
    {"GET", "/v1/audit/proof", .place = SHELL},
    {"GET", "/v1/audit/consistency", .place = SHELL},
    {"GET", "/v1/events", .place = SHELL},
    {"GET", "/v1/events/recent", .place = SHELL},
    {"GET", "/v1/snapshots/*", .place = SHELL},
    {"GET", "/v1/history", PLANNER, .show = api_show_archive},
    {"GET", "/v1/marks", PLANNER, .show = api_show_archive},
    {"GET", "/v1/measurements", PLANNER, .show = api_show_archive},
    {"GET", "/v1/measurements/days", PLANNER, .show = api_show_archive},
    {"GET", "/v1/reports", PLANNER, .show = api_show_archive},
    {"GET", "/v1/summary", PLANNER, .show = api_show_archive},
    {"GET", "/v1/doctor", .place = SHELL},
    {"GET", "/v1/doctor/*", .place = SHELL},
    {"GET", "/metrics", .place = SHELL},
    {"GET", "/v1/users", .place = SHELL},
    {"POST", "/v1/invitations", PLANNER, .post = api_relay_invitation},
    {"POST", "/v1/invitations/claim", PLANNER, .post = api_relay_invitation},
    {"GET", "/v1/roots", .place = SHELL},
    {"POST", "/v1/roots", PLANNER, .post = api_publish_roots},
    COMMAND_FAMILIES(SIGNED_ROUTES)
    // clang-format on
};

/* Does path fit? Then id is what stands for "*". */
static bool matches(const char *pattern, const char *path, char *id, size_t size)
{
    id[0] = '\0';
    while (*pattern != '\0' && *path != '\0') {
        if (*pattern != '*') {
            if (*pattern++ != *path++)
                return false;
            continue;
        }
        size_t n = strcspn(path, "/");
        if (n == 0 || n >= size)
            return false;
        memcpy(id, path, n);
        id[n] = '\0';
        path += n;
        pattern++;
    }
    return *pattern == '\0' && *path == '\0';
}

const char *api_methods(const char *path)
{
    static const char *const texts[] = {NULL, "GET", "POST", "GET, POST"};
    char id[HASH_HEX_SIZE];
    unsigned found = 0;
    for (size_t i = 0; i < ARRAY_SIZE(routes); i++)
        if (matches(routes[i].pattern, path, id, sizeof id))
            found |= strcmp(routes[i].method, "GET") == 0 ? 1 : 2;
    return texts[found];
}

/* 404 with the nearest path, or 405 with the methods that there are. */
static void no_route(struct api_context *c, const struct caller *caller,
                     const struct api_request *r)
{
    const char *paths[ARRAY_SIZE(routes) + 1];
    const char *methods = api_methods(r->path);
    size_t n = 0;
    struct err err;
    for (size_t i = 0; i < ARRAY_SIZE(routes); i++)
        if (strchr(routes[i].pattern, '*') == NULL)
            paths[n++] = routes[i].pattern;
    paths[n] = NULL;
    if (methods != NULL) {
        err_set(&err, ERR_UNSUPPORTED, "method %s is not allowed for %s; try %s", r->method,
                r->path, methods);
        api_answer_status(c, caller, 405, &err);
        return;
    }
    const char *near = nearest_word(r->path, paths);
    err_set(&err, ERR_NOT_FOUND, "there is no %s; try %s", r->path,
            near != NULL ? near : "/v1/status");
    api_answer_err(c, caller, &err);
}

static int show(struct api_context *c, const struct caller *caller, const struct api_request *r,
                const struct route *route, struct err *err)
{
    json_t *body = NULL;
    if (route->get != NULL)
        body = route->get(c);
    else if (route->show(c, r, &body, err) < 0)
        return -(int)err->code;
    api_answer(c, caller, 200, body);
    return 0;
}

/* The leader's answer completes this agent's own; planner is NULL if there is none. */
static void show_merged(struct api_context *c, const struct call *call, const json_t *planner,
                        const char *why)
{
    if (strcmp(call->call->path, "/v1/hosts") == 0)
        api_answer_hosts(c, &call->caller, call->call->query, planner);
    else
        api_answer(c, &call->caller, 200, api_merge_status(c, planner, why));
}

/* A waiting plan is shown with the policy's current objections, which a worker must compute. */
static bool wait_for_preview(struct api *api, struct api_context *c, const struct caller *caller,
                             const struct api_request *r)
{
    struct err err;
    const struct plan *plan = state_plan(c->state, r->id);
    if (plan == NULL ||
        !driver_preview(leader_get_driver(c->duty), c->step, c->view, c->state, plan) ||
        !api_can_wait(api, &err))
        return false;
    api_add_call(api,
                 &(struct call){.stage = CALL_RESEND, .caller = *caller, .call = copy_call(r)});
    return true;
}

/* Each listing can take much memory, so further requests wait for a later tick. */
static int show_in_task(struct api *api, struct api_context *c, const struct caller *caller,
                        const struct api_request *r, const struct route *route, struct err *err)
{
    if (api->n_listings < API_LISTINGS_MAX) {
        api_start_listing(api, c, caller, r, route->get, route->show);
        return 0;
    }
    if (!api_can_wait(api, err))
        return -(int)err->code;
    api_add_call(api,
                 &(struct call){.stage = CALL_RESEND, .caller = *caller, .call = copy_call(r)});
    return 0;
}

static int read_at_planner(struct api *api, struct api_context *c, const struct caller *caller,
                           const struct api_request *r, const struct route *route, struct err *err)
{
    struct caller asker = *caller;
    if (route->place == BETTER) /* what is known here is answer enough */
        asker.planner_by = 0;
    if (route->show == api_show_plan && wait_for_preview(api, c, caller, r))
        return 0;
    if (api_leads(c) && route->reads_fleet)
        return show_in_task(api, c, caller, r, route, err);
    if (api_leads(c))
        return show(c, caller, r, route, err);
    int rc = api_hand_on(api, c, &asker, r, false, err);
    return rc < 0 && route->place == BETTER ? show(c, caller, r, route, err) : rc;
}

static int read_here(struct api *api, struct api_context *c, const struct caller *caller,
                     const struct api_request *r, const struct route *route, struct err *err)
{
    if (caller->remote || api_leads(c) || c->leader[0] == '\0')
        return show(c, caller, r, route, err);
    if (api_hand_on(api, c, caller, r, true, err) == 0)
        return 0;
    if (route->get != api_status)
        return show(c, caller, r, route, err);
    api_answer(c, caller, 200, api_merge_status(c, NULL, err->msg));
    return 0;
}

bool api_target_is_plain(const char *text)
{
    size_t n = 0;
    while (text[n] > ' ' && text[n] < 0x7f)
        n++;
    return text[n] == '\0' && n <= TARGET_MAX;
}

/* Returns 0 if the request is answered or waits. */
static int dispatch(struct api *api, struct api_context *c, const struct caller *caller,
                    const Skein__ApiCall *call, struct err *err)
{
    char id[HASH_HEX_SIZE];
    struct api_request r = {
        .method = call->method != NULL ? call->method : "",
        .path = call->path != NULL ? call->path : "",
        .query = call->query != NULL ? call->query : "",
        .id = id,
        .body = call->body.data,
        .body_len = call->has_body ? call->body.len : 0,
    };
    if (!api_target_is_plain(r.path) || !api_target_is_plain(r.query))
        return err_set(err, ERR_INVALID,
                       "the path and query must be printable ASCII of at most %d bytes",
                       TARGET_MAX);
    if (api_forward(api, c, caller, &r))
        return 0;
    for (size_t i = 0; i < ARRAY_SIZE(routes); i++) {
        const struct route *route = &routes[i];
        if (route->place == SHELL || strcmp(r.method, route->method) != 0 ||
            !matches(route->pattern, r.path, id, sizeof id))
            continue;
        if (route->refuses_viewers && text_is(r.query, API_READ_ONLY))
            return err_set(err, ERR_DENIED,
                           "the response can contain secrets, so this request requires the "
                           "operator, approver or admin role");
        if (route->post != NULL)
            return route->post(api, c, caller, &r, err);
        if (route->place == HERE)
            return read_here(api, c, caller, &r, route, err);
        if (route->place != SIGNED_COMMAND)
            return read_at_planner(api, c, caller, &r, route, err);
        if (!api_wait_for_roster(api, c, caller, &r))
            api_command(api, c, caller, &r, route->pattern);
        return 0;
    }
    no_route(c, caller, &r);
    return 0;
}

static void serve(struct api *api, struct api_context *c, const struct caller *caller,
                  const Skein__ApiCall *call)
{
    struct err err = {0};
    if (dispatch(api, c, caller, call, &err) < 0)
        api_answer_err(c, caller, &err);
}

void api_call(struct api *api, struct api_context *c, uint64_t token, const Skein__ApiCall *call)
{
    msec now = c->step->now.mono;
    struct caller caller = {.token = token,
                            .arrived = now,
                            .deadline = now + API_TIMEOUT_MS,
                            .planner_by = now + ELECTION_MS};
    snprintf(caller.guest, sizeof caller.guest, "%s", call->guest != NULL ? call->guest : "");
    serve(api, c, &caller, call);
}

void api_relayed(struct api *api, struct api_context *c, const char *from, uint64_t id,
                 const Skein__ApiCall *received)
{
    _cleanup_(freep) char *query = peer_query_read(received);
    Skein__ApiCall decoded = *received;
    const Skein__ApiCall *call = &decoded;
    decoded.query = query;
    struct caller caller = {
        .remote = true,
        .takes_parts = call->takes_parts,
        .id = id,
        .arrived = c->step->now.mono,
        .deadline = c->step->now.mono + API_TIMEOUT_MS - RELAY_MARGIN_MS,
    };
    snprintf(caller.host, sizeof caller.host, "%s", from);
    if (!api_leads(c)) {
        struct err err;
        err_set(&err, ERR_NOT_LEADER, "%s is not the leader; %s%s", c->step->conf->host,
                c->leader[0] != '\0' ? c->leader : "nobody",
                c->leader[0] != '\0' ? " is" : " is elected");
        effect_reply(c->step, from, id, NULL, &err);
        return;
    }
    serve(api, c, &caller, call);
}

/* ---- what was waited for ---- */

/* large: the text of an answer that came in parts. It is not read here, which would take the loop
 * long and ten times its size: it is the planner's word either way, and the caller reads it. */
static void give_answer(struct api_context *c, const struct call *call,
                        const Skein__ApiAnswer *given, struct buf *large)
{
    struct err err = {0};
    bool reads = strcmp(call->call->method, "GET") == 0 && !call->merges_status;
    if (large->len > 0 && given->status == 200 && reads) {
        effect_answer_text(c->step, call->caller.token, 200, TAKE_PTR(large->data), large->len);
        return;
    }
    _cleanup_(json_decrefp) json_t *body =
        given->parts > 0
            ? json_loadb(large->data, MIN(large->len, STATUS_MAX), JSON_REJECT_DUPLICATES, NULL)
            : json_loadb((const char *)given->body.data, given->body.len, JSON_REJECT_DUPLICATES,
                         NULL);
    bool sound = body != NULL && given->status >= 200 && given->status <= 599;
    if (call->merges_status) {
        show_merged(c, call, sound && given->status == 200 ? body : NULL,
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
        show_merged(c, call, NULL, err.msg);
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
        ask_again(api, c, &call);
        return;
    } else {
        give_refusal(c, &call, reply);
    }
    call_done(&call);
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
        show_merged(c, call, NULL, err.msg);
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
        call_done(&call);
        return;
    }
    bool again = (at->stage == CALL_RESEND && now >= at->resend_at) || leader_changed(c, at);
    if (again) {
        struct call call = api_take_call(api, at);
        serve(api, c, &call.caller, call.call);
        call_done(&call);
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
