#include "planner/core/model/model_fields.h"

#include <inttypes.h>

#include "planner/core/model/network.h"
#include "proto/base/failure_domain.h"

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
    HOST_METRICS(HOST_TEMPERATURE){0},
};

static int read_curve(struct fields_ctx *c, const struct jnode *v, const struct where *w, void *obj)
{
    struct model_host *h = obj;
    if (v->type != J_ARRAY || v->n != MODEL_CURVE)
        return fields_bad(
            c, w, "must be a list of %d numbers: the power in watts at 0, 10 ... 100 %% load",
            MODEL_CURVE);
    for (int i = 0; i < MODEL_CURVE; i++) {
        const struct jnode *x = v->items[i];
        struct where at = {.up = w, .index = i};
        if ((x->type != J_INTEGER && x->type != J_REAL) || x->real < 0)
            return fields_bad(c, &at, "must be a number that is not negative");
        h->curve_watts[i] = (milli)(x->real * 1000 + 0.5);
    }
    return 0;
}

static const struct field power_fields[] = {
    {"curve_watts", FIELD_CALL, 0, read_curve},
    {"can_wake", FIELD_BOOL, HOST(can_wake), NULL},
    {"wake_seconds", FIELD_CEIL, HOST(wake_seconds), NULL},
    {"standby_allowed", FIELD_BOOL, HOST(standby_allowed), NULL},
    {"last_wake_proof", FIELD_TIME, HOST(last_wake_proof), NULL},
    {"woken_at", FIELD_TIME, HOST(woken_at), NULL},
    {"wakes_24h", FIELD_FLOOR, HOST(wakes_24h), NULL},
    {"needed_for", FIELD_STRING, HOST(needed_for), NULL},
    HOST_METRICS(HOST_POWER){0},
};

DEFINE_OBJECT_READER(read_cpu, cpu_fields)
DEFINE_OBJECT_READER(read_memory, memory_fields)
DEFINE_OBJECT_READER(read_pressure, pressure_fields)
DEFINE_OBJECT_READER(read_temperature, temperature_fields)
DEFINE_OBJECT_READER(read_power, power_fields)

static const struct field hugepages_fields[] = {
    {"size_kib", FIELD_FLOOR, offsetof(struct model_hugepages, size_kib), NULL},
    {"total", FIELD_FLOOR, offsetof(struct model_hugepages, total), NULL},
    {"free", FIELD_FLOOR, offsetof(struct model_hugepages, free), NULL},
    {0},
};

static int read_page_pool(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                          struct model_hugepages *ret)
{
    *ret = (struct model_hugepages){QUANTITY_UNKNOWN, QUANTITY_UNKNOWN, QUANTITY_UNKNOWN};
    int rc = fields_read(c, hugepages_fields, v, w, ret);
    if (rc == 0 && ret->size_kib <= 0)
        rc = fields_bad(c, w, "size_kib is missing");
    if (rc == 0 && FIND_BY_VALUE(ret - w->index, w->index, size_kib, ret->size_kib) != NULL)
        rc = fields_bad(c, w, "size_kib %" PRId64 " stands twice", ret->size_kib);
    return rc;
}

DEFINE_LIST_READER(read_hugepages, struct model_host, hugepages, n_hugepages, read_page_pool)

static const struct field numa_fields[] = {
    {"cores", FIELD_MILLI, offsetof(struct model_numa, cores), NULL},
    {"memory_mib", FIELD_FLOOR, offsetof(struct model_numa, memory_mib), NULL},
    {"free_mib", FIELD_FLOOR, offsetof(struct model_numa, free_mib), NULL},
    {0},
};

static int read_numa_node(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                          struct model_numa *ret)
{
    *ret = (struct model_numa){QUANTITY_UNKNOWN, QUANTITY_UNKNOWN, QUANTITY_UNKNOWN};
    return fields_read(c, numa_fields, v, w, ret);
}

DEFINE_LIST_READER(read_numa, struct model_host, numa, n_numa, read_numa_node)

static const struct field storage_fields[] = {
    {"name", FIELD_STRING, offsetof(struct model_storage, name), NULL},
    {"shared", FIELD_BOOL, offsetof(struct model_storage, shared), NULL},
    {"free_mib", FIELD_FLOOR, offsetof(struct model_storage, free_mib), NULL},
    {"total_mib", FIELD_FLOOR, offsetof(struct model_storage, total_mib), NULL},
    {"mount", FIELD_STRING, offsetof(struct model_storage, mount), NULL},
    {0},
};

