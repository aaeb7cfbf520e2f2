/* disks_prepare.c - creates the files on the destination into which a migration copies disks. */
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "agent/core/storage/difference.h"
#include "agent/core/storage/verbatim.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/copy_proof.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/host/storage/patch_receiver.h"
#include "agent/io/libvirt/host/pool_refresh.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/kept_disks.h"
#include "agent/io/libvirt/storage/kept_space.h"
#include "agent/io/libvirt/storage/likeness.h"
#include "planner/core/constraints/needs.h"
#include "planner/core/model/storage_rule.h"

#define CREATION_ATTEMPTS 40 /* each failure takes some milliseconds */

bool disks_retry_creation(unsigned *attempts)
{
    return strstr(virGetLastErrorMessage(), "Unable to get accurate CPU usage") != NULL &&
           ++*attempts < CREATION_ATTEMPTS;
}

struct copy {
    const char *original;         /* the path on the source */
    Skein__DiskImage disk;        /* only `path` is owned; a read-only file counts as a raw image */
    const char *digest;           /* checksum of a read-only file; NULL for a disk */
    const struct host_pool *pool; /* NULL: none */
    uint64_t mib;                 /* the space that the complete copy takes */
    enum disk_preparation preparation;
    uint64_t freed_mib;      /* occupied by the file that is at the path now */
    bool has_header;         /* QEMU will write to a qcow2 image */
    bool is_own;             /* that file is a leftover of this VM */
    bool is_patched;         /* the source sends only the blocks that differ from this file */
    bool created;            /* that file was created by Skein for this VM */
    bool must_save;          /* that file is kept for a site, and has no saved copy yet */
    struct file_record kept; /* if must_save */
};

static void file_drop(Skein__DiskFile **file)
{
    skein__disk_file__free_unpacked(*file, NULL);
}

struct copies {
    struct copy *items;
    size_t n, cap;
};

static struct copy *copies_add(struct copies *copies, Skein__DiskImage disk)
{
    return ARRAY_APPEND(copies->items, copies->n, copies->cap, (struct copy){.disk = disk});
}

static void copies_done(struct copies *copies)
{
    for (size_t i = 0; i < copies->n; i++)
        free(copies->items[i].disk.path);
    free(copies->items);
}

static int check_device(const struct disk_move *move, const Skein__DiskImage *disk, struct err *err)
{
    struct device here;
    if (!device_find("/sys", disk->path, &here) || here.shared)
        return err_set_cause(err, ERR_INCOMPATIBLE, "DEVICE_ABSENT",
                             "DEVICE_ABSENT: cannot copy disk %s of VM %s: %s is not a local block "
                             "device on %s; create the device first",
                             disk->target, move->vm->name, disk->path, move->to);
    if (strcmp(disk->format, "raw") == 0 && here.sectors * 512 != disk->capacity_bytes)
        return err_set_cause(
            err, ERR_INCOMPATIBLE, "DEVICE_SIZE",
            "DEVICE_SIZE: cannot copy disk %s of VM %s: %s on %s does not have %" PRIu64
            " bytes; resize the device",
            disk->target, move->vm->name, disk->path, move->to, disk->capacity_bytes);
    return 0;
}

/* Refuses a shared volume group: a new volume would change metadata that other hosts use. */
static int check_volume_group(const struct disk_move *move, const struct copy *copy,
                              struct err *err)
{
    glob_t found = {0};
    _cleanup_(freep) char *pattern = xasprintf("%s/*", copy->pool->xml.path);
    bool is_shared = false;
    glob(pattern, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && !is_shared; i++)
        is_shared = host_shares_device(found.gl_pathv[i]);
    globfree(&found);
    if (!is_shared)
        return 0;
    return err_set_cause(err, ERR_INCOMPATIBLE, "DISK_NO_POOL",
                         "DISK_NO_POOL: cannot copy disk %s of VM %s: pool %s on %s is on shared "
                         "storage; choose a host on which that pool is local",
                         copy->disk.target, move->vm->name, copy->pool->xml.name, move->to);
}

