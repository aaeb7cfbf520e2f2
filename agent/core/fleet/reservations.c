#include "agent/core/fleet/reservations.h"

#include "planner/core/place.h"

struct reservation {
    char *host;
    json_t *vm;
    json_t *others; /* {uuid: true}: VMs of the same size on the host that are not this VM */
    msec until;
    bool started;
};

struct reservations {
    struct reservation *items; /* the oldest first */
    size_t n, cap;
};

struct reservations *reservations_new(void)
{
    return xcalloc(1, sizeof(struct reservations));
}

static void drop(struct reservations *r, size_t i)
{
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
    free(r);
}

static json_int_t number_of(const struct reservation *x, const char *key)
{
    return json_integer_value(json_object_get(x->vm, key));
}

/* A VM counts only once its size is known, because its reservation stands in until then. */
static bool is_running(const Skein__VmDetail *vm)
{
    return vm->uuid != NULL && vm->has_state && vm->has_memory_mib &&
           (vm->state == SKEIN__VM_STATE__VM_RUNNING || vm->state == SKEIN__VM_STATE__VM_PAUSED);
}

static bool has_same_size(const struct reservation *x, const Skein__VmDetail *vm)
{
    return (json_int_t)vm->vcpus == number_of(x, "vcpus") &&
           (json_int_t)vm->memory_mib == number_of(x, "memory_mib");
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
        return has_same_size(x, vm) && json_object_get(x->others, vm->uuid) == NULL;
    return (uuid != NULL && strcmp(uuid, vm->uuid) == 0) ||
           (name != NULL && vm->name != NULL && strcmp(name, vm->name) == 0);
}

/* One VM ends only one reservation. */
static void find_started(struct reservations *r, const struct view *view, struct reservation *x)
{
    const struct view_host *host = view_find(view, x->host);
    for (size_t i = 0; host != NULL && i < host->n_vms && !x->started; i++) {
        x->started = is_reserved_vm(x, host->vms[i]);
        for (size_t k = 0; x->started && k < r->n; k++)
            if (strcmp(r->items[k].host, x->host) == 0)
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
                      msec until)
{
    struct reservation x = {
        .host = xstrdup(host), .vm = json_incref(vm), .others = json_object(), .until = until};
    const struct view_host *there = view_find(view, host);
    for (size_t i = r->n; i-- > 0;)
        if (place_same_vm(r->items[i].vm, vm))
            drop(r, i);
    for (size_t i = 0; there != NULL && i < there->n_vms; i++)
        if (is_running(there->vms[i]) && has_same_size(&x, there->vms[i]))
            json_object_set_new(x.others, there->vms[i]->uuid, json_true());
    ARRAY_RESERVE(r->items, r->cap, r->n + 1);
    r->items[r->n++] = x;
}

void reservations_renew(struct reservations *r, const char *uuid, msec until)
{
    for (size_t i = 0; i < r->n; i++) {
        const char *reserved = json_string_value(json_object_get(r->items[i].vm, "uuid"));
        if (reserved != NULL && strcmp(reserved, uuid) == 0)
            r->items[i].until = MAX(r->items[i].until, until);
    }
}

size_t reservations_count(const struct reservations *r)
{
    return r->n;
}

void reservations_prune(struct reservations *r, const struct view *view, msec now)
{
    find_all_started(r, view, NULL);
    for (size_t i = r->n; i-- > 0;)
        if (r->items[i].started || now >= r->items[i].until)
            drop(r, i);
}

json_t *reservations_list(const struct reservations *r)
{
    json_t *list = json_array();
    for (size_t i = 0; i < r->n; i++)
        json_array_append_new(
            list, json_pack("{s:s, s:O}", "host", r->items[i].host, "vm", r->items[i].vm));
    return list;
}

json_t *reservations_current(struct reservations *r, const struct view *view, msec now)
{
    json_t *list = reservations_list(r);
    find_all_started(r, view, NULL);
    for (size_t i = r->n; i-- > 0;)
        if (r->items[i].started || now >= r->items[i].until)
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
        if (!x->started && now < x->until && view_find(view, x->host) != NULL)
            json_array_append_new(list, json_pack("{s:s, s:I, s:I, s:O*}", "host", x->host, "vcpus",
                                                  number_of(x, "vcpus"), "memory_mib",
                                                  number_of(x, "memory_mib"), "vm",
                                                  json_object_get(x->vm, "uuid")));
    }
    if (json_array_size(list) > 0)
        json_object_set(snapshot, "reservations", list);
    json_decref(list);
}
