#include "agent/core/model/snapshot_files.h"

#include "agent/core/base/hv_needs.h"
#include "agent/core/storage/disk_check.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_write.h"

/* Limits the (VM, host) pairs that are checked for file name conflicts, because snapshots are built
 * in the main loop. The destination detects any other conflict, but only after the approval. */
#define PAIRS_MAX 5000

static const struct migration_choice full_copy = {.storage = MIGRATE_STORAGE_ALL};

/* ---- the files of a VM ---- */

static bool is_in_pool(const Skein__HostCapability *host, const char *path)
{
    for (size_t i = 0; host != NULL && i < host->n_pool_directories; i++)
        if (disk_is_in_directory(path, host->pool_directories[i]))
            return true;
    return false;
}

static const char *path_of(const Skein__DiskImage *disk)
{
    return disk->logical_volume != NULL ? disk->logical_volume : disk->path;
}

static json_t *add_file(json_t *o, const char *disk, const char *path, const char *pool,
                        uint64_t mib, bool is_deleted)
{
    json_t *file =
        json_pack("{s:s*, s:s, s:s*, s:I, s:b}", "disk", disk, "path", path, "pool", pool, "mib",
                  (json_int_t)MIN(mib, (uint64_t)INT32_MAX), "deleted", is_deleted);
    json_array_append_new(json_put_array(o, "files"), file);
    return file;
}

void snapshot_add_read_only_files(const Skein__VmDetail *vm, const Skein__HostCapability *home,
                                  json_t *o)
{
    /* Send no files for a VM that has snapshots, because a disk copy would not transfer those. */
    if (texts_contain_n(vm->state_items, vm->n_state_items, inventory_name(ITEM_SNAPSHOTS)) &&
        vm->local_disk_mib == 0)
        return;
    for (size_t i = 0; i < vm->n_disks; i++) {
        const Skein__DiskImage *disk = vm->disks[i];
        for (size_t k = 0; k < disk->n_reads; k++) {
            const Skein__DiskLayer *layer = disk->reads[k];
            if (!disk_copy_includes_read_only_file(disk, layer, &full_copy))
                continue;
            json_t *file = add_file(o, disk->target, layer->path, layer->pool,
                                    (layer->size_bytes + 0xfffff) >> 20,
                                    !layer->backing && is_in_pool(home, layer->path));
            json_object_set_new(file, "read_only", json_true());
        }
    }
}

static void add_disks(const Skein__VmDetail *vm, const Skein__HostCapability *home, json_t *o)
{
    for (size_t i = 0; i < vm->n_disks; i++) {
        const Skein__DiskImage *disk = vm->disks[i];
        if (!disk_is_copied(disk, &full_copy) || disk->path == NULL || disk->path[0] != '/')
            continue;
        bool is_kept = disk->snapshots > 0 || disk->bitmaps > 0 ||
                       (disk->device && disk->logical_volume == NULL) ||
                       !is_in_pool(home, path_of(disk));
        json_t *file = add_file(o, disk->target, path_of(disk), disk->pool,
                                disk_copy_mib(disk, &full_copy), !is_kept);
        if (disk_needs_sparse_copy(disk, &full_copy))
            json_object_set_new(file, "needs_holes", json_true());
    }
}

/* ---- the files of all hosts ---- */

/* An entry in the index of files. All pointers are borrowed from the view. */
struct snapshot_file {
    const char *key; /* "/NAME" for a file's base name, or "digest:PATH CHECKSUM" */
    const struct view_host *host;
};

static const char *name_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash : path;
}

static void index_add(struct snapshot_files *f, const char *key, const struct view_host *host)
{
    ARRAY_APPEND(f->items, f->n, f->cap, (struct snapshot_file){key, host});
}

static int by_key(const void *a, const void *b)
{
    const struct snapshot_file *x = a, *y = b;
    int order = strcmp(x->key, y->key);
    return order != 0 ? order : strcmp(x->host->name, y->host->name);
}

static void index_host(struct snapshot_files *f, const struct view_host *host)
{
    const Skein__HostCapability *cap = host->capability;
    for (size_t i = 0; i < cap->n_disk_files; i++)
        if (cap->disk_files[i]->path != NULL)
            index_add(f, name_of(cap->disk_files[i]->path), host);
    for (size_t i = 0; i < cap->n_offers; i++)
        if (strncmp(cap->offers[i], "digest:", 7) == 0)
            index_add(f, cap->offers[i], host);
    for (size_t v = 0; v < host->n_vms; v++)
        for (size_t i = 0; i < host->vms[v]->n_disks; i++) {
            const Skein__DiskImage *disk = host->vms[v]->disks[i];
            if (!disk->shared && disk->path != NULL)
                index_add(f, name_of(path_of(disk)), host);
        }
}

