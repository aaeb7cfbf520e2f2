#include "planner/core/constraints/lower_classes.h"

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/fit_defects.h"
#include "planner/core/constraints/fit_network.h"
#include "planner/core/constraints/fit_storage.h"
#include "planner/core/constraints/passthrough.h"
#include "planner/core/constraints/physical_memory.h"
#include "planner/core/model/network.h"
#include "proto/base/text_index.h"

/* The values in a class's row. An incompatible host has HOST_INCOMPATIBLE plus the fit code. */
enum { HOST_UNCHECKED, HOST_ALLOWED, HOST_FORBIDDEN_BY_RULE, HOST_INCOMPATIBLE };

_Static_assert(HOST_INCOMPATIBLE + FIT_COUNT <= UINT8_MAX, "a row has one byte for each host");

static inline void add_word(struct class_key *key, uint64_t word)
{
    if (key->n == key->cap)
        ARRAY_RESERVE(key->words, key->cap, key->n + 1);
    key->words[key->n++] = word;
}

static inline void add_pointer(struct class_key *key, const void *p)
{
    add_word(key, (uintptr_t)p);
}

static inline void add_number(struct class_key *key, int64_t number)
{
    add_word(key, (uint64_t)number);
}

static inline void add_strings(struct class_key *key, const struct model_strings *s)
{
    for (int i = 0; i < s->n; i++)
        add_pointer(key, s->items[i]);
    add_pointer(key, NULL);
}

/* Adds a file to the key that groups equivalent VMs. A VM with a read-only file is not grouped. */
static void add_file(struct class_key *key, const struct model_vm *vm,
                     const struct model_file *file)
{
    bool is_unique = vm->copy_refusals.n > 0 || file->read_only == TRI_YES;
    add_pointer(key, is_unique ? vm->id : file->directory);
    add_pointer(key, file->pool);
    add_number(key, file->needs_holes);
}

/* Adds what the checks in fit_network.h read of the VM and its source. */
static void add_connectivity(struct class_key *key, const struct model_vm *vm,
                             const struct model_host *from)
{
    if (vm->networks.n == 0)
        return;
    add_number(key, vm->accepts_network_loss);
    add_number(key, vm->state == VM_RUNNING);
    add_number(key, from->shuts_down);
    add_strings(key, &from->hooks);
    for (int i = 0; i < vm->networks.n; i++) {
        const struct model_network *network = network_find(from, vm->networks.items[i]);
        if (network == NULL)
            continue;
        add_pointer(key, network->name);
        add_number(key, network->uplink);
        add_number(key, network->forward);
        add_strings(key, &network->gateways);
    }
}

/* Everything fit_compatible() reads of the VM and its source, except the VM's resident memory and
 * the cases of is_specific_to_vm(). */
static void shape_key(const struct lower *l, int v, struct class_key *b)
{
    const struct model_vm *vm = &l->m->vms[v];
    const struct model_host *from = &l->m->hosts[vm->host];
    const char *const names[] = {
        from->arch,          from->qemu,        from->carrier, from->site,
        from->failover_site, vm->manager,       vm->machine,   vm->n_namesakes > 0 ? vm->id : NULL,
        vm->cpu_model,       from->lock_manager};
    b->n = 0;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        add_pointer(b, names[i]);
    add_pointer(b, vm->host == vm->home ? vm->qemu : NULL);
    if (vm->cpu_model != NULL)
        add_pointer(b, from->cpu_model);
    add_number(b, passthrough_applies(vm));
    if (passthrough_applies(vm)) {
        add_pointer(b, passthrough_find_signature(from));
        add_pointer(b, passthrough_find_microcode(from));
    }
    add_strings(b, &vm->cpu_features);
    add_strings(b, &vm->cpu_without);
    add_number(b, vm->implicit_ht);
    add_pointer(b, from->libvirt);
    add_strings(b, &from->fixed_defects);
    add_number(b, fit_defects_is_emulated(vm));
    add_strings(b, &vm->storage);
    add_strings(b, &vm->networks);
    add_number(b, fit_network_source_is_absent(from));
    add_connectivity(b, vm, from);
    for (int i = 0; i < vm->n_needs; i++)
        add_pointer(b, vm->needs[i].offer);
    bool wide = sat_mul(vm->vcpus, 1000) > l->m->fewest_cores; /* for some hosts */
    int64_t at_home = vm->home != MODEL_NONE ? l->m->hosts[vm->home].cores : 0;
    bool has_local_disk = fit_has_local_disk(vm, from);
    bool may_copy = copy_rule_allows_disk_copy(l->p, v);
    int64_t numbers[] = {wide ? vm->vcpus : 0,
                         has_local_disk,
                         may_copy,
                         vm->local_disk_mib == QUANTITY_UNKNOWN,
                         fit_hugepages(vm) > 0 ? vm->hugepages_kib : 0,
                         vm->numa_nodes,
                         vm->reach,
                         vm->carried,
                         vm->accepts_attribute_loss,
                         vm->cpu_model != NULL ? from->cpu_class : MODEL_NONE,
                         vm->cpu_without.known ? l->m->hosts[vm->home].cpu_class : MODEL_NONE,
                         wide ? MIN(at_home, sat_mul(vm->vcpus, 1000)) : 0};
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
        add_number(b, numbers[i]);
    if (vm->numa_nodes > 0) {
        add_number(b, vm->memory_mib);
        add_number(b, vm->vcpus);
    }
    for (int i = 0; i < vm->n_files; i++)
        add_file(b, vm, &vm->files[i]);
    if (has_local_disk && may_copy) {
        add_pointer(b, from->name); /* the target of a copy depends on the source's pools */
        add_number(b, vm->state);   /* see fit_defects_check_copy() */
    }
    for (int i = 0; has_local_disk && i < vm->storage.n; i++)
        add_number(b, fit_storage_is_local(from, vm->storage.items[i]));
    for (int i = 0; i < vm->storage.n; i++) {
        add_pointer(b, fit_mount(from, vm->storage.items[i]));
        add_pointer(b, fit_storage_get_address(from, vm->storage.items[i]));
    }
    for (int i = l->place_rule_first[v]; i < l->place_rule_first[v + 1]; i++)
        add_number(b, l->place_rule[i]);
}

