/* Hosts, VMs and lists of them. */
#include "planner/core/model/model_extend.h"
#include "planner/worker/api/api_internal.h"

#include <lauxlib.h>

#include "planner/core/model/thermal_model.h"
#include "proto/base/texts.h"

/* ---- lists */

void l_make_list(struct api *a)
{
    lua_rawgeti(a->L, LUA_REGISTRYINDEX, a->policy->ref_list_meta);
    lua_setmetatable(a->L, -2);
    l_freeze(a->L, "list", 0);
}

/* Returns true if the VM is in the list of the host, or in c.vms for MODEL_NONE. A VM that is being
 * placed or judged is left out, so that a policy counts it only once. With api = 1, the staging
 * host is visible, and lists the VMs that have no host yet. */
static bool is_listed(const struct api *a, const struct view *v, int vm, int host)
{
    bool is_unplaced = a->staging != MODEL_NONE && v->place[vm] == a->staging;
    if (vm == a->lifted || (is_unplaced && host == MODEL_NONE))
        return false;
    if (v->place[vm] != MODEL_NONE && a->has_failed[v->place[vm]])
        return false;
    return a->policy->api < 2 || vm_takes_resources(&a->model->vms[vm]);
}

static void l_push_stopped_vms(struct api *a, int view)
{
    lua_Integer n = 0;
    a->cluster_reads++;
    lua_newtable(a->L);
    for (int i = 0; i < a->model->n_vms; i++) {
        if (vm_takes_resources(&a->model->vms[i]))
            continue;
        l_push_vm(a, view, i);
        lua_rawseti(a->L, -2, ++n);
    }
    l_make_list(a);
}

/* The VMs of a host (MODEL_NONE: all VMs) in a view. */
static void l_push_vms(struct api *a, int view, int host)
{
    const struct model *m = a->model;
    const struct view *v = &a->views[view];
    lua_newtable(a->L);
    lua_Integer n = 0;
    a->cluster_reads += host == MODEL_NONE;
    if (view == 0 && host != MODEL_NONE) {
        const struct model_host *h = &m->hosts[host];
        for (int i = 0, came = a->first_arrival[host]; i < h->n_vms || came != MODEL_NONE;) {
            int vm = came != MODEL_NONE && (i == h->n_vms || came < h->vms[i]) ? came : h->vms[i++];
            came = vm == came ? a->next_arrival[came] : came;
            if (v->place[vm] != host || !is_listed(a, v, vm, host))
                continue;
            l_push_vm(a, view, vm);
            lua_rawseti(a->L, -2, ++n);
        }
    } else {
        for (int i = 0; i < m->n_vms; i++) {
            if ((host != MODEL_NONE && v->place[i] != host) || !is_listed(a, v, i, host))
                continue;
            l_push_vm(a, view, i);
            lua_rawseti(a->L, -2, ++n);
        }
    }
    l_make_list(a);
}

static void l_push_hosts(struct api *a, int view)
{
    a->cluster_reads++;
    lua_createtable(a->L, a->model->n_hosts, 0);
    for (int i = 0; i < a->model->n_hosts; i++) {
        if (i == a->staging && a->policy->api >= 2)
            break;
        l_push_host(a, view, i);
        lua_rawseti(a->L, -2, i + 1);
    }
    l_make_list(a);
}

/* The other hosts of the same failure domain; where a host has none it has no neighbours. */
static void l_push_neighbours(struct api *a, int view, int host)
{
    const char *domain = a->model->hosts[host].failure_domain;
    if (domain != NULL && json_object_get(a->whole_racks, domain) == NULL) {
        a->cluster_reads++;
        a->missed_neighbours = true;
    }
    lua_newtable(a->L);
    lua_Integer n = 0;
    for (int i = 0; domain != NULL && i < a->model->n_hosts; i++) {
        if (i == host || a->model->hosts[i].failure_domain != domain) /* interned */
            continue;
        l_push_host(a, view, i);
        lua_rawseti(a->L, -2, ++n);
    }
    l_make_list(a);
}

/* ---- hosts and VMs: an object's table holds what was read of it so far. Of ten thousand VMs a
 * policy reads few fields, and tables that stay small stay in the cache. */

