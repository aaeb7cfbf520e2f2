/* restart_snapshot.c - adds interrupted VMs to the fleet, as their stored definitions describe
 * them. */
#include "agent/core/model/reported.h"
#include "agent/core/orders/tags.h"
#include "agent/core/restart/restart_plan.h"
#include "planner/core/constraints/processor.h"
#include "planner/core/model/fields_value.h"
#include "planner/core/model/fleet_json.h"
#include "planner/core/model/model_fields.h"
#include "planner/core/model/tag_values.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* The planner restarts the VMs of whole hosts, and allows none to return to its host. A VM
 * therefore waits on a stand-in for its last host, which has this suffix. */
#define FAILED_SUFFIX " (failed)"

/* A new leader may know nothing about the failed host. Definitions from agents older than 0.5.0 do
 * not describe it either, so it is assumed to have had the storage of another host. */
static struct model_host *add_stand_in(struct fleet_model *fleet, const char *name,
                                       const char *last_host)
{
    struct model_host *host = fleet_put_host(fleet, name);
    const struct model_host *known = fleet_find_host(fleet, last_host);
    if (known != NULL)
        *host = *known;
    for (size_t i = 0; i < fleet->n_hosts && host->storage == NULL; i++) {
        host->storage = fleet->hosts[i].storage;
        host->n_storage = fleet->hosts[i].n_storage;
    }
    if (host->storage != NULL) /* add_recorded_facts() edits the pools */
        host->storage = arena_copy_array(&fleet->arena, host->storage, host->n_storage, 0,
                                         sizeof *host->storage);
    host->name = name;
    host->state = HOST_MAINTENANCE;
    host->voter = TRI_UNKNOWN;
    host->host_uuid = NULL;
    host->qemu = NULL; /* a boot needs the machine type, but no QEMU version */
    return host;
}

/* Returns the placeholder host for the VMs of last_host, adding that host if needed. */
static struct model_host *waiting_place(struct fleet_model *fleet, const char *last_host)
{
    _cleanup_(freep) char *name = xasprintf("%.200s" FAILED_SUFFIX, last_host);
    struct model_host *host = fleet_find_host(fleet, name);
    return host != NULL ? host : add_stand_in(fleet, fleet_copy_text(fleet, name), last_host);
}

/* Adds what a definition records about its host (restart_record.h). home may be NULL. */
static void add_recorded_facts(struct fleet_model *fleet, struct model_host *host,
                               const Skein__HostCapability *home)
{
    if (home == NULL)
        return;
    struct model_host facts;
    fields_init_item(&model_host_shape, &facts);
    fleet_set_capability(fleet, &facts, home);
    if (facts.arch != NULL)
        host->arch = facts.arch;
    if (facts.lock_manager != NULL)
        host->lock_manager = facts.lock_manager;
    if (facts.cpu_model != NULL && host->cpu_model == NULL) {
        host->cpu_model = facts.cpu_model;
        host->cpu_features = facts.cpu_features;
        host->usable_models = facts.usable_models;
    }
    for (int i = 0; i < facts.n_storage; i++) {
        struct model_storage *pool =
            FIND_BY_TEXT(host->storage, host->n_storage, name, facts.storage[i].name);
        if (pool == NULL) {
            host->storage = fleet_grow(fleet, host->storage, host->n_storage, sizeof *pool);
            pool = &host->storage[host->n_storage++];
        }
        *pool = facts.storage[i];
    }
}

bool restart_vm_uses_host_cpu_model(const Skein__VmDefinition *d)
{
    static const char mode[] = "<cpu mode='host-";
    return processor_is_hosts(d->vm->cpu_model) ||
           (d->xml.len > 0 && memmem(d->xml.data, d->xml.len, mode, strlen(mode)) != NULL);
}

/* The signed tag counts at once, because a failed host cannot add it to the definition. */
bool restart_accepts_weaker_confinement(const struct settings *settings,
                                        const Skein__VmDefinition *d)
{
    return tag_value_is_yes(tags_get_for_vm(settings, d->vm, TAG_WEAKER_CONFINEMENT));
}

static void drop_confinement(struct fleet_model *fleet, struct model_vm *vm)
{
    const struct model_strings needs = vm->need_texts;
    vm->need_texts = (struct model_strings){0};
    for (int i = 0; i < needs.n; i++)
        if (!starts_with(needs.items[i], "confinement:"))
            fleet_append_text(fleet, &vm->need_texts, needs.items[i]);
}

/* Obstacles to a migration do not prevent a start, so the VM's blockers are left out. */
static struct model_vm *put_vm(struct fleet_model *fleet, const struct settings *settings,
                               const Skein__VmRecord *record, const Skein__VmDefinition *definition)
{
    const Skein__VmDetail *detail = definition->vm;
    struct model_vm *vm = fleet_put_vm(fleet, record->uuid);
    vm->name = reported_text(record->name);
    vm->owner = reported_text(detail->owner);
    vm->priority = METRIC_GET(detail, priority);
    fleet_set_local_tags(fleet, &vm->tags, detail->tags, detail->n_tags);
    vm->vcpus = detail->vcpus;
    vm->memory_mib = vm->memory_used_mib = (int64_t)detail->memory_mib;
    vm->cpu_used_cores = detail->cpu_used_millicores;
    fleet_set_needs(fleet, vm, detail);
    vm->managed_save = TRI_UNKNOWN;
    if (restart_accepts_weaker_confinement(settings, definition))
        drop_confinement(fleet, vm);
    if (restart_vm_uses_host_cpu_model(definition)) {
        vm->cpu_model = NULL;
        vm->cpu_features = vm->cpu_without = (struct model_strings){0};
    }
    return vm;
}

json_t *restart_describe_vm(const struct settings *settings, const Skein__VmRecord *record,
                            const Skein__VmDefinition *definition)
{
    _cleanup_(fleet_model_freep) struct fleet_model *scratch = fleet_model_new();
    return fleet_vm_to_json(put_vm(scratch, settings, record, definition), NULL);
}

static void drop_migration(struct fleet_model *fleet, const char *uuid)
{
    json_t *list = json_object_get(fleet->terms, "in_flight");
    for (size_t i = json_array_size(list); i-- > 0;)
        if (json_path_equals(json_array_get(list, i), "vm", uuid))
            json_array_remove(list, i);
}

void restart_plan_prepare(struct fleet_model *fleet, const struct settings *settings,
                          const struct restart_vm *vms, size_t n)
{
    bool all_have_hosts = true;
    for (size_t i = 0; i < n; i++)
        all_have_hosts = all_have_hosts && vms[i].host != NULL && !vms[i].must_fit;
    for (size_t i = 0; i < n; i++) {
        const char *host = fleet_copy_text(fleet, vms[i].host); /* the search replaces it */
        if (!vms[i].planned && !all_have_hosts) {
            struct model_host *stand_in = waiting_place(fleet, vms[i].record->host);
            add_recorded_facts(fleet, stand_in, vms[i].definition->vm->home);
            host = stand_in->name;
        }
        struct model_vm *vm = put_vm(fleet, settings, vms[i].record, vms[i].definition);
        vm->home_name = host;
        vm->state = vms[i].planned ? VM_RUNNING : VM_CRASHED;
        drop_migration(fleet, vm->uuid);
    }
}