static int plan_copy(virConnectPtr conn, const struct host_pools *pools,
                     const struct disk_move *move, struct copy *copy, struct err *err)
{
    const Skein__DiskImage *disk = &copy->disk;
    struct file_record record;
    _cleanup_(freep) char *user = NULL;
    if (disk->path[0] != '/' || probe_is_shared(pools->mounts, disk->path))
        return err_set_cause(err, ERR_INCOMPATIBLE, "DISK_EXISTS",
                             "DISK_EXISTS: cannot copy disk %s of VM %s: %s is not on local "
                             "storage on %s; use the same mounts on both hosts",
                             disk->target, move->vm->name, disk->path, move->to);
    if (leftovers_find_user(conn, pools, disk->path, move->vm->uuid, &user, err) < 0)
        return -(int)err->code;
    _cleanup_(file_drop) Skein__DiskFile *file = files_describe(disk->path);
    bool own = file != NULL && file->owner != NULL && strcmp(file->owner, move->vm->uuid) == 0 &&
               file_record_get(disk->path, &record);
    copy->is_own = own;
    copy->created = own && record.kind == FILE_KIND_DISK_COPY;
    copy->pool = leftovers_pool_of(pools, disk->path);
    copy->mib = disk_copy_mib(disk, move->how);
    copy->freed_mib = file != NULL ? file->allocated_mib : 0;
    copy->must_save =
        own && !disk->device && disk_must_be_saved(move, file) && !kept_disks_is_saved(&record);
    if (copy->must_save)
        copy->kept = record;
    /* Creating a LUKS image or a logical volume takes seconds, so an earlier attempt may have timed
     * out after the creation. Creating the target again would time out again. */
    bool is_recent = copy->created && record.version[0] == '\0' && !record.obsolete;
    if (is_recent && file->encrypted && disk_copy_backing(disk, move->how) == NULL)
        file->blank = true;
    const struct disk_target target = {file, user, copy->pool != NULL};
    if (disk_check_target(move, disk, &target, &copy->preparation, err) < 0)
        return -(int)err->code;
    if (!disk->device)
        return 0;
    if (is_recent && check_device(move, disk, &(struct err){0}) == 0)
        copy->preparation = DISK_REUSE;
    if (copy->preparation == DISK_REUSE)
        return check_device(move, disk, err);
    return check_volume_group(move, copy, err);
}

/* Plans the empty file on the destination into which the source will upload a read-only file. */
static int plan_file(virConnectPtr conn, const struct host_pools *pools,
                     const Skein__HostCapability *cap, const struct disk_move *move,
                     const Skein__DiskImage *disk, const Skein__DiskLayer *layer,
                     struct copies *copies, struct err *err)
{
    const struct host_pool *pool = leftovers_pool_of(pools, layer->path);
    _cleanup_(freep) char *user = NULL;
    enum disk_preparation preparation;
    for (size_t i = 0; i < copies->n; i++)
        if (strcmp(copies->items[i].disk.path, layer->path) == 0 && copies->items[i].digest != NULL)
            return 0;
    bool is_shared = probe_is_shared(pools->mounts, layer->path);
    if (is_shared && disk_is_copied(disk, move->how)) /* nothing else would compare the two files */
        return disk_refuse(err, FIT_FILE_DIFFERS, move, disk,
                           "its local backing file %s is on shared storage on %s; use the same "
                           "mounts on both hosts",
                           layer->path, move->to);
    if (is_shared)
        return 0;
    if (leftovers_find_user(conn, pools, layer->path, move->vm->uuid, &user, err) < 0)
        return -(int)err->code;
    _cleanup_(file_drop) Skein__DiskFile *file = files_describe(layer->path);
    const struct disk_target target = {file, user, pool != NULL};
    if (disk_check_read_only_file_copy(move, disk, layer, &target, cap, &preparation, err) < 0)
        return -(int)err->code;
    if (preparation == DISK_REUSE)
        return 0;
    Skein__DiskImage empty = SKEIN__DISK_IMAGE__INIT;
    empty.target = disk->target;
    empty.path = xstrdup(layer->path);
    empty.format = (char *)"raw";
    empty.attributes = layer->attributes;
    struct copy *copy = copies_add(copies, empty);
    copy->original = layer->path;
    copy->mib = disk_read_only_file_mib(layer);
    copy->digest = layer->digest != NULL ? layer->digest : NEEDS_DIGEST_PENDING;
    copy->pool = pool;
    copy->preparation = preparation;
    return 0;
}

static bool file_system_of(const struct copy *copy, struct statvfs *ret)
{
    return !copy->disk.device &&
           statvfs(copy->pool != NULL ? copy->pool->xml.path : copy->disk.path, ret) == 0;
}

