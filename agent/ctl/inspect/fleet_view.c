#include "agent/ctl/inspect/fleet_view.h"

#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

/* "role=web,tier=front" */
static void set_tags(struct table *t, size_t column, const json_t *item)
{
    _cleanup_(buf_done) struct buf text = {0};
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(item, "tags"), key, value)
    {
        buf_addf(&text, "%s%s=%s", text.len > 0 ? "," : "", key,
                 json_is_string(value) ? json_string_value(value) : "?");
    }
    table_set(t, column, text.len > 0 ? text.data : "-");
}

/* ---- hosts ---- */

static const struct table_column host_columns[] = {
    {.name = "HOST"},
    {.name = "STATE"},
    {.name = "VMS", .right = true},
    {.name = "MOVES", .right = true},
    {.name = "CPU", .right = true},
    {.name = "MEMORY", .right = true},
    {.name = "INLET C", .right = true},
    {.name = "CPU C", .right = true},
    {.name = "OUTLET C", .right = true, .wide = true},
    {.name = "WATTS", .right = true, .wide = true},
    {.name = "DOMAIN", .wide = true},
    {.name = "VOTES", .wide = true},
    {.name = "QEMU", .wide = true},
    {.name = "LIBVIRT", .wide = true},
    {.name = "SEEN", .right = true},
    {.name = "ALLOCATED", .right = true},
    {.name = "TAGS", .wide = true},
    {.name = "SITE", .wide = true},
};

enum {
    HOST_NAME,
    HOST_STATE,
    HOST_VMS,
    HOST_MOVES,
    HOST_CPU,
    HOST_MEMORY,
    HOST_INLET,
    HOST_CPU_TEMPERATURE,
    HOST_OUTLET,
    HOST_WATTS,
    HOST_DOMAIN,
    HOST_VOTES,
    HOST_QEMU,
    HOST_LIBVIRT,
    HOST_AGE,
    HOST_ALLOCATED,
    HOST_TAGS,
    HOST_SITE
};

/* "3.2 / 16" */
static void set_of(struct table *t, size_t column, const char *used, const char *total)
{
    _cleanup_(freep) char *text = xasprintf("%s / %s", used, total);
    table_set(t, column, text);
}

static void add_host(struct table *t, const json_t *host)
{
    char a[TEXT_SIZE], b[TEXT_SIZE];
    bool planner = json_is_true(json_object_get(host, "planner"));
    int64_t age = number_at(host, "age_seconds");
    _cleanup_(freep) char *name =
        xasprintf("%s%s", text_or(host, "name", "?"), planner ? " *" : "");
    table_line(t);
    table_set(t, HOST_NAME, name);
    table_set_state(t, HOST_STATE, text_or(host, "state", "-"));
    table_set(t, HOST_VMS, text_number(number_at(host, "vms"), a));
    table_set(t, HOST_MOVES, text_number(number_at(host, "in_flight"), a));
    set_of(t, HOST_CPU, text_milli(milli_at(host, "cpu.used_cores"), a),
           text_number(number_at(host, "cpu.cores"), b));
    set_of(t, HOST_MEMORY, text_mib(number_at(host, "memory.used_mib"), a),
           text_mib(number_at(host, "memory.total_mib"), b));
    set_of(t, HOST_ALLOCATED, text_mib(number_at(host, "memory.allocated_mib"), a),
           text_mib(number_at(host, "memory.capacity_mib"), b));
    table_set(t, HOST_INLET, text_milli(milli_at(host, "temperature.inlet_celsius"), a));
    table_set(t, HOST_CPU_TEMPERATURE, text_milli(milli_at(host, "temperature.cpu_celsius"), a));
    table_set(t, HOST_OUTLET, text_milli(milli_at(host, "temperature.outlet_celsius"), a));
    table_set(t, HOST_WATTS, text_milli(milli_at(host, "power.watts"), a));
    table_set(t, HOST_DOMAIN, text_or(host, "failure_domain", "-"));
    table_set(t, HOST_VOTES, json_is_true(json_object_get(host, "voter")) ? "yes" : "-");
    table_set(t, HOST_QEMU, text_or(host, "qemu", "-"));
    table_set(t, HOST_LIBVIRT, text_or(host, "libvirt", "-"));
    set_tags(t, HOST_TAGS, host);
    table_set(t, HOST_SITE, text_or(host, "site", "-"));
    table_set(t, HOST_AGE, age == QUANTITY_UNKNOWN ? "never" : text_age(sat_mul(age, 1000), a));
}

/* ---- VMs ---- */

static const struct table_column vm_columns[] = {
    {.name = "VM"},
    {.name = "HOST"},
    {.name = "STATE"},
    {.name = "VCPUS", .right = true},
    {.name = "CPU", .right = true},
    {.name = "MEMORY", .right = true},
    {.name = "DIRTY MIB/S", .right = true},
    {.name = "MOVES 24H", .right = true},
    {.name = "HELD UNTIL"},
    {.name = "OWNER", .wide = true},
    {.name = "PRIORITY", .right = true, .wide = true},
    {.name = "UUID", .wide = true},
    {.name = "BLOCKERS", .wide = true},
    {.name = "TAGS", .wide = true},
};

