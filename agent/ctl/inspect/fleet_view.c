#include "agent/ctl/inspect/fleet_view.h"

#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/base/texts.h"
#include "proto/local_hold.h"

/* "role=web,tier=front" */
static char *tags_cell(const json_t *item)
{
    struct buf text = {0};
    JSON_EACH_MEMBER (key, value, json_object_get(item, "tags"))
        buf_addf(&text, "%s%s=%s", text.len > 0 ? "," : "", key,
                 json_is_string(value) ? json_string_value(value) : "?");
    return text.len > 0 ? buf_take(&text) : xstrdup("-");
}

/* ---- hosts ---- */

/* "3.2 / 16" */
static char *of_total(const char *used, const char *total)
{
    return xasprintf("%s / %s", used, total);
}

static char *name_cell(const json_t *host)
{
    return xasprintf("%s%s", text_or(host, "name", "?"),
                     json_path_is_true(host, "planner") ? " *" : "");
}

static char *votes_cell(const json_t *host)
{
    return xstrdup(json_path_is_true(host, "voter") ? "yes" : "-");
}

static char *seen_cell(const json_t *host)
{
    int64_t age = number_at(host, "age_seconds");
    return xstrdup(age == QUANTITY_UNKNOWN ? "never" : AGE_TEXT(sat_mul(age, 1000)));
}

static const struct table_column host_columns[] = {
    {"HOST", .cell = name_cell},
    {"STATE", .path = "state", .unit = CELL_STATE},
    {"VMS", .path = "vms", .unit = CELL_NUMBER},
    {"MOVES", .path = "in_flight", .unit = CELL_NUMBER},
    {"CPU", .path = "cpu.used_cores", .unit = CELL_MILLI, .other = "cpu.cores", .join = of_total},
    {"MEMORY", .path = "memory.used_mib", .unit = CELL_MIB, .other = "memory.total_mib",
     .join = of_total},
    {"INLET C", .path = "temperature.inlet_celsius", .unit = CELL_MILLI},
    {"CPU C", .path = "temperature.cpu_celsius", .unit = CELL_MILLI},
    {"OUTLET C", .path = "temperature.outlet_celsius", .unit = CELL_MILLI, .wide = true},
    {"WATTS", .path = "power.watts", .unit = CELL_MILLI, .wide = true},
    {"DOMAIN", .path = "failure_domain", .wide = true},
    {"VOTES", .cell = votes_cell, .wide = true},
    {"QEMU", .path = "qemu", .wide = true},
    {"LIBVIRT", .path = "libvirt", .wide = true},
    {"SEEN", .cell = seen_cell, .right = true},
    {"ALLOCATED", .path = "memory.allocated_mib", .unit = CELL_MIB, .other = "memory.capacity_mib",
     .join = of_total},
    {"TAGS", .cell = tags_cell, .wide = true},
    {"SITE", .path = "site", .wide = true},
};

/* ---- VMs ---- */

/* Formats the end of the VM's hold for the table, including a local hold or a backup. */
static char *held_cell(const json_t *vm)
{
    JSON_EACH (item, json_at(vm, "blockers")) {
        const char *blocker = or_empty(json_string_value(item));
        msec end = local_hold_end(blocker);
        if (end == 0 && starts_with(blocker, "BACKUP: "))
            return xstrdup("the backup ends");
        if (end > 0 && (text_at(vm, "hold_until") == NULL || end > time_at(vm, "hold_until")))
            return xstrdup(TIME_TEXT(end));
    }
    return xstrdup(text_of(vm, "hold_until"));
}

static const struct table_column vm_columns[] = {
    {"VM", .path = "name", .absent = "?"},
    {"HOST", .path = "host"},
    {"STATE", .path = "availability", .unit = CELL_STATE, .other = "state"},
    {"VCPUS", .path = "vcpus", .unit = CELL_NUMBER},
    {"CPU", .path = "cpu_used_cores", .unit = CELL_MILLI},
    {"MEMORY", .path = "memory_mib", .unit = CELL_MIB},
    {"DIRTY MIB/S", .path = "dirty_mib_s", .unit = CELL_MILLI},
    {"MOVES 24H", .path = "moves_24h", .unit = CELL_NUMBER},
    {"HELD UNTIL", .cell = held_cell},
    {"OWNER", .path = "owner", .wide = true},
    {"PRIORITY", .path = "priority", .unit = CELL_NUMBER, .wide = true},
    {"UUID", .path = "uuid", .wide = true},
    {"BLOCKERS", .path = "blockers", .unit = CELL_LIST, .absent = "", .wide = true},
    {"TAGS", .cell = tags_cell, .wide = true},
};

/* ---- both ---- */

struct fleet_view {
    const struct table_column *columns;
    size_t n;
    /* What each order looks at; the second divides where it is not NULL. */
    const char *keys[FLEET_ORDERS][2];
};

const struct fleet_view fleet_hosts = {host_columns,
                                       ARRAY_SIZE(host_columns),
                                       {[FLEET_BY_CPU] = {"cpu.used_cores", "cpu.cores"},
                                        [FLEET_BY_MEMORY] = {"memory.used_mib", "memory.total_mib"},
                                        [FLEET_BY_HEAT] = {"temperature.cpu_celsius"}}};
const struct fleet_view fleet_vms = {vm_columns,
                                     ARRAY_SIZE(vm_columns),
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
    JSON_EACH_AT (i, item, list)
        items[i] = (struct ranked){item, rank_of(view, item, order)};
    qsort(items, n, sizeof *items, compare);
    return items;
}

void fleet_print(FILE *to, const struct fleet_view *view, const json_t *list,
                 enum fleet_order order, size_t most, bool wide)
{
    _cleanup_(freep) struct ranked *items = ranked(view, list, order);
    struct table *t = table_new(view->columns, view->n, wide);
    for (size_t i = 0; i < json_array_size(list) && i < most; i++)
        table_add_row(t, items[i].item);
    table_print(t, to);
}

void fleet_print_item(FILE *to, const struct fleet_view *view, const json_t *item)
{
    table_print_details(to, view->columns, view->n, item);
}

void fleet_print_names(FILE *to, const json_t *list)
{
    _cleanup_(freep) struct ranked *items = ranked(&fleet_hosts, list, FLEET_BY_NAME);
    for (size_t i = 0; i < json_array_size(list); i++)
        fprintf(to, "%s\n", text_or(items[i].item, "name", "?"));
}
