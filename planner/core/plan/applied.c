#include "planner/core/plan/applied.h"

#include <string.h>

#include "planner/core/constraints/disk_writes.h"
#include "planner/core/constraints/fit_files.h"
#include "proto/base/util.h"

static void copy_hosts(struct model *m)
{
    struct arena *a = &m->arena;
    m->hosts = arena_copy_array(a, m->hosts, m->n_hosts, 0, sizeof *m->hosts);
    for (int i = 0; i < m->n_hosts; i++) {
        struct model_host *h = &m->hosts[i];
        h->hugepages = arena_copy_array(a, h->hugepages, h->n_hugepages, 0, sizeof *h->hugepages);
        h->numa = arena_copy_array(a, h->numa, h->n_numa, 0, sizeof *h->numa);
        h->storage = arena_copy_array(a, h->storage, h->n_storage, 0, sizeof *h->storage);
        h->n_vms = 0;
    }
}

static void add_pages(struct model_host *h, const struct model_vm *vm, int64_t pages)
{
    for (int i = 0; i < h->n_hugepages; i++)
        if (h->hugepages[i].size_kib == vm->hugepages_kib &&
            h->hugepages[i].free != QUANTITY_UNKNOWN)
            h->hugepages[i].free += pages;
}

static void take_space(const struct model_storage *pool, int64_t mib)
{
    /* The cast is safe, because the pool belongs to a private copy of the model. */
    struct model_storage *s = (struct model_storage *)pool;
    if (s == NULL || s->free_mib == QUANTITY_UNKNOWN || mib == QUANTITY_UNKNOWN)
        return;
    s->planned_mib += MIN(mib, s->free_mib);
    s->free_mib -= MIN(mib, s->free_mib);
}

static void take_disk(const struct model *m, struct model_host *h, const struct model_vm *vm)
{
    bool has_pool = false;
    for (int i = 0; i < vm->n_files && m->hosts[vm->host].site == h->site; i++) {
        const struct model_storage *pool = fit_files_find_pool(&vm->files[i], h);
        has_pool = has_pool || pool != NULL;
        take_space(pool, vm->files[i].mib);
    }
    if (!has_pool)
        take_space(fit_copy_target(m, vm, h), vm->local_disk_mib);
}

bool applied_take_nodes(const struct model_vm *vm, const struct model_host *h, int64_t *free_mib)
{
    int64_t nodes = vm->numa_nodes, mib = (vm->memory_mib + nodes - 1) / nodes;
    uint64_t taken = 0;
    for (int64_t k = 0; k < nodes; k++) {
        int best = -1;
        for (int i = 0; i < MIN(h->n_numa, 64); i++)
            if ((taken >> i & 1) == 0 && sat_mul(h->numa[i].cores, nodes) >= vm->vcpus * 1000 &&
                (best < 0 || free_mib[i] > free_mib[best]))
                best = i;
        if (best < 0 || free_mib[best] < mib)
            return false;
        taken |= UINT64_C(1) << best;
        free_mib[best] -= mib;
    }
    return true;
}

static void take_nodes(struct model_host *h, const struct model_vm *vm)
{
    if (vm->numa_nodes == QUANTITY_UNKNOWN || vm->numa_nodes <= 0 || h->n_numa == 0)
        return;
    _cleanup_(freep) int64_t *free_mib = xcalloc((size_t)h->n_numa, sizeof *free_mib);
    for (int i = 0; i < h->n_numa; i++)
        free_mib[i] = h->numa[i].free_mib;
    if (!applied_take_nodes(vm, h, free_mib))
        return;
    for (int i = 0; i < h->n_numa; i++)
        h->numa[i].free_mib = free_mib[i];
}

static void move(struct model *m, int v, int to)
{
    struct model_vm *vm = &m->vms[v];
    struct model_host *a = &m->hosts[vm->host], *b = &m->hosts[to];
    add_pages(a, vm, fit_hugepages(vm));
    add_pages(b, vm, -fit_hugepages(vm));
    if (fit_has_local_disk(vm, a))
        take_disk(m, b, vm);
    b->written_mib = sat_add(MAX(b->written_mib, (int64_t)0), disk_writes_get_mib(m, v, to));
    take_nodes(b, vm);
    vm->host = to;
}

struct model *applied_new(const struct model *m, const int *at)
{
    struct model *x = xcalloc(1, sizeof *x);
    *x = *m;
    x->arena = (struct arena){0};
    copy_hosts(x);
    x->vms = arena_copy_array(&x->arena, m->vms, m->n_vms, 0, sizeof *x->vms);
    for (int v = 0; at != NULL && v < m->n_vms; v++)
        if (at[v] >= 0 && at[v] != x->vms[v].host)
            move(x, v, at[v]);
    model_list_vms_by_host(x);
    return x;
}