static void push_age(const struct api *a, msec observed_at)
{
    api_push_milli(a->L,
                   observed_at == QUANTITY_UNKNOWN ? QUANTITY_UNKNOWN : api_age(a, observed_at));
}

/* A VM that is busy now has been idle for 0 seconds. */
static void push_idle_time(const struct api *a, const struct model_vm *vm)
{
    if (vm->state != VM_RUNNING || vm->cpu_used_cores == QUANTITY_UNKNOWN)
        lua_pushnil(a->L);
    else if (vm->cpu_used_cores >= MODEL_IDLE_MILLICORES)
        lua_pushinteger(a->L, 0);
    else if (vm->idle_since == QUANTITY_UNKNOWN)
        lua_pushnil(a->L);
    else
        lua_pushinteger(a->L, MAX(sat_sub(a->now, vm->idle_since), (msec)0) / 1000);
}

static bool is_starting(const struct model *m, const struct model_vm *vm)
{
    if (vm->host == MODEL_NONE || !vm_takes_resources(vm))
        return true;
    const struct model_host *host = &m->hosts[vm->host];
    return host->state == HOST_OFFLINE || strcmp(host->name, MODEL_STAGING_HOST) == 0;
}

static void l_push_version(struct api *a, const char *text)
{
    if (a->policy->api >= 2)
        lua_rawgeti(a->L, LUA_REGISTRYINDEX, a->policy->ref_version);
    lua_pushstring(a->L, text);
    if (a->policy->api >= 2)
        lua_call(a->L, 1, 1);
}

#define HOST_FIELDS(X)                                                                             \
    X(name, lua_pushstring(a->L, h->name))                                                         \
    X(state, lua_pushstring(a->L, host_state_name(h->state)))                                      \
    X(failure_domain, lua_pushstring(a->L, h->failure_domain))                                     \
    X(site, lua_pushstring(a->L, h->site))                                                         \
    X(voter, api_push_tri(a->L, h->voter))                                                         \
    X(age, push_age(a, h->observed_at))                                                            \
    X(last_failure, api_push_seconds(a->L, h->last_failure))                                       \
    X(qemu, l_push_version(a, h->qemu))                                                            \
    X(libvirt, l_push_version(a, h->libvirt))                                                      \
    X(arch, lua_pushstring(a->L, h->arch))                                                         \
    X(implausible, lua_pushstring(a->L, h->implausible))                                           \
    X(migration_mbps, api_push_integer(a->L, h->migration_mbps))                                   \
    X(after, lua_pushcfunction(a->L, l_after))                                                     \
    X(without, lua_pushcfunction(a->L, l_without))                                                 \
    X(history, lua_pushcfunction(a->L, l_history))

#define VM_FIELDS(X)                                                                               \
    X(name, lua_pushstring(a->L, vm_label(vm)))                                                    \
    X(uuid, lua_pushstring(a->L, vm->uuid))                                                        \
    X(state, lua_pushstring(a->L, vm_state_name(vm->state)))                                       \
    X(owner, lua_pushstring(a->L, vm->owner))                                                      \
    X(priority, api_push_integer(a->L, vm->priority))                                              \
    X(persistent, api_push_tri(a->L, vm->persistent))                                              \
    X(autostart, api_push_tri(a->L, vm->autostart))                                                \
    X(vcpus, api_push_integer(a->L, vm->vcpus))                                                    \
    X(heat, api_push_milli(a->L, a->heat[o.index]))                                                \
    X(local_disk, api_push_integer(a->L, vm->local_disk_mib))                                      \
    X(machine, lua_pushstring(a->L, vm->machine))                                                  \
    X(cpu_model, lua_pushstring(a->L, vm->cpu_model))                                              \
    X(movable, lua_pushboolean(a->L, a->movable[o.index]))                                         \
    X(starting, lua_pushboolean(a->L, is_starting(a->model, vm)))                                  \
    X(stopped_by, lua_pushstring(a->L, vm->stopped_by))                                            \
    X(stopped_at,                                                                                  \
      api_push_seconds(a->L, vm_takes_resources(vm) ? QUANTITY_UNKNOWN : vm->stopped_at))          \
    X(idle_for, push_idle_time(a, vm))                                                             \
    X(last_move, api_push_seconds(a->L, vm->last_move))                                            \
    X(moves_24h, api_push_integer(a->L, vm->moves_24h))                                            \
    X(hold_until, api_push_seconds(a->L, vm->hold_until))                                          \
    X(postcopy_allowed, api_push_tri(a->L, vm->postcopy_allowed))                                  \
    X(seconds_to, lua_pushcfunction(a->L, l_seconds_to))                                           \
    X(destinations, lua_pushcfunction(a->L, l_destinations))                                       \
    X(history, lua_pushcfunction(a->L, l_history))

