#include "planner/core/constraints/fit_storage.h"

#include <inttypes.h>

#include "planner/core/constraints/fit_files.h"
#include "planner/core/constraints/fit_sites.h"
#include "planner/core/constraints/needs.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/shell.h"

static const struct model_storage *find_storage(const struct model_host *h, const char *name)
{
    return FIND_BY_VALUE(h->storage, h->n_storage, name, name);
}

const char *fit_mount(const struct model_host *h, const char *storage)
{
    const struct model_storage *s = find_storage(h, storage);
    return s != NULL ? s->mount : NULL;
}

static const char *get_address(const struct model_storage *s)
{
    return s->mount_by_address != NULL ? s->mount_by_address : s->mount;
}

const char *fit_storage_get_address(const struct model_host *h, const char *storage)
{
    const struct model_storage *s = find_storage(h, storage);
    return s != NULL ? get_address(s) : NULL;
}

bool fit_storage_is_local(const struct model_host *h, const char *name)
{
    const struct model_storage *s = find_storage(h, name);
    return s != NULL && s->shared == TRI_NO;
}

const struct model_storage *fit_copy_target(const struct model *m, const struct model_vm *vm,
                                            const struct model_host *h)
{
    const struct model_host *from = vm->host != MODEL_NONE ? &m->hosts[vm->host] : h;
    const struct model_storage *best =
        fit_sites_copy_target(&(struct fit_crossing){m, vm, from, h, true});
    if (best != NULL)
        return best;
    for (int i = 0; i < vm->n_files; i++) { /* the pool with the least space limits the copy */
        const struct model_storage *s = fit_files_find_pool(&vm->files[i], h);
        if (s != NULL && vm->files[i].read_only != TRI_YES &&
            (best == NULL || fit_pool_usable_mib(s) < fit_pool_usable_mib(best)))
            best = s;
    }
    if (best != NULL)
        return best;
    for (int i = 0; i < vm->storage.n; i++)
        if (fit_storage_is_local(h, vm->storage.items[i]))
            return find_storage(h, vm->storage.items[i]);
    /* All copies of a plan count against the local storage that is emptiest in the snapshot. */
    for (int i = 0; i < h->n_storage; i++) {
        const struct model_storage *s = &h->storage[i];
        if (s->shared == TRI_NO &&
            (best == NULL || s->free_mib + s->planned_mib > best->free_mib + best->planned_mib))
            best = s;
    }
    return best;
}

bool fit_has_local_disk(const struct model_vm *vm, const struct model_host *from)
{
    if (vm->local_disk_mib != QUANTITY_UNKNOWN && vm->local_disk_mib > 0)
        return true;
    for (int i = 0; i < vm->storage.n; i++)
        if (fit_storage_is_local(from, vm->storage.items[i]))
            return true;
    return false;
}

enum fit_code fit_check_local_disk(const struct model *m, const struct model_vm *vm,
                                   const struct model_host *h, const struct model_host *from,
                                   bool copy_storage, struct fit_refusal *ret)
{
    enum fit_code refused = copy_storage ? fit_check_file_copies(vm, from, h, ret) : FIT_OK;
    if (refused != FIT_OK || !fit_has_local_disk(vm, from))
        return refused;
    if (vm->state == VM_STOPPED && from->site != h->site) {
        fit_refuse(ret, FIT_LOCAL_DISK, "%s has a local disk", vm_label(vm));
        return fit_relax(ret, FIT_LOCAL_DISK, NULL, QUANTITY_UNKNOWN, NULL,
                         "start the VM (virsh start --paused is enough), because the disks of a "
                         "shut-off VM are copied only within a site");
    }
    if (!copy_storage) {
        enum fit_code c = fit_refuse(ret, FIT_LOCAL_DISK, "%s has a local disk", vm_label(vm));
        if (ret == NULL)
            return c;
        const char *argument = shell_choose_vm_name_or_uuid(vm->name, vm->uuid);
        return fit_relax(ret, c, "copy_storage", QUANTITY_UNKNOWN, "all", "copy the disk (%s)",
                         SHELL("skein migrate --copy-storage %s", argument));
    }
    if (vm->local_disk_mib == QUANTITY_UNKNOWN)
        return fit_refuse(ret, FIT_UNKNOWN_VM_SIZE, "the size of the local disk of %s is not known",
                          vm_label(vm));
    if (!h->storage_known)
        return fit_refuse(ret, FIT_UNKNOWN_STORAGE, "the storage of %s is not known", h->name);
    const struct model_storage *s = fit_copy_target(m, vm, h);
    if (s == NULL)
        return fit_refuse(ret, FIT_STORAGE, "%s has no local storage for the disk of %s", h->name,
                          vm_label(vm));
    if (s->fault != NULL)
        return fit_files_refuse_pool(s, h, ret);
    if (s->free_mib == QUANTITY_UNKNOWN)
        return fit_refuse(ret, FIT_UNKNOWN_STORAGE, "the free space of %s on %s is not known",
                          s->name, h->name);
    return FIT_OK;
}

