#include "agent/core/notices/changes.h"

#include "agent/core/findings/causes.h"
#include "agent/core/notices/wanted.h"
#include "proto/finding.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Ten minutes by default, in which a room cools down and a fence device is checked again. */
#define AFTERMATH_DELAYS 20

struct incidents {
    json_t *cause_of;      /* for each key, that of the incident's cause, which may be the same */
    json_t *told_errors;   /* the causes of the incidents that the receiver knows as errors */
    json_t *open_warnings; /* the causes of the incidents with a current warning */
};

static void incidents_done(struct incidents *incidents)
{
    json_decref(incidents->cause_of);
    json_decref(incidents->told_errors);
    json_decref(incidents->open_warnings);
}

static bool has(const json_t *set, const char *key)
{
    return json_object_get(set, key) != NULL;
}

/* Unlike the status, this also considers the findings whose end the receiver does not know yet. */
static struct incidents find_incidents(const struct notice_changes *c)
{
    struct incidents incidents = {json_object(), json_object(), json_object()};
    _cleanup_json_ json_t *findings = json_copy(json_unconst(c->wanted)), *list = json_array();
    JSON_EACH_MEMBER (key, unused, c->told)
        if (!has(findings, key))
            json_object_set_new(findings, key, wanted_parse_key(key));
    JSON_EACH_MEMBER (key, finding, findings)
        json_array_append(list, finding);

    _cleanup_json_ json_t *index = causes_index(list);
    JSON_EACH_MEMBER (key, finding, findings) {
        const json_t *cause = wanted_ends_silently(key) ? NULL : causes_find(index, finding);
        _cleanup_(freep) char *cause_key = cause != NULL ? finding_make_key(cause) : xstrdup(key);
        enum finding_severity severity = finding_get_severity(finding);
        json_put_string(incidents.cause_of, key, cause_key);
        if (severity == FINDING_ERROR && has(c->told, key))
            json_put_flag(incidents.told_errors, cause_key, true);
        if (severity == FINDING_WARNING && has(c->wanted, key))
            json_put_flag(incidents.open_warnings, cause_key, true);
    }
    return incidents;
}

static msec get_age(const struct notice_changes *c, const char *key)
{
    return c->now - json_integer_value(json_object_get(c->since, key));
}

static bool causes_message(const struct notice_changes *c, const struct incidents *incidents,
                           const char *key)
{
    const json_t *notice = json_object_get(c->wanted, key);
    const char *cause = json_string_by_key(incidents->cause_of, key);
    if (strcmp(cause, key) != 0 && has(c->told, cause)) {
        if (notice == NULL || finding_get_severity(notice) != FINDING_ERROR)
            return false;
        /* VMs are briefly down after every failover, but it is news if they stay down. */
        if (has(incidents->told_errors, cause))
            return get_age(c, key) >= AFTERMATH_DELAYS * c->delay;
    }
    if (notice != NULL)
        return wanted_is_urgent(notice) || get_age(c, key) >= c->delay;
    if (wanted_ends_silently(key))
        return false;
    if (has(incidents->open_warnings, key))
        return get_age(c, key) >= AFTERMATH_DELAYS * c->delay;
    return get_age(c, key) >= c->delay;
}

/* A message takes along the rest of its incidents, and what has lasted half of the delay. */
static bool goes_along(const struct notice_changes *c, const struct incidents *incidents,
                       const json_t *due_causes, const char *key)
{
    const char *cause = json_string_by_key(incidents->cause_of, key);
    if (has(due_causes, cause) && has(c->wanted, key) == has(c->wanted, cause))
        return true;
    return get_age(c, key) >= c->delay / 2;
}

/* Also takes the events that end silently, which would otherwise pile up in a quiet cluster. */
static void select_summary(const struct notice_changes *c, const char *summary, json_t *selected)
{
    json_array_append_new(selected, json_string(summary));
    JSON_EACH_MEMBER (key, unused, c->since)
        if (!has(c->wanted, key) && wanted_ends_silently(key))
            json_array_append_new(selected, json_string(key));
}

json_t *notice_changes_select(const struct notice_changes *c)
{
    json_t *selected = json_array();
    if (json_object_size(c->since) == 0)
        return selected;
    _cleanup_(incidents_done) struct incidents incidents = find_incidents(c);
    _cleanup_json_ json_t *due_causes = json_object(), *due = json_object();
    const char *summary = NULL;
    JSON_EACH_MEMBER (key, unused, c->since) {
        if (!causes_message(c, &incidents, key))
            continue;
        if (wanted_is_summary(json_object_get(c->wanted, key))) {
            summary = key;
            continue;
        }
        json_put_flag(due, key, true);
        json_put_flag(due_causes, json_string_by_key(incidents.cause_of, key), true);
    }
    if (json_object_size(due) == 0) {
        if (summary != NULL)
            select_summary(c, summary, selected);
        return selected;
    }
    JSON_EACH_MEMBER (key, unused, c->since) {
        if (wanted_is_summary(json_object_get(c->wanted, key)))
            continue;
        if (has(due, key) || goes_along(c, &incidents, due_causes, key))
            json_array_append_new(selected, json_string(key));
    }
    return selected;
}
