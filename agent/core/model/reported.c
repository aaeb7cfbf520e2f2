#include "agent/core/model/reported.h"

#include "agent/core/fleet/view.h"
#include "planner/core/model/fields_value.h"
#include "planner/core/model/model_fields.h"
#include "planner/core/model/network.h"
#include "planner/core/model/pool_fault.h"
#include "planner/core/model/rekey.h"
#include "proto/base/names.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* ---- tags ---- */

void fleet_set_local_tags(struct fleet_model *fleet, struct model_tags *tags,
                          Skein__Tag *const *local, size_t n)
{
    for (size_t i = 0; i < n; i++)
        fleet_set_tag(fleet, tags, local[i]->key, local[i]->value);
}

void fleet_set_signed_tags(struct fleet_model *fleet, struct model_tags *tags,
                           const struct settings *settings, enum tag_kind kind, const char *id)
{
    const struct settings_entry *entries;
    size_t n = tags_list(settings, kind, id, &entries);
    for (size_t i = 0; i < n; i++)
        fleet_set_tag(fleet, tags, reported_text(tags_key_of(&entries[i])),
                      entries[i].value->setting);
}

/* ---- hosts ---- */

void fleet_set_summary(struct model_host *h, const Skein__HostSummary *s)
{
    h->incarnation = METRIC_GET(s, incarnation);
    if (s->has_cores)
        h->cores = (milli)s->cores * 1000;
    h->cpu_overcommit = METRIC_GET(s, cpu_overcommit_milli);
    if (s->has_inlet_critical_celsius)
        h->inlet_critical_celsius = (milli)s->inlet_critical_celsius * 1000;
    if (s->has_cpu_throttle_celsius)
        h->cpu_throttle_celsius = (milli)s->cpu_throttle_celsius * 1000;
    h->failed_parts = reported_text(s->failed_parts);
    h->total_mib = METRIC_GET(s, memory_total_mib);
    h->reserved_mib = METRIC_GET(s, memory_reserved_mib);
    h->memory_overcommit = METRIC_GET(s, memory_overcommit_milli);
#define X(member, wire, ...) h->member = METRIC_GET(s, wire);
    HOST_METRICS(X)
#undef X
}

/* Once the hypervisor has responded, an empty list means that the host has no such thing. */
static bool is_observed(const Skein__HostCapability *c)
{
    return c->arch != NULL;
}

static void set_hugepages(struct fleet_model *fleet, struct model_host *h,
                          const Skein__HostCapability *c)
{
    struct model_hugepages *pools = arena_array(&fleet->arena, c->n_hugepages, sizeof *pools);
    for (size_t i = 0; i < c->n_hugepages; i++) {
        const Skein__HugePages *p = c->hugepages[i];
        int64_t size_kib = (int64_t)p->size_kib;
        if (size_kib == 0 || FIND_BY_VALUE(pools, h->n_hugepages, size_kib, size_kib) != NULL)
            continue;
        struct model_hugepages *pool = &pools[h->n_hugepages++];
        fields_init_item(&model_hugepages_shape, pool);
        pool->size_kib = size_kib;
        pool->total = METRIC_GET(p, total);
        pool->free = METRIC_GET(p, free);
    }
    if (h->n_hugepages > 0 || is_observed(c))
        h->hugepages = pools;
}

static void set_numa(struct fleet_model *fleet, struct model_host *h,
                     const Skein__HostCapability *c)
{
    for (size_t i = 0; i < c->n_numa; i++) {
        h->numa = fleet_grow(fleet, h->numa, h->n_numa, sizeof *h->numa);
        struct model_numa *node = &h->numa[h->n_numa++];
        fields_init_item(&model_numa_shape, node);
        if (c->numa[i]->has_cores)
            node->cores = (milli)c->numa[i]->cores * 1000;
        node->memory_mib = METRIC_GET(c->numa[i], memory_mib);
        node->free_mib = METRIC_GET(c->numa[i], free_mib);
    }
}