/* Returns the position of the first item whose key is >= key. Builds the index on first use. */
static size_t index_find(struct snapshot_files *f, const char *key)
{
    for (size_t i = 0; !f->is_indexed && i < view_count(f->view); i++)
        if (view_at(f->view, i)->capability != NULL)
            index_host(f, view_at(f->view, i));
    if (!f->is_indexed && f->n > 1)
        qsort(f->items, f->n, sizeof *f->items, by_key);
    f->is_indexed = true;
    return LOWER_BOUND(i, f->n, strcmp(f->items[i].key, key) < 0);
}

void snapshot_files_done(struct snapshot_files *files)
{
    free(files->items);
}

/* ---- refusals ---- */

struct subject {
    const Skein__VmDetail *vm;
    const struct view_host *from;
    json_t *o;       /* the VM's JSON object in the snapshot */
    json_t *checked; /* {host: true} for each destination that has been checked */
};

static void add_refusal(json_t *o, const char *host, const struct err *why)
{
    json_array_append_new(json_put_array(o, "copy_refusals"),
                          json_sprintf("%s %s", host, why->msg));
}

static void check_host(struct snapshot_files *f, const struct subject *s,
                       const struct view_host *to)
{
    struct err why = {0};
    const struct disk_move move = {s->vm, &full_copy, to->name, NULL};
    if (to == s->from || json_object_get(s->checked, to->name) != NULL)
        return;
    json_object_set_new(s->checked, to->name, json_true());
    f->pairs++;
    if (disk_check_move(&move, to->capability, to->vms, to->n_vms, &why) == -ERR_INCOMPATIBLE)
        add_refusal(s->o, to->name, &why);
}

static void check_namesakes(struct snapshot_files *f, const struct subject *s, const char *path)
{
    const char *name = name_of(path);
    for (size_t i = index_find(f, name);
         i < f->n && f->pairs < PAIRS_MAX && strcmp(f->items[i].key, name) == 0; i++)
        check_host(f, s, f->items[i].host);
}

static void check_other_contents(struct snapshot_files *f, const struct subject *s,
                                 const Skein__DiskLayer *layer)
{
    _cleanup_(freep) char *start = xasprintf("digest:%s ", layer->path);
    size_t n = strlen(start);
    for (size_t i = index_find(f, start);
         i < f->n && f->pairs < PAIRS_MAX && strncmp(f->items[i].key, start, n) == 0; i++)
        if (layer->digest != NULL && strcmp(f->items[i].key + n, layer->digest) != 0)
            check_host(f, s, f->items[i].host);
}

/* Refuses a copy that would fail even on an ideal destination, with all pools and no files. */
static int check_source(const Skein__VmDetail *vm, struct err *err)
{
    const struct disk_move move = {vm, &full_copy, "the destination", NULL};
    const struct disk_target empty = {.in_pool = true};
    enum disk_preparation preparation;
    int rc = disk_check_source(&move, err);
    for (size_t i = 0; i < vm->n_disks && rc == 0; i++)
        if (disk_is_copied(vm->disks[i], &full_copy))
            rc = disk_check_target(&move, vm->disks[i], &empty, &preparation, err);
    return rc;
}

static void add_refusals(struct snapshot_files *f, const Skein__VmDetail *vm,
                         const struct view_host *from, json_t *o)
{
    _cleanup_json_ json_t *checked = json_object();
    const struct subject s = {vm, from, o, checked};
    struct err why = {0};
    if (check_source(vm, &why) < 0) {
        add_refusal(o, "*", &why);
        return;
    }
    for (size_t i = 0; i < vm->n_disks; i++) {
        const Skein__DiskImage *disk = vm->disks[i];
        if (disk_is_copied(disk, &full_copy))
            check_namesakes(f, &s, path_of(disk));
        for (size_t k = 0; k < disk->n_reads; k++)
            if (disk_copy_includes_read_only_file(disk, disk->reads[k], &full_copy))
                check_other_contents(f, &s, disk->reads[k]);
    }
}

static bool may_have_files(const json_t *o)
{
    return json_integer_at_path(o, "local_disk_mib") > 0 || json_object_get(o, "needs") != NULL;
}

void snapshot_add_vm_files(struct snapshot_files *files, json_t *vms)
{
    JSON_EACH (o, vms) {
        const char *host = text_at(o, "host");
        const char *uuid = text_at(o, "uuid");
        if (!may_have_files(o) || host == NULL || uuid == NULL)
            continue;
        const Skein__VmDetail *vm = view_vm_on(files->view, host, uuid);
        if (vm == NULL || vm->manager != NULL || vm->state == SKEIN__VM_STATE__VM_STOPPED)
            continue;
        const struct view_host *from = view_find(files->view, host);
        add_disks(vm, from->capability, o);
        snapshot_add_read_only_files(vm, from->capability, o);
        if (json_object_get(o, "files") != NULL)
            add_refusals(files, vm, from, o);
    }
}
