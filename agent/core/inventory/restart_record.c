#include "agent/core/inventory/restart_record.h"

#include "planner/core/constraints/processor.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

/* ---- the VM's needs ---- */

/* The result borrows from both arguments. */
static Skein__VmDetail with_needs_of(const Skein__VmDetail *observed,
                                     const Skein__VmDetail *defined)
{
    Skein__VmDetail vm = *observed;
    vm.vcpus = defined->vcpus;
    vm.memory_mib = defined->memory_mib;
    vm.has_hugepages_kib = defined->has_hugepages_kib;
    vm.hugepages_kib = defined->hugepages_kib;
    vm.machine = defined->machine;
    vm.cpu_model = defined->cpu_model;
    vm.cpu_features = defined->cpu_features;
    vm.n_cpu_features = defined->n_cpu_features;
    vm.has_cpu_compared = defined->has_cpu_compared;
    vm.cpu_compared = defined->cpu_compared;
    vm.cpu_without = defined->cpu_without;
    vm.n_cpu_without = defined->n_cpu_without;
    vm.storage = defined->storage;
    vm.n_storage = defined->n_storage;
    vm.networks = defined->networks;
    vm.n_networks = defined->n_networks;
    vm.needs = defined->needs;
    vm.n_needs = defined->n_needs;
    vm.devices = defined->devices;
    vm.n_devices = defined->n_devices;
    return vm;
}

/* Only a running QEMU can tell that a device such as virtiofs is not tied to its host. */
static void copy_device_mobility(Skein__VmDetail *vm, const Skein__VmDetail *observed)
{
    for (size_t i = 0; i < MIN(vm->n_devices, observed->n_devices); i++)
        if (texts_equal(vm->devices[i]->type, observed->devices[i]->type))
            CODEC_SET(vm->devices[i], migratable, observed->devices[i]->migratable);
}

static bool are_equal_sets(char *const *a, size_t n_a, char *const *b, size_t n_b)
{
    for (size_t i = 0; i < n_a; i++)
        if (!texts_contain_n(b, n_b, a[i]))
            return false;
    return n_a == n_b;
}

/* libvirt adds features to the CPU of a running VM, so only additional features are a change. */
static bool has_same_cpu(const Skein__VmDetail *vm, const Skein__VmDetail *observed)
{
    if (vm->cpu_model == NULL || processor_is_hosts(vm->cpu_model))
        return true;
    for (size_t i = 0; i < vm->n_cpu_features; i++)
        if (!texts_contain_n(observed->cpu_features, observed->n_cpu_features, vm->cpu_features[i]))
            return false;
    return texts_equal(vm->cpu_model, observed->cpu_model);
}

static bool has_same_needs(const Skein__VmDetail *vm, const Skein__VmDetail *observed)
{
    return vm->vcpus == observed->vcpus && vm->memory_mib == observed->memory_mib &&
           vm->hugepages_kib == observed->hugepages_kib && vm->n_devices == observed->n_devices &&
           texts_equal(vm->machine, observed->machine) && has_same_cpu(vm, observed) &&
           are_equal_sets(vm->storage, vm->n_storage, observed->storage, observed->n_storage) &&
           are_equal_sets(vm->networks, vm->n_networks, observed->networks, observed->n_networks) &&
           are_equal_sets(vm->needs, vm->n_needs, observed->needs, observed->n_needs);
}

/* ---- the VM's host ---- */

static bool uses_pool(const Skein__VmDetail *vm, const Skein__Pool *pool)
{
    return pool->name != NULL && texts_contain_n(vm->storage, vm->n_storage, pool->name);
}

/* libvirt also runs CPU models that it does not list as usable. Such a VM fits only hosts whose CPU
 * is comparable to this host's. For other VMs, the long list of features is not stored. */
static bool depends_on_host_cpu(const Skein__VmDetail *vm, const Skein__HostCapability *host)
{
    if (vm->cpu_model == NULL || processor_is_hosts(vm->cpu_model))
        return false;
    return vm->n_cpu_features > 0 ||
           !texts_contain_n(host->usable_models, host->n_usable_models, vm->cpu_model);
}

static Skein__HostCapability *describe_home(const Skein__VmDetail *vm,
                                            const Skein__HostCapability *host)
{
    Skein__HostCapability facts = SKEIN__HOST_CAPABILITY__INIT;
    facts.arch = host->arch;
    facts.lock_manager = host->lock_manager;
    if (depends_on_host_cpu(vm, host)) {
        facts.cpu_model = host->cpu_model;
        facts.cpu_features = host->cpu_features;
        facts.n_cpu_features = host->n_cpu_features;
    }
    Skein__HostCapability *home = CODEC_COPY(&facts);
    for (size_t i = 0; i < host->n_storage; i++) {
        if (!uses_pool(vm, host->storage[i]))
            continue;
        Skein__Pool *pool = CODEC_COPY(host->storage[i]);
        pool->has_free_mib = pool->has_total_mib = 0;
        ARRAY_PUSH(home->storage, home->n_storage, pool);
    }
    return home;
}

uint64_t restart_record_hash_mounts(const Skein__VmDetail *vm, const Skein__HostCapability *host)
{
    uint64_t hash = 0;
    for (size_t i = 0; host != NULL && i < host->n_storage; i++) {
        const Skein__Pool *pool = host->storage[i];
        if (pool->mount == NULL || !uses_pool(vm, pool))
            continue;
        for (const char *c = pool->mount; *c != '\0'; c++)
            hash = (hash + (unsigned char)*c) * 16777619; /* the FNV prime */
    }
    return hash;
}

Skein__VmDefinition *restart_record_new(const Skein__VmDefinition *read,
                                        const Skein__VmDetail *observed,
                                        const Skein__HostCapability *host)
{
    Skein__VmDetail vm = read->vm != NULL ? with_needs_of(observed, read->vm) : *observed;
    Skein__VmDefinition borrowed = *read;
    borrowed.vm = &vm;
    vm.home = NULL;
    Skein__VmDefinition *definition = CODEC_COPY(&borrowed);
    copy_device_mobility(definition->vm, observed);
    definition->has_needs_differ = definition->needs_differ = !has_same_needs(&vm, observed);
    if (host != NULL)
        definition->vm->home = describe_home(&vm, host);
    return definition;
}