static void set_storage(struct fleet_model *fleet, struct model_host *h,
                        const Skein__HostCapability *c)
{
    struct model_storage *pools = arena_array(&fleet->arena, c->n_storage, sizeof *pools);
    const char *highest = "";
    for (size_t i = 0; i < c->n_storage; i++) {
        const Skein__Pool *p = c->storage[i];
        if (!is_nonempty(p->name))
            continue;
        /* Agents send up to a thousand pools in order, which saves the search for a duplicate. */
        if (strcmp(p->name, highest) > 0)
            highest = p->name;
        else if (FIND_BY_TEXT(pools, h->n_storage, name, p->name) != NULL)
            continue;
        struct model_storage *pool = &pools[h->n_storage++];
        fields_init_item(&model_storage_shape, pool);
        pool->name = p->name;
        pool->shared = REPORTED_FLAG(p, shared);
        pool->free_mib = METRIC_GET(p, free_mib);
        pool->total_mib = METRIC_GET(p, total_mib);
        pool->mount = reported_text(p->mount);
        pool->mount_by_address = reported_text(p->mount_by_address);
    }
    for (size_t i = 0; i < c->n_offers; i++) {
        struct pool_fault fault;
        if (!pool_fault_parse(c->offers[i], &fault))
            continue;
        struct model_storage *pool = FIND_BY_TEXT(pools, h->n_storage, name, fault.pool);
        if (pool != NULL)
            pool->fault = reported_text(fault.text);
    }
    if (h->n_storage > 0 || is_observed(c))
        h->storage = pools;
}

struct model_network *fleet_add_network(struct fleet_model *fleet, struct model_host *h,
                                        const char *name)
{
    h->connectivity =
        fleet_grow(fleet, h->connectivity, h->n_connectivity, sizeof *h->connectivity);
    struct model_network *network = &h->connectivity[h->n_connectivity++];
    fields_init_item(&model_network_shape, network);
    network->name = name;
    return network;
}

static void set_connectivity(struct fleet_model *fleet, struct model_host *h,
                             const Skein__HostCapability *c)
{
    for (size_t i = 0; i < c->n_connectivity; i++) {
        const Skein__HostNetwork *report = c->connectivity[i];
        if (!is_nonempty(report->name))
            continue;
        struct model_network *network = fleet_add_network(fleet, h, report->name);
        network->uplink = network_parse_uplink(report->uplink);
        network->forward = network_parse_forward(report->forward);
        network->port = reported_text(report->port);
        network->blocked_s = METRIC_GET(report, blocked_s);
        network->gateways = reported_texts(report->gateways, report->n_gateways);
    }
}

struct model_strings fleet_split_names(struct fleet_model *fleet, const char *setting)
{
    struct model_strings list = {0};
    _cleanup_json_ json_t *names = names_split(setting, NAMES_WORDS);
    JSON_EACH (name, names) {
        list.items = fleet_grow(fleet, list.items, list.n, sizeof *list.items);
        list.items[list.n++] = fleet_copy_text(fleet, json_string_value(name));
    }
    list.known = list.n > 0;
    return list;
}

