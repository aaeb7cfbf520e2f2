#include "planner/core/model/model_fields.h"

#include <inttypes.h>

#include "planner/core/model/network.h"
#include "proto/base/failure_domain.h"

static void set_default(int64_t *quantity, int64_t value)
{
    if (*quantity == QUANTITY_UNKNOWN)
        *quantity = value;
}

static void default_to_no(enum tri *flag)
{
    if (*flag == TRI_UNKNOWN)
        *flag = TRI_NO;
}

/* ---- parts of a host ---- */

#define HOST(f) offsetof(struct model_host, f)

/* The rows of metrics.h that belong to one group. */
#define HOST_ROW(wanted, member, wire, type, group, key, ...)                                      \
    METRIC_IF(wanted, group)({#key, FIELD_##type, HOST(member), NULL}, )
#define HOST_TOP(...) HOST_ROW(top, __VA_ARGS__)
#define HOST_CPU(...) HOST_ROW(cpu, __VA_ARGS__)
#define HOST_MEMORY(...) HOST_ROW(memory, __VA_ARGS__)
#define HOST_PRESSURE(...) HOST_ROW(pressure, __VA_ARGS__)
#define HOST_TEMPERATURE(...) HOST_ROW(temperature, __VA_ARGS__)
#define HOST_POWER(...) HOST_ROW(power, __VA_ARGS__)

static const struct field cpu_fields[] = {
    {"cores", FIELD_MILLI, HOST(cores), NULL},
    {"overcommit", FIELD_MILLI, HOST(cpu_overcommit), NULL},
    {"model", FIELD_STRING, HOST(cpu_model), NULL},
    {"features", FIELD_STRINGS, HOST(cpu_features), NULL},
    {"usable_models", FIELD_STRINGS, HOST(usable_models), NULL},
    HOST_METRICS(HOST_CPU){0},
};

static const struct field memory_fields[] = {
    {"total_mib", FIELD_FLOOR, HOST(total_mib), NULL},
    {"reserved_mib", FIELD_CEIL, HOST(reserved_mib), NULL},
    {"overcommit", FIELD_MILLI, HOST(memory_overcommit), NULL},
    HOST_METRICS(HOST_MEMORY){0},
};

static const struct field pressure_fields[] = {
    HOST_METRICS(HOST_PRESSURE){0},
};

static const struct field temperature_fields[] = {
    {"inlet_critical_celsius", FIELD_CELSIUS, HOST(inlet_critical_celsius), NULL},
    {"cpu_throttle_celsius", FIELD_CELSIUS, HOST(cpu_throttle_celsius), NULL},
    {"throttled_percent", FIELD_MILLI, HOST(throttled_percent), NULL},
    {"fan_percent", FIELD_MILLI, HOST(fan_percent), NULL},
    {"failed_parts", FIELD_STRING, HOST(failed_parts), NULL},
    HOST_METRICS(HOST_TEMPERATURE){0},
};

static const struct field thermal_fields[] = {
    {"state", FIELD_WORD, HOST(thermal.state), ONE_OF(thermal_state_names, THERMAL_OK)},
    {"cause", FIELD_WORD, HOST(thermal.cause), ONE_OF(thermal_cause_names, THERMAL_BY_NOTHING)},
    {"air", FIELD_WORD, HOST(thermal.air), ONE_OF(thermal_air_names, THERMAL_AIR_NORMAL)},
    {"justifies", FIELD_WORD, HOST(thermal.justifies),
     ONE_OF(thermal_action_names, THERMAL_MIGRATE)},
    {"reason", FIELD_STRING, HOST(thermal.reason), NULL},
    {"minutes_left", FIELD_MILLI, HOST(thermal.minutes_left), NULL},
    {"refill_cores", FIELD_MILLI, HOST(thermal.refill_cores), NULL},
    {0},
};

static const struct field power_fields[] = {
    {"curve_watts", FIELD_CURVE, HOST(curve_watts), NULL},
    {"can_wake", FIELD_BOOL, HOST(can_wake), NULL},
    {"wake_seconds", FIELD_CEIL, HOST(wake_seconds), NULL},
    {"standby_allowed", FIELD_BOOL, HOST(standby_allowed), NULL},
    {"last_wake_proof", FIELD_TIME, HOST(last_wake_proof), NULL},
    {"woken_at", FIELD_TIME, HOST(woken_at), NULL},
    {"wakes_24h", FIELD_FLOOR, HOST(wakes_24h), NULL},
    {"written_mib", FIELD_CEIL, HOST(written_mib), NULL},
    {"stays_awake", FIELD_STRING, HOST(stays_awake), NULL},
    {"standby_by", FIELD_STRING, HOST(standby_by), NULL},
    {"needed_for", FIELD_STRING, HOST(needed_for), NULL},
    {"reserve_obstacle", FIELD_STRING, HOST(reserve_obstacle), NULL},
    {"stores_bmcs", FIELD_BOOL, HOST(stores_bmcs), NULL},
    HOST_METRICS(HOST_POWER){0},
};

static const struct field hugepages_fields[] = {
    {"size_kib", FIELD_FLOOR, offsetof(struct model_hugepages, size_kib), NULL},
    {"total", FIELD_FLOOR, offsetof(struct model_hugepages, total), NULL},
    {"free", FIELD_FLOOR, offsetof(struct model_hugepages, free), NULL},
    {0},
};

static int finish_page_pool(struct fields_ctx *c, const struct where *w, void *item)
{
    struct model_hugepages *pool = item;
    if (pool->size_kib <= 0)
        return fields_bad(c, w, "size_kib is missing");
    if (FIND_BY_VALUE(pool - w->index, w->index, size_kib, pool->size_kib) != NULL)
        return fields_bad(c, w, "size_kib %" PRId64 " stands twice", pool->size_kib);
    return 0;
}

const struct field_shape model_hugepages_shape = {
    .fields = hugepages_fields,
    .size = sizeof(struct model_hugepages),
    .finish = finish_page_pool,
};

static const struct field numa_fields[] = {
    {"cores", FIELD_MILLI, offsetof(struct model_numa, cores), NULL},
    {"memory_mib", FIELD_FLOOR, offsetof(struct model_numa, memory_mib), NULL},
    {"free_mib", FIELD_FLOOR, offsetof(struct model_numa, free_mib), NULL},
    {0},
};

const struct field_shape model_numa_shape = {
    .fields = numa_fields,
    .size = sizeof(struct model_numa),
};

static const struct field storage_fields[] = {
    {"name", FIELD_STRING, offsetof(struct model_storage, name), NULL},
    {"shared", FIELD_BOOL, offsetof(struct model_storage, shared), NULL},
    {"free_mib", FIELD_FLOOR, offsetof(struct model_storage, free_mib), NULL},
    {"total_mib", FIELD_FLOOR, offsetof(struct model_storage, total_mib), NULL},
    {"mount", FIELD_STRING, offsetof(struct model_storage, mount), NULL},
    {"mount_by_address", FIELD_STRING, offsetof(struct model_storage, mount_by_address), NULL},
    {"fault", FIELD_STRING, offsetof(struct model_storage, fault), NULL},
    {0},
};

static int finish_storage(struct fields_ctx *c, const struct where *w, void *item)
{
    struct model_storage *pool = item;
    if (pool->name == NULL)
        return fields_bad(c, w, "name is missing");
    if (FIND_BY_VALUE(pool - w->index, w->index, name, pool->name) != NULL)
        return fields_bad(c, w, "storage \"%s\" stands twice", pool->name);
    return 0;
}

const struct field_shape model_storage_shape = {
    .fields = storage_fields,
    .size = sizeof(struct model_storage),
    .has_shorthand = true,
    .finish = finish_storage,
};

static const struct field network_fields[] = {
    {"name", FIELD_STRING, offsetof(struct model_network, name), NULL},
    {"uplink", FIELD_WORD, offsetof(struct model_network, uplink),
     ONE_OF(network_uplink_names, UPLINK_UNKNOWN)},
    {"port", FIELD_STRING, offsetof(struct model_network, port), NULL},
    {"forward", FIELD_WORD, offsetof(struct model_network, forward),
     ONE_OF(network_forward_names, FORWARD_BRIDGE)},
    {"gateways", FIELD_STRINGS, offsetof(struct model_network, gateways), NULL},
    {"blocked_s", FIELD_CEIL, offsetof(struct model_network, blocked_s), NULL},
    {"silent_guest", FIELD_STRING, offsetof(struct model_network, silent_guest), NULL},
    {0},
};

static int finish_network(struct fields_ctx *c, const struct where *w, void *item)
{
    struct model_network *network = item;
    if (network->name == NULL)
        return fields_bad(c, w, "name is missing");
    return 0;
}

const struct field_shape model_network_shape = {
    .fields = network_fields,
    .size = sizeof(struct model_network),
    .finish = finish_network,
};

static const struct field alert_fields[] = {
    {"name", FIELD_STRING, offsetof(struct model_alert, name), NULL},
    {"since", FIELD_TIME, offsetof(struct model_alert, since), NULL},
    {"labels", FIELD_TAGS, offsetof(struct model_alert, labels), NULL},
    {0},
};

static int finish_alert(struct fields_ctx *c, const struct where *w, void *item)
{
    struct model_alert *alert = item;
    if (alert->name == NULL)
        return fields_bad(c, w, "name is missing");
    return 0;
}

const struct field_shape model_alert_shape = {
    .fields = alert_fields,
    .size = sizeof(struct model_alert),
    .finish = finish_alert,
};

static const char *const host_states[] = {
#define X(name, text) text,
    HOST_STATES(X)
#undef X
        NULL};

static const char *const vm_states[] = {
#define X(name, text) text,
    VM_STATES(X)
#undef X
        NULL};

const char *host_state_name(enum host_state s)
{
    return host_states[s];
}

const char *vm_state_name(enum vm_state s)
{
    return vm_states[s];
}

static const struct field host_fields[] = {
    {"name", FIELD_STRING, HOST(name), NULL},
    {"state", FIELD_WORD, HOST(state), ONE_OF(host_states, HOST_UNKNOWN)},
    {"observed_at", FIELD_TIME, HOST(observed_at), NULL},
    {"last_failure", FIELD_TIME, HOST(last_failure), NULL},
    {"incarnation", FIELD_FLOOR, HOST(incarnation), NULL},
    {"failure_domain", FIELD_STRING, HOST(failure_domain), NULL},
    {"site", FIELD_STRING, HOST(site), NULL},
    {"failover_site", FIELD_STRING, HOST(failover_site), NULL},
    {"drain_to_site", FIELD_STRING, HOST(drain_to_site), NULL},
    {"drain_fallback", FIELD_STRING, HOST(drain_fallback), NULL},
    {"tags", FIELD_TAGS, HOST(tags), NULL},
    {"alerts", FIELD_LIST, LIST_AT(struct model_host, alerts), &model_alert_shape},
    {"carrier", FIELD_STRING, HOST(carrier), NULL},
    {"voter", FIELD_BOOL, HOST(voter), NULL},
    {"cpu", FIELD_GROUP, 0, GROUP_OF(cpu_fields)},
    {"memory", FIELD_GROUP, 0, GROUP_OF(memory_fields)},
    {"pressure", FIELD_GROUP, 0, GROUP_OF(pressure_fields)},
    {"external", FIELD_VALUES, HOST(external), NULL},
    {"hugepages", FIELD_LIST, LIST_AT(struct model_host, hugepages), &model_hugepages_shape},
    {"numa", FIELD_LIST, LIST_AT(struct model_host, numa), &model_numa_shape},
    {"temperature", FIELD_GROUP, 0, GROUP_OF(temperature_fields)},
    {"thermal", FIELD_GROUP, 0, GROUP_OF(thermal_fields)},
    {"power", FIELD_GROUP, 0, GROUP_OF(power_fields)},
    {"storage", FIELD_LIST, LIST_AT(struct model_host, storage), &model_storage_shape},
    {"networks", FIELD_STRINGS, HOST(networks), NULL},
    {"connectivity", FIELD_LIST, LIST_AT(struct model_host, connectivity), &model_network_shape},
    {"offers", FIELD_STRINGS, HOST(offers), NULL},
    {"migration_mbps", FIELD_FLOOR, HOST(migration_mbps), NULL},
    {"interface_mbps", FIELD_FLOOR, HOST(interface_mbps), NULL},
    {"migration_limit_mib_s", FIELD_FLOOR, HOST(migration_limit_mib_s), NULL},
    {"counts_tls_records", FIELD_BOOL, HOST(counts_tls_records), NULL},
    {"zstd_mib_s", FIELD_FLOOR, HOST(zstd_mib_s), NULL},
    {"measured_out_mbps", FIELD_FLOOR, HOST(measured_out_mbps), NULL},
    {"measured_in_mbps", FIELD_FLOOR, HOST(measured_in_mbps), NULL},
    {"measured_setup_ms", FIELD_FLOOR, HOST(measured_setup_ms), NULL},
    {"arch", FIELD_STRING, HOST(arch), NULL},
    {"machines", FIELD_STRINGS, HOST(machines), NULL},
    {"qemu", FIELD_STRING, HOST(qemu), NULL},
    {"libvirt", FIELD_STRING, HOST(libvirt), NULL},
    {"fixed_defects", FIELD_STRINGS, HOST(fixed_defects), NULL},
    {"host_uuid", FIELD_STRING, HOST(host_uuid), NULL},
    {"lock_manager", FIELD_STRING, HOST(lock_manager), NULL},
    {"saved_images", FIELD_STRINGS, HOST(saved_images), NULL},
    {"shuts_down", FIELD_BOOL, HOST(shuts_down), NULL},
    {"cannot_receive", FIELD_STRING, HOST(cannot_receive), NULL},
    {"may_not_receive", FIELD_STRING, HOST(may_not_receive), NULL},
    {"failed_arrivals", FIELD_CEIL, HOST(failed_arrivals), NULL},
    {"hooks", FIELD_STRINGS, HOST(hooks), NULL},
    {"on_demand_networks", FIELD_STRINGS, HOST(on_demand_networks), NULL},
    HOST_METRICS(HOST_TOP){0},
};

static bool above(int64_t a, int64_t b)
{
    return a != QUANTITY_UNKNOWN && b != QUANTITY_UNKNOWN && a > b;
}

/* Data that cannot be: the host takes nothing until someone looks. NULL: plausible. */
static const char *find_implausible(const struct model_host *h)
{
    if (h->cores == 0)
        return "the host reports 0 cores";
    if (above(h->used_cores, h->cores))
        return "the host reports more used cores than total cores";
    if (above(h->used_mib, h->total_mib))
        return "the host reports more used memory than total memory";
    if (h->total_mib == 0)
        return "the host reports a total memory of 0 MiB";
    if (above(h->reserved_mib, h->total_mib))
        return "the host's reserved memory exceeds its total memory";
    int64_t pools = 0;
    for (int i = 0; i < h->n_hugepages; i++) {
        const struct model_hugepages *p = &h->hugepages[i];
        if (above(p->free, p->total))
            return "the host reports more free huge pages than total huge pages";
        if (p->total != QUANTITY_UNKNOWN)
            pools = sat_add(pools, sat_mul(p->total, p->size_kib) / 1024);
    }
    if (above(pools, h->total_mib))
        return "the host's huge page pools are larger than its total memory";
    for (int i = 0; i < h->n_storage; i++)
        if (above(h->storage[i].free_mib, h->storage[i].total_mib))
            return "a storage pool reports more free space than total space";
    return NULL;
}

static int finish_host(struct fields_ctx *c, const struct where *w, void *item)
{
    struct model_host *h = item;
    if (h->name == NULL || h->name[0] == '\0')
        return fields_bad(c, w, "name is missing");
    set_default(&h->cpu_overcommit, 1000);
    set_default(&h->memory_overcommit, 1000);
    set_default(&h->reserved_mib, 0);
    set_default(&h->interface_mbps, 0);
    set_default(&h->migration_limit_mib_s, 0);
    set_default(&h->zstd_mib_s, 0);
    if (h->failure_domain != NULL) {
        _cleanup_(freep) char *path = failure_domain_normalize(h->failure_domain);
        h->failure_domain = intern(&c->strings, path, strlen(path));
    }
    h->cpu_class = MODEL_NONE;
    h->hugepages_known = h->hugepages != NULL;
    h->numa_known = h->numa != NULL;
    h->storage_known = h->storage != NULL;
    h->implausible = find_implausible(h);
    if (h->implausible != NULL)
        fields_warn(c, w, "host %s cannot be a destination: %s", h->name, h->implausible);
    return 0;
}

const struct field_shape model_host_shape = {
    .fields = host_fields,
    .size = sizeof(struct model_host),
    .finish = finish_host,
};

/* ---- VMs ---- */

#define VM(f) offsetof(struct model_vm, f)
#define VM_ROW(wanted, member, wire, type, group, key, ...)                                        \
    METRIC_IF(wanted, group)({#key, FIELD_##type, VM(member), NULL}, )
#define VM_TOP(...) VM_ROW(top, __VA_ARGS__)
#define VM_PRESSURE(...) VM_ROW(pressure, __VA_ARGS__)

static const struct field vm_pressure_fields[] = {VM_METRICS(VM_PRESSURE){0}};

/* Names, or objects with a name: what a VM needs of storage. */
static int read_vm_storage(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                           void *obj)
{
    struct model_strings *names = obj;
    struct field_shape shape = model_storage_shape;
    shape.finish = NULL; /* a VM may name a pool twice */
    int rc = fields_array(c, v, w);
    names->items = arena_array(c->arena, v->n, sizeof *names->items);
    names->known = true;
    for (size_t i = 0; rc == 0 && i < v->n; i++) {
        struct where at = {.up = w, .index = (int)i};
        struct model_storage pool;
        rc = fields_read_item(c, &shape, v->items[i], &at, &pool);
        if (rc == 0 && pool.name == NULL)
            rc = fields_bad(c, &at, "name is missing");
        names->items[names->n++] = pool.name;
    }
    return rc;
}

/* A number of nodes, or a list with one entry a node. */
static int read_vm_numa(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                        void *obj)
{
    int64_t *nodes = obj;
    if (v->type == J_ARRAY)
        *nodes = (int64_t)v->n;
    else if (v->type == J_INTEGER && v->integer >= 0)
        *nodes = v->integer;
    else
        return fields_bad(c, w, "must be a number of NUMA nodes or a list of NUMA nodes");
    return 0;
}

static const struct field device_fields[] = {
    {"type", FIELD_STRING, offsetof(struct model_device, type), NULL},
    {"migratable", FIELD_BOOL, offsetof(struct model_device, migratable), NULL},
    {"address", FIELD_ANY, 0, NULL},
    {"name", FIELD_ANY, 0, NULL},
    {0},
};

static int finish_device(struct fields_ctx *c _unused_, const struct where *w _unused_, void *item)
{
    struct model_device *device = item;
    if (device->type == NULL)
        device->type = "device";
    default_to_no(&device->migratable);
    return 0;
}

const struct field_shape model_device_shape = {
    .fields = device_fields,
    .size = sizeof(struct model_device),
    .has_shorthand = true,
    .finish = finish_device,
};

#define FILE_FIELD(member) offsetof(struct model_file, member)

static const struct field kept_copy_fields[] = {
    {"host", FIELD_STRING, offsetof(struct model_kept_copy, host), NULL},
    {"unchanged_mib", FIELD_FLOOR, offsetof(struct model_kept_copy, unchanged_mib), NULL},
    {0},
};

static const struct field_shape kept_copy_shape = {
    .fields = kept_copy_fields,
    .size = sizeof(struct model_kept_copy),
};

static const struct field file_fields[] = {
    {"disk", FIELD_STRING, FILE_FIELD(disk), NULL},
    {"path", FIELD_STRING, FILE_FIELD(path), NULL},
    {"pool", FIELD_STRING, FILE_FIELD(pool), NULL},
    {"mib", FIELD_CEIL, FILE_FIELD(mib), NULL},
    {"growth_mib", FIELD_CEIL, FILE_FIELD(growth_mib), NULL},
    {"read_only", FIELD_BOOL, FILE_FIELD(read_only), NULL},
    {"deleted", FIELD_BOOL, FILE_FIELD(deleted), NULL},
    {"needs_holes", FIELD_BOOL, FILE_FIELD(needs_holes), NULL},
    {"by_difference", FIELD_BOOL, FILE_FIELD(by_difference), NULL},
    {"full_copy_reason", FIELD_STRING, FILE_FIELD(full_copy_reason), NULL},
    {"kept_copies", FIELD_LIST, LIST_AT(struct model_file, kept_copies), &kept_copy_shape},
    {0},
};

static int finish_file(struct fields_ctx *c, const struct where *w, void *item)
{
    struct model_file *file = item;
    const char *name = file->path != NULL ? strrchr(file->path, '/') : NULL;
    if (name == NULL)
        return fields_bad(c, w, "must have a \"path\" with a directory");
    file->directory = intern(&c->strings, file->path, (size_t)(name - file->path));
    if (file->disk == NULL)
        file->disk = "";
    set_default(&file->mib, 0);
    default_to_no(&file->read_only);
    default_to_no(&file->deleted);
    default_to_no(&file->needs_holes);
    return 0;
}

const struct field_shape model_file_shape = {
    .fields = file_fields,
    .size = sizeof(struct model_file),
    .finish = finish_file,
};

static int split_needs(struct fields_ctx *c, const struct where *w, struct model_vm *vm)
{
    const struct model_strings texts = vm->need_texts;
    vm->needs = arena_array(c->arena, (size_t)texts.n, sizeof *vm->needs);
    for (int i = 0; i < texts.n; i++) {
        struct where at = {.up = w, .index = i};
        const char *colon = strchr(texts.items[i], ':');
        size_t kind = strcspn(texts.items[i], "@:");
        if (colon == NULL || kind == 0)
            return fields_bad(
                c, &at,
                "must have the form KIND:VALUE or KIND@DEVICE:VALUE, such as \"secret@vda:...\"");
        const char *of = texts.items[i] + kind + (texts.items[i][kind] == '@');
        _cleanup_(freep) char *offer =
            xasprintf("%.*s%s", (int)strcspn(texts.items[i], "/@:"), texts.items[i], colon);
        vm->needs[vm->n_needs++] =
            (struct model_need){.kind = intern(&c->strings, texts.items[i], kind),
                                .of = intern(&c->strings, of, (size_t)(colon - of)),
                                .offer = intern(&c->strings, offer, strlen(offer))};
    }
    return 0;
}

static const struct field vm_fields[] = {
    {"name", FIELD_STRING, VM(name), NULL},
    {"uuid", FIELD_STRING, VM(uuid), NULL},
    {"host", FIELD_STRING, VM(home_name), NULL},
    {"state", FIELD_WORD, VM(state), ONE_OF(vm_states, VM_UNKNOWN)},
    {"owner", FIELD_STRING, VM(owner), NULL},
    {"manager", FIELD_STRING, VM(manager), NULL},
    {"carrier", FIELD_STRING, VM(carrier), NULL},
    {"priority", FIELD_FLOOR, VM(priority), NULL},
    {"tags", FIELD_TAGS, VM(tags), NULL},
    {"persistent", FIELD_BOOL, VM(persistent), NULL},
    {"autostart", FIELD_BOOL, VM(autostart), NULL},
    {"paused_by_user", FIELD_BOOL, VM(paused_by_user), NULL},
    {"managed_save", FIELD_BOOL, VM(managed_save), NULL},
    {"pressure", FIELD_GROUP, 0, GROUP_OF(vm_pressure_fields)},
    {"external", FIELD_VALUES, VM(external), NULL},
    {"vcpus", FIELD_CEIL, VM(vcpus), NULL},
    {"memory_mib", FIELD_CEIL, VM(memory_mib), NULL},
    {"storage", FIELD_STRINGS, VM(storage), READ_WITH(read_vm_storage)},
    {"local_disk_mib", FIELD_CEIL, VM(local_disk_mib), NULL},
    {"files", FIELD_LIST, LIST_AT(struct model_vm, files), &model_file_shape},
    {"by_difference", FIELD_BOOL, VM(by_difference), NULL},
    {"kept_copies", FIELD_LIST, LIST_AT(struct model_vm, kept_copies), &kept_copy_shape},
    {"copy_refusals", FIELD_STRINGS, VM(copy_refusals), NULL},
    {"local_disks", FIELD_CEIL, VM(local_disks), NULL},
    {"largest_disk_mib", FIELD_CEIL, VM(largest_disk_mib), NULL},
    {"networks", FIELD_STRINGS, VM(networks), NULL},
    {"machine", FIELD_STRING, VM(machine), NULL},
    {"cpu_model", FIELD_STRING, VM(cpu_model), NULL},
    {"cpu_features", FIELD_STRINGS, VM(cpu_features), NULL},
    {"cpu_without", FIELD_STRINGS, VM(cpu_without), NULL},
    {"implicit_ht", FIELD_BOOL, VM(implicit_ht), NULL},
    {"hugepages_kib", FIELD_FLOOR, VM(hugepages_kib), NULL},
    {"numa", FIELD_FLOOR, VM(numa_nodes), READ_WITH(read_vm_numa)},
    {"devices", FIELD_LIST, LIST_AT(struct model_vm, devices), &model_device_shape},
    {"blockers", FIELD_STRINGS, VM(blockers), NULL},
    {"needs", FIELD_STRINGS, VM(need_texts), NULL},
    {"max_downtime_ms", FIELD_FLOOR, VM(max_downtime_ms), NULL},
    {"paused_handover", FIELD_BOOL, VM(paused_handover), NULL},
    {"small_pages", FIELD_BOOL, VM(small_pages), NULL},
    {"memory_growth_mib", FIELD_CEIL, VM(memory_growth_mib), NULL},
    {"dedicated_cpus", FIELD_STRING, VM(dedicated_cpus), NULL},
    {"qemu", FIELD_STRING, VM(qemu), NULL},
    {"postcopy_allowed", FIELD_BOOL, VM(postcopy_allowed), NULL},
    {"last_move", FIELD_TIME, VM(last_move), NULL},
    {"previous_host", FIELD_STRING, VM(previous_host), NULL},
    {"moves_24h", FIELD_FLOOR, VM(moves_24h), NULL},
    {"moved_ms", FIELD_FLOOR, VM(moved_ms), NULL},
    {"moved_mib", FIELD_FLOOR, VM(moved_mib), NULL},
    {"moved_zstd_mib", FIELD_FLOOR, VM(moved_zstd_mib), NULL},
    {"moved_downtime_ms", FIELD_FLOOR, VM(moved_downtime_ms), NULL},
    {"hold_until", FIELD_TIME, VM(hold_until), NULL},
    {"hold_after_move", FIELD_BOOL, VM(hold_after_move), NULL},
    {"idle_since", FIELD_TIME, VM(idle_since), NULL},
    {"stopped_at", FIELD_TIME, VM(stopped_at), NULL},
    {"stopped_by", FIELD_STRING, VM(stopped_by), NULL},
    {"runs_despite", FIELD_STRING, VM(runs_despite), NULL},
    {"runs_until", FIELD_TIME, VM(runs_until), NULL},
    {"drain_fallback", FIELD_STRING, VM(drain_fallback), NULL},
    VM_METRICS(VM_TOP){0},
};

static int finish_vm(struct fields_ctx *c, const struct where *w, void *item)
{
    struct model_vm *vm = item;
    if (vm->need_texts.known && split_needs(c, &(struct where){.up = w, .key = "needs"}, vm) < 0)
        return -ERR_INVALID;
    vm->id = vm->uuid != NULL ? vm->uuid : vm->name;
    if (vm->id == NULL || vm->id[0] == '\0')
        return fields_bad(c, w, "uuid is missing");
    set_default(&vm->priority, 50);
    set_default(&vm->local_disks, 0);
    set_default(&vm->largest_disk_mib, 0);
    vm->host = vm->home = vm->in_flight_to = vm->keep_rule = MODEL_NONE;
    vm->carried = vm->carrier != NULL;
    if (vm->manager == NULL)
        vm->manager = vm->carrier;
    return 0;
}

const struct field_shape model_vm_shape = {
    .fields = vm_fields,
    .size = sizeof(struct model_vm),
    .finish = finish_vm,
};