/* Returns the space that the unfinished copies of other VMs will still take on the file system. */
static uint64_t promised_mib(const struct statvfs *fs, const char *except_uuid)
{
    size_t n;
    uint64_t mib = 0, bytes;
    struct statvfs other;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (const struct file_record *r = records; r < records + n; r++) {
        bool is_unfinished = r->in_progress && r->version[0] == '\0' && r->expected_mib > 0;
        if (!is_unfinished || strcmp(r->uuid, except_uuid) == 0)
            continue;
        if (statvfs(r->path, &other) < 0 || other.f_fsid != fs->f_fsid)
            continue;
        if (file_record_state(r, &bytes) == FILE_INTACT)
            mib += r->expected_mib - MIN(bytes >> 20, r->expected_mib);
    }
    return mib;
}

/* Refuses the copies, or deletes kept copies until they fit. Pools can share a file system. */
static int make_room(const struct host_pools *pools, const struct disk_move *move,
                     const struct copy *copies, size_t n, struct err *err)
{
    for (size_t i = 0; i < n; i++) {
        struct statvfs fs, other;
        if (!file_system_of(&copies[i], &fs))
            continue;
        uint64_t free_mib = (uint64_t)fs.f_bavail * fs.f_frsize >> 20;
        if (copies[i].pool != NULL)
            free_mib += kept_space_count_mib(pools, copies[i].pool);
        uint64_t needed = 0, reserve = 0, available = free_mib;
        bool saves = false;
        available -= MIN(promised_mib(&fs, move->vm->uuid), available);
        for (const struct copy *c = copies; c < copies + n; c++) {
            if (!file_system_of(c, &other) || other.f_fsid != fs.f_fsid)
                continue;
            /* A file that is being saved exists twice, and its saved copy stays. */
            needed += MAX(c->mib, c->must_save ? c->freed_mib : 0);
            available += c->must_save ? 0 : c->freed_mib;
            saves = saves || c->must_save;
            if (c->digest == NULL) /* a small read-only file must not block a migration */
                reserve = (uint64_t)storage_reserve_mib((int64_t)(fs.f_blocks * fs.f_frsize >> 20));
        }
        if (needed + reserve > available)
            return err_set_cause(err, ERR_CAPACITY, CAUSE_NO_SPACE,
                                 "the disks of VM %s need %" PRIu64 " MiB on the file system of "
                                 "%s, but %s has %" PRIu64 " MiB free there, of which %" PRIu64
                                 " MiB must stay free%s",
                                 move->vm->name, needed, copies[i].disk.path, move->to, available,
                                 reserve,
                                 saves ? "; free some space, or release the VM's kept disks (skein "
                                         "leftovers --release)"
                                       : "");
        uint64_t left_mib = available - needed;
        if (copies[i].pool != NULL)
            kept_space_make_room(pools, copies[i].pool, free_mib - MIN(left_mib, free_mib),
                                 move->vm->uuid);
    }
    return 0;
}

static void add_escaped(struct buf *b, const char *before, const char *text, const char *after)
{
    _cleanup_(freep) char *escaped = disk_xml_escape(text != NULL ? text : "");
    buf_addf(b, "%s%s%s", before, escaped, after);
}

/* libvirt rounds the capacity up to whole KiB on creation with qemu-img, but not on a resize. The
 * image is therefore created with a rounded-down capacity and then resized. */
static uint64_t initial_capacity(const Skein__DiskImage *disk)
{
    if (disk->device || disk_is_raw_file(disk))
        return disk->capacity_bytes;
    return disk->capacity_bytes & ~UINT64_C(1023);
}

/* qemu-img cannot preallocate an overlay. */
static Skein__Preallocation choose_preallocation(const Skein__DiskImage *disk,
                                                 const Skein__DiskLayer *backing)
{
    if (disk->attributes == NULL || backing != NULL)
        return SKEIN__PREALLOCATION__PREALLOCATION_NONE;
    return disk->attributes->preallocation;
}

