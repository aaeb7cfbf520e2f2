#include "agent/core/model/fleet_files.h"

#include "agent/core/base/hv_needs.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/reported.h"
#include "agent/core/storage/verbatim.h"
#include "planner/core/constraints/file_changes.h"
#include "planner/core/model/fields_value.h"
#include "planner/core/model/model_fields.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"

/* Limits the (VM, host) pairs that are checked for file name conflicts, because snapshots are built
 * in the main loop. The destination detects any other conflict, but only after the approval. */
#define PAIRS_MAX 5000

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

static struct model_file *add_file(struct fleet_model *fleet, struct model_vm *o, const char *disk,
                                   const char *path, const char *pool, uint64_t mib,
                                   bool is_deleted)
{
    o->files = fleet_grow(fleet, o->files, o->n_files, sizeof *o->files);
    struct model_file *file = &o->files[o->n_files++];
    fields_init_item(&model_file_shape, file);
    file->disk = disk;
    file->path = path;
    file->pool = pool;
    file->mib = (int64_t)MIN(mib, (uint64_t)INT32_MAX);
    file->deleted = tri_of(is_deleted);
    return file;
}

void fleet_add_read_only_files(struct fleet_model *fleet, const Skein__VmDetail *vm,
                               const Skein__HostCapability *home, struct model_vm *o)
{
    const struct migration_choice *how = verbatim_choose_full_copy(vm);
    /* Send no files for a VM that has snapshots, because a live copy would not transfer those. */
    if (texts_contain_n(vm->state_items, vm->n_state_items, inventory_name(ITEM_SNAPSHOTS)) &&
        vm->local_disk_mib == 0 && !migration_is_verbatim_copy(how))
        return;
    for (size_t i = 0; i < vm->n_disks; i++) {
        const Skein__DiskImage *disk = vm->disks[i];
        for (size_t k = 0; k < disk->n_reads; k++) {
            const Skein__DiskLayer *layer = disk->reads[k];
            if (!disk_copy_includes_read_only_file(disk, layer, how) ||
                !field_text_is_valid(layer->path))
                continue;
            struct model_file *file = add_file(
                fleet, o, disk->target, layer->path, layer->pool, disk_read_only_file_mib(layer),
                disk_read_only_file_may_be_deleted(layer) && is_in_pool(home, layer->path));
            file->read_only = TRI_YES;
        }
    }
}

static bool is_symbolic_link(const Skein__VmDetail *vm, const Skein__DiskImage *disk)
{
    _cleanup_(freep) char *need =
        xasprintf(NEED_CHANGE "@%s:" CHANGE_SYMBOLIC_LINK, or_empty(disk->target));
    return texts_contain_n(vm->needs, vm->n_needs, need);
}

/* Returns true if the source keeps the disk's file after a copy. */
static bool is_kept(const Skein__VmDetail *vm, const Skein__DiskImage *disk,
                    const Skein__HostCapability *home)
{
    bool has_extras = disk->snapshots > 0 || disk->bitmaps > 0;
    if (has_extras && !migration_is_verbatim_copy(verbatim_choose_full_copy(vm)))
        return true;
    if (disk->device && disk->logical_volume == NULL)
        return true;
    return !is_in_pool(home, path_of(disk)) || is_symbolic_link(vm, disk);
}

static void add_disks(struct fleet_model *fleet, const Skein__VmDetail *vm,
                      const Skein__HostCapability *home, struct model_vm *o)
{
    const struct migration_choice *how = verbatim_choose_full_copy(vm);
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(vm, i);
        if (!disk_is_copied(disk, how) || disk->path == NULL || disk->path[0] != '/' ||
            !field_text_is_valid(path_of(disk)))
            continue;
        struct model_file *file = add_file(fleet, o, disk->target, path_of(disk), disk->pool,
                                           disk_copy_mib(disk, how), !is_kept(vm, disk, home));
        if (disk_growth_mib(disk, how) > 0)
            file->growth_mib = (int64_t)MIN(disk_growth_mib(disk, how), (uint64_t)INT32_MAX);
        if (disk_needs_sparse_copy(disk, how))
            file->needs_holes = TRI_YES;
    }
}

/* ---- the files of all hosts ---- */

/* An entry in the index of files. All pointers are borrowed from the view. */
struct indexed_file {
    const char *key; /* "/NAME" for a file's base name, or "digest:PATH CHECKSUM" */
    const struct view_host *host;
};

/* The files on all hosts. The index is built on first use. */
struct file_index {
    struct fleet_model *fleet;
    const struct view *view;
    struct indexed_file *items;
    size_t n, cap;
    bool is_indexed;
    size_t pairs; /* number of (VM, host) pairs checked so far */
};

static const char *name_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash : path;
}

static void index_add(struct file_index *f, const char *key, const struct view_host *host)
{
    ARRAY_APPEND(f->items, f->n, f->cap, (struct indexed_file){key, host});
}