static int read_one_storage(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                            struct model_storage *ret)
{
    *ret = (struct model_storage){
        .shared = TRI_UNKNOWN, .free_mib = QUANTITY_UNKNOWN, .total_mib = QUANTITY_UNKNOWN};
    if (v->type == J_STRING)
        return fields_string(c, v, w, &ret->name);
    int rc = fields_read(c, storage_fields, v, w, ret);
    if (rc == 0 && ret->name == NULL)
        rc = fields_bad(c, w, "name is missing");
    return rc;
}

static int read_host_storage(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                             struct model_storage *ret)
{
    int rc = read_one_storage(c, v, w, ret);
    if (rc == 0 && FIND_BY_VALUE(ret - w->index, w->index, name, ret->name) != NULL)
        rc = fields_bad(c, w, "storage \"%s\" stands twice", ret->name);
    return rc;
}

DEFINE_LIST_READER(read_storage, struct model_host, storage, n_storage, read_host_storage)

DEFINE_WORD_READER(read_uplink, enum network_uplink, network_uplink_names)
DEFINE_WORD_READER(read_forward, enum network_forward, network_forward_names)

static const struct field network_fields[] = {
    {"name", FIELD_STRING, offsetof(struct model_network, name), NULL},
    {"uplink", FIELD_CALL, offsetof(struct model_network, uplink), read_uplink},
    {"port", FIELD_STRING, offsetof(struct model_network, port), NULL},
    {"forward", FIELD_CALL, offsetof(struct model_network, forward), read_forward},
    {"gateways", FIELD_STRINGS, offsetof(struct model_network, gateways), NULL},
    {"silent_guest", FIELD_STRING, offsetof(struct model_network, silent_guest), NULL},
    {0},
};

static int read_network(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                        struct model_network *ret)
{
    *ret = (struct model_network){.uplink = UPLINK_UNKNOWN};
    int rc = fields_read(c, network_fields, v, w, ret);
    if (rc == 0 && ret->name == NULL)
        rc = fields_bad(c, w, "name is missing");
    return rc;
}

DEFINE_LIST_READER(read_connectivity, struct model_host, connectivity, n_connectivity, read_network)

static const struct field alert_fields[] = {
    {"name", FIELD_STRING, offsetof(struct model_alert, name), NULL},
    {"since", FIELD_TIME, offsetof(struct model_alert, since), NULL},
    {"labels", FIELD_TAGS, offsetof(struct model_alert, labels), NULL},
    {0},
};

static int read_alert(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                      struct model_alert *ret)
{
    ret->since = QUANTITY_UNKNOWN;
    int rc = fields_read(c, alert_fields, v, w, ret);
    if (rc == 0 && ret->name == NULL)
        rc = fields_bad(c, w, "name is missing");
    return rc;
}

DEFINE_LIST_READER(read_alerts, struct model_host, alerts, n_alerts, read_alert)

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

DEFINE_WORD_READER(read_host_state, enum host_state, host_states)

static int read_failure_domain(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                               void *obj)
{
    const char **domain = &((struct model_host *)obj)->failure_domain;
    int rc = fields_string(c, v, w, domain);
    if (rc < 0)
        return rc;
    _cleanup_(freep) char *path = failure_domain_normalize(*domain);
    *domain = intern(&c->strings, path, strlen(path));
    return 0;
}

