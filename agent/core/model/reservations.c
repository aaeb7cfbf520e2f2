#include "agent/core/model/reservations.h"

#include <inttypes.h>
#include <stdio.h>

#include "agent/core/plan/plan.h"
#include "planner/core/place.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_write.h"

#define ENTRY_BYTES (2 * RESERVATIONS_REQUEST_BYTES) /* further VMs wait for the next log entry */
#define RECONCILE_MS 2000
#define KEY_GROUP (1U << 31)

struct reservation {
    uint64_t key; /* 32 bits of the request's ID, the bit KEY_GROUP, and a serial number */
    char *host;
    json_t *vm;
    /* {uuid: true}: VMs of the same size on the host that are not this VM. NULL if an earlier
     * leader made the reservation; an unnamed VM can then not be recognised. */
    json_t *others;
    char plan[PLAN_ID_SIZE]; /* that holds the reservation, or "" */
    msec until;
    bool started, replicated;
    uint64_t searched_list; /* the revision of the host's list that was last searched for the VM */
};

struct reservations {
    struct reservation *items; /* the oldest first */
    size_t n, cap;
    uint64_t *ended; /* keys that must still be removed from the replicated state */
    size_t n_ended, cap_ended;
    uint64_t term;
    msec reconcile_at; /* mono */
    uint32_t serial;
    json_t *planned; /* see reservations_set_planned_moves(); may be NULL */
    uint64_t planned_version;
    json_t *wanted_hosts; /* {host: time until which the host stays up}; may be NULL */
};

struct reservations *reservations_new(void)
{
    return xcalloc(1, sizeof(struct reservations));
}

static void withdraw(struct reservations *r, struct reservation *x)
{
    if (x->replicated)
        ARRAY_APPEND(r->ended, r->n_ended, r->cap_ended, x->key);
    x->replicated = false;
}

static void drop(struct reservations *r, size_t i)
{
    withdraw(r, &r->items[i]);
    free(r->items[i].host);
    json_decref(r->items[i].vm);
    json_decref(r->items[i].others);
    memmove(&r->items[i], &r->items[i + 1], (--r->n - i) * sizeof *r->items);
}

void reservations_free(struct reservations *r)
{
    if (r == NULL)
        return;
    while (r->n > 0)
        drop(r, r->n - 1);
    free(r->items);
    free(r->ended);
    json_decref(r->planned);
    json_decref(r->wanted_hosts);
    free(r);
}

void reservations_block_host_standby(struct reservations *r, const char *host, msec until)
{
    if (r->wanted_hosts == NULL)
        r->wanted_hosts = json_object();
    if (until > 0)
        json_object_set_new(r->wanted_hosts, host, json_integer(until));
    else
        json_object_del(r->wanted_hosts, host);
}

bool reservations_host_standby_is_blocked(const struct reservations *r, const char *host, msec now)
{
    return now < json_integer_value(json_object_get(r->wanted_hosts, host));
}

static bool is_current(const struct reservation *x, msec now)
{
    return !x->started && now < x->until;
}

/* A VM counts only once its size is known, because its reservation stands in until then. */
static bool is_running(const Skein__VmDetail *vm)
{
    return vm->uuid != NULL && vm->has_state && vm->has_memory_mib &&
           (vm->state == SKEIN__VM_STATE__VM_RUNNING || vm->state == SKEIN__VM_STATE__VM_PAUSED);
}

static bool has_same_size(const struct reservation *x, const Skein__VmDetail *vm)
{
    return (json_int_t)vm->vcpus == json_integer_at_path(x->vm, "vcpus") &&
           (json_int_t)vm->memory_mib == json_integer_at_path(x->vm, "memory_mib");
}

static bool is_named(const struct reservation *x)
{
    return json_object_get(x->vm, "name") != NULL || json_object_get(x->vm, "uuid") != NULL;
}

