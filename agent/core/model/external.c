#include "agent/core/model/external.h"

#include <math.h>

#include "agent/core/fleet/label_index.h"
#include "planner/core/model/fleet_model.h"
#include "proto/base/names.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define NAME_MAX_LEN 63
#define VALUE_MAX 1e12
#define PLACEHOLDER                                                                                \
    "none" /* label of a dummy series that users add so that a query result is never empty */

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
        if (!consists_of(name, LETTERS DIGITS "_", NAME_MAX_LEN) || strspn(name, DIGITS) > 0)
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
        return scope == EXTERNAL_HOST ? address_extract_host(text) : xstrdup(text);
    }
    return NULL;
}

static int read_vector(enum external_scope scope, const json_t *result, json_t *values,
                       struct err *err)
{
    JSON_EACH (series, result) {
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

int external_read(enum external_scope scope, const json_t *data, json_t **ret, struct err *err)
{
    const char *type = text_at(data, "resultType");
    const json_t *result = json_object_get(data, "result");
    _cleanup_json_ json_t *values = json_object();
    if (type != NULL && strcmp(type, "scalar") == 0 && scope == EXTERNAL_CLUSTER)
        json_object_set_new(values, "", sample_value(result));
    else if (type == NULL || strcmp(type, "vector") != 0 || !json_is_array(result))
        return err_set(err, ERR_INVALID, "the query must return an instant vector, not a %.16s",
                       type != NULL ? type : "malformed result");
    else if (read_vector(scope, result, values, err) < 0)
        return -(int)err->code;

    *ret = TAKE_PTR(values);
    return 0;
}

/* ---- matching series to hosts and VMs ---- */

static bool has_value(const json_t *values, const char *subject)
{
    return subject != NULL && json_object_get(values, subject) != NULL;
}

/* Returns the name of a host or VM without a value, or NULL. */
static const char *find_without_value(enum external_scope scope, const json_t *values,
                                      const struct view *view)
{
    FOR_EACH_VIEW_HOST (h, view) {
        if (scope == EXTERNAL_HOST && !has_value(values, h->name))
            return h->name;
        for (size_t k = 0; scope == EXTERNAL_VM && k < h->n_vms; k++)
            if (!has_value(values, h->vms[k]->uuid) && !has_value(values, h->vms[k]->name))
                return h->vms[k]->name;
    }
    return NULL;
}

json_t *external_map_metrics_to_hosts_or_vms(enum external_scope scope, json_t *series,
                                             const struct view *view, struct err *problem)
{
    json_t *values = json_copy(series);
    const char *unknown = NULL;
    *problem = (struct err){0};
    if (scope == EXTERNAL_CLUSTER)
        return values;
    _cleanup_json_ json_t *index =
        scope == EXTERNAL_HOST ? label_build_host_index(view) : label_build_vm_index(view);
    JSON_EACH_MEMBER (label, value, series) {
        const char *subject =
            scope == EXTERNAL_HOST ? label_find_host(index, label) : label_find_vm(index, label);
        if (subject == NULL && strcmp(label, PLACEHOLDER) != 0)
            unknown = label;
        /* Skip an unmatched series, and a host or VM that already has a series with its exact
         * label. */
        if (subject == NULL || has_value(series, subject))
            continue;
        if (has_value(values, subject)) {
            value = json_null();
            err_set(problem, ERR_INVALID,
                    "has several series that match %s, such as \"%.64s\"; use the exact name as "
                    "the label",
                    subject, label);
        }
        json_object_set(values, subject, value);
    }
    const char *lacking = unknown != NULL ? find_without_value(scope, values, view) : NULL;
    if (lacking != NULL)
        err_set(problem, ERR_NOT_FOUND,
                "has a series for \"%.64s\", which matches no %s of the cluster, and no series for "
                "%.64s; correct the label, or filter the query",
                unknown, scope == EXTERNAL_HOST ? "host" : "VM", lacking);
    return values;
}

/* ---- the fleet ---- */

static void put_value(json_t *object, const char *name, const json_t *value)
{
    if (!json_is_integer(value))
        return;
    json_object_set_new(json_put_object(object, "external"), name,
                        canon_milli(json_integer_value(value)));
}

static void put_host_values(struct fleet_model *fleet, const char *name, const json_t *values)
{
    FOR_EACH_FLEET_HOST (h, fleet) {
        const json_t *value = json_object_get(values, h->name);
        if (json_is_integer(value))
            fleet_set_value(fleet, &h->external, name, json_integer_value(value));
    }
}

static void put_vm_values(struct fleet_model *fleet, const char *name, const json_t *values)
{
    FOR_EACH_FLEET_VM (vm, fleet) {
        const json_t *value = json_object_get(values, vm->uuid);
        if (value == NULL)
            value = json_object_get(values, vm->name);
        if (json_is_integer(value))
            fleet_set_value(fleet, &vm->external, name, json_integer_value(value));
    }
}

void external_put(struct fleet_model *fleet, json_t *results, msec mono)
{
    JSON_EACH_MEMBER (key, result, results) {
        enum external_scope scope = EXTERNAL_CLUSTER;
        const char *name = external_name(key, &scope);
        const json_t *values = json_object_get(result, "values");
        if (name == NULL || mono >= json_integer_at_path(result, "expires"))
            continue;
        if (scope == EXTERNAL_CLUSTER)
            put_value(fleet->terms, name, json_object_get(values, ""));
        else if (scope == EXTERNAL_HOST)
            put_host_values(fleet, name, values);
        else
            put_vm_values(fleet, name, values);
    }
}