/* qcow2 version 3 is needed to store zeros without allocating them, and to store bitmaps. */
static char *volume_xml(const Skein__DiskImage *disk, const Skein__DiskLayer *backing,
                        const Skein__HostCapability *here)
{
    struct buf b = {0};
    bool is_full = choose_preallocation(disk, backing) == SKEIN__PREALLOCATION__PREALLOCATION_FULL;
    add_escaped(&b, "<volume><name>", strrchr(disk->path, '/') + 1, "</name>");
    /* Allocate a logical volume fully, or libvirt would create a sparse snapshot volume. */
    buf_addf(&b, "<capacity>%" PRIu64 "</capacity><allocation>%" PRIu64 "</allocation>",
             initial_capacity(disk), disk->device || is_full ? initial_capacity(disk) : 0);
    if (disk->device) {
        buf_adds(&b, "</volume>");
        return buf_take(&b);
    }
    add_escaped(&b, "<target><format type='", disk->format, "'/>");
    if (disk->cluster_bytes != 0)
        buf_addf(&b, "<compat>1.1</compat><clusterSize>%u</clusterSize><features>%s%s</features>",
                 disk->cluster_bytes, disk->lazy_refcounts ? "<lazy_refcounts/>" : "",
                 disk->extended_l2 ? "<extended_l2/>" : "");
    if (disk->encrypted) {
        bool by_uuid = disk->secret_uuid != NULL;
        buf_adds(&b, "<encryption format='luks'><secret type='passphrase' ");
        add_escaped(&b, by_uuid ? "uuid='" : "usage='",
                    by_uuid ? disk->secret_uuid : disk->secret_usage, "'/></encryption>");
    }
    _cleanup_(freep) char *permissions = likeness_permissions_xml(disk->attributes, here);
    buf_addf(&b, "%s</target>", permissions);
    if (backing != NULL) {
        add_escaped(&b, "<backingStore><path>", backing->path, "</path>");
        add_escaped(&b, "<format type='", backing->format, "'/></backingStore>");
    }
    buf_adds(&b, "</volume>");
    return buf_take(&b);
}

/* Checks a new logical volume's size, which LVM rounds up, or resizes a new image exactly. */
static int complete_volume(virStorageVolPtr volume, const struct disk_move *move,
                           const Skein__DiskImage *disk, struct err *err)
{
    if (disk->device)
        return check_device(move, disk, err);
    if (initial_capacity(disk) != disk->capacity_bytes &&
        virStorageVolResize(volume, disk->capacity_bytes, 0) < 0)
        return libvirt_error(err, "cannot set the capacity of %s on %s", disk->path, move->to);
    return 0;
}

/* libvirt refuses to create a volume over an existing file. */
static int create_volume(virConnectPtr conn, const struct disk_move *move, const struct copy *copy,
                         const Skein__HostCapability *here, struct err *err)
{
    const Skein__DiskImage *disk = &copy->disk;
    const Skein__DiskLayer *backing = disk_copy_backing(disk, move->how);
    _cleanup_(freep) char *xml = volume_xml(disk, backing, here);
    bool has_metadata =
        text_is(disk->format, "qcow2") &&
        choose_preallocation(disk, backing) != SKEIN__PREALLOCATION__PREALLOCATION_NONE;
    _cleanup_pool_ virStoragePoolPtr pool = NULL;
    _cleanup_volume_ virStorageVolPtr volume = NULL;
    if (pool_open_for_creation(conn, copy->pool->xml.name, disk->path, &pool, err) < 0)
        return -(int)err->code;
    unsigned attempts = 0;
    do
        volume = virStorageVolCreateXML(
            pool, xml, has_metadata ? VIR_STORAGE_VOL_CREATE_PREALLOC_METADATA : 0);
    while (volume == NULL && disks_retry_creation(&attempts));
    if (volume == NULL)
        return libvirt_error(err, "cannot create %s on %s", disk->path, move->to);
    int rc = complete_volume(volume, move, disk, err);
    if (rc == 0 && !disk->device)
        rc = likeness_complete(disk->path, disk->attributes, here, err);
    if (rc < 0)
        virStorageVolDelete(volume, 0);
    return rc;
}

/* What an interrupted move has left is the best basis for the next one. */
static int remove_old_file(virConnectPtr conn, const struct disk_move *move,
                           const struct copy *copy, struct err *err)
{
    const char *path = copy->disk.path;
    if (copy->is_patched && copy->is_own &&
        kept_copies_add_unfinished(path, move->vm->uuid, err) == 0)
        return 0;
    return leftovers_delete_volume(conn, copy->pool, path, err);
}

