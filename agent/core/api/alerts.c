/* api/alerts.c - Alertmanager's webhook (version 4), and the alerts that fire.
 * It comes over HTTPS with a person's certificate, and counts where a standing order names that
 * person. Alertmanager sends again after a status of 5xx, and never after one of 4xx. */

#include "agent/core/api/api_priv.h"
#include "agent/core/fleet/label_index.h"
#include "agent/core/model/snapshot.h"
#include "proto/base/quantity.h"
#include "proto/base/shell.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define FROM "from=" /* between agents the query says whose session it was */
#define EXPIRE "expire_seconds"
#define EXPIRE_MAX_S (7L * 86400)

/* ---- which host? ---- */

/* The first of these labels that it has decides: "instance" may be an exporter elsewhere. */
static const char *host_of(const json_t *hosts, const json_t *labels)
{
    static const char *const keys[] = {"host", "hostname", "nodename", "node", "instance"};
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const char *value = json_string_value(json_object_get(labels, keys[i]));
        if (value != NULL)
            return label_find_host(hosts, value);
    }
    return NULL;
}

/* ---- the webhook ---- */

static char *name_of(const char *text)
{
    char *copy = xstrdup(text);
    text_tidy(copy);
    text_cut(copy, CODEC_NAME_MAX);
    return copy;
}

static void add_label(Skein__Alert *a, const char *key, const json_t *value)
{
    if (a->n_labels == STATE_ALERT_LABELS_MAX || !json_is_string(value) ||
        !codec_text_ok(key, CODEC_NAME_MAX) || key[0] == '\0' || json_string_length(value) == 0)
        return;
    Skein__Tag *tag = codec_new_message(&skein__tag__descriptor);
    tag->key = xstrdup(key);
    tag->value = name_of(json_string_value(value));
    a->labels[a->n_labels++] = tag;
}

static Skein__Alert *alert_new(json_t *labels, const char *host, const char *person, bool resolved)
{
    _cleanup_(freep) char *text = json_dumps(labels, JSON_COMPACT | JSON_SORT_KEYS);
    Skein__Alert *a = codec_new_message(&skein__alert__descriptor);
    hash_domain_hex("skein.alert/1", text, strlen(text), a->id = xmalloc(HASH_HEX_SIZE));
    a->host = xstrdup(host);
    a->person = xstrdup(person);
    a->has_resolved = a->resolved = resolved;
    a->labels = xcalloc(STATE_ALERT_LABELS_MAX, sizeof *a->labels);
    add_label(a, "alertname", json_object_get(labels, "alertname"));
    JSON_EACH_MEMBER (key, value, labels)
        if (strcmp(key, "alertname") != 0)
            add_label(a, key, value);
    return a;
}

/* NULL: it is added to put. Else why not. */
static const char *take(const struct api_context *c, const json_t *hosts, const char *person,
                        const json_t *alert, Skein__AlertsPut *put)
{
    json_t *labels = json_object_get(alert, "labels");
    const char *status = json_string_value(json_object_get(alert, "status"));
    const char *host = host_of(hosts, labels);
    if (host == NULL)
        return "none of the alert's labels (host, hostname, nodename, node, instance) names a host "
               "of this cluster";
    if (!state_admits_alerts(c->state, person, host, NULL, c->step->now.wall))
        return "the standing order does not name the host of the alert";
    put->alerts[put->n_alerts++] = alert_new(labels, host, person, text_is(status, "resolved"));
    return NULL;
}

static int check(const struct api_context *c, const char *person, const json_t *alerts,
                 struct err *err)
{
    if (!state_admits_alerts(c->state, person, NULL, NULL, c->step->now.wall))
        return err_set(
            err, ERR_DENIED, "no standing order lets %s send alerts; an admin signs one: %s",
            person, SHELL("skein order add --alerts-from %s --policy-file alert_relief", person));
    if (!json_is_array(alerts))
        return err_set(err, ERR_INVALID,
                       "the body must be an Alertmanager webhook payload: {\"alerts\": [...]}");
    if (json_array_size(alerts) > STATE_ALERTS_MAX)
        return err_set(
            err, ERR_LIMIT,
            "the request has more than %d alerts; add labels to group_by in the Alertmanager route",
            STATE_ALERTS_MAX);
    return 0;
}

