#include "agent/core/findings/duplicate_vm.h"

#include "agent/core/base/disk_key.h"
#include "agent/core/fleet/second_copy.h"
#include "agent/core/sites/sites.h"
#include "proto/base/order.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

struct copy {
    const struct view_host *host;
    const Skein__VmDetail *vm;
    size_t position; /* in host->vms */
};

static int by_uuid(const void *a, const void *b)
{
    const struct copy *x = a, *y = b;
    int order = strcmp(x->vm->uuid, y->vm->uuid);
    return order != 0 ? order : strcmp(x->host->name, y->host->name);
}

static struct copy *running(const struct view *view, size_t *ret_n)
{
    struct copy *all = NULL;
    size_t n = 0, cap = 0;
    FOR_EACH_VIEW_HOST (host, view) {
        for (size_t k = 0; k < host->n_vms && view_contact(host) != CONTACT_LOST; k++) {
            if (!view_vm_is_running(host, k))
                continue;
            ARRAY_APPEND(all, n, cap, (struct copy){host, host->vms[k], k});
        }
    }
    *ret_n = n;
    return all;
}

static bool at_once(const struct copy *a, const struct copy *b)
{
    return view_time_running_together(a->host, a->position, b->host, b->position) >= SECOND_COPY_MS;
}

DEFINE_TEXT_ORDER(by_vm_uuid, struct duplicate_vm, .vm->uuid)

size_t duplicate_vm_find(const struct view *view, struct duplicate_vm **ret)
{
    size_t n = 0, cap = 0;
    *ret = NULL;
    FOR_EACH_VIEW_HOST (host, view) {
        for (size_t k = 0; k < host->n_vms; k++) {
            const Skein__VmDetail *vm = host->vms[k];
            const struct view_host *other = second_copy_find_host(host, vm->uuid);
            if (other != NULL && FIND_BY_TEXT(*ret, n, vm->uuid, vm->uuid) == NULL)
                ARRAY_APPEND(*ret, n, cap, (struct duplicate_vm){vm, {host->name, other->name}});
        }
    }
    ARRAY_SORT(*ret, n, by_vm_uuid);
    return n;
}

/* ---- two VMs on one disk ---- */

struct disk_use {
    uint64_t key;
    const struct copy *copy;
    const Skein__DiskImage *disk;
};

static int by_key_and_age(const void *a, const void *b)
{
    const struct disk_use *x = a, *y = b;
    if (x->key != y->key)
        return x->key < y->key ? -1 : 1;
    msec x_since = view_vm_runs_since(x->copy->host, x->copy->position);
    msec y_since = view_vm_runs_since(y->copy->host, y->copy->position);
    if (x_since != y_since)
        return x_since < y_since ? -1 : 1;
    return by_uuid(x->copy, y->copy);
}

static struct disk_use *list_disk_uses(const struct copy *copies, size_t n_copies, size_t *ret_n)
{
    struct disk_use *uses = NULL;
    size_t n = 0, cap = 0;
    for (size_t c = 0; c < n_copies; c++) {
        const Skein__VmDetail *vm = copies[c].vm;
        for (size_t i = 0; i < vm->n_disks; i++)
            for (size_t k = 0; k < vm->disks[i]->n_keys; k++)
                ARRAY_APPEND(uses, n, cap,
                             (struct disk_use){vm->disks[i]->keys[k], &copies[c], vm->disks[i]});
    }
    ARRAY_SORT(uses, n, by_key_and_age);
    *ret_n = n;
    return uses;
}

/* Returns another VM that already wrote to the disk of uses[at], or NULL. */
static const struct copy *find_earlier_writer(const struct view *view, const json_t *sites,
                                              const struct disk_use *uses, size_t at)
{
    const struct copy *later = uses[at].copy;
    for (size_t i = at; i-- > 0 && uses[i].key == uses[at].key;) {
        const struct copy *earlier = uses[i].copy;
        if (strcmp(earlier->vm->uuid, later->vm->uuid) == 0 || !at_once(earlier, later))
            continue;
        if (disk_key_spans(uses[at].key, sites_of_host(sites, view, earlier->host->name),
                           sites_of_host(sites, view, later->host->name)))
            return earlier;
    }
    return NULL;
}

size_t duplicate_vm_find_writers(const struct view *view, const json_t *sites,
                                 struct duplicate_writer *ret, size_t max)
{
    size_t n_copies, n, found = 0;
    _cleanup_(freep) struct copy *copies = running(view, &n_copies);
    _cleanup_(freep) struct disk_use *uses = list_disk_uses(copies, n_copies, &n);
    for (size_t i = 1; i < n && found < max; i++) {
        const struct copy *later = uses[i].copy;
        const struct copy *earlier = find_earlier_writer(view, sites, uses, i);
        if (earlier == NULL || FIND_BY_VALUE(ret, found, vms[0], later->vm) != NULL)
            continue;
        ret[found++] = (struct duplicate_writer){
            {later->vm, earlier->vm}, {later->host->name, earlier->host->name}, uses[i].disk};
    }
    return found;
}

