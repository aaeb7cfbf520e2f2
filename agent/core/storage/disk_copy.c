/* disk_copy.c - which files a migration copies, to which paths, and how much space they take. */
#include "agent/core/base/approved_files.h"
#include "agent/core/storage/disk_check_priv.h"
#include "agent/core/storage/verbatim.h"
#include "proto/base/cause.h"
#include "proto/base/texts.h"

#define MIB (UINT64_C(1) << 20)

bool disk_is_copied(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    if (how->mode == MIGRATE_STORAGE)
        return disk_text_equals(how->disks, disk->target);
    return how->storage != MIGRATE_STORAGE_NONE && !disk->shared && !disk->read_only &&
           !disk->shareable &&
           (how->disks[0] == '\0' || list_has_word(how->disks, ',', or_empty(disk->target)));
}

bool disk_copy_includes_read_only_file(const Skein__DiskImage *disk, const Skein__DiskLayer *layer,
                                       const struct migration_choice *how)
{
    bool is_local_file = !layer->shared && or_empty(layer->path)[0] == '/' && layer->size_bytes > 0;
    if (how->storage == MIGRATE_STORAGE_NONE || !is_local_file)
        return false;
    /* A verbatim copy keeps the whole chain. A snapshot's file is copied like a disk. */
    if (migration_is_verbatim_copy(how))
        return !layer->of_snapshot;
    /* A live copy merges or reuses the backing files of the disks that it copies. */
    return (disk->shared || disk->read_only) && layer->size_bytes <= DISK_SENT_FILE_MAX;
}

bool disk_read_only_file_may_be_deleted(const Skein__DiskLayer *layer)
{
    return !layer->backing && layer->size_bytes <= DISK_SENT_FILE_MAX;
}

uint64_t disk_read_only_file_mib(const Skein__DiskLayer *layer)
{
    return layer->has_allocated_mib ? layer->allocated_mib
                                    : layer->size_bytes / MIB + (layer->size_bytes % MIB != 0);
}

bool disk_copy_has_read_only_files(const Skein__VmDetail *vm, const struct migration_choice *how)
{
    for (size_t i = 0; i < vm->n_disks; i++)
        for (size_t k = 0; k < vm->disks[i]->n_reads; k++)
            if (disk_copy_includes_read_only_file(vm->disks[i], vm->disks[i]->reads[k], how))
                return true;
    return false;
}

bool disk_is_raw_file(const Skein__DiskImage *disk)
{
    return disk_text_equals(disk->format, "raw") && !disk->encrypted && !disk->device;
}

const char *disk_find_pool_directory(const Skein__HostCapability *host, const char *pool)
{
    const struct site_map_host offers = {"", (const char *const *)host->offers, host->n_offers};
    return site_map_directory_of(&offers, pool);
}

/* Returns the directory of the volume's storage pool on the destination, after site mapping. */
static const char *volume_directory(const struct disk_move *move, const char *pool,
                                    const Skein__HostCapability *to)
{
    char mapped[SITE_MAP_NAME_SIZE];
    if (move->map != NULL && site_map_find(move->map->pools, false, pool, mapped))
        return disk_find_pool_directory(to, mapped);
    return disk_find_pool_directory(to, pool);
}

Skein__DiskImage disk_describe_dest_image(const struct disk_move *move,
                                          const Skein__DiskImage *disk,
                                          const Skein__HostCapability *to)
{
    Skein__DiskImage copy = *disk;
    const char *path = disk->logical_volume != NULL ? disk->logical_volume : or_empty(disk->path);
    const char *directory = disk->pool != NULL ? volume_directory(move, disk->pool, to) : NULL;
    if (directory != NULL && path[0] == '/')
        copy.path = xasprintf("%s%s", directory, strrchr(path, '/'));
    else
        copy.path = site_map_path(move->map, path);
    if (!disk->discards && migration_qemu_allocates_sparse_holes(to->qemu))
        copy.fills_holes = 1;
    return copy;
}

