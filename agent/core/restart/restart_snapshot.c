/* restart_snapshot.c - adds interrupted VMs to a snapshot, as their stored definitions describe
 * them. */
#include "agent/core/model/snapshot_priv.h"
#include "agent/core/restart/restart_plan.h"
#include "planner/core/constraints/processor.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* The planner restarts the VMs of whole hosts, and allows none to return to its host. A VM
 * therefore waits on a stand-in for its last host, which has this suffix. */
#define FAILED_SUFFIX " (failed)"

/* A new leader may know nothing about the failed host. Definitions from agents older than 0.5.0 do
 * not describe it either, so it is assumed to have had the storage of another host. */
static json_t *stand_in_for(const json_t *hosts, const char *name)
{
    const json_t *known = json_find_object_by_string(hosts, "name", name);
    json_t *host = known != NULL ? json_deep_copy(known) : json_object();
    for (size_t i = 0; i < json_array_size(hosts) && json_object_get(host, "storage") == NULL; i++)
        json_object_set_new(host, "storage",
                            json_deep_copy(json_object_get(json_array_get(hosts, i), "storage")));
    json_object_set_new(host, "state", json_string("maintenance"));
    json_object_del(host, "voter");
    json_object_del(host, "host_uuid");
    json_object_del(host, "qemu"); /* a boot needs the machine type, but no QEMU version */
    return host;
}

/* Returns the placeholder host for the VMs of last_host, adding that host if needed. */
static json_t *waiting_place(json_t *hosts, json_t *stand_ins, const char *last_host)
{
    if (json_object_get(stand_ins, last_host) == NULL) {
        json_t *name = json_sprintf("%.200s" FAILED_SUFFIX, last_host);
        json_t *host = stand_in_for(hosts, last_host);
        json_object_set_new(host, "name", name);
        json_array_append_new(hosts, host);
        json_object_set(stand_ins, last_host, host);
    }
    return json_object_get(stand_ins, last_host);
}

/* Adds what a definition records about its host (restart_record.h). home may be NULL. */
static void add_recorded_facts(json_t *host, const Skein__HostCapability *home)
{
    if (home == NULL)
        return;
    _cleanup_json_ json_t *facts = json_object();
    snapshot_put_capability(facts, home, NULL);
    put_text(host, "arch", home->arch);
    put_text(host, "lock_manager", home->lock_manager);
    if (home->cpu_model != NULL && json_object_get(json_object_get(host, "cpu"), "model") == NULL)
        json_object_set_new(host, "cpu", snapshot_cpu(NULL, home, NULL));
    JSON_EACH (pool, json_object_get(facts, "storage")) {
        json_t *storage = json_put_array(host, "storage");
        json_t *listed = json_find_object_by_string(storage, "name", text_of(pool, "name"));
        if (listed == NULL) {
            json_array_append(storage, pool);
        } else {
            json_object_clear(listed);
            json_object_update(listed, pool);
        }
    }
}

bool restart_vm_uses_host_cpu_model(const Skein__VmDefinition *d)
{
    static const char mode[] = "<cpu mode='host-";
    return processor_is_hosts(d->vm->cpu_model) ||
           (d->xml.len > 0 && memmem(d->xml.data, d->xml.len, mode, strlen(mode)) != NULL);
}

/* Obstacles to a migration do not prevent a start, so the VM's blockers are left out. */
json_t *restart_describe_vm(const Skein__VmRecord *record, const Skein__VmDefinition *definition)
{
    const Skein__VmDetail *vm = definition->vm;
    json_t *o = json_object();
    put_text(o, "name", record->name);
    put_text(o, "uuid", record->uuid);
    put_text(o, "owner", vm->owner);
    put_number(o, "priority", vm->has_priority, vm->priority);
    put_tags(o, vm->tags, vm->n_tags);
    put_number(o, "vcpus", true, vm->vcpus);
    put_number(o, "memory_mib", true, vm->memory_mib);
    put_number(o, "memory_used_mib", true, vm->memory_mib);
    put_milli(o, "cpu_used_cores", true, vm->cpu_used_millicores);
    snapshot_put_needs(o, vm, NULL);
    json_object_del(o, "managed_save");
    if (restart_vm_uses_host_cpu_model(definition)) {
        json_object_del(o, "cpu_model");
        json_object_del(o, "cpu_features");
        json_object_del(o, "cpu_without");
    }
    return o;
}

static void drop_listed(json_t *list, const char *key, const json_t *uuids)
{
    for (size_t i = json_array_size(list); i-- > 0;)
        if (json_object_get(uuids, text_of(json_array_get(list, i), key)) != NULL)
            json_array_remove(list, i);
}

void restart_plan_prepare(json_t *snapshot, const struct restart_vm *vms, size_t n)
{
    json_t *hosts = json_object_get(snapshot, "hosts"), *list = json_object_get(snapshot, "vms");
    _cleanup_json_ json_t *uuids = json_object(), *stand_ins = json_object();
    bool all_have_hosts = true;
    for (size_t i = 0; i < n; i++) {
        json_object_set_new(uuids, vms[i].record->uuid, json_true());
        all_have_hosts = all_have_hosts && vms[i].host != NULL && !vms[i].must_fit;
    }
    drop_listed(list, "uuid", uuids);
    drop_listed(json_object_get(snapshot, "in_flight"), "vm", uuids);
    for (size_t i = 0; i < n; i++) {
        const char *host = vms[i].host;
        if (!vms[i].planned && !all_have_hosts) {
            json_t *stand_in = waiting_place(hosts, stand_ins, vms[i].record->host);
            add_recorded_facts(stand_in, vms[i].definition->vm->home);
            host = text_of(stand_in, "name");
        }
        json_t *vm = restart_describe_vm(vms[i].record, vms[i].definition);
        put_text(vm, "host", host);
        put_text(vm, "state", vms[i].planned ? "running" : "crashed");
        json_array_append_new(list, vm);
    }
}
