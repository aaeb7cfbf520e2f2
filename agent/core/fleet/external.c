#include "agent/core/fleet/external.h"

#include <math.h>

#include "proto/base/util.h"
#include "proto/canon.h"

#define NAME_MAX_LEN 63
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define VALUE_MAX 1e12

static const struct {
    const char *prefix;
    const char *labels[4]; /* that can name the subject, in order of preference */
    const char *missing, *duplicate;
} scopes[] = {
    [EXTERNAL_CLUSTER] = {EXTERNAL_PREFIX "cluster.", {NULL}, "", "max(...)"},
    [EXTERNAL_HOST] = {EXTERNAL_PREFIX "host.",
                       {"host", "node", "instance", NULL},
                       "host, node or instance",
                       "max by (host) (...)"},
    [EXTERNAL_VM] = {EXTERNAL_PREFIX "vm.",
                     {"uuid", "vm", "domain", NULL},
                     "uuid, vm or domain",
                     "max by (vm) (...)"},
};

const char *external_name(const char *key, enum external_scope *ret_scope)
{
    for (size_t i = 0; i < ARRAY_SIZE(scopes); i++) {
        if (strncmp(key, scopes[i].prefix, strlen(scopes[i].prefix)) != 0)
            continue;
        const char *name = key + strlen(scopes[i].prefix);
        size_t len = strspn(name, NAME_CHARACTERS);
        if (len == 0 || len > NAME_MAX_LEN || name[len] != '\0' || strspn(name, "0123456789") > 0)
            return NULL;
        *ret_scope = (enum external_scope)i;
        return name;
    }
    return NULL;
}

/* ---- reading a response ---- */

/* A sample is [TIME, "NUMBER"]. The result is JSON's null if the number is not usable. */
static json_t *sample_value(const json_t *sample)
{
    const char *text = json_string_value(json_array_get(sample, 1));
    char *end = NULL;
    double value = text != NULL ? strtod(text, &end) : NAN;
    if (text == NULL || end == text || *end != '\0' || !(fabs(value) <= VALUE_MAX))
        return json_null();
    return json_integer(llround(value * 1000));
}

/* The result is to be freed, and is NULL if the series has none of the scope's labels. */
static char *subject_of(enum external_scope scope, const json_t *labels)
{
    if (scope == EXTERNAL_CLUSTER)
        return xstrdup("");
    for (const char *const *label = scopes[scope].labels; *label != NULL; label++) {
        const char *text = json_string_value(json_object_get(labels, *label));
        if (text == NULL)
            continue;
        const char *port = strcmp(*label, "instance") == 0 ? strrchr(text, ':') : NULL;
        return port != NULL ? xasprintf("%.*s", (int)(port - text), text) : xstrdup(text);
    }
    return NULL;
}

static int read_vector(enum external_scope scope, const json_t *result, json_t *values,
                       struct err *err)
{
    for (size_t i = 0; i < json_array_size(result); i++) {
        const json_t *series = json_array_get(result, i);
        _cleanup_(freep) char *subject = subject_of(scope, json_object_get(series, "metric"));
        if (subject == NULL)
            return err_set(err, ERR_INVALID, "a series has none of the labels %s",
                           scopes[scope].missing);
        if (json_object_get(values, subject) != NULL)
            return err_set(err, ERR_INVALID,
                           "the query returns several series for %s; combine them, as in %s",
                           subject[0] != '\0' ? subject : "the cluster", scopes[scope].duplicate);
        json_object_set_new(values, subject, sample_value(json_object_get(series, "value")));
    }
    return 0;
}

/* Adds "hv1" for the subject "hv1.example.org". A short name that is ambiguous has no value. */
static void add_short_names(json_t *values)
{
    _cleanup_json_ json_t *shortened = json_object();
    const char *subject;
    json_t *value;
    json_object_foreach(values, subject, value)
    {
        _cleanup_(freep) char *name = xasprintf("%.*s", (int)strcspn(subject, "."), subject);
        json_object_set(shortened, name,
                        json_object_get(shortened, name) == NULL ? value : json_null());
    }
    json_object_update_missing(values, shortened);
}

int external_read(enum external_scope scope, const json_t *data, json_t **ret, struct err *err)
{
    const char *type = json_string_value(json_object_get(data, "resultType"));
    const json_t *result = json_object_get(data, "result");
    _cleanup_json_ json_t *values = json_object();
    if (type != NULL && strcmp(type, "scalar") == 0 && scope == EXTERNAL_CLUSTER)
        json_object_set_new(values, "", sample_value(result));
    else if (type == NULL || strcmp(type, "vector") != 0 || !json_is_array(result))
        return err_set(err, ERR_INVALID, "the query must return an instant vector, not a %.16s",
                       type != NULL ? type : "malformed result");
    else if (read_vector(scope, result, values, err) < 0)
        return -(int)err->code;
    if (scope == EXTERNAL_HOST)
        add_short_names(values);
    *ret = TAKE_PTR(values);
    return 0;
}

/* ---- the snapshot ---- */

static void put_value(json_t *object, const char *name, const json_t *value)
{
    if (!json_is_integer(value))
        return;
    if (json_object_get(object, "external") == NULL)
        json_object_set_new(object, "external", json_object());
    json_object_set_new(json_object_get(object, "external"), name,
                        canon_milli(json_integer_value(value)));
}

static const json_t *value_by(const json_t *values, const json_t *object, const char *member)
{
    const char *subject = json_string_value(json_object_get(object, member));
    return subject != NULL ? json_object_get(values, subject) : NULL;
}

static void put_values(json_t *list, const char *name, const json_t *values)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *object = json_array_get(list, i);
        const json_t *value = value_by(values, object, "uuid");
        put_value(object, name, value != NULL ? value : value_by(values, object, "name"));
    }
}

void external_put(json_t *snapshot, json_t *results, msec mono)
{
    const char *key;
    json_t *result;
    json_object_foreach(results, key, result)
    {
        enum external_scope scope = EXTERNAL_CLUSTER;
        const char *name = external_name(key, &scope);
        const json_t *values = json_object_get(result, "values");
        if (name == NULL || mono >= json_integer_value(json_object_get(result, "expires")))
            continue;
        if (scope == EXTERNAL_CLUSTER)
            put_value(snapshot, name, json_object_get(values, ""));
        else
            put_values(json_object_get(snapshot, scope == EXTERNAL_HOST ? "hosts" : "vms"), name,
                       values);
    }
}
