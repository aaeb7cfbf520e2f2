#include "planner/worker/evaluate/variations.h"

#include <stdio.h>

#include "planner/core/model/figures.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* The item of an array whose "name" or "uuid" it is. */
static json_t *named(const json_t *array, const char *name)
{
    JSON_EACH (item, array)
        if (text_is(text_at(item, "name"), name) || text_is(text_at(item, "uuid"), name))
            return item;
    return NULL;
}

/* object[part][field] += by, not below 0; nothing where it is unknown. */
static void add(json_t *object, const char *part, const char *field, double by)
{
    json_t *o = json_object_get(object, part), *v = json_object_get(o, field);
    if (json_is_number(v))
        json_object_set_new(o, field, json_real(MAX(json_number_value(v) + by, 0)));
}

static double number(const json_t *o, const char *field)
{
    return json_number_value(json_object_get(o, field)); /* 0 where it is unknown */
}

static void shift(json_t *host, const json_t *vm, double heat, double sign)
{
    if (host == NULL)
        return;
    add(host, "cpu", "used_cores", sign * number(vm, "cpu_used_cores"));
    add(host, "memory", "used_mib", sign * number(vm, "memory_used_mib"));
    add(host, "temperature", "cpu_celsius", sign * heat);
}

/* Degrees that each VM of the snapshot brings, by its name as the plan says it. */
static double heat_of(const struct model *m, const milli *heat, const char *vm)
{
    int i = m != NULL ? model_find_vm(m, vm) : MODEL_NONE;
    return i == MODEL_NONE || heat[i] == QUANTITY_UNKNOWN ? 0 : (double)heat[i] / 1000;
}

/* Every action of that type of a body, in order: a borrowed array to be freed by json_decref. */
static json_t *actions(const json_t *body, const char *type)
{
    json_t *list = json_array();
    JSON_EACH (step, json_object_get(body, "steps"))
        JSON_EACH (action, json_object_get(step, "actions"))
            if (text_at(action, "type") != NULL && strcmp(text_at(action, "type"), type) == 0)
                json_array_append(list, action);
    return list;
}

/* Hosts that are woken come before the first move, those that go to sleep after the last. */
static void set_power(json_t *hosts, const json_t *body, const char *type, const char *state)
{
    _cleanup_json_ json_t *list = actions(body, type);
    JSON_EACH (action, list) {
        json_t *host = named(hosts, text_at(action, "host"));
        if (host != NULL)
            json_object_set_new(host, "state", json_string(state));
    }
}

json_t *variation_apply(const json_t *snapshot, const json_t *body, int n)
{
    json_t *after = json_deep_copy(snapshot);
    json_t *hosts = json_object_get(after, "hosts"), *vms = json_object_get(after, "vms");
    _cleanup_(freep) char *text = json_dumps(snapshot, JSON_COMPACT | JSON_REAL_PRECISION(15));
    _cleanup_(model_freep) struct model *m = NULL;
    struct err err;
    if (model_parse(text, strlen(text), &m, &err) < 0)
        m = NULL;
    _cleanup_(freep) milli *heat = xcalloc(m != NULL ? (size_t)m->n_vms : 0, sizeof *heat);
    if (m != NULL)
        figures_heat(m, heat);
    _cleanup_json_ json_t *list = actions(body, "migrate");
    set_power(hosts, body, "wake", "up");
    if (n >= (int)json_array_size(list))
        set_power(hosts, body, "standby", "standby");
    JSON_EACH_AT (i, action, list) {
        const char *id = text_at(action, "uuid");
        json_t *vm = named(vms, id != NULL ? id : text_at(action, "vm"));
        if ((int)i >= n || vm == NULL)
            break;
        double degrees = heat_of(m, heat, id != NULL ? id : text_at(action, "vm"));
        shift(named(hosts, text_at(action, "from")), vm, degrees, -1);
        shift(named(hosts, text_at(action, "to")), vm, degrees, 1);
        json_object_set(vm, "host", json_object_get(action, "to"));
    }
    return after;
}

/* xorshift64*: -1 to 1. */
static double noise(uint64_t *state)
{
    *state ^= *state >> 12;
    *state ^= *state << 25;
    *state ^= *state >> 27;
    return (double)((*state * 2685821657736338717ULL) >> 11) / (double)(1ULL << 52) - 1;
}

json_t *variation_noise(const json_t *snapshot, uint64_t seed)
{
    json_t *noisy = json_deep_copy(snapshot), *v;
    uint64_t state = seed * 0x9e3779b97f4a7c15ULL + 1;
    JSON_EACH (item, json_object_get(noisy, "hosts")) {
        double used = number(json_object_get(item, "cpu"), "used_cores");
        add(item, "cpu", "used_cores", 0.02 * used * noise(&state));
        add(item, "temperature", "cpu_celsius", 0.3 * noise(&state));
    }
    JSON_EACH (item, json_object_get(noisy, "vms"))
        if ((v = json_object_get(item, "cpu_used_cores")) != NULL && json_is_number(v))
            json_object_set_new(item, "cpu_used_cores",
                                json_real(json_number_value(v) * (1 + 0.02 * noise(&state))));
    return noisy;
}

bool variation_moves_again(const json_t *body, const json_t *next, bool back, char *text,
                           size_t size)
{
    _cleanup_json_ json_t *first = actions(body, "migrate"), *second = actions(next, "migrate");
    JSON_EACH (a, first) {
        JSON_EACH (b, second) {
            bool same = json_equal(json_object_get(a, "uuid"), json_object_get(b, "uuid")) &&
                        json_equal(json_object_get(a, "vm"), json_object_get(b, "vm"));
            bool home = json_equal(json_object_get(a, "from"), json_object_get(b, "to"));
            if (!same || (back && !home))
                continue;
            snprintf(
                text, size,
                "%.60s moved from %.60s to %.60s, and the next run would move it again to %.60s",
                text_at(a, "vm"), text_at(a, "from"), text_at(a, "to"), text_at(b, "to"));
            return true;
        }
    }
    return false;
}