void fleet_set_capability(struct fleet_model *fleet, struct model_host *h,
                          const Skein__HostCapability *c)
{
    h->cpu_model = reported_text(c->cpu_model);
    h->cpu_features = reported_texts(c->cpu_features, c->n_cpu_features);
    h->usable_models = reported_texts(c->usable_models, c->n_usable_models);
    h->failure_domain = reported_text(c->failure_domain);
    fleet_set_local_tags(fleet, &h->tags, c->tags, c->n_tags);
    if (c->managed != NULL && c->managed->member)
        h->carrier = reported_text(c->managed->manager);
    if (c->has_fan_percent)
        h->fan_percent = (milli)c->fan_percent * 1000;
    if (c->has_throttled_percent)
        h->throttled_percent = (milli)c->throttled_percent * 1000;
    set_hugepages(fleet, h, c);
    set_numa(fleet, h, c);
    set_storage(fleet, h, c);
    h->networks = reported_texts(c->networks, c->n_networks);
    h->networks.known = c->n_networks > 0 || is_observed(c);
    set_connectivity(fleet, h, c);
    h->offers = reported_texts(c->offers, c->n_offers);
    h->migration_mbps = METRIC_GET(c, migration_mbps);
    h->interface_mbps = METRIC_GET(c, interface_mbps);
    h->migration_limit_mib_s = METRIC_GET(c, migration_limit_mib_s);
    if (c->zstd_mib_s > 0)
        h->zstd_mib_s = c->zstd_mib_s;
    h->arch = reported_text(c->arch);
    h->machines = reported_texts(c->machines, c->n_machines);
    h->qemu = reported_text(c->qemu);
    h->libvirt = reported_text(c->libvirt);
    h->fixed_defects = reported_texts(c->fixed_defects, c->n_fixed_defects);
    h->host_uuid = reported_text(c->hypervisor_uuid);
    h->lock_manager = reported_text(c->lock_manager);
    h->saved_images = reported_texts(c->saved_images, c->n_saved_images);
    if (c->reception != NULL) {
        h->cannot_receive = reported_text(c->reception->obstacle);
        h->may_not_receive = reported_text(c->reception->doubt);
        h->hooks = reported_texts(c->reception->hooks, c->reception->n_hooks);
        h->hooks.known = true;
    }
}

/* ---- VMs ---- */

static void set_devices(struct fleet_model *fleet, struct model_vm *vm,
                        const Skein__VmDetail *detail)
{
    for (size_t i = 0; i < detail->n_devices; i++) {
        vm->devices = fleet_grow(fleet, vm->devices, vm->n_devices, sizeof *vm->devices);
        struct model_device *device = &vm->devices[vm->n_devices++];
        fields_init_item(&model_device_shape, device);
        device->type = reported_text(detail->devices[i]->type);
        device->migratable = tri_of(detail->devices[i]->migratable);
    }
}

void fleet_set_needs(struct fleet_model *fleet, struct model_vm *vm, const Skein__VmDetail *detail)
{
    vm->carrier = reported_text(detail->carried ? detail->manager : NULL);
    vm->storage = reported_texts(detail->storage, detail->n_storage);
    vm->local_disk_mib = METRIC_GET(detail, local_disk_mib);
    vm->networks = reported_texts(detail->networks, detail->n_networks);
    vm->need_texts = reported_texts(detail->needs, detail->n_needs);
    vm->managed_save = tri_if(texts_contain_n(detail->state_items, detail->n_state_items,
                                              inventory_name(ITEM_MANAGED_SAVE)));
    vm->machine = reported_text(detail->machine);
    vm->cpu_model = reported_text(detail->cpu_model);
    vm->cpu_features = reported_texts(detail->cpu_features, detail->n_cpu_features);
    vm->cpu_without = reported_texts(detail->cpu_without, detail->n_cpu_without);
    if (detail->cpu_compared) /* an empty list is a result too */
        vm->cpu_without.known = true;
    vm->implicit_ht = tri_if(detail->implicit_ht);
    vm->hugepages_kib = METRIC_GET(detail, hugepages_kib);
    vm->memory_growth_mib = METRIC_GET(detail, memory_growth_mib);
    vm->small_pages = tri_if(detail->small_pages);
    vm->dedicated_cpus = reported_text(detail->dedicated_cpus);
    vm->qemu = reported_text(detail->qemu);
    set_devices(fleet, vm, detail);
    vm->max_downtime_ms = METRIC_GET(detail, max_downtime_ms);
    vm->postcopy_allowed = REPORTED_FLAG(detail, postcopy_allowed);
}
