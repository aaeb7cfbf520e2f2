/* api/forward.c - questions that another agent can answer better than this one. */
#include "agent/core/api/api_priv.h"
#include "agent/core/orders/leftover_release.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define SNAPSHOTS_PATH "/v1/snapshots/"

/* ---- to the host that a request names ---- */

static bool is_per_host(const char *method, const char *path)
{
    if (method != NULL && path != NULL && strcmp(method, "POST") == 0)
        return strcmp(path, LEFTOVER_RELEASE_PATH) == 0 ||
               strcmp(path, "/v1/audit/archive") == 0; /* the host verifies the signature */
    return method != NULL && path != NULL && strcmp(method, "GET") == 0 &&
           (starts_with(path, "/v1/doctor") || starts_with(path, "/v1/audit") ||
            starts_with(path, SNAPSHOTS_PATH));
}

/* The other host that has the answer, to be freed; "": the leader; NULL: this host. */
static char *target_of(const struct node_conf *conf, const char *path, const char *query)
{
    char *host = api_query_text(query != NULL ? query : "", "host");
    if (host != NULL && (host[0] == '\0' || strcmp(host, conf->host) == 0))
        free(TAKE_PTR(host));
    else if (host == NULL && starts_with(path, SNAPSHOTS_PATH) && !step_votes(conf, conf->host))
        host = xstrdup(""); /* only voters store the snapshots of plans */
    return host;
}

bool api_is_per_host(const Skein__ApiCall *call)
{
    return is_per_host(call->method, call->path);
}

bool api_is_for_other_host(const struct node_conf *conf, const Skein__ApiCall *call)
{
    _cleanup_(freep) char *host =
        api_is_per_host(call) ? target_of(conf, call->path, call->query) : NULL;
    return host != NULL;
}

static int check_target(const struct api_context *c, const char *name, struct err *err)
{
    const struct view_host *host = view_find(c->view, name);
    if (name[0] == '\0') {
        api_no_planner(c, err);
        return -(int)err->code;
    }
    if (host == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no host \"%.64s\"; try: skein host list",
                       name);
    if (!view_reachable(host))
        return err_set(err, ERR_UNAVAILABLE, "%s is unreachable; try: skein status", name);
    return 0;
}

bool api_forward(struct api *api, struct api_context *c, const struct caller *caller,
                 const struct api_request *r)
{
    if (caller->remote || !is_per_host(r->method, r->path))
        return false;
    _cleanup_(freep) char *target = target_of(c->step->conf, r->path, r->query);
    if (target == NULL)
        return false;
    const char *host = target[0] != '\0' ? target : c->leader;
    struct err err;
    if (check_target(c, host, &err) < 0 || !api_can_wait(api, &err)) {
        api_answer_err(c, caller, &err);
        return true;
    }
    Skein__ApiCall forwarded = SKEIN__API_CALL__INIT;
    forwarded.method = (char *)r->method;
    forwarded.path = (char *)r->path;
    forwarded.query = (char *)r->query;
    forwarded.has_body = strcmp(r->method, "POST") == 0;
    forwarded.body = (ProtobufCBinaryData){.data = (uint8_t *)r->body, .len = r->body_len};
    struct call call = {.caller = *caller, .call = CODEC_COPY(&forwarded), .to_host = true};
    call.caller.planner_by = 0;
    api_relay(api, c, &call, host);
    return true;
}

/* ---- the list of hosts ---- */

/* These members come from host summaries or from the mesh, so every agent has current values. */
static bool is_current_here(const char *key)
{
    static const char *const keys[] = {"name",        "state",     "voter",       "linked",
                                       "alive",       "suspected", "planner",     "age_seconds",
                                       "vms",         "in_flight", "observed_at", "incarnation",
                                       "temperature", "pressure",  "trust",       "hypervisor_ok"};
    return texts_contain_n(keys, ARRAY_SIZE(keys), key);
}

static void take_from_leader(json_t *own, json_t *leader)
{
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(own, next, key, value)
    {
        if (!is_current_here(key) && json_object_get(leader, key) == NULL)
            json_object_del(own, key);
    }
    JSON_EACH_MEMBER (name, theirs, leader)
        if (!is_current_here(name))
            json_object_set(own, name, theirs);
}

void api_answer_hosts(struct api_context *c, const struct caller *caller, const char *query,
                      const json_t *leader)
{
    _cleanup_json_ json_t *doc = NULL, *by_name = json_object();
    const struct api_request request = {.query = query != NULL ? query : ""};
    struct err err;
    if (api_show_hosts(c, &request, &doc, &err) < 0) {
        api_answer_err(c, caller, &err);
        return;
    }
    json_t *theirs = json_object_get(leader, "hosts"), *own = json_object_get(doc, "hosts");
    JSON_EACH (host, theirs) {
        const char *name = json_string_value(json_object_get(host, "name"));
        if (name != NULL)
            json_object_set(by_name, name, host);
    }
    JSON_EACH (host, own) {
        const char *name = json_string_value(json_object_get(host, "name"));
        json_t *known = name != NULL ? json_object_get(by_name, name) : NULL;
        /* A new leader may not have the host's details yet. */
        if (known != NULL && !json_is_true(json_object_get(known, "stale")))
            take_from_leader(host, known);
    }
    api_answer(c, caller, 200, TAKE_PTR(doc));
}
