#include "planner/trace/replay_state.h"

#include <math.h>

#include "planner/trace/replay_parts.h"
#include "proto/canon.h"

#define SLOT_MS 1800000
#define SLOTS 48

static json_t *member_object(json_t *object, const char *key)
{
    if (!json_is_object(json_object_get(object, key)))
        json_object_set_new(object, key, json_object());
    return json_object_get(object, key);
}

void replay_set_memory(struct replay *r, const char *digest, json_t *memory)
{
    if (memory != NULL)
        json_object_set(member_object(member_object(r->doc, "decision_state"), "memory"), digest,
                        memory);
    else
        json_object_del(json_at(r->doc, "decision_state.memory"), digest);
}

static void shift_series(json_t *owner, int64_t n_slots)
{
    JSON_EACH_MEMBER (name, list, owner)
        for (int64_t i = 0; i < MIN(n_slots, (int64_t)SLOTS); i++) {
            json_array_append_new(list, json_null());
            if (json_array_size(list) > SLOTS)
                json_array_remove(list, 0);
        }
}

/* Adds the n-th value of the newest slot to that slot's mean. */
static void add_value(json_t *owner, const char *name, double value, int n)
{
    if (isnan(value))
        return;
    if (json_array_size(json_object_get(owner, name)) == 0)
        json_object_set_new(owner, name, json_pack("[n]"));
    json_t *list = json_object_get(owner, name);
    const json_t *last = json_array_get(list, json_array_size(list) - 1);
    double mean = json_is_number(last) ? json_number_value(last) : value;
    json_array_set_new(list, json_array_size(list) - 1, json_real(mean + (value - mean) / n));
}

static void add_external(json_t *owner, const json_t *doc, int n)
{
    JSON_EACH_MEMBER (key, value, json_object_get(doc, "external")) {
        _cleanup_(freep) char *name = xasprintf("external.%s", key);
        add_value(owner, name, json_number_value(value), n);
    }
}

void replay_extend_day(struct replay *r)
{
    json_t *day = member_object(member_object(r->doc, "history"), "day");
    json_t *cluster = member_object(day, "cluster");
    int64_t slot = r->now / SLOT_MS, passed = slot - r->t->at[MAX(r->sample - 1, 0)] / SLOT_MS;
    int n = 1;
    while (n <= r->sample && r->t->at[r->sample - n] / SLOT_MS == slot)
        n++;
    json_object_set_new(day, "every_s", json_integer(SLOT_MS / 1000));
    json_object_set_new(day, "until", json_string(TIME_TEXT(r->now)));
    shift_series(cluster, passed);
    add_external(cluster, r->doc, n);
    fleet_count(r);
    for (const struct fleet_host *h = r->hosts; h < r->hosts + r->t->n_hosts; h++) {
        json_t *owner = member_object(member_object(day, "hosts"), h->name);
        shift_series(owner, passed);
        add_external(owner, h->doc, n);
        if (h->power != FLEET_ON || h->cores <= 0)
            continue;
        add_value(owner, "cpu.util", 100 * MIN(h->asked / h->cores, 1.0), n);
        add_value(owner, "mem.used", h->used_mib, n);
        add_value(owner, "temp.cpu", h->celsius, n);
        add_value(owner, "temp.inlet", h->inlet, n);
        add_value(owner, "power.watts", h->has_curve ? h->watts : NAN, n);
    }
}