/* Sets *ret to 0 for the default lifetime. */
static int read_expiry(const char *query, uint32_t *ret, struct err *err)
{
    _cleanup_(freep) char *text = api_query_text(query, EXPIRE);
    int64_t seconds;
    *ret = 0;
    if (text == NULL)
        return 0;
    if (quantity_parse_whole(text, UNIT_SECONDS, 1, EXPIRE_MAX_S, &seconds, err) < 0)
        return err_wrap(err, EXPIRE);
    *ret = (uint32_t)seconds;
    return 0;
}

static void propose(struct api *api, struct api_context *c, const struct caller *caller,
                    const char *person, const json_t *doc, uint32_t expire_s)
{
    const json_t *alerts = json_object_get(doc, "alerts");
    json_int_t truncated = json_integer_value(json_object_get(doc, "truncatedAlerts"));
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    Skein__AlertsPut *put = codec_new_message(&skein__alerts_put__descriptor);
    json_t *ignored = json_array();
    _cleanup_json_ json_t *hosts = label_build_host_index(c->view);
    put->alerts = xcalloc(json_array_size(alerts), sizeof *put->alerts);
    JSON_EACH_AT (i, alert, alerts) {
        const char *why = take(c, hosts, person, alert, put);
        if (why == NULL)
            continue;
        if (json_array_size(ignored) == 0) /* Alertmanager reads no answer */
            effect_notice(c->step, "an alert from %s is ignored: %s", person, why);
        json_array_append_new(ignored,
                              json_pack("{s:I, s:s}", "index", (json_int_t)i, "reason", why));
    }
    for (size_t i = 0; i < put->n_alerts && expire_s > 0; i++)
        CODEC_SET(put->alerts[i], expire_seconds, expire_s);
    if (truncated > 0)
        effect_notice(c->step,
                      "Alertmanager omitted %lld alerts from a request of %s, so their state is "
                      "out of date; add labels to group_by, or raise max_alerts",
                      (long long)truncated, person);
    json_t *answer =
        json_pack("{s:I, s:o}", "taken", (json_int_t)put->n_alerts, "ignored", ignored);
    entry.kind_case = SKEIN__ENTRY__KIND_ALERTS;
    entry.alerts = put;
    if (put->n_alerts == 0)
        api_answer(c, caller, 200, answer);
    else
        api_add_call(api, &(struct call){.stage = CALL_PROPOSED,
                                         .caller = *caller,
                                         .answer = answer,
                                         .key = effect_propose(c->step, OWNER_API, &entry)});
    skein__alerts_put__free_unpacked(put, NULL);
}

static char *person_of(const struct caller *caller, const struct api_request *r)
{
    if (!caller->remote)
        return xstrdup(caller->guest);
    const char *name = starts_with(r->query, FROM) ? r->query + strlen(FROM) : "";
    return xasprintf("%.*s", (int)strcspn(name, "&"), name);
}

int api_alerts(struct api *api, struct api_context *c, const struct caller *caller,
               const struct api_request *r, struct err *err)
{
    _cleanup_(freep) char *person = person_of(caller, r);
    uint32_t expire_s;
    if (read_expiry(r->query, &expire_s, err) < 0)
        return -(int)err->code;
    if (person[0] == '\0')
        return err_set(
            err, ERR_UNAUTHENTICATED,
            "alerts are accepted only over HTTPS (api.listen), with a user's certificate");
    if (!api_leads(c)) {
        _cleanup_(freep) char *query = expire_s > 0
                                           ? xasprintf(FROM "%s&" EXPIRE "=%u", person, expire_s)
                                           : xasprintf(FROM "%s", person);
        struct api_request named = *r;
        named.query = query;
        return api_hand_on(api, c, caller, &named, false, err);
    }
    _cleanup_json_ json_t *doc = json_loadb((const char *)r->body, r->body_len, 0, NULL);
    if (check(c, person, json_object_get(doc, "alerts"), err) < 0 || !api_can_wait(api, err))
        return -(int)err->code;
    propose(api, c, caller, person, doc, expire_s);
    return 0;
}

json_t *api_show_alerts(const struct api_context *c)
{
    json_t *list = json_array();
    Skein__Alert *const *alerts = NULL;
    size_t n_alerts = state_alerts(c->state, &alerts);
    for (size_t i = 0; i < n_alerts; i++) {
        Skein__Alert *alert = alerts[i];
        if (!state_alert_fires(alert, c->step->now.wall))
            continue;
        json_t *o = snapshot_alert(alert, &c->step->now);
        json_object_set_new(o, "host", json_string(alert->host));
        json_object_set_new(o, "person", json_string(alert->person));
        json_array_append_new(list, o);
    }
    return json_pack("{s:o}", "alerts", list);
}