static bool is_reserved_vm(const struct reservation *x, const Skein__VmDetail *vm)
{
    const char *name = json_string_value(json_object_get(x->vm, "name"));
    const char *uuid = json_string_value(json_object_get(x->vm, "uuid"));
    if (!is_running(vm))
        return false;
    if (!is_named(x))
        return x->others != NULL && has_same_size(x, vm) &&
               json_object_get(x->others, vm->uuid) == NULL;
    return text_is(uuid, vm->uuid) || text_is(name, vm->name);
}

/* One VM ends only one reservation. */
static void find_started(struct reservations *r, const struct view *view, struct reservation *x)
{
    const struct view_host *host = view_find(view, x->host);
    if (host == NULL || view_get_revisions(host).list == x->searched_list)
        return;
    x->searched_list = view_get_revisions(host).list;
    for (size_t i = 0; i < host->n_vms && !x->started; i++) {
        x->started = is_reserved_vm(x, host->vms[i]);
        for (size_t k = 0; x->started && k < r->n; k++)
            if (r->items[k].others != NULL && strcmp(r->items[k].host, x->host) == 0)
                json_object_set_new(r->items[k].others, host->vms[i]->uuid, json_true());
    }
}

/* Named reservations claim their VMs first. host NULL means all hosts. */
static void find_all_started(struct reservations *r, const struct view *view, const char *host)
{
    for (int named = 1; named >= 0; named--)
        for (size_t i = 0; i < r->n; i++) {
            struct reservation *x = &r->items[i];
            if (!x->started && (host == NULL || strcmp(x->host, host) == 0) &&
                is_named(x) == (named == 1))
                find_started(r, view, x);
        }
}

void reservations_add(struct reservations *r, const struct view *view, const char *host, json_t *vm,
                      struct reservation_terms terms)
{
    struct reservation x = {.key = (uint64_t)terms.id << 32 | (terms.is_group ? KEY_GROUP : 0) |
                                   r->serial++ % KEY_GROUP,
                            .host = xstrdup(host),
                            .vm = json_incref(vm),
                            .others = json_object(),
                            .until = terms.until};
    const struct view_host *there = view_find(view, host);
    for (size_t i = r->n; i-- > 0;)
        if (place_same_vm(r->items[i].vm, vm))
            drop(r, i);
    for (size_t i = 0; there != NULL && i < there->n_vms; i++)
        if (is_running(there->vms[i]) && has_same_size(&x, there->vms[i]))
            json_object_set_new(x.others, there->vms[i]->uuid, json_true());
    ARRAY_APPEND(r->items, r->n, r->cap, x);
}

void reservations_keep_only(struct reservations *r, uint32_t id, const json_t *vms, msec now)
{
    for (size_t i = r->n; i-- > 0;) {
        const struct reservation *x = &r->items[i];
        bool keep = x->key >> 32 != id || x->plan[0] != '\0' || !is_current(x, now);
        for (size_t k = 0; !keep && k < json_array_size(vms); k++)
            keep = place_same_vm(x->vm, json_array_get(vms, k));
        if (!keep)
            drop(r, i);
    }
}

const char *reservations_find(const struct reservations *r, const json_t *vm, msec now,
                              struct reservation_terms *ret)
{
    for (size_t i = 0; i < r->n; i++) {
        const struct reservation *x = &r->items[i];
        if (!is_current(x, now) || !place_same_vm(x->vm, vm))
            continue;
        if (ret != NULL)
            *ret = (struct reservation_terms){(uint32_t)(x->key >> 32), x->until,
                                              (x->key & KEY_GROUP) != 0};
        return x->host;
    }
    return NULL;
}

const char *reservations_holder(const struct reservations *r, const json_t *vm)
{
    for (size_t i = 0; i < r->n; i++)
        if (r->items[i].plan[0] != '\0' && place_same_vm(r->items[i].vm, vm))
            return r->items[i].plan;
    return NULL;
}

