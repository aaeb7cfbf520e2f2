/* api.c - the table of routes, and the dispatch of a call to its route. */
#include "agent/core/api/api.h"

#include <stdio.h>

#include "agent/core/api/api_priv.h"
#include "agent/core/api/bmcs.h"
#include "agent/core/api/calls.h"
#include "agent/core/api/command_check.h"
#include "agent/core/api/ha.h"
#include "agent/core/api/handover.h"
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
#include "agent/core/api/undo_preview.h"
#include "agent/core/api/why.h"
#include "agent/core/api/why_vm.h"
#include "agent/core/plan/plan.h"
#include "proto/base/texts.h"

#define RELAY_MARGIN_MS 1000 /* the planner's own timeout arrives before the asker's ends */
#define TARGET_MAX 1024      /* bytes of a path, and of a query */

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
    bool needs_reports;   /* waits for a new leader to know the VMs (handover.h) */
    bool refuses_viewers; /* checked by the agent that the user has connected to */
} routes[] = {
    // clang-format off
    {"GET", "/v1/status", HERE, .get = api_status},
    {"GET", "/v1/hosts", HERE, .show = api_show_hosts},
    {"GET", "/v1/vms", BETTER, .show = api_show_vms, .reads_fleet = true, .needs_reports = true},
    {"GET", "/v1/vms/*/places", .place = SHELL},
    {"GET", "/v1/vms/*/definition", PLANNER, .show = api_show_definition, .refuses_viewers = true},
    {"GET", "/v1/vms/*/why", PLANNER, .post = api_explain_vm, .needs_reports = true},
    {"GET", "/v1/why", PLANNER, .post = api_explain, .needs_reports = true},
    {"GET", "/v1/obstacles", BETTER, .show = api_show_obstacles, .reads_fleet = true,
     .needs_reports = true},
    {"GET", "/v1/waves", PLANNER, .show = api_show_site_waves, .reads_fleet = true,
     .needs_reports = true},
    {"GET", "/v1/incidents", BETTER, .get = api_show_incidents, .reads_fleet = true,
     .needs_reports = true},
    {"GET", "/v1/ha", PLANNER, .show = api_show_ha, .reads_fleet = true},
    {"GET", "/v1/leftovers", BETTER, .get = api_show_leftovers, .reads_fleet = true,
     .needs_reports = true},
    {"GET", "/v1/snapshot", BETTER, .show = api_show_snapshot, .reads_fleet = true,
     .needs_reports = true},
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
    {"GET", "/v1/power", PLANNER, .show = api_show_power, .reads_fleet = true,
     .needs_reports = true},
    {"POST", "/v1/power/preview", PLANNER, .post = api_preview_power_saving, .needs_reports = true},
    {"POST", "/v1/undo/preview", HERE, .post = api_preview_undo},
    {"GET", "/v1/maintenance", PLANNER, .get = api_show_maintenance},
    {"GET", "/v1/progress", PLANNER, .show = api_show_progress},
    {"GET", "/v1/roll", PLANNER, .get = api_show_roll},
    {"GET", "/v1/cluster", PLANNER, .get = api_show_cluster_state},
    {"GET", "/v1/freezes", PLANNER, .get = api_show_freezes},
    {"GET", "/v1/holds", PLANNER, .get = api_show_holds, .reads_fleet = true,
     .needs_reports = true},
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
    {"GET", "/v1/selection", PLANNER, .show = api_show_selection, .reads_fleet = true,
     .needs_reports = true},
    {"POST", "/v1/commands/check", PLANNER, .post = api_check_command, .needs_reports = true},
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
    api_add_call(
        api, &(struct call){.stage = CALL_RESEND, .caller = *caller, .call = api_copy_request(r)});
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
    api_add_call(
        api, &(struct call){.stage = CALL_RESEND, .caller = *caller, .call = api_copy_request(r)});
    return 0;
}

static int read_at_planner(struct api *api, struct api_context *c, const struct caller *caller,
                           const struct api_request *r, const struct route *route, struct err *err)
{
    if (route->show == api_show_plan && wait_for_preview(api, c, caller, r))
        return 0;
    if (api_leads(c) && route->reads_fleet)
        return show_in_task(api, c, caller, r, route, err);
    if (api_leads(c))
        return show(c, caller, r, route, err);
    /* What is known here must do, unless the next leader is about to take over. */
    if (route->place == BETTER && !api_is_changing_leader(c) && !api_can_reach_leader(c, err))
        return show(c, caller, r, route, err);
    int rc = api_hand_on(api, c, caller, r, false, err);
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
        if (route->needs_reports && api_awaits_reports(c))
            return api_repeat_soon(api, c, caller, &r, err);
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

void api_serve(struct api *api, struct api_context *c, const struct caller *caller,
               const Skein__ApiCall *call)
{
    struct err err = {0};
    if (api_leads(c)) {
        api_keep_request(c, caller, call);
    } else if (caller->remote) {
        err_set(&err, ERR_NOT_LEADER, "%s is not the leader; %s%s", c->step->conf->host,
                c->leader[0] != '\0' ? c->leader : "no leader",
                c->leader[0] != '\0' ? " is" : " is elected");
        api_answer_err(c, caller, &err);
        return;
    }
    if (dispatch(api, c, caller, call, &err) < 0)
        api_answer_err(c, caller, &err);
}

void api_call(struct api *api, struct api_context *c, uint64_t token, const Skein__ApiCall *call)
{
    msec now = c->step->now.mono;
    struct caller caller = {.token = token,
                            .arrived = now,
                            .deadline = now + API_TIMEOUT_MS,
                            .planner_by = now + API_ELECTION_MS};
    snprintf(caller.guest, sizeof caller.guest, "%s", call->guest != NULL ? call->guest : "");
    api_serve(api, c, &caller, call);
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
    api_serve(api, c, &caller, call);
}
