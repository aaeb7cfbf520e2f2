#include "agent/io/integrations/prometheus.h"

#include "agent/core/base/health_report.h"
#include "agent/core/fleet/view.h"
#include "agent/core/model/external.h"
#include "agent/io/base/background.h"
#include "agent/io/integrations/rest.h"
#include "agent/io/integrations/webhook.h"
#include "proto/base/quantity.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define QUERIES_MAX 32 /* each can occupy a thread */
#define INTERVAL_DEFAULT_MS 30000
#define INTERVAL_MIN_MS 5000
#define INTERVAL_MAX_MS 3600000
#define FRESH_INTERVALS 3 /* so that one failed query does not interrupt a policy */
#define TIMEOUT_MS 10000
#define ANSWER_MAX (8U << 20) /* bytes; enough for one series for each of 20,000 VMs */

/* ---- settings ---- */

bool prometheus_is_setting(const char *key)
{
    return starts_with(key, "prometheus.") || starts_with(key, EXTERNAL_PREFIX);
}

/* 0 if the text is not a valid interval. */
static msec parse_interval(const char *text, struct err *err)
{
    double seconds = 0;
    if (quantity_parse(text, UNIT_SECONDS, &seconds, err) < 0)
        return 0;
    if (seconds * 1000 >= INTERVAL_MIN_MS && seconds * 1000 <= INTERVAL_MAX_MS)
        return (msec)(seconds * 1000);
    err_set(err, ERR_INVALID, "expected a duration from 5s to 1h");
    return 0;
}

int prometheus_check_setting(const char *key, const char *value, struct err *err)
{
    enum external_scope scope;
    if (strcmp(key, PROMETHEUS_URL) == 0) {
        if (value != NULL && (!webhook_url_ok(value) || strpbrk(value, " ?#") != NULL))
            return err_set(err, ERR_INVALID,
                           "%s: expected the server's base URL, such as http://prometheus:9090",
                           key);
    } else if (strcmp(key, PROMETHEUS_INTERVAL) == 0) {
        if (value != NULL && parse_interval(value, err) == 0)
            return err_wrap(err, "%s", key);
    } else if (external_name(key, &scope) != NULL) {
        if (value != NULL && value[strspn(value, " ")] == '\0')
            return err_set(err, ERR_INVALID, "%s: expected a PromQL query", key);
    } else if (starts_with(key, EXTERNAL_PREFIX)) {
        return err_set(err, ERR_INVALID,
                       "the key of a query must be external.cluster.NAME, external.host.NAME or "
                       "external.vm.NAME; NAME has up to 63 letters, digits and underscores, and "
                       "does not start with a digit");
    } else if (strcmp(key, PROMETHEUS_TOKEN) != 0) {
        return err_set(err, ERR_NOT_FOUND,
                       "there is no such setting; the Prometheus settings are " PROMETHEUS_URL
                       ", " PROMETHEUS_TOKEN " and " PROMETHEUS_INTERVAL);
    }
    return 0;
}

/* NULL if the setting is absent or invalid. */
static const char *setting(const json_t *settings, const char *key)
{
    struct err err;
    const char *value = json_string_value(json_object_get(settings, key));
    return value != NULL && prometheus_check_setting(key, value, &err) == 0 ? value : NULL;
}

/* ---- one request, in its thread ---- */

struct request {
    enum external_scope scope;
    char *url, *authorization; /* the latter may be NULL */
    json_t *values;            /* NULL: the request has failed */
    struct err err;
};