static int by_key(const void *a, const void *b)
{
    const struct indexed_file *x = a, *y = b;
    int order = strcmp(x->key, y->key);
    return order != 0 ? order : strcmp(x->host->name, y->host->name);
}

static void index_host(struct file_index *f, const struct view_host *host)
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
static size_t index_find(struct file_index *f, const char *key)
{
    for (size_t i = 0; !f->is_indexed && i < view_count(f->view); i++)
        if (view_at(f->view, i)->capability != NULL)
            index_host(f, view_at(f->view, i));
    if (!f->is_indexed && f->n > 1)
        qsort(f->items, f->n, sizeof *f->items, by_key);
    f->is_indexed = true;
    return LOWER_BOUND(i, f->n, strcmp(f->items[i].key, key) < 0);
}

/* ---- refusals ---- */

struct subject {
    const Skein__VmDetail *vm;
    const struct view_host *from;
    struct model_vm *o;
    struct text_index *checked; /* the destinations that have been checked */
};

static void add_refusal(struct fleet_model *fleet, struct model_vm *o, const char *host,
                        const struct err *why)
{
    _cleanup_(freep) char *text = xasprintf("%s %s", host, why->msg);
    fleet_append_text(fleet, &o->copy_refusals, text);
}

static void check_host(struct file_index *f, const struct subject *s, const struct view_host *to)
{
    struct err why = {0};
    const struct disk_move move = {s->vm, verbatim_choose_full_copy(s->vm), to->name, NULL};
    if (to == s->from || text_index_put(s->checked, to->name, 0) != TEXT_INDEX_NONE)
        return;
    f->pairs++;
    if (disk_check_move(&move, to->capability, to->vms, to->n_vms, &why) == -ERR_INCOMPATIBLE)
        add_refusal(f->fleet, s->o, to->name, &why);
}

static void check_namesakes(struct file_index *f, const struct subject *s, const char *path)
{
    const char *name = name_of(path);
    for (size_t i = index_find(f, name);
         i < f->n && f->pairs < PAIRS_MAX && strcmp(f->items[i].key, name) == 0; i++)
        check_host(f, s, f->items[i].host);
}

static void check_other_contents(struct file_index *f, const struct subject *s,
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
    const struct disk_move move = {vm, verbatim_choose_full_copy(vm), "the destination", NULL};
    const struct disk_target empty = {.in_pool = true};
    enum disk_preparation preparation;
    int rc = disk_check_source(&move, err);
    for (size_t i = 0; i < vm->n_disks && rc == 0; i++)
        if (disk_is_copied(vm->disks[i], move.how))
            rc = disk_check_target(&move, vm->disks[i], &empty, &preparation, err);
    return rc;
}

static void add_refusals(struct file_index *f, const Skein__VmDetail *vm,
                         const struct view_host *from, struct model_vm *o)
{
    _cleanup_(text_index_done) struct text_index checked = {0};
    const struct subject s = {vm, from, o, &checked};
    struct err why = {0};
    if (check_source(vm, &why) < 0) {
        add_refusal(f->fleet, o, "*", &why);
        return;
    }
    const struct migration_choice *how = verbatim_choose_full_copy(vm);
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(vm, i);
        if (disk_is_copied(disk, how))
            check_namesakes(f, &s, path_of(disk));
        for (size_t k = 0; k < disk->n_reads; k++)
            if (disk_copy_includes_read_only_file(disk, disk->reads[k], how))
                check_other_contents(f, &s, disk->reads[k]);
    }
}

void fleet_add_files(struct fleet_model *fleet, const struct view *view)
{
    struct file_index files = {.fleet = fleet, .view = view};
    FOR_EACH_FLEET_VM (o, fleet) {
        if (o->local_disk_mib <= 0 && !o->need_texts.known)
            continue;
        const struct view_host *from = view_find(view, o->home_name);
        const Skein__VmDetail *vm;
        if (reports_recall_vm(from, o->uuid, &vm) != TRI_YES || vm->carried)
            continue;
        add_disks(fleet, vm, from->capability, o);
        fleet_add_read_only_files(fleet, vm, from->capability, o);
        if (o->n_files > 0)
            add_refusals(&files, vm, from, o);
    }
    free(files.items);
}

void fleet_add_disk_sizes(struct fleet_model *fleet, const struct view *view)
{
    FOR_EACH_FLEET_VM (o, fleet) {
        const Skein__VmDetail *vm;
        if (reports_recall_vm(view_find(view, o->home_name), o->uuid, &vm) != TRI_YES)
            continue;
        uint64_t largest = 0;
        int n = 0;
        for (size_t k = 0; k < vm->n_disks; k++) {
            if (!disk_is_copied(vm->disks[k], verbatim_choose_full_copy(vm)))
                continue;
            largest = MAX(largest, disk_copy_mib(vm->disks[k], verbatim_choose_full_copy(vm)));
            n++;
        }
        if (n < 2)
            continue;
        o->local_disks = n;
        o->largest_disk_mib = (int64_t)MIN(largest, (uint64_t)INT32_MAX);
    }
}
