#include "planner/core/constraints/lower_pools.h"

#include "planner/core/constraints/fit_files.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/texts.h"
#include "proto/base/units.h"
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

static void add_pools(struct lower *l)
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
            l->pools[end++] =
                (struct lower_pool){.directory = file->directory, .name = pool_name(l, vm, file)};
        }
    }
    if (end - l->first_pool > 1)
        l->in.n_resources = end;
}

/* A plan can bring any disks together, so the growth of all hosts' disks counts for each pool. */
static void add_growth(struct lower *l, const struct model_vm *vm)
{
    for (const struct model_file *file = vm->files; file < vm->files + vm->n_files; file++) {
        if (file->growth_mib <= 0)
            continue;
        int r = find_resource(l, vm, file, l->in.n_resources);
        struct lower_pool *pool = &l->pools[r >= 0 ? r : LOWER_DISK];
        pool->growth_mib = sat_add(pool->growth_mib, file->growth_mib);
    }
}

static bool keeps_headroom(const struct lower *l)
{
    if (l->p->mode == PLANNER_RESTART)
        return false;
    /* Only a cooling failure lifts the rules for automatic work from a thermal policy. */
    if (text_is(l->p->job_class, "thermal") && !l->m->is_automatic)
        return false;
    /* A user has asked for this copy, or the disk returns to where it was. */
    return l->p->mode != PLANNER_MOVES || l->m->is_automatic;
}

void lower_add_storage_pool_resources(struct lower *l)
{
    add_pools(l);
    if (l->n_disk_kinds == 0 || !keeps_headroom(l))
        return;
    for (const struct model_vm *vm = l->m->vms; vm < l->m->vms + l->m->n_vms; vm++)
        if (vm->host != MODEL_NONE)
            add_growth(l, vm);
}

int64_t lower_get_usable_space_mib(const struct lower *l, const struct model_storage *pool,
                                   int resource)
{
    int64_t headroom_mib = storage_headroom_mib(pool->total_mib, l->pools[resource].growth_mib);
    return pool->free_mib > headroom_mib ? pool->free_mib - headroom_mib : 0;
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
    return least != NULL ? lower_get_usable_space_mib(l, least, resource) : 0;
}