static void request_run(void *arg)
{
    struct request *r = arg;
    const char *const headers[] = {r->authorization, NULL};
    const struct rest_request call = {.method = "GET",
                                      .url = r->url,
                                      .headers = headers,
                                      .timeout_ms = TIMEOUT_MS,
                                      .answer_max = ANSWER_MAX};
    _cleanup_(rest_answer_done) struct rest_answer answer = {0};
    if (rest_call(&call, &answer, &r->err) < 0)
        return;
    _cleanup_json_ json_t *body = rest_json(&answer);
    const char *problem = json_string_value(json_object_get(body, "error"));
    if (problem != NULL)
        err_set(&r->err, ERR_INVALID, "Prometheus reports: %s", problem);
    else if (answer.status != 200 || json_object_get(body, "data") == NULL)
        err_set(&r->err, ERR_UNAVAILABLE,
                "the server sent HTTP status %ld and no query result; check " PROMETHEUS_URL
                " and " PROMETHEUS_TOKEN,
                answer.status);
    else
        external_read(r->scope, json_object_get(body, "data"), &r->values, &r->err);
}

static void request_free(void *arg)
{
    struct request *r = arg;
    free(r->url);
    free(r->authorization);
    json_decref(r->values);
    free(r);
}

static char *query_url(const char *base, const char *query)
{
    struct buf url = {0};
    size_t len = strlen(base);
    while (len > 0 && base[len - 1] == '/')
        len--;
    buf_addf(&url, "%.*s/api/v1/query?query=", (int)len, base);
    buf_add_url_encoded(&url, query, "");
    return buf_take(&url);
}

/* ---- all queries ---- */

struct query {
    char *key, *text;
    enum external_scope scope;
    struct background *running; /* or NULL */
    msec started_at, due_at;
    struct err failure;     /* of the last request */
    json_t *series;         /* result of the last successful request, by label; or NULL */
    uint64_t matched_fleet; /* fleet_size() when the series were last matched; 0: never */
    struct err mismatch;
};

struct prometheus {
    struct query *queries; /* [QUERIES_MAX], once a query is configured */
    size_t n_queries;
    bool has_too_many;
    json_t *server;  /* the prometheus.* settings that the queries have used */
    json_t *results; /* see external.h */
};

struct prometheus *prometheus_new(void)
{
    struct prometheus *p = xcalloc(1, sizeof *p);
    p->results = json_object();
    return p;
}

static void remove_query(struct prometheus *p, size_t i)
{
    struct query *q = &p->queries[i];
    json_object_del(p->results, q->key);
    background_end(q->running);
    free(q->key);
    free(q->text);
    json_decref(q->series);
    *q = p->queries[--p->n_queries];
}

void prometheus_free(struct prometheus *p)
{
    if (p == NULL)
        return;
    while (p->n_queries > 0)
        remove_query(p, 0);
    free(p->queries);
    json_decref(p->server);
    json_decref(p->results);
    free(p);
}

static void add_query(struct prometheus *p, const char *key, const char *text)
{
    enum external_scope scope;
    if (external_name(key, &scope) == NULL || text == NULL)
        return;
    if (FIND_BY_TEXT(p->queries, p->n_queries, key, key) != NULL)
        return;
    if (p->queries == NULL)
        p->queries = xcalloc(QUERIES_MAX, sizeof *p->queries);
    if (p->n_queries == QUERIES_MAX)
        p->has_too_many = true;
    else
        p->queries[p->n_queries++] =
            (struct query){.key = xstrdup(key), .text = xstrdup(text), .scope = scope};
}

/* The result of a query is dropped when its text changes. */
static void follow_settings(struct prometheus *p, json_t *settings)
{
    _cleanup_json_ json_t *server =
        json_pack("[s?, s?, s?]", setting(settings, PROMETHEUS_URL),
                  setting(settings, PROMETHEUS_TOKEN), setting(settings, PROMETHEUS_INTERVAL));
    for (size_t i = p->n_queries; i-- > 0;) {
        const char *text = setting(settings, p->queries[i].key);
        if (text == NULL || strcmp(text, p->queries[i].text) != 0)
            remove_query(p, i);
        else if (!json_equal(server, p->server))
            p->queries[i].due_at = 0;
    }
    json_decref(p->server);
    p->server = TAKE_PTR(server);
    p->has_too_many = false;
    JSON_EACH_MEMBER (key, value, settings)
        if (starts_with(key, EXTERNAL_PREFIX))
            add_query(p, key, setting(settings, key));
}