/* If `key` names this field, pushes its value (nil if unknown) and returns from the caller. */
#define PUSH_IF_ASKED(name, push)                                                                  \
    if (strcmp(key, #name) == 0)                                                                   \
        return push, 1;

/* The rows of metrics.h. */
#define PUSH_METRIC(item, member, wire, type, group, key, part, field, ...)                        \
    METRIC_IF(top, part)                                                                           \
    (PUSH_IF_ASKED(field, api_push_metric(L, item->member, METRIC_SCALE_##type)))
#define PUSH_HOST_METRIC(...) PUSH_METRIC(h, __VA_ARGS__)
#define PUSH_VM_METRIC(...) PUSH_METRIC(vm, __VA_ARGS__)
#define NAME_METRIC(member, wire, type, group, key, part, field, ...) METRIC_IF(top, part)(#field, )
#define PUT_METRIC(wanted, member, wire, type, group, key, part, field, ...)                       \
    METRIC_IF(wanted, part)                                                                        \
    (api_push_metric(L, vm->member, METRIC_SCALE_##type); lua_setfield(L, -2, #field);)
#define PUT_CPU_METRIC(...) PUT_METRIC(cpu, __VA_ARGS__)
#define PUT_MEM_METRIC(...) PUT_METRIC(mem, __VA_ARGS__)
#define NAME_PART_METRIC(member, wire, type, group, key, part, field, ...)                         \
    METRIC_IF(cpu, part)(#field, ) METRIC_IF(mem, part)(#field, )

static void l_fill_numa(lua_State *L, const struct model_host *h)
{
    static const char *const names[] = {"cores", "memory_mib", "free_mib", NULL};
    lua_createtable(L, h->n_numa, 0);
    for (int i = 0; i < h->n_numa; i++) {
        lua_createtable(L, 0, 3);
        l_put_milli(L, "cores", h->numa[i].cores);
        l_put_integer(L, "memory_mib", h->numa[i].memory_mib);
        l_put_integer(L, "free_mib", h->numa[i].free_mib);
        l_freeze_named(L, "NUMA node", names);
        lua_rawseti(L, -2, i + 1);
    }
}

static void l_fill_alerts(lua_State *L, const struct model_host *h)
{
    lua_createtable(L, h->n_alerts, 0);
    for (int i = 0; i < h->n_alerts; i++) {
        lua_createtable(L, 0, 3);
        l_put_text(L, "name", h->alerts[i].name);
        l_put_seconds(L, "since", h->alerts[i].since);
        l_fill_tags(L, &h->alerts[i].labels);
        l_freeze(L, "labels", 0);
        lua_setfield(L, -2, "labels");
        l_freeze(L, "alert", 0);
        lua_rawseti(L, -2, i + 1);
    }
}

const char *const api_thermal_fields[] = {
    "state",        "cause", "reason",    "zone",      "hot_air",     "cpu_limit", "minutes_left",
    "refill_cores", "fan",   "throttled", "justifies", "probe_after", NULL};

static void l_push_thermal(lua_State *L, const struct model_host *h)
{
    const struct thermal *t = &h->thermal;
    lua_createtable(L, 0, 5);
    l_put_text(L, "state", thermal_state_names[t->state]);
    l_put_text(L, "cause", thermal_cause_names[t->cause]);
    l_put_text(L, "reason", t->state != THERMAL_OK ? host_thermal_reason(h) : NULL);
    l_put_text(L, "justifies", thermal_action_names[t->justifies]);
    if (t->cause == THERMAL_BY_LAST_READING)
        l_put_milli(L, "probe_after", host_probe_delay(h));
    l_put_text(L, "zone", host_cooling_zone(h));
    lua_pushboolean(L, t->air == THERMAL_AIR_HOT);
    lua_setfield(L, -2, "hot_air");
    l_put_milli(L, "cpu_limit", host_cpu_limit(h));
    l_put_milli(L, "minutes_left", t->minutes_left);
    l_put_milli(L, "refill_cores", t->refill_cores);
    l_put_milli(L, "fan", h->fan_percent);
    l_put_milli(L, "throttled", h->throttled_percent);
    l_freeze_named(L, "thermal", api_thermal_fields);
}

/* Parts of an object that are made when first read; 1 pushed, or 0. */
static int l_host_part(struct api *a, struct object o, const char *key)
{
    const struct model_host *h = api_get_host(a, o.index);
    const struct part *part = api_part_named(key);
    lua_State *L = a->L;
    HOST_FIELDS(PUSH_IF_ASKED)
    HOST_METRICS(PUSH_HOST_METRIC)
    if (part != NULL) {
        l_push_part(a, part, (struct seen){h, &a->views[o.view].figures[o.index]});
        l_freeze(L, key, 0);
        return 1;
    }
    if (strcmp(key, "thermal") == 0)
        return l_push_thermal(L, h), 1;
    if (strcmp(key, "heat") == 0)
        return api_push_milli(L, a->views[o.view].figures[o.index].cpu_celsius), 1;
    if (strcmp(key, "tags") == 0)
        l_push_tags(a, o);
    else if (strcmp(key, "alerts") == 0)
        l_fill_alerts(L, h);
    else if (strcmp(key, "external") == 0)
        l_fill_values(L, &h->external);
    else if (strcmp(key, "numa") == 0 && h->numa_known)
        l_fill_numa(L, h);
    else if (strcmp(key, "networks") == 0 && h->networks.known)
        l_fill_strings(L, &h->networks);
    else if (strcmp(key, "storage") == 0 && h->storage_known)
        l_fill_storage(L, h);
    else if (strcmp(key, "vms") == 0)
        return l_push_vms(a, o.view, o.index), 1;
    else if (strcmp(key, "neighbours") == 0)
        return l_push_neighbours(a, o.view, o.index), 1;
    else
        return 0;
    l_freeze(L, key, 0);
    return 1;
}

const char *const api_vm_part_fields[] = {"max", "vcpus", "util", "pct",
                                          VM_METRICS(NAME_PART_METRIC) NULL};

static void l_push_vm_mem(lua_State *L, const struct model_vm *vm)
{
    lua_createtable(L, 0, 2);
    l_put_integer(L, "max", vm->memory_mib);
    VM_METRICS(PUT_MEM_METRIC)
    l_freeze_named(L, "part of a VM", api_vm_part_fields);
}

static void l_push_vm_cpu(lua_State *L, const struct model_vm *vm)
{
    lua_createtable(L, 0, 4);
    l_put_integer(L, "vcpus", vm->vcpus);
    VM_METRICS(PUT_CPU_METRIC)
    if (vm->vcpus != QUANTITY_UNKNOWN) {
        api_push_percent(L, vm->cpu_used_cores, sat_mul(vm->vcpus, 1000));
        lua_setfield(L, -2, "util");
    }
    lua_pushcfunction(L, l_pct);
    lua_setfield(L, -2, "pct");
    l_freeze_named(L, "part of a VM", api_vm_part_fields);
}

static void l_fill_devices(lua_State *L, const struct model_vm *vm)
{
    lua_createtable(L, vm->n_devices, 0);
    for (int i = 0; i < vm->n_devices; i++) {
        lua_createtable(L, 0, 2);
        l_put_text(L, "type", vm->devices[i].type);
        lua_pushboolean(L, vm->devices[i].migratable);
        lua_setfield(L, -2, "migratable");
        l_freeze(L, "device", 0);
        lua_rawseti(L, -2, i + 1);
    }
}

static int l_vm_part(struct api *a, struct object o, const char *key)
{
    const struct model_vm *vm = &a->model->vms[o.index];
    lua_State *L = a->L;
    int host = a->views[o.view].place[o.index];
    VM_FIELDS(PUSH_IF_ASKED)
    VM_METRICS(PUSH_VM_METRIC)
    if (host == a->staging && a->policy->api >= 2)
        host = MODEL_NONE;
    if (strcmp(key, "host") == 0 && host != MODEL_NONE)
        return l_push_host(a, o.view, host), 1;
    if (strcmp(key, "mem") == 0)
        return l_push_vm_mem(L, vm), 1;
    if (strcmp(key, "cpu") == 0)
        return l_push_vm_cpu(L, vm), 1;
    if (strcmp(key, "devices") == 0)
        l_fill_devices(L, vm);
    else if (strcmp(key, "tags") == 0)
        l_push_tags(a, o);
    else if (strcmp(key, "external") == 0)
        l_fill_values(L, &vm->external);
    else if (strcmp(key, "blockers") == 0 && vm->blockers.known)
        l_fill_strings(L, &vm->blockers);
    else if (strcmp(key, "storage") == 0 && vm->storage.known)
        l_fill_strings(L, &vm->storage);
    else if (strcmp(key, "networks") == 0 && vm->networks.known)
        l_fill_strings(L, &vm->networks);
    else
        return 0;
    l_freeze(L, key, 0);
    return 1;
}

static int l_context_part(struct api *a, struct object o, const char *key)
{
    if (strcmp(key, "hosts") == 0)
        l_push_hosts(a, o.view);
    else if (strcmp(key, "vms") == 0)
        l_push_vms(a, o.view, MODEL_NONE);
    else if (strcmp(key, "stopped_vms") == 0)
        l_push_stopped_vms(a, o.view);
    else if (strcmp(key, "memory") == 0 && a->policy->api >= 2)
        l_push_memory(a);
    else if (strcmp(key, "recent_moves") == 0)
        l_push_recent_moves(a, "moves");
    else if (strcmp(key, "recent_failures") == 0)
        l_push_recent_moves(a, "failures");
    else if (strcmp(key, "external") == 0) {
        l_fill_values(a->L, &a->model->external);
        l_freeze(a->L, key, 0);
    } else
        return 0;
    return 1;
}

const char *const api_host_fields[] = {"name",
                                       "state",
                                       "tags",
                                       "failure_domain",
                                       "site",
                                       "voter",
                                       "age",
                                       "last_failure",
                                       "cpu",
                                       "mem",
                                       "temp",
                                       "power",
                                       "storage",
                                       "networks",
                                       "vms",
                                       "neighbours",
                                       "qemu",
                                       "libvirt",
                                       "arch",
                                       "numa",
                                       "migration_mbps",
                                       "implausible",
                                       "after",
                                       "without",
                                       "history",
                                       "alerts",
                                       "heat",
                                       "external",
                                       "thermal",
                                       HOST_METRICS(NAME_METRIC) NULL};
const char *const api_vm_fields[] = {"name",         "uuid",
                                     "host",         "state",
                                     "owner",        "priority",
                                     "tags",         "persistent",
                                     "autostart",    "vcpus",
                                     "cpu",          "mem",
                                     "heat",         "external",
                                     "storage",      "networks",
                                     "local_disk",   "machine",
                                     "cpu_model",    "devices",
                                     "blockers",     "movable",
                                     "last_move",    "moves_24h",
                                     "hold_until",   "postcopy_allowed",
                                     "starting",     "stopped_by",
                                     "stopped_at",   "history",
                                     "destinations", "seconds_to",
                                     "idle_for",     VM_METRICS(NAME_METRIC) NULL};
const char *const api_context_fields[] = {"now",         "taken_at",
                                          "cluster",     "seed",
                                          "params",      "hosts",
                                          "vms",         "window",
                                          "utc",         "limits",
                                          "host",        "vm",
                                          "note",        "refuse",
                                          "survives",    "policy",
                                          "usual",       "usual_range",
                                          "date",        "recent_moves",
                                          "external",    "recent_failures",
                                          "why",         "move",
                                          "memory",      "history",
                                          "stopped_vms", "goal",
                                          "standby",     "wake",
                                          "stop",        "start",
                                          "during",      "next_window",
                                          "announce",    "retire",
                                          "sustained",   "run",
                                          NULL};

static const char *const *const class_fields[] = {NULL, api_host_fields, api_vm_fields,
                                                  api_context_fields};
static const char *const class_names[] = {"", "host", "vm", "context"};

/* (values, key), where values has no such key yet: a part to make, an unknown quantity, a mistake.
 */
int l_missing_field(lua_State *L)
{
    struct api *a = api_of(L);
    struct object o = object_self(a, 1);
    if (lua_type(L, 2) != LUA_TSTRING || o.kind == KIND_NONE)
        return luaL_error(L, "a %s can be indexed only by a field name (a string)",
                          class_names[o.kind]);
    const char *key = lua_tostring(L, 2);
    static int (*const make[])(struct api *, struct object,
                               const char *) = {NULL, l_host_part, l_vm_part, l_context_part};
    unsigned reads = a->cluster_reads;
    api_note_read(a, o.kind, key);
    if (make[o.kind](a, o, key) == 1) {
        if (a->is_partial && a->cluster_reads != reads) /* not stored, so that every read counts */
            return 1;
        lua_pushvalue(L, 2);
        lua_pushvalue(L, -2);
        lua_rawset(L, 1);
        return 1;
    }
    if (texts_contain(class_fields[o.kind], key)) {
        lua_pushnil(L);
        return 1;
    }
    return l_no_such_field(L, class_names[o.kind], class_fields[o.kind]);
}

int l_list_object_fields(lua_State *L)
{
    struct object o = object_self(api_of(L), 1);
    lua_newtable(L);
    for (const char *const *name = class_fields[o.kind]; name != NULL && *name != NULL; name++) {
        lua_pushboolean(L, true);
        lua_setfield(L, -2, *name);
    }
    return 1;
}

/* A new table of values of that object, with its identity and class. */
void l_new_values(struct api *a, struct object o, int fields)
{
    lua_State *L = a->L;
    luaL_checkstack(L, 10, NULL);
    lua_createtable(L, 0, fields);
    lua_pushinteger(L, object_identity(o.kind, o.view, o.index));
    lua_rawsetp(L, -2, a);
    lua_rawgeti(L, LUA_REGISTRYINDEX, a->ref_class[o.kind]);
    lua_setmetatable(L, -2);
}

void l_add_method(struct api *a, const char *name, lua_CFunction f)
{
    lua_pushcfunction(a->L, f);
    lua_setfield(a->L, -2, name);
}

/* Pushes the Lua table for an object. The table is created once, and cached in the table `ref`. */
static void l_push_object(struct api *a, int ref, struct object o)
{
    lua_State *L = a->L;
    luaL_checkstack(L, 12, NULL);
    lua_rawgeti(L, LUA_REGISTRYINDEX, ref);
    if (lua_rawgeti(L, -1, o.index + 1) != LUA_TTABLE) {
        lua_pop(L, 1);
        l_new_values(a, o, 1);
        l_freeze(L, class_names[o.kind], object_identity(o.kind, o.view, o.index));
        if (a->policy->api >= 2) { /* tostring() and "%s" give the name */
            const struct model *m = a->model;
            lua_getmetatable(L, -1);
            l_put_text(L, "__text",
                       o.kind == KIND_HOST ? m->hosts[o.index].name : vm_label(&m->vms[o.index]));
            lua_pop(L, 1);
        }
        lua_pushvalue(L, -1);
        lua_rawseti(L, -3, o.index + 1);
    }
    lua_remove(L, -2);
}

void l_push_host(struct api *a, int view, int host)
{
    l_push_object(a, a->views[view].ref_hosts, (struct object){KIND_HOST, view, host});
}

void l_push_vm(struct api *a, int view, int vm)
{
    l_push_object(a, a->views[view].ref_vms, (struct object){KIND_VM, view, vm});
}

void api_judge(struct api *a, int view, int vm, int host, int idx_vm, int idx_host)
{
    a->judged = (struct judged){.vm_object = lua_topointer(a->L, idx_vm),
                                .host_object = lua_topointer(a->L, idx_host),
                                .pair = projection_of(view, host, vm)};
}

void l_push_made(struct api *a, int view)
{
    lua_rawgeti(a->L, LUA_REGISTRYINDEX, a->views[view].ref_hosts);
    lua_rawgeti(a->L, LUA_REGISTRYINDEX, a->views[view].ref_vms);
}
