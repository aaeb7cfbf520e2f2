/* api/automation.c - automation levels and standing orders in the status, listings and metrics. */
#include "agent/core/state/automation.h"
#include "agent/core/api/api_priv.h"
#include "agent/core/model/file_params.h"
#include "agent/core/state/scheduled_drains.h"
#include "planner/core/model/shipped.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define CERTIFICATE_NOTICE_MS (30 * (msec)86400000)

/* ---- status ---- */

static char *describe(const struct automation *a)
{
    const char *effect = a->moves_per_hour > 0 ? "the policy's plans need manual approval"
                                               : "the policy receives no alerts";
    const char *at = TIME_TEXT((msec)a->vote->expires_at_ms / 1000 * 1000);
    if (a->state == AUTOMATION_INEFFECTIVE)
        return xasprintf("covers nothing: %s", a->problem.msg);
    if (a->state == AUTOMATION_EXPIRED)
        return xasprintf("expired at %s, so %s", at, effect);
    if (a->certificate_expires)
        return xasprintf(
            "will stop working early, because the certificate of %s expires within 14 days",
            a->vote->person);
    return xasprintf("expires at %s; after that, %s", at, effect);
}

static json_t *finding_of(const struct automation *a)
{
    _cleanup_(freep) char *what = describe(a);
    _cleanup_(freep) char *text =
        xasprintf("policy %s: standing order %.12s %s", a->policy, a->vote->key, what);
    enum check check = a->state == AUTOMATION_INEFFECTIVE ? CHECK_ORDER_INEFFECTIVE
                       : a->state == AUTOMATION_EXPIRED   ? CHECK_ORDER_EXPIRED
                                                          : CHECK_ORDER_EXPIRES;
    return health_finding(check, a->policy, api_text(text));
}

/* The cluster stores no list of user certificates, but the roster includes those of its signers. An
 * admin needs a valid certificate to renew any other, so this is the expiry that matters most. */
static void check_admin_certificate(const struct api_context *c, json_t *health)
{
    const struct trust *trust = c->step->conf->trust;
    struct trust_signer s;
    if (trust->signer == NULL || !trust->signer(trust, &s))
        return;
    msec left = sat_sub(s.not_after, c->step->now.wall);
    if (left > MIN(CERTIFICATE_NOTICE_MS, sat_sub(s.not_after, s.not_before) / 3))
        return;
    api_add_finding(health, CHECK_ADMIN_CERTIFICATE_EXPIRES, s.person,
                    json_sprintf("the certificate with which %s signed the roster %s at %s",
                                 s.person, left > 0 ? "expires" : "expired",
                                 TIME_TEXT(s.not_after)));
}

/* An upgrade does not replace a stored policy, so warn the admin if the stored one is outdated. */
static void check_night_policy(const struct library *library, json_t *health)
{
    const Skein__PolicyRecord *r = library_find(library, "night_consolidation");
    if (r == NULL || r->active == NULL || r->switched_to != NULL ||
        !shipped_is_outdated_night_consolidation(r->name, (const char *)r->active->source.data,
                                                 r->active->source.len))
        return;
    api_add_finding(
        health, CHECK_POLICY_OUTDATED, r->name,
        json_string("night_consolidation still wakes all hosts every morning; the shipped version "
                    "wakes hosts only when they are needed, unless you set wake_all=true"));
}

static void check_scheduled_drains(const struct api_context *c, json_t *health)
{
    Skein__Vote *const *orders = NULL;
    size_t n_orders = state_orders(c->state, &orders);
    for (size_t i = 0; i < n_orders; i++) {
        Skein__Vote *vote = orders[i];
        struct order o;
        struct err why;
        if (!state_scheduled_drain_waits(c->state, vote, c->step->now.wall, &o))
            continue;
        _cleanup_(freep) char *id = xasprintf("%.12s", vote->key);
        /* Each name in o.rolled is followed by a space. */
        if (automation_check_signer(c->state, vote, c->step->now.wall, &why) < 0)
            api_add_finding(
                health, CHECK_DRAIN_SCHEDULE_INVALID, id,
                json_sprintf("the scheduled drain of %swill not start: %s", o.rolled, why.msg));
        else
            api_add_finding(health, CHECK_DRAIN_SCHEDULED, id,
                            json_sprintf("%s has scheduled a drain of %sfor %s", vote->person,
                                         o.rolled, TIME_TEXT(o.start_at)));
    }
}