static bool has_disks_open(const Skein__VmDetail *vm)
{
    return vm->has_state && vm->state != SKEIN__VM_STATE__VM_STOPPED &&
           vm->state != SKEIN__VM_STATE__VM_CRASHED;
}

static bool writes_to_any(const Skein__VmDetail *vm, const char *vm_site,
                          const struct disk_keys *keys, const char *keys_site)
{
    for (size_t i = 0; i < vm->n_disks; i++)
        for (size_t k = 0; k < vm->disks[i]->n_keys; k++) {
            uint64_t key = vm->disks[i]->keys[k];
            if (disk_keys_contain(keys->items, keys->n, key) &&
                disk_key_spans(key, vm_site, keys_site))
                return true;
        }
    return false;
}

int duplicate_vm_check_start(const struct view *view, const json_t *sites, const char *uuid,
                             struct err *err)
{
    const struct view_host *home;
    const Skein__VmDetail *vm = view_vm(view, uuid, &home);
    if (vm == NULL)
        return 0;
    _cleanup_(disk_keys_done) struct disk_keys keys = {0};
    disk_keys_add_vm(&keys, vm);
    if (keys.n == 0)
        return 0;
    const char *home_site = sites_of_host(sites, view, home->name);
    FOR_EACH_VIEW_HOST (host, view) {
        const char *site = sites_of_host(sites, view, host->name);
        for (size_t i = 0; i < host->n_vms && view_contact(host) != CONTACT_LOST; i++) {
            const Skein__VmDetail *other = host->vms[i];
            bool may_write = has_disks_open(other) && !texts_equal(other->uuid, uuid);
            if (may_write && writes_to_any(other, site, &keys, home_site))
                return err_set(err, ERR_CONFLICT,
                               "VM %s on %s writes to a disk of VM %s; stop it first, or mark the "
                               "disk <shareable/> if the guests coordinate their writes",
                               or_empty(other->name), host->name, or_empty(vm->name));
        }
    }
    return 0;
}

/* ---- a VM that was defined again ---- */

static int by_name(const void *a, const void *b)
{
    const struct copy *x = a, *y = b;
    int order = strcmp(x->vm->name, y->vm->name);
    return order != 0 ? order : by_uuid(a, b);
}

static struct copy *list_by_name(const struct view *view, size_t *ret_n)
{
    struct copy *all = NULL;
    size_t n = 0, cap = 0;
    FOR_EACH_VIEW_HOST (host, view) {
        for (size_t i = 0; i < host->n_vms && view_contact(host) != CONTACT_LOST; i++) {
            const Skein__VmDetail *vm = host->vms[i];
            if (vm->name != NULL && vm->uuid != NULL && vm->n_disks > 0)
                ARRAY_APPEND(all, n, cap, (struct copy){.host = host, .vm = vm});
        }
    }
    ARRAY_SORT(all, n, by_name);
    *ret_n = n;
    return all;
}

/* Searches n VMs of one name for a shut-off VM that has a disk of another. */
static bool find_pair_on_one_disk(const struct view *view, const json_t *sites,
                                  const struct copy *group, size_t n,
                                  struct duplicate_definition *ret)
{
    for (const struct copy *off = group; off < group + n; off++) {
        if (!off->vm->has_state || has_disks_open(off->vm))
            continue;
        _cleanup_(disk_keys_done) struct disk_keys keys = {0};
        disk_keys_add_vm(&keys, off->vm);
        const char *site = sites_of_host(sites, view, off->host->name);
        for (const struct copy *other = group; other < group + n && keys.n > 0; other++) {
            if (texts_equal(other->vm->uuid, off->vm->uuid)) /* see defined_twice.h */
                continue;
            const char *other_site = sites_of_host(sites, view, other->host->name);
            if (!writes_to_any(other->vm, other_site, &keys, site))
                continue;
            *ret = (struct duplicate_definition){{off->vm, other->vm},
                                                 {off->host->name, other->host->name}};
            return true;
        }
    }
    return false;
}

size_t duplicate_vm_find_recreated(const struct view *view, const json_t *sites,
                                   struct duplicate_definition *ret, size_t max)
{
    size_t n, end = 0, found = 0;
    _cleanup_(freep) struct copy *all = list_by_name(view, &n);
    for (size_t first = 0; first < n && found < max; first = end) {
        while (end < n && strcmp(all[end].vm->name, all[first].vm->name) == 0)
            end++;
        if (end - first == 1)
            continue;
        if (find_pair_on_one_disk(view, sites, all + first, end - first, &ret[found]))
            found++;
    }
    return found;
}