static void collect(struct prometheus *p, struct query *q, msec interval)
{
    struct request *r = q->running != NULL ? background_result(q->running) : NULL;
    if (r == NULL)
        return;
    msec expires = q->started_at + FRESH_INTERVALS * interval;
    q->failure = r->err;
    if (r->values != NULL) {
        json_decref(q->series);
        q->series = TAKE_PTR(r->values);
        q->matched_fleet = 0;
        json_object_set_new(
            p->results, q->key,
            json_pack("{s:I, s:O}", "expires", (json_int_t)expires, "values", q->series));
    }
    background_end(TAKE_PTR(q->running));
}

static void start(struct query *q, const json_t *settings)
{
    static const struct background_conf conf = {.run = request_run, .drop = request_free};
    const char *base = setting(settings, PROMETHEUS_URL);
    const char *token = setting(settings, PROMETHEUS_TOKEN);
    if (base == NULL) {
        err_set(&q->failure, ERR_NOT_FOUND,
                "no server is configured; run: skein config set " PROMETHEUS_URL " URL");
        return;
    }
    struct request *r = xcalloc(1, sizeof *r);
    r->scope = q->scope;
    r->url = query_url(base, q->text);
    r->authorization = token != NULL ? xasprintf("Authorization: Bearer %s", token) : NULL;
    background_start(&conf, r, &q->running, &q->failure);
}

void prometheus_poll(struct prometheus *p, json_t *settings, msec mono)
{
    const char *text = setting(settings, PROMETHEUS_INTERVAL);
    msec interval = text != NULL ? parse_interval(text, NULL) : INTERVAL_DEFAULT_MS;
    follow_settings(p, settings);
    for (size_t i = 0; i < p->n_queries; i++) {
        struct query *q = &p->queries[i];
        collect(p, q, interval);
        if (q->running != NULL || mono < q->due_at)
            continue;
        q->started_at = mono;
        q->due_at = mono + interval;
        start(q, settings);
    }
}

json_t *prometheus_results(const struct prometheus *p)
{
    return p->results;
}

/* Returns a nonzero count that changes when the agent learns of more hosts, addresses or VMs. */
static uint64_t fleet_size(const struct view *view, enum external_scope scope)
{
    uint64_t size = 1;
    FOR_EACH_VIEW_HOST (h, view)
        size += scope == EXTERNAL_VM ? h->n_vms : 1u + (h->capability != NULL);
    return size;
}

static void match(struct prometheus *p, struct query *q, const struct view *view)
{
    uint64_t size = fleet_size(view, q->scope);
    if (q->series == NULL || q->matched_fleet == size)
        return;
    q->matched_fleet = size;
    json_object_set_new(
        json_object_get(p->results, q->key), "values",
        external_map_metrics_to_hosts_or_vms(q->scope, q->series, view, &q->mismatch));
}

void prometheus_report(struct prometheus *p, const struct view *view, bool leads,
                       Skein__HostChecks *checks)
{
    for (size_t i = 0; i < p->n_queries; i++) {
        struct query *q = &p->queries[i];
        match(p, q, view);
        if (q->failure.code != ERR_OK)
            health_report(checks, CHECK_QUERY_FAILS, q->key, "cannot get %s: %s", q->key,
                          q->failure.msg);
        else if (q->series != NULL && json_object_size(q->series) == 0)
            health_report(checks, CHECK_QUERY_FAILS, q->key,
                          "%s returns no series; check the exporter and the metric's name", q->key);
        else if (q->mismatch.code != ERR_OK && (leads || q->scope == EXTERNAL_HOST))
            health_report(checks, CHECK_QUERY_FAILS, q->key, "%s %s", q->key, q->mismatch.msg);
    }
    if (p->has_too_many)
        health_report(checks, CHECK_QUERY_FAILS, "external",
                      "only %d queries are run; remove the others with skein config unset",
                      QUERIES_MAX);
}