/* Returns the command that stores the parameters and keeps the policy's mode. The caller frees it.
 */
static char *format_store_command(const char *policy, const struct automation *a, json_t *params)
{
    struct buf command = {0};
    bool is_automatic = a != NULL && a->state >= AUTOMATION_EXPIRING;
    buf_adds(&command, is_automatic ? "skein policy auto" : "skein policy manual");
    JSON_EACH_MEMBER (key, value, params) {
        _cleanup_(freep) char *number =
            json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
        _cleanup_(freep) char *assignment =
            xasprintf("%s=%s", key, json_is_string(value) ? json_string_value(value) : number);
        buf_adds(&command, SHELL(" --param %s", assignment));
    }
    buf_adds(&command, SHELL(" %s", policy));
    return buf_take(&command);
}

static void check_file_params(const struct api_context *c, const struct automation *list, size_t n,
                              json_t *health)
{
    const struct node_conf *conf = c->step->conf;
    bool file_applies = file_params_get_all(conf, c->state) != NULL;
    JSON_EACH (item, conf->policy_params) {
        const char *policy = text_of(item, "name");
        _cleanup_json_ json_t *unstored = file_params_list_unstored(conf, c->state, policy);
        if (json_object_size(unstored) == 0)
            continue;
        const char *effect = "which it ignores";
        if (file_applies && file_params_policy_runs(c->state, policy))
            effect = "so the upgrade from 0.7.0 cannot finish";
        else if (file_applies)
            effect = "which it will ignore after the upgrade";
        _cleanup_(freep) char *command =
            format_store_command(policy, automation_of(list, n, policy), unstored);
        api_add_finding(health, CHECK_PARAMS_NOT_STORED, policy,
                        json_sprintf("agent.conf on %s has parameters for policy %s, %s; to store "
                                     "them in the cluster, run: %s",
                                     conf->host, policy, effect, command));
    }
}

static void check_file_params_of_others(const struct api_context *c, json_t *health)
{
    if (state_cluster_version(c->state) >= CLUSTER_VERSION_0_8)
        return;
    FOR_EACH_VIEW_HOST (host, c->view) {
        if (!file_params_differ_on(c->step->conf, c->view, host))
            continue;
        api_add_finding(health, CHECK_PARAMS_NOT_STORED, host->name,
                        json_sprintf("agent.conf on %s has other policy parameters than on the "
                                     "leader, so the upgrade from 0.7.0 cannot finish; store those "
                                     "that you need with --param of skein policy auto or manual",
                                     host->name));
    }
}

void api_check_automation(const struct api_context *c, json_t *health)
{
    check_admin_certificate(c, health);
    if (!api_leads(c))
        return;
    _cleanup_(freep) struct automation *list = NULL;
    _cleanup_json_ json_t *seen = json_object(); /* a code is reported once for each policy */
    const struct library *library = state_library(c->state);
    const Skein__Vote *pause = library_get_policy_pause_command(library);
    if (pause != NULL)
        api_add_finding(health, CHECK_POLICIES_PAUSED, "",
                        json_sprintf("all policies were paused by %s%s%s", pause->person,
                                     pause->reason[0] != '\0' ? ": " : "", pause->reason));
    check_night_policy(library, health);
    check_scheduled_drains(c, health);
    size_t n = automation_list(c->state, c->step->now.wall, &list);
    check_file_params(c, list, n, health);
    check_file_params_of_others(c, health);
    for (size_t i = 0; i < n; i++) {
        const Skein__PolicyRecord *r = library_find(library, list[i].policy);
        if (r != NULL && r->switched_to != NULL)
            continue; /* the policy is off or in shadow mode, so its standing order is unused */
        if (list[i].state == AUTOMATION_OK || automation_is_superseded(list, n, i))
            continue;
        _cleanup_(freep) char *key = xasprintf("%d %s", (int)list[i].state, list[i].policy);
        if (json_object_get(seen, key) == NULL)
            json_array_append_new(health, finding_of(&list[i]));
        json_object_set_new(seen, key, json_true());
    }
}

