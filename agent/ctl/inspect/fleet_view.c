#include "agent/ctl/inspect/fleet_view.h"

#include <ctype.h>

#include "agent/ctl/show/csv.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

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

/* Policies treat a host as in standby from its announcement until the end of its boot. */
static char *host_state_cell(const json_t *host)
{
    const char *state = text_or(host, "state", "-"), *phase = text_of(host, "phase");
    bool is_changing = text_is(phase, "entering-standby") || text_is(phase, "booting");
    return xstrdup(text_is(state, "standby") && is_changing ? phase : state);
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
    {"STATE", .cell = host_state_cell, .unit = CELL_STATE},
    {"VMS", .path = "vms", .unit = CELL_NUMBER},
    {"MOVES", .path = "in_flight", .unit = CELL_NUMBER},
    {"CPU", .path = "cpu.used_cores", .unit = CELL_MILLI, .other = "cpu.cores", .join = of_total},
    {"MEMORY", .path = "memory.used_mib", .unit = CELL_MIB, .other = "memory.total_mib",
     .join = of_total},
    {"INLET C", .path = "temperature.inlet_celsius", .unit = CELL_MILLI, .optional = true,
     .captured = true},
    {"CPU C", .path = "temperature.cpu_celsius", .unit = CELL_MILLI, .optional = true,
     .captured = true},
    {"THERMAL", .path = "thermal.state", .absent = "ok", .wide = true},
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
    {"SKEIN", .path = "version", .wide = true},
};

/* ---- VMs ---- */

/* Lists the VM's blockers, and the devices that keep it on its host while it runs. */
static char *blockers_cell(const json_t *vm)
{
    _cleanup_json_ json_t *all = json_array();
    JSON_EACH (blocker, json_at(vm, "blockers"))
        json_array_append_new(all, json_string(or_empty(json_string_value(blocker))));
    JSON_EACH (device, json_at(vm, "devices")) {
        if (json_path_is_true(device, "migratable") || json_path_equals(vm, "state", "stopped"))
            continue;
        json_array_append_new(all, json_sprintf("DEVICE: %s cannot be migrated",
                                                text_or(device, "type", "a device")));
    }
    return json_array_size(all) > 0 ? json_join(all, ", ") : xstrdup("");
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
    {"HELD UNTIL", .path = "held_locally_until", .other = "hold_until", .absent = "",
     .optional = true, .captured = true},
    {"OWNER", .path = "owner", .wide = true},
    {"PRIORITY", .path = "priority", .unit = CELL_NUMBER, .wide = true},
    {"UUID", .path = "uuid", .wide = true},
    {"BLOCKERS", .cell = blockers_cell, .wide = true},
    {"TAGS", .cell = tags_cell, .wide = true},
    {"DISK SIZE", .path = "disk_capacity_mib", .unit = CELL_MIB, .wide = true},
    {"DISK USED", .path = "disk_allocated_mib", .unit = CELL_MIB, .wide = true},
    {"POOL FREE", .path = "pool_free_mib", .unit = CELL_MIB, .wide = true},
    {"NEXT", .path = "desired.next.message", .optional = true},
};

/* ---- pools and disks ---- */

static char *pool_kind_cell(const json_t *pool)
{
    return xstrdup(json_path_is_true(pool, "shared") ? "shared" : "local");
}

void fleet_print_pools(FILE *to, const json_t *host)
{
    static const struct table_column columns[] = {
        {"POOL", .path = "name"},
        {"KIND", .cell = pool_kind_cell},
        {"SIZE", .path = "total_mib", .unit = CELL_MIB},
        {"FREE", .path = "free_mib", .unit = CELL_MIB},
        {"FAULT", .path = "fault", .optional = true, .wrap = true},
    };
    _cleanup_json_ json_t *pools = json_array();
    /* Mounts and devices outside the pools have neither a size nor a fault. */
    JSON_EACH (pool, json_at(host, "storage"))
        if (json_at(pool, "total_mib") != NULL || text_at(pool, "fault") != NULL)
            json_array_append(pools, pool);
    if (json_array_size(pools) > 0)
        fputc('\n', to);
    table_print_all(to, columns, ARRAY_SIZE(columns), pools, false);
}

