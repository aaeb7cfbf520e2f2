/* snapshot_priv.h - what the files of a snapshot share: putting known things into an object. */
#ifndef SKEIN_AGENT_CORE_MODEL_SNAPSHOT_PRIV_H
#define SKEIN_AGENT_CORE_MODEL_SNAPSHOT_PRIV_H

#include "agent/core/model/snapshot.h"
#include "planner/core/model/metrics.h"
#include "proto/canon.h"
#include "proto/json_write.h"

/* Numbers above this are nobody's quantity: left out, since one of them would spoil the whole. */
#define QUANTITY_MAX 1000000000000000u /* 1e15, as the planner's reader has it */

static inline void put_number(json_t *o, const char *key, bool has, uint64_t value)
{
    if (has && value <= QUANTITY_MAX)
        json_object_set_new_nocheck(o, key, json_integer((json_int_t)value));
}

static inline void put_milli(json_t *o, const char *key, bool has, int64_t thousandths)
{
    if (has)
        json_object_set_new(o, key, canon_milli(thousandths));
}

/* One row of metrics.h. The group is created if the object does not have it. */
static inline void put_metric(json_t *o, const char *group, const char *key, int64_t value,
                              int scale)
{
    if (value == QUANTITY_UNKNOWN)
        return;
    if (strcmp(group, "top") != 0)
        o = json_put_object(o, group);
    json_object_set_new_nocheck(o, key, scale == 1 ? json_integer(value) : canon_milli(value));
}

static inline void put_bool(json_t *o, const char *key, bool has, bool value)
{
    if (has)
        json_object_set_new_nocheck(o, key, json_boolean(value));
}

static inline void put_text(json_t *o, const char *key, const char *value)
{
    if (value != NULL && value[0] != '\0')
        json_object_set_new(o, key, json_string(value));
}

static inline void put_time(json_t *o, const char *key, bool has, uint64_t wall)
{
    if (has && wall != 0 && wall <= (uint64_t)TIME_MAX)
        json_object_set_new(o, key, canon_time(wall));
}

/* A moment that an agent's wall clock stamped, by the clock of the world that policies plan for. */
static inline uint64_t in_world(const struct moment *now, uint64_t wall)
{
    return (uint64_t)MAX(hv_clock_at(&now->clock, (msec)MIN(wall, (uint64_t)INT64_MAX)), (msec)0);
}

/* An empty list on the wire says nothing: it is left out. */
static inline void put_texts(json_t *o, const char *key, char *const *values, size_t n)
{
    if (n == 0)
        return;
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++)
        json_array_append_new(list, json_string(values[i]));
    json_object_set_new(o, key, list);
}

/* Like put_texts(), but shares the list of the object `like` (or NULL) if that list is equal. Most
 * hosts and VMs repeat the lists of their predecessor. A shared list must not be modified. */
static inline void share_texts(json_t *o, const json_t *like, const char *key, char *const *values,
                               size_t n)
{
    json_t *list = n > 0 ? json_object_get(like, key) : NULL;
    bool equal = list != NULL && json_array_size(list) == n;
    for (size_t i = 0; equal && i < n; i++)
        equal = strcmp(json_string_value(json_array_get(list, i)), values[i]) == 0;
    if (equal)
        json_object_set_nocheck(o, key, list);
    else
        put_texts(o, key, values, n);
}

/* Sets o[key] to `part`, unless `part` is an empty object. */
static inline void put_part(json_t *o, const char *key, json_t *part)
{
    if (json_object_size(part) > 0)
        json_object_set(o, key, part);
    json_decref(part);
}

static inline void put_tags(json_t *o, Skein__Tag *const *tags, size_t n)
{
    json_t *object = json_object();
    for (size_t i = 0; i < n; i++)
        if (tags[i]->key != NULL && tags[i]->value != NULL)
            json_object_set_new(object, tags[i]->key, json_string(tags[i]->value));
    put_part(o, "tags", object);
}

static inline void put_list(json_t *o, const char *key, json_t *list)
{
    if (json_array_size(list) > 0)
        json_object_set(o, key, list);
    json_decref(list);
}

/* The first eight bytes as a number, so that a sort rarely reads the scattered texts. */
static inline uint64_t sort_prefix(const char *text)
{
    uint64_t prefix = 0;
    for (size_t i = 0; i < sizeof prefix; i++, text += *text != '\0')
        prefix = prefix << 8 | (unsigned char)*text;
    return prefix;
}

/* What a host has; cpu is a part of its own. Either may be NULL there.
 * For `like`, see share_texts(). */
void snapshot_put_capability(json_t *o, const Skein__HostCapability *c, const json_t *like);
json_t *snapshot_cpu(const Skein__HostSummary *s, const Skein__HostCapability *c,
                     const json_t *like);
/* What a VM needs of a host, but for the room that it takes. */
void snapshot_put_needs(json_t *o, const Skein__VmDetail *vm, const json_t *like);

struct vm_batches {
    size_t size;
    bool any_order;                         /* instead of the order of their UUIDs */
    void (*take)(void *arg, json_t *batch); /* the batch is borrowed */
    void *arg;
};

/* Passes the items of snapshot_vms() to to->take(), at most to->size at a time. */
void snapshot_vms_in_batches(const struct view *view, const struct state *state,
                             const struct moment *now, const char *only,
                             const struct vm_batches *to);

/* snapshot_text.c: sets the document's "vms", with as_text to a list of canonical texts. Returns
 * the "uuid" and "carrier" of the VMs that a manager carries or a running plan names. */
json_t *snapshot_put_vms(json_t *doc, const struct view *view, const struct state *state,
                         const struct step *s, bool with_disk_sizes, bool as_text);

/* Adds the rules of other managers, as far as they name these VMs of the snapshot. */
void snapshot_add_manager_rules(json_t *rules, const struct view *view, const json_t *vms);

#endif