int64_t fit_pool_usable_mib(const struct model_storage *pool)
{
    return storage_usable_mib(pool->free_mib, pool->total_mib);
}

enum fit_code fit_refuse_copy_space(const char *vm, const char *host, int64_t needed_mib,
                                    int64_t usable_mib, struct fit_refusal *ret)
{
    int64_t lack = sat_sub(needed_mib, usable_mib);
    fit_refuse(ret, FIT_STORAGE_SPACE,
               "%s needs %" PRId64 " MiB of local storage, %s has %" PRId64
               " above the pool's reserve of free space",
               vm, needed_mib, host, MAX(usable_mib, 0));
    return fit_relax(ret, FIT_STORAGE_SPACE, "disk_mib", lack, NULL,
                     "free %" PRId64 " MiB of disk on %s", lack, host);
}

static int64_t copied_into_mib(const struct model_vm *vm, const struct model_host *h,
                               const struct model_storage *pool)
{
    int64_t mib = 0;
    for (const struct model_file *file = vm->files; file < vm->files + vm->n_files; file++)
        if (fit_files_find_pool(file, h) == pool && fit_copy_would_send_file(vm, file, h))
            mib = sat_add(mib, file->mib);
    return mib;
}

enum fit_code fit_check_copy_space(const struct model *m, const struct model_vm *vm,
                                   const struct model_host *h, struct fit_refusal *ret)
{
    for (const struct model_storage *pool = h->storage; pool < h->storage + h->n_storage; pool++) {
        int64_t mib = copied_into_mib(vm, h, pool);
        /* Without a list of files, only the total size is known. */
        if (vm->n_files == 0 && pool == fit_copy_target(m, vm, h))
            mib = vm->local_disk_mib;
        /* The free space of such a pool may be that of another file system. */
        if (mib > 0 && pool->fault != NULL)
            return fit_files_refuse_pool(pool, h, ret);
        if (mib > fit_pool_usable_mib(pool))
            return fit_refuse_copy_space(vm_label(vm), h->name, mib, fit_pool_usable_mib(pool),
                                         ret);
    }
    return FIT_OK;
}

/* Returns true if the VM has a disk of type 'volume' in this pool. */
static bool refers_to_pool_by_name(const struct model_vm *vm, const char *name)
{
    for (int i = 0; i < vm->n_needs; i++) {
        const struct model_need *need = &vm->needs[i];
        if ((strcmp(need->kind, "pool") == 0 || strcmp(need->kind, "volume") == 0) &&
            strcmp(strchr(need->offer, ':') + 1, name) == 0)
            return true;
    }
    return false;
}

/* One name can have several addresses, and one address several names. Sites can reuse addresses. */
static bool is_same_mount(const struct model_storage *a, const struct model_storage *b,
                          bool in_same_site)
{
    return a->mount == b->mount || (in_same_site && get_address(a) == get_address(b));
}