void fleet_print_disks(FILE *to, const json_t *vm)
{
    static const struct table_column columns[] = {
        {"DISK", .path = "target"},
        {"SIZE", .path = "capacity_mib", .unit = CELL_MIB},
        {"USED", .path = "allocated_mib", .unit = CELL_MIB},
        {"POOL", .path = "pool"},
        {"POOL FREE", .path = "pool_free_mib", .unit = CELL_MIB},
        {"PATH", .path = "path"},
    };
    const json_t *disks = json_at(vm, "disk_images");
    if (json_array_size(disks) > 0)
        fputc('\n', to);
    table_print_all(to, columns, ARRAY_SIZE(columns), disks, false);
}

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
    JSON_EACH (item, list)
        fprintf(to, "%s\n", text_or(item, "name", "?"));
}

void fleet_print_table(FILE *to, const struct fleet_view *view, const json_t *list, bool wide)
{
    table_print_all(to, view->columns, view->n, list, wide);
}

/* ---- sorting and CSV ---- */

/* Returns the name of a column for scripts, such as "moves_24h" or "memory_mib"; to be freed. */
static char *column_key(const struct fleet_view *view, const struct table_column *c)
{
    char *key =
        xasprintf("%s%s", c == view->columns ? "name" : c->name, c->unit == CELL_MIB ? "_mib" : "");
    for (char *at = key; *at != '\0'; at++)
        *at = (char)(isalnum((unsigned char)*at) ? tolower((unsigned char)*at) : '_');
    return key;
}

/* Returns a cell's value without formatting as a new reference, or NULL. */
static json_t *column_value(const struct fleet_view *view, const struct table_column *c,
                            const json_t *item)
{
    if (c == view->columns)
        return json_incref(json_at(item, "name"));
    if (c->cell != NULL || c->unit == CELL_LIST) {
        _cleanup_(freep) char *text =
            c->cell != NULL ? c->cell(item) : json_join(json_at(item, c->path), ", ");
        return text_is(text, "-") ? NULL : json_string(text);
    }
    bool uses_other = c->other != NULL && c->join == NULL && text_at(item, c->path) == NULL;
    return json_incref(json_at(item, uses_other ? c->other : c->path));
}

struct sorted_row {
    json_t *item, *value; /* owned */
};

static int compare_rows(const void *a, const void *b)
{
    const struct sorted_row *x = a, *y = b;
    int order =
        strcmp(or_empty(json_string_value(x->value)), or_empty(json_string_value(y->value)));
    if (order != 0)
        return order;
    return compare(&(struct ranked){x->item, json_number_value(x->value)},
                   &(struct ranked){y->item, json_number_value(y->value)});
}

static const struct table_column *find_column(const struct fleet_view *view, const char *title,
                                              struct err *err)
{
    _cleanup_(buf_done) struct buf keys = {0};
    for (const struct table_column *c = view->columns; c < view->columns + view->n; c++) {
        _cleanup_(freep) char *key = column_key(view, c);
        if (strcasecmp(title, key) == 0 || strcasecmp(title, c->name) == 0)
            return c;
        buf_addf(&keys, "%s%s", keys.len > 0 ? ", " : "", key);
    }
    err_set(err, ERR_INVALID, "there is no column \"%.40s\"; the columns are: %s", title,
            or_empty(keys.data));
    return NULL;
}

int fleet_sort(const struct fleet_view *view, json_t *list, const char *title, struct err *err)
{
    bool reverses = title[0] == '-';
    const struct table_column *column = find_column(view, title + reverses, err);
    if (column == NULL)
        return -(int)err->code;
    size_t n = json_array_size(list);
    _cleanup_(freep) struct sorted_row *rows = xcalloc(n + 1, sizeof *rows);
    JSON_EACH_AT (i, item, list)
        rows[i] = (struct sorted_row){json_incref(item), column_value(view, column, item)};
    ARRAY_SORT(rows, n, compare_rows);
    for (size_t i = 0; i < n; i++) {
        json_array_set_new(list, reverses ? n - 1 - i : i, rows[i].item);
        json_decref(rows[i].value);
    }
    return 0;
}

void fleet_print_csv(FILE *to, const struct fleet_view *view, const json_t *list)
{
    for (size_t i = 0; i < view->n; i++) {
        _cleanup_(freep) char *key = column_key(view, &view->columns[i]);
        fprintf(to, "%s%s", key, i + 1 < view->n ? "," : "\r\n");
    }
    JSON_EACH (item, list) {
        for (size_t i = 0; i < view->n; i++) {
            _cleanup_(json_decrefp) json_t *value = column_value(view, &view->columns[i], item);
            csv_put_value(to, value);
            fputs(i + 1 < view->n ? "," : "\r\n", to);
        }
    }
}