void reservations_id_text(uint32_t id, char ret[RESERVATION_ID_SIZE])
{
    snprintf(ret, RESERVATION_ID_SIZE, "%08" PRIx32, id);
}

void reservations_release_for_plan(struct reservations *r, const char *plan)
{
    for (size_t i = r->n; i-- > 0;)
        if (strcmp(r->items[i].plan, plan) == 0)
            drop(r, i);
}

void reservations_unhold(struct reservations *r)
{
    for (size_t i = 0; i < r->n; i++)
        r->items[i].plan[0] = '\0';
}

void reservations_hold(struct reservations *r, const char *uuid, const char *host, const char *plan,
                       msec until)
{
    for (size_t i = 0; i < r->n; i++) {
        const char *reserved = json_string_value(json_object_get(r->items[i].vm, "uuid"));
        if (reserved == NULL || strcmp(reserved, uuid) != 0 || strcmp(r->items[i].host, host) != 0)
            continue;
        r->items[i].until = MAX(r->items[i].until, until);
        snprintf(r->items[i].plan, sizeof r->items[i].plan, "%s", plan);
    }
}

void reservations_set_planned_moves(struct reservations *r, json_t *by_uuid, uint64_t version)
{
    json_decref(r->planned);
    r->planned = by_uuid;
    r->planned_version = version;
}

json_t *reservations_get_planned_move(const struct reservations *r, const char *uuid)
{
    return json_object_get(r->planned, uuid);
}

uint64_t reservations_get_planned_moves_version(const struct reservations *r)
{
    return r->planned_version;
}

/* Returns a new list of the planned migrations whose VMs have no other reservation. */
static json_t *only_planned(const struct reservations *r)
{
    _cleanup_json_ json_t *rest = json_copy(r->planned);
    json_t *list = json_array();
    for (size_t i = 0; rest != NULL && i < r->n; i++) {
        const char *uuid = json_string_value(json_object_get(r->items[i].vm, "uuid"));
        if (uuid != NULL)
            json_object_del(rest, uuid);
    }
    JSON_EACH_MEMBER (uuid, item, rest)
        json_array_append(list, item);
    return list;
}

size_t reservations_count(const struct reservations *r)
{
    return r->n;
}

void reservations_prune(struct reservations *r, const struct view *view, msec now)
{
    find_all_started(r, view, NULL);
    for (size_t i = r->n; i-- > 0;)
        if (!is_current(&r->items[i], now))
            drop(r, i);
}

json_t *reservations_list(const struct reservations *r)
{
    json_t *list = json_array();
    for (size_t i = 0; i < r->n; i++) {
        json_t *item = json_object();
        json_object_set_new_nocheck(item, "host", json_string(r->items[i].host));
        json_object_set_nocheck(item, "vm", r->items[i].vm);
        json_array_append_new(list, item);
    }
    _cleanup_json_ json_t *planned = only_planned(r);
    json_array_extend(list, planned);
    return list;
}

json_t *reservations_current(struct reservations *r, const struct view *view, msec now)
{
    json_t *list = reservations_list(r);
    find_all_started(r, view, NULL);
    for (size_t i = r->n; i-- > 0;)
        if (!is_current(&r->items[i], now))
            json_array_remove(list, i);
    return list;
}

size_t reservations_started(struct reservations *r, const struct view *view, const char *host)
{
    size_t n = 0;
    find_all_started(r, view, host);
    for (size_t i = 0; i < r->n; i++)
        n += r->items[i].started && strcmp(r->items[i].host, host) == 0;
    return n;
}