static int prepare_copy(virConnectPtr conn, const struct disk_move *move, const struct copy *copy,
                        const Skein__HostCapability *here, struct err *err)
{
    const char *path = copy->disk.path;
    bool reused = copy->preparation == DISK_REUSE;
    struct file_record record;
    if (copy->disk.device && reused && !copy->created)
        return 0;
    bool accepts_loss = inventory_has(move->how->accepted, ITEM_FILE_ATTRIBUTES);
    if (!accepts_loss && likeness_check(path, copy->disk.attributes, here, err) < 0)
        return -(int)err->code;
    if (reused && likeness_adopt(path, copy->pool != NULL, copy->disk.attributes, here,
                                 accepts_loss, err) < 0)
        return -(int)err->code;
    if (copy->preparation == DISK_REPLACE && remove_old_file(conn, move, copy, err) < 0)
        return -(int)err->code;
    if (!reused && create_volume(conn, move, copy, here, err) < 0)
        return -(int)err->code;
    if (copy->is_patched)
        kept_copies_take(path, move->vm->uuid);
    else if (!copy->disk.device)
        kept_copies_forget(path, move->vm->uuid);
    _cleanup_(freep) char *real = realpath(path, NULL);
    enum file_kind kind = reused && !copy->created ? FILE_KIND_REUSED : FILE_KIND_DISK_COPY;
    if (file_record_init(path, move->vm->uuid, move->vm->name, kind, &record, err) < 0)
        return reused && real != NULL && strcmp(real, path) != 0 ? 0 : -(int)err->code;
    if (copy->digest != NULL)
        snprintf(record.copy, sizeof record.copy, "%s", copy->digest);
    record.expected_mib = copy->disk.device ? 0 : copy->mib;
    record.is_verbatim = migration_is_verbatim_copy(move->how) || copy->is_patched;
    record.is_reusable = copy->is_patched && move->vm->keeps_copies;
    if (record.is_verbatim && copy->digest == NULL) /* it may be the backing file of the next VM */
        snprintf(record.copy, sizeof record.copy, NEEDS_DIGEST_PENDING);
    if (file_record_put(&record, err) < 0)
        return -(int)err->code;
    if (copy->is_patched && patch_receiver_start(path, move->vm->uuid, err) < 0)
        return err_wrap(err, "the copy %s", path);
    return 0;
}

/* The source uploads the whole file, including its header, into an empty one. */
static void make_placeholder(Skein__DiskImage *disk)
{
    if (disk->device)
        return;
    disk->format = (char *)"raw";
    disk->capacity_bytes = disk->cluster_bytes = 0;
    disk->encrypted = false;
}

/* This process writes the patches itself, so it must be allowed to change the directory. */
static bool accepts_patches(const struct disk_move *move, const struct copy *copy)
{
    if (!move->vm->has_keeps_copies) /* the source runs 0.7.0 */
        return false;
    if (copy->disk.device || copy->pool == NULL || copy->preparation == DISK_REUSE)
        return false;
    return kept_copies_can_add(copy->disk.path, move->vm->uuid);
}

static int plan_image(virConnectPtr conn, const struct host_pools *pools,
                      const Skein__HostCapability *cap, const struct disk_move *move,
                      const Skein__DiskImage *disk, struct copies *copies, struct err *err)
{
    struct copy *copy = copies_add(copies, disk_describe_dest_image(move, disk, cap));
    copy->original = disk->logical_volume != NULL ? disk->logical_volume : or_empty(disk->path);
    if (plan_copy(conn, pools, move, copy, err) < 0)
        return -(int)err->code;
    copy->has_header = text_is(disk->format, "qcow2");
    if (!migration_is_verbatim_copy(move->how))
        return 0;
    copy->is_patched = accepts_patches(move, copy);
    make_placeholder(&copy->disk);
    return verbatim_check_path(move, disk, copy->disk.path, err);
}