bool disk_uses_path(const Skein__VmDetail *vm, const char *path)
{
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(vm, i);
        if (disk_text_equals(disk->path, path) ||
            (disk->logical_volume != NULL && disk_text_equals(disk->logical_volume, path)))
            return true;
        for (size_t k = 0; k < disk->n_reads; k++)
            if (disk_text_equals(disk->reads[k]->path, path))
                return true;
    }
    return false;
}

int disk_check_approved(const struct disk_move *move, const char *files, struct err *err)
{
    const Skein__VmDetail *vm = move->vm;
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(vm, i);
        const char *path =
            disk->logical_volume != NULL ? disk->logical_volume : or_empty(disk->path);
        /* A pool move can also take a shared disk, which no plan lists and no move deletes. */
        if (!disk_is_copied(disk, verbatim_choose_full_copy(vm)) || path[0] != '/')
            continue;
        if (disk_is_copied(disk, move->how) && approved_files_check(files, vm->name, path, err) < 0)
            return -(int)err->code;
    }
    for (const char *cursor = files;;) {
        _cleanup_(freep) char *path = approved_files_next(&cursor);
        if (path == NULL)
            return 0;
        if (!disk_uses_path(vm, path))
            return err_set_cause(err, ERR_CONFLICT, CAUSE_NO_LONGER_VALID,
                                 "the disks or media of VM %s have changed: it no longer uses %s, "
                                 "so a new plan is needed",
                                 vm->name, path);
    }
}

bool disk_is_in_directory(const char *path, const char *directory)
{
    size_t n = strlen(directory);
    return strncmp(path, directory, n) == 0 && path[n] == '/' && strchr(path + n + 1, '/') == NULL;
}

bool disk_is_copy(const char *path, const char *copy)
{
    const char *name = strrchr(or_empty(path), '/');
    return name != NULL && strcmp(copy[0] == '/' ? path : name + 1, copy) == 0;
}

const Skein__DiskLayer *disk_copy_backing(const Skein__DiskImage *disk,
                                          const struct migration_choice *how)
{
    return how->storage == MIGRATE_STORAGE_INCREMENTAL && disk->n_reads > 0 ? disk->reads[0] : NULL;
}

/* Encrypted zeros are data, and a raw image has no other way to record an unused block. */
bool disk_fills_capacity(const Skein__DiskImage *disk)
{
    return disk_text_equals(disk->format, "raw") && (disk->encrypted || disk->fills_holes);
}

/* qcow2 tables and a LUKS header come on top of the capacity. */
uint64_t disk_full_mib(const Skein__DiskImage *disk)
{
    uint64_t capacity = disk->capacity_bytes / MIB + (disk->capacity_bytes % MIB != 0);
    return MAX(MAX(capacity, disk->allocated_mib), UINT64_C(1));
}

uint64_t disk_data_mib(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    uint64_t data = disk->allocated_mib + disk->compressed_mib;
    if (disk_copy_backing(disk, how) == NULL)
        data += disk->backing_mib;
    return disk->has_allocated_mib ? MIN(MAX(data, UINT64_C(1)), disk_full_mib(disk))
                                   : disk_full_mib(disk);
}

uint64_t disk_copy_mib(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    if (migration_is_verbatim_copy(how))
        return disk->device ? disk_full_mib(disk) : MAX(disk->allocated_mib, UINT64_C(1));
    uint64_t zeros = disk->zeros_mib;
    if (disk_copy_backing(disk, how) == NULL)
        zeros += disk->backing_zeros_mib;
    return disk_fills_capacity(disk) ? disk_full_mib(disk)
                                     : MIN(disk_data_mib(disk, how) + zeros, disk_full_mib(disk));
}

uint64_t disk_growth_mib(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    return disk_full_mib(disk) - MIN(disk_copy_mib(disk, how), disk_full_mib(disk));
}

bool disk_needs_sparse_copy(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    if (migration_is_verbatim_copy(how))
        return false;
    return disk_is_raw_file(disk) && !disk->discards &&
           disk_full_mib(disk) > disk_data_mib(disk, how) + GROWTH_TOLERATED_MIB;
}
