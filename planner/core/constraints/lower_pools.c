#include "planner/core/constraints/lower_pools.h"

#include "planner/core/constraints/fit_files.h"
#include "proto/base/util.h"

static const char *pool_name(const struct lower *l, const struct model_vm *vm,
                             const struct model_file *file)
{
    const struct model_storage *pool = fit_files_find_pool(file, &l->m->hosts[vm->host]);
    return pool != NULL ? pool->name : file->pool;
}

/* Returns the resource of the file's pool, matched by directory or else by name, or -1. */
static int find_resource(const struct lower *l, const struct model_vm *vm,
                         const struct model_file *file, int end)
{
    for (int r = l->first_pool; r < end; r++)
        if (l->pools[r].directory == file->directory)
            return r;
    const char *name = pool_name(l, vm, file);
    for (int r = l->first_pool; r < end && name != NULL; r++)
        if (l->pools[r].name == name)
            return r;
    return -1;
}

void lower_add_storage_pool_resources(struct lower *l)
{
    int end = l->first_pool = l->in.n_resources;
    if (l->m->n_links > 0) /* no pool resources: a site link may map one pool to another */
        return;
    for (int k = 0; k < l->n_disk_kinds; k++) {
        const struct model_vm *vm = &l->m->vms[l->disk_kinds[k]];
        if (vm->n_files == 0)
            return;
        for (const struct model_file *file = vm->files; file < vm->files + vm->n_files; file++) {
            if (find_resource(l, vm, file, end) >= 0)
                continue;
            if (end + l->p->n_limits >= INSTANCE_RESOURCES_MAX)
                return;
            l->pools[end++] = (struct lower_pool){file->directory, pool_name(l, vm, file)};
        }
    }
    if (end - l->first_pool > 1)
        l->in.n_resources = end;
}

void lower_set_vm_storage_pool_demand(const struct lower *l, const struct model_vm *vm,
                                      int64_t *demand)
{
    if (l->first_pool == l->first_limit || demand[LOWER_DISK] == 0)
        return;
    demand[LOWER_DISK] = 0;
    for (int i = 0; i < vm->n_files; i++) {
        int r = find_resource(l, vm, &vm->files[i], l->first_limit);
        demand[r >= 0 ? r : LOWER_DISK] += vm->files[i].mib;
    }
}

/* If the host lacks the pool, returns the usable space of the storage from fit_copy_target(). */
int64_t lower_get_storage_pool_free_mib(const struct lower *l, const struct model_host *h,
                                        int resource)
{
    const struct model_storage *least = NULL, *other = NULL;
    for (int k = 0; k < l->n_disk_kinds; k++) {
        const struct model_vm *vm = &l->m->vms[l->disk_kinds[k]];
        for (const struct model_file *file = vm->files; file < vm->files + vm->n_files; file++) {
            if (find_resource(l, vm, file, l->first_limit) != resource)
                continue;
            const struct model_storage *pool = fit_files_find_pool(file, h);
            if (pool == NULL)
                other = fit_copy_target(l->m, vm, h);
            else if (least == NULL || fit_pool_usable_mib(pool) < fit_pool_usable_mib(least))
                least = pool;
        }
    }
    if (least == NULL)
        least = other;
    return least != NULL ? fit_pool_usable_mib(least) : 0;
}
