/* api/host_checks.c - what the hosts report about their settings and certificates (HostChecks),
 * combined into health findings and into the response to GET /v1/config. */
#include "agent/core/api/api_priv.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define DAY ((msec)86400000)
#define CERTIFICATE_NOTICE_MS (30 * DAY)
#define EXPIRED_REPORTED_MS (14 * DAY) /* an older certificate is assumed to be unused */

static bool is_own(const struct api_context *c, const struct view_host *h)
{
    return strcmp(h->name, c->step->conf->host) == 0;
}

static const Skein__HostChecks *own_checks(const struct api_context *c)
{
    const Skein__HostDetail *own = c->step->conf->own;
    return own != NULL && own->capability != NULL ? own->capability->checks : NULL;
}

/* Only the leader has current reports from other hosts. */
static bool is_current(const struct api_context *c, const struct view_host *h)
{
    return is_own(c, h) || (api_leads(c) && view_reachable(h) && h->capability != NULL);
}

static const Skein__HostChecks *checks_of(const struct api_context *c, const struct view_host *h)
{
    if (is_own(c, h))
        return own_checks(c);
    return is_current(c, h) ? h->capability->checks : NULL;
}

/* ---- findings, one for all hosts that have the same problem ---- */

static void gather(json_t *groups, const struct health_check *check, const char *about,
                   const char *host, const char *message)
{
    _cleanup_(freep) char *key = xasprintf("%s %s", check->code, about);
    json_t *group = json_object_get(groups, key);
    if (group == NULL) {
        group = json_pack("{s:s, s:s, s:s, s:s, s:{}}", "code", check->code, "about", about, "host",
                          host, "message", message, "hosts");
        json_object_set_new(groups, key, group);
    }
    json_object_set_new(json_object_get(group, "hosts"), host, json_true());
}

static json_t *group_finding(const json_t *group)
{
    size_t others = json_object_size(json_object_get(group, "hosts")) - 1;
    _cleanup_(freep) char *more =
        others > 0 ? xasprintf(" and %zu more host%s", others, others == 1 ? "" : "s")
                   : xstrdup("");
    return health_finding_of(
        health_named(text_at(group, "code")), text_at(group, "about"),
        json_sprintf("%s%s: %s", text_at(group, "host"), more, text_at(group, "message")));
}

static void gather_findings(json_t *groups, const char *host, Skein__HostFinding *const *findings,
                            size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const Skein__HostFinding *f = findings[i];
        const struct health_check *check = f->code != NULL ? health_named(f->code) : NULL;
        if (check != NULL && f->about != NULL && f->message != NULL)
            gather(groups, check, f->about, host, f->message);
    }
}

static void gather_reported(const struct api_context *c, json_t *groups)
{
    FOR_EACH_VIEW_HOST (h, c->view) {
        const Skein__HostChecks *checks = checks_of(c, h);
        if (checks != NULL)
            gather_findings(groups, h->name, checks->findings, checks->n_findings);
        if (h->capability != NULL && is_current(c, h))
            gather_findings(groups, h->name, h->capability->unresponsive,
                            h->capability->n_unresponsive);
    }
}

/* ---- settings ---- */

static const char *value_in(const Skein__HostChecks *checks, const char *key)
{
    for (size_t i = 0; i < checks->n_settings; i++)
        if (text_is(checks->settings[i]->key, key))
            return checks->settings[i]->value;
    return NULL;
}

/* [{"key", "host", "value", "expected"}] for each value that differs from this host's. A host that
 * has another version of the cluster settings is not compared. */
static json_t *differences(const struct api_context *c)
{
    const Skein__HostChecks *own = own_checks(c);
    json_t *list = json_array();
    for (size_t i = 0; own != NULL && i < view_count(c->view); i++) {
        const struct view_host *h = view_at(c->view, i);
        const Skein__HostChecks *theirs = checks_of(c, h);
        if (theirs == NULL || theirs->settings_ms != own->settings_ms)
            continue;
        for (size_t k = 0; k < own->n_settings; k++) {
            const Skein__Tag *t = own->settings[k];
            const char *value = value_in(theirs, t->key);
            if (value != NULL && strcmp(value, t->value) != 0)
                json_array_append_new(list,
                                      json_pack("{s:s, s:s, s:s, s:s}", "key", t->key, "host",
                                                h->name, "value", value, "expected", t->value));
        }
    }
    return list;
}