void reservations_put(struct reservations *r, const struct view *view, msec now, json_t *snapshot)
{
    json_t *list = json_array();
    find_all_started(r, view, NULL);
    for (size_t i = 0; i < r->n; i++) {
        const struct reservation *x = &r->items[i];
        if (is_current(x, now) && !place_vm_migrates(x->vm) && view_find(view, x->host) != NULL)
            json_array_append_new(list,
                                  json_pack("{s:s, s:I, s:I, s:O*}", "host", x->host, "vcpus",
                                            json_integer_at_path(x->vm, "vcpus"), "memory_mib",
                                            json_integer_at_path(x->vm, "memory_mib"), "vm",
                                            json_object_get(x->vm, "uuid")));
    }
    if (json_array_size(list) > 0)
        json_object_set(snapshot, "reservations", list);
    json_decref(list);
}

/* ---- for users ---- */

static json_t *describe(const struct reservation *x, struct moment now)
{
    char id[RESERVATION_ID_SIZE];
    reservations_id_text((uint32_t)(x->key >> 32), id);
    json_t *row = json_pack("{s:s, s:s, s:O*, s:O*, s:I, s:I}", "id", id, "host", x->host, "name",
                            json_object_get(x->vm, "name"), "uuid", json_object_get(x->vm, "uuid"),
                            "vcpus", json_integer_at_path(x->vm, "vcpus"), "memory_mib",
                            json_integer_at_path(x->vm, "memory_mib"));
    if (x->plan[0] != '\0')
        json_object_set_new(row, "plan", json_string(x->plan));
    else
        json_put_integer(row, "remaining_seconds", (x->until - now.mono + 999) / 1000);
    return row;
}

/* Describes the reservation of a planned migration. Its ID is a prefix of the plan's ID. */
static json_t *describe_planned(const json_t *item, struct moment now)
{
    char id[RESERVATION_ID_SIZE];
    struct reservation x = {.host = (char *)text_at(item, "host"),
                            .vm = json_object_get(item, "vm")};
    snprintf(x.plan, sizeof x.plan, "%s", json_string_value(json_object_get(item, "plan")));
    snprintf(id, sizeof id, "%.*s", RESERVATION_ID_SIZE - 1, x.plan);
    json_t *row = describe(&x, now);
    json_object_set_new(row, "id", json_string(id));
    return row;
}

json_t *reservations_describe(struct reservations *r, const struct view *view, struct moment now)
{
    json_t *list = json_array();
    find_all_started(r, view, NULL);
    for (size_t i = 0; i < r->n; i++)
        if (is_current(&r->items[i], now.mono))
            json_array_append_new(list, describe(&r->items[i], now));
    _cleanup_json_ json_t *planned = only_planned(r);
    for (size_t i = 0; i < json_array_size(planned); i++)
        json_array_append_new(list, describe_planned(json_array_get(planned, i), now));
    return list;
}

/* The VMs of a group are named GROUP-1, GROUP-2 and so on. */
static bool is_in_group(const struct reservation *x, const char *group)
{
    const char *name = json_string_value(json_object_get(x->vm, "name"));
    const char *dash = name != NULL && (x->key & KEY_GROUP) != 0 ? strrchr(name, '-') : NULL;
    return dash != NULL && strlen(group) == (size_t)(dash - name) &&
           strncmp(name, group, strlen(group)) == 0;
}

static bool is_called(const struct reservation *x, const char *name)
{
    char id[RESERVATION_ID_SIZE];
    reservations_id_text((uint32_t)(x->key >> 32), id);
    return strcmp(id, name) == 0 || text_is(text_at(x->vm, "name"), name) ||
           text_is(text_at(x->vm, "uuid"), name) || is_in_group(x, name);
}

int reservations_release(struct reservations *r, const struct view *view, struct moment now,
                         const char *name, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *released = json_array();
    find_all_started(r, view, NULL);
    for (size_t i = 0; i < r->n; i++)
        if (r->items[i].plan[0] != '\0' && is_called(&r->items[i], name))
            return err_set(err, ERR_DENIED, "plan %s holds this reservation until it ends; try: %s",
                           r->items[i].plan, SHELL("skein plan cancel %s", r->items[i].plan));
    for (size_t i = r->n; i-- > 0;)
        if (is_current(&r->items[i], now.mono) && is_called(&r->items[i], name)) {
            json_array_insert_new(released, 0, describe(&r->items[i], now));
            drop(r, i);
        }
    if (json_array_size(released) == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "no current reservation has this ID or is for this VM; try: skein vm place "
                       "--list");
    *ret = TAKE_PTR(released);
    return 0;
}