static const struct field host_fields[] = {
    {"name", FIELD_STRING, HOST(name), NULL},
    {"state", FIELD_CALL, HOST(state), read_host_state},
    {"observed_at", FIELD_TIME, HOST(observed_at), NULL},
    {"incarnation", FIELD_FLOOR, HOST(incarnation), NULL},
    {"failure_domain", FIELD_CALL, 0, read_failure_domain},
    {"site", FIELD_STRING, HOST(site), NULL},
    {"failover_site", FIELD_STRING, HOST(failover_site), NULL},
    {"drain_to_site", FIELD_STRING, HOST(drain_to_site), NULL},
    {"drain_fallback", FIELD_STRING, HOST(drain_fallback), NULL},
    {"tags", FIELD_TAGS, HOST(tags), NULL},
    {"alerts", FIELD_CALL, 0, read_alerts},
    {"carrier", FIELD_STRING, HOST(carrier), NULL},
    {"voter", FIELD_BOOL, HOST(voter), NULL},
    {"cpu", FIELD_CALL, 0, read_cpu},
    {"memory", FIELD_CALL, 0, read_memory},
    {"pressure", FIELD_CALL, 0, read_pressure},
    {"external", FIELD_VALUES, HOST(external), NULL},
    {"hugepages", FIELD_CALL, 0, read_hugepages},
    {"numa", FIELD_CALL, 0, read_numa},
    {"temperature", FIELD_CALL, 0, read_temperature},
    {"power", FIELD_CALL, 0, read_power},
    {"storage", FIELD_CALL, 0, read_storage},
    {"networks", FIELD_STRINGS, HOST(networks), NULL},
    {"connectivity", FIELD_CALL, 0, read_connectivity},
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
    {"host_uuid", FIELD_STRING, HOST(host_uuid), NULL},
    {"lock_manager", FIELD_STRING, HOST(lock_manager), NULL},
    {"saved_images", FIELD_STRINGS, HOST(saved_images), NULL},
    HOST_METRICS(HOST_TOP){0},
};

static const struct model_host host_unknown = {.observed_at = QUANTITY_UNKNOWN,
                                               .incarnation = QUANTITY_UNKNOWN,
                                               .voter = TRI_UNKNOWN,
                                               .counts_tls_records = TRI_UNKNOWN,
                                               .cpu_class = MODEL_NONE,
                                               .cores = QUANTITY_UNKNOWN,
                                               .cpu_overcommit = 1000,
                                               .total_mib = QUANTITY_UNKNOWN,
                                               .reserved_mib = 0,
                                               .memory_overcommit = 1000,
                                               .curve_watts = {QUANTITY_UNKNOWN},
                                               .can_wake = TRI_UNKNOWN,
                                               .standby_allowed = TRI_UNKNOWN,
                                               .wake_seconds = QUANTITY_UNKNOWN,
                                               .last_wake_proof = QUANTITY_UNKNOWN,
                                               .woken_at = QUANTITY_UNKNOWN,
                                               .wakes_24h = QUANTITY_UNKNOWN,
                                               .migration_mbps = QUANTITY_UNKNOWN,
                                               .measured_out_mbps = QUANTITY_UNKNOWN,
                                               .measured_in_mbps = QUANTITY_UNKNOWN,
                                               .measured_setup_ms = QUANTITY_UNKNOWN,
                                               HOST_METRICS(METRIC_UNKNOWN)};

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

int model_read_host(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                    struct raw_host *ret)
{
    *ret = (struct raw_host){.host = host_unknown, .index = w->index};
    int rc = fields_read(c, host_fields, v, w, &ret->host);
    if (rc < 0)
        return rc;
    if (ret->host.name == NULL || ret->host.name[0] == '\0')
        return fields_bad(c, w, "name is missing");
    ret->host.hugepages_known = ret->host.hugepages != NULL;
    ret->host.numa_known = ret->host.numa != NULL;
    ret->host.storage_known = ret->host.storage != NULL;
    ret->host.implausible = find_implausible(&ret->host);
    if (ret->host.implausible != NULL)
        fields_warn(c, w, "host %s cannot be a destination: %s", ret->host.name,
                    ret->host.implausible);
    return 0;
}

/* ---- VMs ---- */