static int class_number(struct class_table *t)
{
    return intern_number(&t->numbers, t->key.words, t->key.n * sizeof *t->key.words);
}

void lower_classes_begin(struct lower *l, struct class_table *ret)
{
    *ret = (struct class_table){.numbers = {.arena = &ret->keys},
                                .least_available_mib = physical_least_available_mib(l->m)};
    l->class_of = arena_array(&l->arena, (size_t)l->m->n_vms, sizeof *l->class_of);
    l->shape_of = arena_array(&l->arena, (size_t)l->m->n_vms, sizeof *l->shape_of);
}

void lower_classes_add(struct lower *l, struct class_table *t, int vm)
{
    const struct model_vm *v = &l->m->vms[vm];
    shape_key(l, vm, &t->key);
    l->class_of[vm] = l->shape_of[vm] = class_number(t);
    int64_t arrival_mib = physical_memory_get_vm_arrival_mib(v);
    if (arrival_mib <= t->least_available_mib)
        return;
    t->key.n = 0;
    add_number(&t->key, l->shape_of[vm]);
    add_number(&t->key, arrival_mib);
    l->class_of[vm] = class_number(t);
}

static void find_hosts_that_tell_vms_apart(struct lower *l)
{
    _cleanup_(text_index_done) struct text_index by_uuid = {0};
    l->tells_vms_apart = arena_array(&l->arena, (size_t)l->m->n_hosts, sizeof(bool));
    for (int h = 0; h < l->m->n_hosts; h++) {
        const struct model_host *host = &l->m->hosts[h];
        l->tells_vms_apart[h] = host->saved_images.n > 0;
        int clone = host->host_uuid != NULL ? text_index_put(&by_uuid, host->host_uuid, h)
                                            : TEXT_INDEX_NONE;
        if (clone != TEXT_INDEX_NONE)
            l->tells_vms_apart[h] = l->tells_vms_apart[clone] = true;
    }
}

void lower_classes_end(struct lower *l, struct class_table *t)
{
    find_hosts_that_tell_vms_apart(l);
    l->n_classes = (int)t->numbers.n;
    l->class_row = arena_array(&l->arena, t->numbers.n, sizeof *l->class_row);
    l->restart_row = arena_array(&l->arena, t->numbers.n, sizeof *l->restart_row);
    intern_done(&t->numbers);
    free(t->key.words);
    arena_done(&t->keys);
}

static int check_host(const struct lower *l, int vm, int host)
{
    enum fit_code code = copy_rule_check_host_compatibility(l->p, vm, host, NULL);
    if (code != FIT_OK)
        return HOST_INCOMPATIBLE + (int)code;
    return lower_place_rule(l, vm, host) == MODEL_NONE ? HOST_ALLOWED : HOST_FORBIDDEN_BY_RULE;
}

/* Returns true if the result depends on the VM's name or on the identity of its source. */
static bool is_specific_to_vm(const struct model *m, int vm, int host)
{
    const struct model_host *to = &m->hosts[host];
    return (to->saved_images.n > 0 && model_list_has(&to->saved_images, m->vms[vm].name)) ||
           (to->host_uuid != NULL && host != m->vms[vm].host &&
            to->host_uuid == m->hosts[m->vms[vm].host].host_uuid);
}

static int check_host_once(struct lower *l, int vm, int host)
{
    if (l->tells_vms_apart[host] && is_specific_to_vm(l->m, vm, host))
        return check_host(l, vm, host);
    uint8_t **row = &l->class_row[l->class_of[vm]];
    if (*row == NULL)
        *row = arena_array(&l->arena, (size_t)l->m->n_hosts, 1);
    if ((*row)[host] != HOST_UNCHECKED)
        return (*row)[host];
    int value = check_host(l, vm, host);
    if (host != l->m->vms[vm].host) /* the class's other VMs may have another source */
        (*row)[host] = (uint8_t)value;
    return value;
}

bool lower_class_allows(struct lower *l, int vm, int host)
{
    return check_host_once(l, vm, host) == HOST_ALLOWED;
}

enum fit_code lower_class_check_compatibility(struct lower *l, int vm, int host)
{
    if (host == l->m->vms[vm].host)
        return FIT_HOST_IS_SOURCE;
    int value = check_host_once(l, vm, host);
    return value < HOST_INCOMPATIBLE ? FIT_OK : (enum fit_code)(value - HOST_INCOMPATIBLE);
}
