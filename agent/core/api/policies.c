/* api/policies.c - the policies: which version is in which stage, by whose signature, how each
 * fares, and what the versions in shadow would have done. Answered by the planner, which runs them.
 */
#include "agent/core/api/api_priv.h"
#include "agent/core/api/decisions.h"
#include "agent/core/state/policy_level.h"
#include "agent/core/state/revision.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/shipped.h"
#include "planner/core/plan/policy_values.h"
#include "proto/canon.h"
#include "proto/json_read.h"

static json_t *version_json(const Skein__PolicyVersion *v, bool with_source)
{
    if (v == NULL)
        return json_null();
    json_t *o = json_pack("{s:s, s:s, s:i, s:s?, s:s?}", "digest", v->digest, "since",
                          TIME_TEXT((msec)v->since_ms), "bytes", (int)v->source.len, "person",
                          v->vote != NULL ? v->vote->person : NULL, "reason",
                          v->vote != NULL ? v->vote->reason : NULL);
    json_t *params = NULL;
    struct err err;
    if (settings_read((const char *)v->source.data, v->source.len, &params, NULL, &err) == 0)
        json_object_set_new(o, "params", params);
    if (with_source) /* what is no UTF-8 was never signed: it came from a file */
        json_object_set_new(o, "source", json_stringn((const char *)v->source.data, v->source.len));
    return o;
}

/* In one word, for people who look for what needs them. */
static const char *health_word(const Skein__PolicyRecord *r, const json_t *run)
{
    if (r->switched_to != NULL)
        return library_policy_is_switched_to(r, "off") ? "off" : "shadow only";
    if (r->active == NULL)
        return r->shadow != NULL ? "shadow only" : "retired";
    if (run == NULL)
        return "resting";
    if (json_object_get(run, "broken") != NULL)
        return "broken";
    if (json_integer_value(json_object_get(run, "failures")) > 0)
        return "fails";
    return json_integer_at_path(run, "health.errors") > 0 ? "errors" : "ok";
}

static json_t *activity_json(const char *code, const json_t *run, json_t *message)
{
    return json_pack("{s:s, s:o?, s:O?}", "code", code, "message", message, "at",
                     json_at(run, "at"));
}

/* Says what the policy is doing. shadow is the run of a version that creates no plans. */
static json_t *describe_activity(const struct api_context *c, const Skein__PolicyRecord *r,
                                 const json_t *run, const json_t *shadow)
{
    const Skein__Vote *pause = library_get_policy_pause_command(state_library(c->state));
    if (library_policy_is_switched_to(r, "off"))
        return activity_json("off", NULL, json_sprintf("switched off by %s", r->switched->person));
    if (text_at(run, "outcome") != NULL)
        return activity_json("evaluated", run, json_incref(json_at(run, "outcome")));
    if (text_at(shadow, "outcome") != NULL)
        return activity_json("shadow", shadow, json_incref(json_at(shadow, "outcome")));
    if (pause != NULL)
        return activity_json("paused", NULL,
                             json_sprintf("all policies were paused by %s", pause->person));
    if (r->active == NULL && r->shadow == NULL)
        return activity_json("retired", NULL, json_string("the policy has no active version"));
    if (run == NULL && library_is_on(state_library(c->state), r->name))
        return activity_json("resting", NULL, json_string("the policy is idle until it is needed"));
    return activity_json("starting", NULL, json_string("the policy has not been evaluated yet"));
}

static json_t *signer_json(const Skein__Vote *v)
{
    if (v == NULL)
        return json_null();
    return json_pack("{s:s, s:s, s:o}", "person", v->person, "reason", v->reason, "since",
                     canon_time(v->at_ms));
}

/* Only the policy's own code declares its goal and its defaults. They are known after a preview of
 * the active version. */
static void add_values(const struct api_context *c, const Skein__PolicyRecord *r, json_t *policy)
{
    if (r->active == NULL || c->api == NULL)
        return;
    const json_t *manifest = json_object_get(c->api->manifests, r->active->digest);
    if (manifest != NULL)
        policy_describe_values(manifest, policy, policy);
}

static json_t *record_json(const struct api_context *c, const Skein__PolicyRecord *r,
                           const json_t *duty, bool with_source)
{
    const json_t *run = json_find_object_by_string(json_at(duty, "policies"), "name", r->name);
    const json_t *shadow = json_find_object_by_string(json_at(duty, "shadows"), "name", r->name);
    json_t *o =
        json_pack("{s:s, s:s, s:o, s:o, s:o, s:O?, s:O?, s:o, s:o}", "name", r->name, "state",
                  health_word(r, run), "active", version_json(r->active, with_source), "previous",
                  version_json(r->previous, with_source), "shadow",
                  version_json(r->shadow, with_source), "run", run, "shadow_run", shadow, "retired",
                  version_json(r->retired, with_source), "switched", signer_json(r->switched));
    api_mark_policy(c, r, o);
    add_values(c, r, o);
    json_object_set_new(o, "activity", describe_activity(c, r, run, shadow));
    json_object_set_new(o, "limits", policy_level_get_limits(c->state, r->name, c->step->now.wall));
    json_object_set_new(o, "revision", revision_of_policy(c->state, r->name, c->step->now.wall));
    return o;
}

/* The leader of a new cluster stores its policy files shortly after the election. */
static bool is_loading(const struct api_context *c)
{
    for (size_t i = 0; i < c->step->conf->n_sources; i++)
        if (library_find(state_library(c->state), c->step->conf->sources[i].name) == NULL)
            return true;
    return false;
}

json_t *api_show_policies(const struct api_context *c)
{
    _cleanup_json_ json_t *duty = leader_status(c->duty);
    decisions_add(c, duty);
    json_t *list = json_array();
    Skein__PolicyRecord *const *records = NULL;
    size_t n_records = library_records(state_library(c->state), &records);
    for (size_t i = 0; i < n_records; i++)
        json_array_append_new(list, record_json(c, records[i], duty, false));
    json_t *available = json_array();
    for (size_t i = 0; shipped_name(i) != NULL; i++)
        if (library_find(state_library(c->state), shipped_name(i)) == NULL)
            json_array_append_new(available, json_string(shipped_name(i)));
    return json_pack("{s:o, s:o, s:o*, s:o}", "policies", list, "available", available, "loading",
                     is_loading(c) ? json_true() : NULL, "paused",
                     signer_json(library_get_policy_pause_command(state_library(c->state))));
}

int api_show_policy(const struct api_context *c, const struct api_request *r, json_t **ret,
                    struct err *err)
{
    const Skein__PolicyRecord *record = library_find(state_library(c->state), r->id);
    if (record == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no policy \"%.64s\"; try: skein policy list",
                       r->id);
    _cleanup_json_ json_t *duty = leader_status(c->duty);
    decisions_add(c, duty);
    *ret = record_json(c, record, duty, true);
    return 0;
}