static int plan_disk(virConnectPtr conn, const struct host_pools *pools,
                     const Skein__HostCapability *cap, const struct disk_move *move,
                     const Skein__DiskImage *disk, struct copies *copies, struct err *err)
{
    if (disk_is_copied(disk, move->how) &&
        plan_image(conn, pools, cap, move, disk, copies, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < disk->n_reads; i++)
        if (disk_copy_includes_read_only_file(disk, disk->reads[i], move->how) &&
            plan_file(conn, pools, cap, move, disk, disk->reads[i], copies, err) < 0)
            return -(int)err->code;
    return 0;
}

/* QEMU mirrors either the overlays of all disks, or all disks in full. */
static void choose_live_patches(const struct disk_move *move, struct copies *copies)
{
    if (migration_is_verbatim_copy(move->how) || !move->vm->keeps_copies)
        return;
    if (difference_find_obstacle(move->vm, move->how) != NULL)
        return;
    for (const struct copy *c = copies->items; c < copies->items + copies->n; c++)
        if (c->digest == NULL && !accepts_patches(move, c))
            return;
    for (struct copy *c = copies->items; c < copies->items + copies->n; c++) {
        c->is_patched = c->digest == NULL;
        if (c->is_patched)
            make_placeholder(&c->disk);
    }
}

/* Only a file or a logical volume has an identity that can be proven. */
static int expect_copies(const struct disk_move *move, const struct copy *copies, size_t n,
                         struct err *err)
{
    _cleanup_(freep) struct expected_copy *expected = xcalloc(n + 1, sizeof *expected);
    char **paths = xcalloc(n + 1, sizeof *paths);
    size_t n_expected = 0;
    bool may_overwrite = inventory_has(move->how->accepted, ITEM_DESTINATION_FILES);
    for (const struct copy *c = copies; c < copies + n; c++) {
        if (c->disk.device && !file_record_get(c->disk.path, &(struct file_record){0}))
            continue;
        bool is_at_rest = c->digest != NULL || migration_is_verbatim_copy(move->how);
        /* The receiver of patches knows a file by the path that the source uses. */
        char *real = c->disk.device || c->is_patched ? NULL : realpath(c->disk.path, NULL);
        paths[n_expected] = real != NULL ? real : xstrdup(c->disk.path);
        expected[n_expected] = (struct expected_copy){
            .path = paths[n_expected],
            .original = c->original,
            .is_uploaded = is_at_rest || c->is_patched,
            .is_patched = c->is_patched,
            .is_mirrored = !is_at_rest,
            .allocated_bytes =
                is_at_rest || c->is_patched ? 0 : likeness_get_allocated_bytes(&c->disk),
            .has_header = c->has_header && !is_at_rest,
            .has_old_data = c->preparation == DISK_REUSE && (may_overwrite || c->created)};
        n_expected++;
    }
    int rc = copy_proof_expect(move->vm->uuid, expected, n_expected, err);
    texts_free(paths, n_expected);
    return rc;
}

/* Changes nothing until every disk has passed its checks. */
static int prepare_all(virConnectPtr conn, const struct host_pools *pools,
                       const Skein__HostCapability *cap, const struct disk_move *move,
                       struct err *err)
{
    _cleanup_(copies_done) struct copies planned = {0};
    const Skein__VmDetail *vm = move->vm;
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++)
        if (plan_disk(conn, pools, cap, move, verbatim_image_at(vm, i), &planned, err) < 0)
            return -(int)err->code;
    choose_live_patches(move, &planned);
    const struct copy *copies = planned.items;
    size_t n = planned.n;
    int rc = patch_receiver_stop(vm->uuid, err);
    if (rc == 0)
        rc = make_room(pools, move, copies, n, err);
    for (size_t i = 0; i < n && rc == 0; i++)
        if (copies[i].must_save)
            rc = kept_disks_save(conn, copies[i].pool, &copies[i].kept, err);
    if (rc == 0)
        rc = kept_disks_wait(vm->uuid, err);
    if (rc == 0)
        disks_close_records(move->vm->uuid);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = prepare_copy(conn, move, &copies[i], cap, err);
    return rc < 0 ? rc : expect_copies(move, copies, n, err);
}

int disks_prepare(virConnectPtr conn, const struct host_pools *pools,
                  const Skein__HostCapability *cap, const Skein__VmDetail *vm,
                  const struct hv_move *move, struct err *err)
{
    const struct disk_move check = {vm, &move->how, move->to, &move->map};
    if (disk_check_secrets(&check, cap, err) < 0)
        return -(int)err->code;
    if (move->how.storage == MIGRATE_STORAGE_NONE || vm->n_disks == 0)
        return 0;
    bool complete = vm->name != NULL && vm->uuid != NULL;
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(vm, i);
        complete = complete && disk->target != NULL && disk->format != NULL;
    }
    if (!complete)
        return err_set(
            err, ERR_INVALID,
            "the description of VM %s lacks its name, its UUID, or a disk's target or format",
            move->uuid);
    if (disk_check_source(&check, err) < 0 || disk_check_backing(&check, cap, err) < 0 ||
        leftovers_lock(err) < 0)
        return -(int)err->code;
    int rc = kept_disks_wait(vm->uuid, err);
    if (rc == 0)
        rc = prepare_all(conn, pools, cap, &check, err);
    leftovers_unlock();
    return rc;
}