/* Returns the storage of h that corresponds to the storage `name` of `from`, or NULL. A file is
 * identified by its mount, because virt-install names pools after their directories, and unrelated
 * pools therefore share names. Only for a volume does libvirt look up the pool by its name. */
static const struct model_storage *find_same(const struct model_vm *vm, const struct model_host *h,
                                             const struct model_host *from, const char *name)
{
    const struct model_storage *namesake = find_storage(h, name);
    const struct model_storage *own = find_storage(from, name), *mounted = NULL;
    bool in_same_site = h->site == from->site;
    if (own == NULL || own->mount == NULL)
        return namesake;
    if (namesake != NULL && is_same_mount(own, namesake, in_same_site))
        return namesake;
    for (int i = 0; i < h->n_storage && mounted == NULL; i++)
        if (is_same_mount(own, &h->storage[i], in_same_site))
            mounted = &h->storage[i];
    if (namesake == NULL)
        return mounted;
    if (mounted != NULL && !refers_to_pool_by_name(vm, name))
        return mounted;
    if (namesake->mount == NULL)
        return namesake;
    return h->site != from->site ? mounted : NULL; /* a link between sites can map the pool */
}

enum fit_code fit_check_storage(const struct model *m, const struct model_vm *vm,
                                const struct model_host *h, const struct model_host *from,
                                int *item, struct fit_refusal *ret)
{
    if (*item < vm->storage.n && !h->storage_known) {
        *item = vm->storage.n;
        return fit_refuse(ret, FIT_UNKNOWN_STORAGE, "the storage of %s is not known", h->name);
    }
    while (*item < vm->storage.n) {
        const char *name = vm->storage.items[(*item)++];
        const struct model_storage *s = find_same(vm, h, from, name);
        if (s == NULL)
            s = fit_sites_replica(&(struct fit_crossing){m, vm, from, h, false}, name);
        if (s != NULL && needs_storage_hangs(h, s->name))
            return fit_refuse(ret, FIT_STORAGE_HUNG,
                              "storage %s, which %s needs, does not respond on %s", s->name,
                              vm_label(vm), h->name);
        if (fit_storage_is_local(from, name) || (s != NULL && s->shared != TRI_NO))
            continue;
        enum fit_code c =
            fit_refuse(ret, FIT_STORAGE, "%s %s %s, which %s needs", h->name,
                       s == NULL ? "lacks storage" : "does not share storage", name, vm_label(vm));
        return fit_relax(ret, c, "storage", QUANTITY_UNKNOWN, name, "attach %s to %s", name,
                         h->name);
    }
    return FIT_OK;
}

static int64_t growth_in_pool_mib(const struct model_vm *vm, const struct model_host *h,
                                  const struct model_storage *pool)
{
    int64_t mib = 0;
    for (const struct model_file *file = vm->files; file < vm->files + vm->n_files; file++)
        if (file->growth_mib > 0 && fit_files_find_pool(file, h) == pool)
            mib = sat_add(mib, file->growth_mib);
    return mib;
}

enum fit_code fit_check_copy_headroom(const struct model *m, const struct model_vm *vm,
                                      const struct model_host *h, struct fit_refusal *ret)
{
    for (const struct model_storage *pool = h->storage; pool < h->storage + h->n_storage; pool++) {
        int64_t mib = copied_into_mib(vm, h, pool), growth_mib = growth_in_pool_mib(vm, h, pool);
        if (mib == 0)
            continue;
        for (int i = 0; i < h->n_vms; i++)
            growth_mib = sat_add(growth_mib, growth_in_pool_mib(&m->vms[h->vms[i]], h, pool));
        int64_t usable = sat_sub(pool->free_mib, storage_headroom_mib(pool->total_mib, growth_mib));
        if (mib > usable)
            return fit_refuse_copy_space(vm_label(vm), h->name, mib, usable, ret);
    }
    return FIT_OK;
}