enum {
    VM_NAME,
    VM_HOST,
    VM_STATE,
    VM_VCPUS,
    VM_CPU,
    VM_MEMORY,
    VM_DIRTY,
    VM_MOVES,
    VM_HELD,
    VM_OWNER,
    VM_PRIORITY,
    VM_UUID,
    VM_BLOCKERS,
    VM_TAGS
};

static void add_vm(struct table *t, const json_t *vm)
{
    char a[TEXT_SIZE];
    _cleanup_(freep) char *blockers = json_join(json_object_get(vm, "blockers"), ", ");
    table_line(t);
    table_set(t, VM_NAME, text_or(vm, "name", "?"));
    table_set(t, VM_HOST, text_or(vm, "host", "-"));
    table_set_state(t, VM_STATE, text_or(vm, "availability", text_or(vm, "state", "-")));
    table_set(t, VM_VCPUS, text_number(number_at(vm, "vcpus"), a));
    table_set(t, VM_CPU, text_milli(milli_at(vm, "cpu_used_cores"), a));
    table_set(t, VM_MEMORY, text_mib(number_at(vm, "memory_mib"), a));
    table_set(t, VM_DIRTY, text_milli(milli_at(vm, "dirty_mib_s"), a));
    table_set(t, VM_MOVES, text_number(number_at(vm, "moves_24h"), a));
    table_set(t, VM_HELD, text_or(vm, "hold_until", ""));
    table_set(t, VM_OWNER, text_or(vm, "owner", "-"));
    table_set(t, VM_PRIORITY, text_number(number_at(vm, "priority"), a));
    table_set(t, VM_UUID, text_or(vm, "uuid", "-"));
    table_set(t, VM_BLOCKERS, blockers);
    set_tags(t, VM_TAGS, vm);
}

/* ---- both ---- */

struct fleet_view {
    const struct table_column *columns;
    size_t n;
    void (*add)(struct table *t, const json_t *item);
    /* What each order looks at; the second divides where it is not NULL. */
    const char *keys[FLEET_ORDERS][2];
};

const struct fleet_view fleet_hosts = {host_columns,
                                       ARRAY_SIZE(host_columns),
                                       add_host,
                                       {[FLEET_BY_CPU] = {"cpu.used_cores", "cpu.cores"},
                                        [FLEET_BY_MEMORY] = {"memory.used_mib", "memory.total_mib"},
                                        [FLEET_BY_HEAT] = {"temperature.cpu_celsius"}}};
const struct fleet_view fleet_vms = {vm_columns,
                                     ARRAY_SIZE(vm_columns),
                                     add_vm,
                                     {[FLEET_BY_CPU] = {"cpu_used_cores"},
                                      [FLEET_BY_MEMORY] = {"memory_mib"},
                                      [FLEET_BY_HEAT] = {"cpu_used_cores"}}};

struct ranked {
    const json_t *item;
    double rank; /* the greatest first; -1: unknown */
};

static double rank_of(const struct fleet_view *view, const json_t *item, enum fleet_order order)
{
    const char *const *keys = view->keys[order];
    if (keys[0] == NULL)
        return 0;
    milli value = milli_at(item, keys[0]), of = keys[1] != NULL ? milli_at(item, keys[1]) : 1;
    return value == QUANTITY_UNKNOWN || of == QUANTITY_UNKNOWN || of <= 0
               ? -1
               : (double)value / (double)of;
}

static int compare(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    if (x->rank != y->rank)
        return x->rank > y->rank ? -1 : 1;
    int order = strcmp(text_or(x->item, "name", ""), text_or(y->item, "name", ""));
    return order != 0 ? order : strcmp(text_or(x->item, "uuid", ""), text_or(y->item, "uuid", ""));
}

static struct ranked *ranked(const struct fleet_view *view, const json_t *list,
                             enum fleet_order order)
{
    size_t n = json_array_size(list);
    struct ranked *items = xcalloc(n + 1, sizeof *items);
    for (size_t i = 0; i < n; i++) {
        const json_t *item = json_array_get(list, i);
        items[i] = (struct ranked){item, rank_of(view, item, order)};
    }
    qsort(items, n, sizeof *items, compare);
    return items;
}

void fleet_print(FILE *to, const struct fleet_view *view, const json_t *list,
                 enum fleet_order order, size_t most, bool wide)
{
    _cleanup_(freep) struct ranked *items = ranked(view, list, order);
    struct table *t = table_new(view->columns, view->n, wide);
    for (size_t i = 0; i < json_array_size(list) && i < most; i++)
        view->add(t, items[i].item);
    table_print(t, to);
}

void fleet_print_names(FILE *to, const json_t *list)
{
    _cleanup_(freep) struct ranked *items = ranked(&fleet_hosts, list, FLEET_BY_NAME);
    for (size_t i = 0; i < json_array_size(list); i++)
        fprintf(to, "%s\n", text_or(items[i].item, "name", "?"));
}