/* ---- replication ---- */

/* A change that is still being committed is repeated, which is harmless. */
static void reconcile(struct reservations *r, Skein__Reservation *const *stored, size_t n)
{
    r->n_ended = 0;
    for (size_t i = 0; i < r->n; i++)
        r->items[i].replicated = false;
    for (size_t k = 0; k < n; k++) {
        size_t i = 0;
        while (i < r->n && r->items[i].key != stored[k]->key)
            i++;
        if (i < r->n)
            r->items[i].replicated = true;
        else
            ARRAY_APPEND(r->ended, r->n_ended, r->cap_ended, stored[k]->key);
    }
}

void reservations_load(struct reservations *r, uint64_t term, Skein__Reservation *const *stored,
                       size_t n, struct moment now)
{
    if (term == r->term && now.mono >= r->reconcile_at) {
        r->reconcile_at = now.mono + RECONCILE_MS;
        reconcile(r, stored, n);
    }
    if (term == r->term)
        return;
    r->term = term;
    while (r->n > 0)
        drop(r, r->n - 1);
    r->n_ended = 0;
    ARRAY_RESERVE(r->items, r->cap, n);
    for (size_t i = 0; i < n; i++) {
        msec left =
            MIN((msec)stored[i]->expires_at_ms - now.wall, (msec)PLACE_RESERVE_MAX_S * 1000);
        r->items[r->n++] = (struct reservation){
            .key = stored[i]->key,
            .host = xstrdup(stored[i]->host),
            .vm = json_loadb((const char *)stored[i]->vm.data, stored[i]->vm.len, 0, NULL),
            .until = now.mono + left,
            .replicated = true};
        if (!json_is_object(r->items[r->n - 1].vm))
            drop(r, r->n - 1);
    }
}

static Skein__Reservation *record_of(const struct reservation *x, struct moment now)
{
    Skein__Reservation *record = codec_new_message(&skein__reservation__descriptor);
    char *vm = json_dumps(x->vm, JSON_COMPACT | JSON_SORT_KEYS);
    CODEC_SET(record, key, x->key);
    record->host = xstrdup(x->host);
    CODEC_SET(record, vm, (ProtobufCBinaryData){.data = (uint8_t *)vm, .len = strlen(vm)});
    CODEC_SET(record, expires_at_ms, (uint64_t)(now.wall + (x->until - now.mono)));
    return record;
}

Skein__Reservations *reservations_take_changes(struct reservations *r, const struct view *view,
                                               struct moment now)
{
    Skein__Reservations changes = SKEIN__RESERVATIONS__INIT;
    size_t bytes = 0, cap = 0;
    find_all_started(r, view, NULL);
    for (size_t i = 0; i < r->n; i++) {
        struct reservation *x = &r->items[i];
        if (!is_current(x, now.mono)) {
            withdraw(r, x);
        } else if (!x->replicated && bytes < ENTRY_BYTES) {
            ARRAY_RESERVE(changes.added, cap, changes.n_added + 1);
            changes.added[changes.n_added] = record_of(x, now);
            bytes += changes.added[changes.n_added++]->vm.len;
            x->replicated = true;
        }
    }
    if (changes.n_added == 0 && r->n_ended == 0)
        return NULL;
    changes.ended = TAKE_PTR(r->ended);
    changes.n_ended = r->n_ended;
    r->n_ended = r->cap_ended = 0;
    return xmemdup(&changes, sizeof changes);
}