static void gather_differences(const struct api_context *c, json_t *groups)
{
    _cleanup_json_ json_t *list = differences(c);
    JSON_EACH (d, list) {
        _cleanup_(freep) char *message =
            xasprintf("%s is \"%s\", but \"%s\" on the leader %s", text_at(d, "key"),
                      text_at(d, "value"), text_at(d, "expected"), c->step->conf->host);
        gather(groups, health_check(CHECK_SETTINGS_DIFFER), text_at(d, "key"), text_at(d, "host"),
               message);
    }
}

json_t *api_show_config(const struct api_context *c)
{
    const char *shown = c->step->conf->shown_settings;
    return json_pack("{s:s, s:o, s:o, s:o, s:b}", "host", c->step->conf->host, "version",
                     json_sprintf("%lld", (long long)settings_changed_at(c->step->conf->settings)),
                     "settings", shown != NULL ? json_loads(shown, 0, NULL) : json_array(),
                     "differences", differences(c), "partial", !api_leads(c));
}

/* ---- users' certificates ---- */

/* Name to [since, expires] of the newest certificate that any host has seen. */
static json_t *newest_certificates(const struct api_context *c)
{
    json_t *newest = json_object();
    FOR_EACH_VIEW_HOST (h, c->view) {
        const Skein__HostChecks *checks = h->capability != NULL ? h->capability->checks : NULL;
        for (size_t k = 0; checks != NULL && k < checks->n_users; k++) {
            const Skein__UserCertificate *u = checks->users[k];
            if (u->person == NULL || u->expires_at_ms > TIME_MAX || u->since_ms > TIME_MAX)
                continue;
            json_int_t known =
                json_integer_value(json_array_get(json_object_get(newest, u->person), 1));
            if ((json_int_t)u->expires_at_ms > known)
                json_object_set_new(
                    newest, u->person,
                    json_pack("[I, I]", (json_int_t)u->since_ms, (json_int_t)u->expires_at_ms));
        }
    }
    return newest;
}

/* A host that is unreachable still reports users who have been removed since. */
static bool is_reported_now(const struct api_context *c, const char *person)
{
    FOR_EACH_VIEW_HOST (host, c->view) {
        const Skein__HostChecks *checks = checks_of(c, host);
        for (size_t k = 0; checks != NULL && k < checks->n_users; k++)
            if (checks->users[k]->person != NULL && strcmp(checks->users[k]->person, person) == 0)
                return true;
    }
    return false;
}

static bool is_reported_as_admin(const json_t *health, const char *person)
{
    const char *code = health_check(CHECK_ADMIN_CERTIFICATE_EXPIRES)->code;
    JSON_EACH (item, health)
        if (strcmp(text_at(item, "code"), code) == 0 && strcmp(text_at(item, "about"), person) == 0)
            return true;
    return false;
}

static void check_users(const struct api_context *c, json_t *health)
{
    _cleanup_json_ json_t *newest = newest_certificates(c);
    JSON_EACH_MEMBER (person, life, newest) {
        msec since = json_integer_value(json_array_get(life, 0));
        msec end = json_integer_value(json_array_get(life, 1)), left = end - c->step->now.wall;
        if (left > MIN(CERTIFICATE_NOTICE_MS, (end - since) / 3) || left < -EXPIRED_REPORTED_MS ||
            is_reported_as_admin(health, person) || !is_reported_now(c, person))
            continue;
        api_add_finding(health, CHECK_USER_CERTIFICATE_EXPIRES, person,
                        json_sprintf("the certificate with which %s connects %s at %s", person,
                                     left > 0 ? "expires" : "expired", TIME_TEXT(end)));
        health_set_extent(health, left <= 0);
    }
}

void api_check_hosts_reports(const struct api_context *c, json_t *health)
{
    _cleanup_json_ json_t *groups = json_object();
    gather_reported(c, groups);
    gather_differences(c, groups);
    JSON_EACH_MEMBER (key, group, groups) {
        json_array_append_new(health, group_finding(group));
        health_set_extent(health, json_object_size(json_object_get(group, "hosts")));
    }
    if (api_leads(c))
        check_users(c, health);
}