/* The offset of a VM field. This works for a raw_vm too, whose first member is the model_vm. */
#define VM(f) offsetof(struct model_vm, f)
#define VM_ROW(wanted, member, wire, type, group, key, ...)                                        \
    METRIC_IF(wanted, group)({#key, FIELD_##type, VM(member), NULL}, )
#define VM_TOP(...) VM_ROW(top, __VA_ARGS__)
#define VM_PRESSURE(...) VM_ROW(pressure, __VA_ARGS__)

static const struct field vm_pressure_fields[] = {VM_METRICS(VM_PRESSURE){0}};
DEFINE_OBJECT_READER(read_vm_pressure, vm_pressure_fields)

DEFINE_WORD_READER(read_vm_state, enum vm_state, vm_states)

/* Names, or objects with a name: what a VM needs of storage. */
static int read_storage_name(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                             const char **ret)
{
    struct model_storage s;
    int rc = read_one_storage(c, v, w, &s);
    *ret = s.name;
    return rc;
}

DEFINE_LIST_READER(read_vm_storage, struct model_vm, storage.items, storage.n, read_storage_name)

/* A number of nodes, or a list with one entry a node. */
static int read_vm_numa(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                        void *obj)
{
    struct model_vm *vm = obj;
    if (v->type == J_ARRAY)
        vm->numa_nodes = (int64_t)v->n;
    else if (v->type == J_INTEGER && v->integer >= 0)
        vm->numa_nodes = v->integer;
    else
        return fields_bad(c, w, "must be a number of NUMA nodes or a list of NUMA nodes");
    return 0;
}

struct raw_device {
    const char *type;
    enum tri migratable;
};

static const struct field device_fields[] = {
    {"type", FIELD_STRING, offsetof(struct raw_device, type), NULL},
    {"migratable", FIELD_BOOL, offsetof(struct raw_device, migratable), NULL},
    {"address", FIELD_ANY, 0, NULL},
    {"name", FIELD_ANY, 0, NULL},
    {0},
};

static int read_device(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                       struct model_device *ret)
{
    struct raw_device d = {.migratable = TRI_UNKNOWN};
    int rc = v->type == J_STRING ? fields_string(c, v, w, &d.type)
                                 : fields_read(c, device_fields, v, w, &d);
    ret->type = d.type != NULL ? d.type : "device";
    ret->migratable = d.migratable == TRI_YES;
    return rc;
}

DEFINE_LIST_READER(read_devices, struct model_vm, devices, n_devices, read_device)

#define FILE_FIELD(member) offsetof(struct model_file, member)

static const struct field file_fields[] = {
    {"disk", FIELD_STRING, FILE_FIELD(disk), NULL},
    {"path", FIELD_STRING, FILE_FIELD(path), NULL},
    {"pool", FIELD_STRING, FILE_FIELD(pool), NULL},
    {"mib", FIELD_CEIL, FILE_FIELD(mib), NULL},
    {"read_only", FIELD_BOOL, FILE_FIELD(read_only), NULL},
    {"deleted", FIELD_BOOL, FILE_FIELD(deleted), NULL},
    {"needs_holes", FIELD_BOOL, FILE_FIELD(needs_holes), NULL},
    {0},
};

static int read_file(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                     struct model_file *ret)
{
    *ret = (struct model_file){
        .disk = "", .read_only = TRI_NO, .deleted = TRI_NO, .needs_holes = TRI_NO};
    int rc = fields_read(c, file_fields, v, w, ret);
    if (rc < 0)
        return rc;
    const char *name = ret->path != NULL ? strrchr(ret->path, '/') : NULL;
    if (name == NULL)
        return fields_bad(c, w, "must have a \"path\" with a directory");
    ret->directory = intern(&c->strings, ret->path, (size_t)(name - ret->path));
    return 0;
}

DEFINE_LIST_READER(read_files, struct model_vm, files, n_files, read_file)

static int read_needs(struct fields_ctx *c, const struct jnode *v, const struct where *w, void *obj)
{
    struct model_vm *vm = obj;
    struct model_strings texts = {0};
    int rc = fields_strings(c, v, w, &texts);
    vm->needs = arena_array(c->arena, (size_t)texts.n, sizeof *vm->needs);
    for (int i = 0; rc == 0 && i < texts.n; i++) {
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
    return rc;
}

static int read_vm_carrier(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                           void *obj)
{
    struct model_vm *vm = obj;
    vm->carried = true;
    return fields_string(c, v, w, &vm->manager);
}

static const struct field vm_fields[] = {
    {"name", FIELD_STRING, VM(name), NULL},
    {"uuid", FIELD_STRING, VM(uuid), NULL},
    {"host", FIELD_STRING, offsetof(struct raw_vm, host_name), NULL},
    {"state", FIELD_CALL, VM(state), read_vm_state},
    {"owner", FIELD_STRING, VM(owner), NULL},
    {"manager", FIELD_STRING, VM(manager), NULL},
    {"carrier", FIELD_CALL, 0, read_vm_carrier},
    {"priority", FIELD_FLOOR, VM(priority), NULL},
    {"tags", FIELD_TAGS, VM(tags), NULL},
    {"persistent", FIELD_BOOL, VM(persistent), NULL},
    {"autostart", FIELD_BOOL, VM(autostart), NULL},
    {"paused_by_user", FIELD_BOOL, VM(paused_by_user), NULL},
    {"managed_save", FIELD_BOOL, VM(managed_save), NULL},
    {"pressure", FIELD_CALL, 0, read_vm_pressure},
    {"external", FIELD_VALUES, VM(external), NULL},
    {"vcpus", FIELD_CEIL, VM(vcpus), NULL},
    {"memory_mib", FIELD_CEIL, VM(memory_mib), NULL},
    {"storage", FIELD_CALL, 0, read_vm_storage},
    {"local_disk_mib", FIELD_CEIL, VM(local_disk_mib), NULL},
    {"files", FIELD_CALL, 0, read_files},
    {"copy_refusals", FIELD_STRINGS, VM(copy_refusals), NULL},
    {"local_disks", FIELD_CEIL, VM(local_disks), NULL},
    {"largest_disk_mib", FIELD_CEIL, VM(largest_disk_mib), NULL},
    {"networks", FIELD_STRINGS, VM(networks), NULL},
    {"machine", FIELD_STRING, VM(machine), NULL},
    {"cpu_model", FIELD_STRING, VM(cpu_model), NULL},
    {"cpu_features", FIELD_STRINGS, VM(cpu_features), NULL},
    {"cpu_without", FIELD_STRINGS, VM(cpu_without), NULL},
    {"hugepages_kib", FIELD_FLOOR, VM(hugepages_kib), NULL},
    {"numa", FIELD_CALL, 0, read_vm_numa},
    {"devices", FIELD_CALL, 0, read_devices},
    {"blockers", FIELD_STRINGS, VM(blockers), NULL},
    {"needs", FIELD_CALL, 0, read_needs},
    {"max_downtime_ms", FIELD_FLOOR, VM(max_downtime_ms), NULL},
    {"paused_handover", FIELD_BOOL, VM(paused_handover), NULL},
    {"small_pages", FIELD_BOOL, VM(small_pages), NULL},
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
    {"stopped_by", FIELD_STRING, VM(stopped_by), NULL},
    {"drain_fallback", FIELD_STRING, VM(drain_fallback), NULL},
    VM_METRICS(VM_TOP){0},
};

static const struct model_vm vm_unknown = {.host = MODEL_NONE,
                                           .home = MODEL_NONE,
                                           .priority = 50,
                                           .persistent = TRI_UNKNOWN,
                                           .autostart = TRI_UNKNOWN,
                                           .paused_by_user = TRI_UNKNOWN,
                                           .managed_save = TRI_UNKNOWN,
                                           .vcpus = QUANTITY_UNKNOWN,
                                           .memory_mib = QUANTITY_UNKNOWN,
                                           .local_disk_mib = QUANTITY_UNKNOWN,
                                           .hugepages_kib = QUANTITY_UNKNOWN,
                                           .numa_nodes = QUANTITY_UNKNOWN,
                                           .max_downtime_ms = QUANTITY_UNKNOWN,
                                           .paused_handover = TRI_UNKNOWN,
                                           .small_pages = TRI_UNKNOWN,
                                           .postcopy_allowed = TRI_UNKNOWN,
                                           .last_move = QUANTITY_UNKNOWN,
                                           .hold_until = QUANTITY_UNKNOWN,
                                           .hold_after_move = TRI_UNKNOWN,
                                           .moves_24h = QUANTITY_UNKNOWN,
                                           .moved_ms = QUANTITY_UNKNOWN,
                                           .moved_mib = QUANTITY_UNKNOWN,
                                           .moved_zstd_mib = QUANTITY_UNKNOWN,
                                           .moved_downtime_ms = QUANTITY_UNKNOWN,
                                           .in_flight_to = MODEL_NONE,
                                           .keep_rule = MODEL_NONE,
                                           VM_METRICS(METRIC_UNKNOWN)};

int model_read_vm(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                  struct raw_vm *ret)
{
    *ret = (struct raw_vm){.vm = vm_unknown, .index = w->index};
    int rc = fields_read(c, vm_fields, v, w, ret);
    if (rc < 0)
        return rc;
    ret->vm.storage.known = ret->vm.storage.items != NULL;
    ret->vm.id = ret->vm.uuid != NULL ? ret->vm.uuid : ret->vm.name;
    if (ret->vm.id == NULL || ret->vm.id[0] == '\0')
        return fields_bad(c, w, "uuid is missing");
    return 0;
}