/* ---- listings ---- */

static json_t *problem_json(const struct automation *a)
{
    return a->state == AUTOMATION_INEFFECTIVE ? api_text(a->problem.msg) : json_null();
}

/* A shutdown falls back to the built-in policy if the chosen one is manual (drain_policy.c). */
static bool approves_shutdown_drains(const struct api_context *c, const json_t *order,
                                     const struct automation *list, size_t n)
{
    const char *policy = text_of(order, "policy");
    if (!json_path_is_true(order, "until_revoked") || text_at(order, "problem") != NULL ||
        json_integer_at_path(order, "moves_per_hour") <= 0)
        return false;
    const struct automation *built_in = automation_of(list, n, ADMIN_DRAIN_POLICY);
    if (built_in != NULL && built_in->state >= AUTOMATION_EXPIRING)
        return text_is(policy, ADMIN_DRAIN_POLICY);
    return planning_is_drain_policy(leader_get_planning(c->duty), policy);
}

void api_mark_orders(const struct api_context *c, json_t *orders)
{
    _cleanup_(freep) struct automation *list = NULL;
    size_t n = automation_list(c->state, c->step->now.wall, &list);
    JSON_EACH (o, orders) {
        json_object_set_new(o, "problem", json_null());
        for (size_t k = 0; k < n; k++)
            if (strcmp(list[k].vote->key, json_string_value(json_object_get(o, "digest"))) == 0)
                json_object_set_new(o, "problem", problem_json(&list[k]));
        if (approves_shutdown_drains(c, o, list, n))
            json_object_set_new(o, "drains_at_shutdown", json_true());
    }
}

static json_t *level_json(const struct automation *a)
{
    if (a == NULL || a->state == AUTOMATION_EXPIRED)
        return json_pack("{s:s}", "level", "manual");
    return json_pack("{s:s, s:s#, s:s, s:i, s:o, s:o, s:o*}", "level",
                     a->state == AUTOMATION_INEFFECTIVE ? "suspended" : "auto", "order",
                     a->vote->key, 12, "person", a->vote->person, "moves_per_hour",
                     (int)a->moves_per_hour, "expires_at",
                     a->until_revoked ? json_null() : canon_time(a->vote->expires_at_ms), "problem",
                     problem_json(a), "emergencies_only", a->emergencies_only ? json_true() : NULL);
}

/* Returns the policy's automation level: off, shadow, manual or auto. */
static const char *mode_of(const Skein__PolicyRecord *r, const struct automation *a)
{
    if (r->switched_to != NULL)
        return r->switched_to;
    if (r->active == NULL && strcmp(r->name, ADMIN_DRAIN_POLICY) != 0)
        return r->shadow != NULL ? "shadow" : "off";
    return a != NULL && a->state >= AUTOMATION_EXPIRING ? "auto" : "manual";
}

void api_mark_policy(const struct api_context *c, const Skein__PolicyRecord *r, json_t *policy)
{
    _cleanup_(freep) struct automation *list = NULL;
    size_t n = automation_list(c->state, c->step->now.wall, &list);
    bool differs =
        r->active != NULL &&
        shipped_differs(r->name, (const char *)r->active->source.data, r->active->source.len);
    json_object_set_new(policy, "automation", level_json(automation_of(list, n, r->name)));
    json_object_set_new(policy, "mode", json_string(mode_of(r, automation_of(list, n, r->name))));
    json_object_set_new(policy, "built_in", json_boolean(text_is(r->name, ADMIN_DRAIN_POLICY)));
    json_object_set_new(policy, "shipped_differs", json_boolean(differs));
    json_object_set_new(policy, "configured_params",
                        json_deep_copy(file_params_get(c->step->conf, c->state, r->name)));
}
