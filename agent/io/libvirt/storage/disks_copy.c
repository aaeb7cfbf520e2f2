/* disks_copy.c - both ends of a migration that copies disks to another host. */
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "agent/core/storage/disk_check.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/libvirt/host/host_file.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/kept_disks.h"
#include "agent/io/libvirt/storage/likeness.h"
#include "planner/core/constraints/needs.h"
#include "planner/core/model/blocker.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"

#define CREATION_ATTEMPTS 40 /* each failure takes some milliseconds */

bool disks_retry_creation(unsigned *attempts)
{
    return strstr(virGetLastErrorMessage(), "Unable to get accurate CPU usage") != NULL &&
           ++*attempts < CREATION_ATTEMPTS;
}

/* The outcome of a new migration says nothing about the files of an earlier one. */
static void close_earlier_records(const char *uuid)
{
    struct err err;
    size_t n;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (struct file_record *r = records; r < records + n; r++) {
        if (!r->in_progress || strcmp(r->uuid, uuid) != 0)
            continue;
        r->in_progress = false;
        file_record_put(r, &err);
    }
}

/* ---- the source ---- */

int disks_precheck(struct subject *s, const struct hv_move *move, struct err *err)
{
    const struct disk_move check = {s->d.vm, &move->how, move->to, &move->map};
    if (disks_verify_mounts(s->d.vm, err) < 0)
        return -(int)err->code;
    return disk_check_source(&check, err);
}

/* A refusal has the same form as a blocker. */
static void add_finding(struct hv_findings *f, const struct err *err)
{
    struct blocker b;
    blocker_read(err->msg, "", &b);
    finding_add(f, b.code, b.remedy, "%s", b.said);
}

void disks_examine(struct subject *s, struct hv_findings *f)
{
    static const struct migration_choice full_copy = {.storage = MIGRATE_STORAGE_ALL};
    static const struct migration_choice offline = {.mode = MIGRATE_OFFLINE};
    const struct disk_move move = {s->d.vm, s->d.active ? &full_copy : &offline, "", NULL};
    struct err err;
    if (disks_verify_mounts(s->d.vm, &err) < 0)
        add_finding(f, &err);
    if (disk_check_source(&move, &err) < 0)
        add_finding(f, &err);
}

/* Records a file that a migration creates or leaves behind. Anything other than a regular file or a
 * logical volume is skipped, because Skein never deletes it. */
static int record_file(const Skein__VmDetail *vm, const char *path, enum file_kind kind,
                       const char *keep, const char *copy, struct err *err)
{
    struct file_record record;
    struct err ignored;
    if (path == NULL || file_record_init(path, vm->uuid, vm->name, kind, &record, &ignored) < 0)
        return 0;
    snprintf(record.keep, sizeof record.keep, "%s", keep);
    if (strlen(copy) < sizeof record.copy)
        snprintf(record.copy, sizeof record.copy, "%s", copy);
    return file_record_put(&record, err);
}

static int record_disk(const Skein__VmDetail *vm, const Skein__DiskImage *disk,
                       const struct hv_move *move, struct err *err)
{
    const struct migration_choice *how = &move->how;
    _cleanup_(freep) char *copy = site_map_path(&move->map, disk->path);
    const char *keep = how->between_sites ? FILE_KEPT_FOR_SITE : "";
    if (how->between_sites && inventory_has(how->accepted, ITEM_DESTINATION_FILES))
        keep = "the copy in the other site has overwritten a file, which may be this file";
    if (disk->encrypted && inventory_has(how->accepted, ITEM_SECRETS))
        keep = "the copy may be encrypted with another passphrase";
    if (disk->snapshots > 0 || disk->bitmaps > 0)
        keep = "it holds internal snapshots or bitmaps that were not copied";
    for (size_t i = 0; i < disk->n_reads; i++)
        if (!disk->reads[i]->shared && record_file(vm, disk->reads[i]->path, FILE_KIND_BACKING,
                                                   LEFTOVERS_BACKING_REASON, "", err) < 0)
            return -(int)err->code;
    return record_file(vm, disk->device ? disk->logical_volume : disk->path, FILE_KIND_OLD_DISK,
                       keep, copy, err);
}

/* Sends a read-only file, and records the source's copy for deletion. The source keeps its copy if
 * nothing was sent, if it is a backing file, if another VM uses it, or if the VM changes sites. */
static int send_file(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                     const Skein__DiskLayer *layer, const struct hv_move *move, struct err *err)
{
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    _cleanup_(freep) char *key = xasprintf("files of %s", move->uuid);
    _cleanup_(freep) char *user = NULL;
    if (libvirt_peer_begin(lv, move->to, key, LIBVIRT_PEER_ASK, &peer, err) < 0)
        return -(int)err->code;
    int sent = host_file_upload_if_remote_is_empty(lv, move->uuid, peer.conn, layer->path, err);
    if (sent < 0)
        return err_wrap(err, "cannot send a file of VM %s to %s", move->vm, move->to);
    if (sent == 0 || layer->backing || move->how.between_sites)
        return 0;
    if (leftovers_find_vm_using_file(virDomainGetConnect(dom), &s->pools, layer->path, move->uuid,
                                     &user, err) < 0)
        return -(int)err->code;
    if (user != NULL)
        return 0;
    return record_file(s->d.vm, layer->path, FILE_KIND_OLD_DISK, "", layer->path, err);
}

static int send_files(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                      const struct hv_move *move, struct err *err)
{
    for (size_t i = 0; i < s->d.vm->n_disks; i++) {
        const Skein__DiskImage *disk = s->d.vm->disks[i];
        for (size_t k = 0; k < disk->n_reads; k++)
            if (disk_copy_includes_read_only_file(disk, disk->reads[k], &move->how) &&
                send_file(lv, dom, s, disk->reads[k], move, err) < 0)
                return -(int)err->code;
    }
    return 0;
}

int disks_leaving(struct libvirt *lv, virDomainPtr dom, struct subject *s,
                  const struct hv_move *move, struct err *err)
{
    if (disks_precheck(s, move, err) < 0 || leftovers_lock(err) < 0)
        return -(int)err->code;
    int rc = 0;
    close_earlier_records(move->uuid);
    for (size_t i = 0; i < s->d.vm->n_disks && rc == 0; i++)
        if (disk_is_copied(s->d.vm->disks[i], &move->how))
            rc = record_disk(s->d.vm, s->d.vm->disks[i], move, err);
    leftovers_unlock();
    return rc < 0 ? rc : send_files(lv, dom, s, move, err);
}

int disks_add_sparse_params(const struct subject *s, const struct hv_move *move,
                            virTypedParameterPtr *params, int *n, int *max, struct err *err)
{
    for (size_t i = 0; i < s->d.vm->n_disks && migration_qemu_allocates_sparse_holes(s->host->qemu);
         i++) {
        const Skein__DiskImage *disk = s->d.vm->disks[i];
        if (disk_is_copied(disk, &move->how) && disk_is_raw_file(disk) && !disk->fills_holes &&
            virTypedParamsAddString(params, n, max, DISKS_DETECT_ZEROES, disk->target) < 0)
            return libvirt_error(err, "cannot pass the sparse disks to libvirt");
    }
    return 0;
}

void disks_stayed(virDomainPtr dom, const struct hv_move *move)
{
    size_t n;
    if (!libvirt_domain_is_running(dom))
        return;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (const struct file_record *r = records; r < records + n; r++)
        if (r->in_progress && strcmp(r->uuid, move->uuid) == 0)
            file_record_forget(r->path);
}

/* Marks the files of this kind from the VM's latest migration as obsolete. leftovers_scan()
 * deletes them if this attempt does not. */
static int retire(virConnectPtr conn, const char *uuid, enum file_kind kind, struct err *err)
{
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    struct err kept;
    size_t n;
    if (host_pools_read(conn, &pools, err) < 0 || leftovers_lock(err) < 0)
        return -(int)err->code;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (struct file_record *r = records; r < records + n; r++) {
        if (r->kind != kind || strcmp(r->uuid, uuid) != 0 || !r->in_progress)
            continue;
        r->obsolete = true;
        r->obsolete_since = clock_wall();
        r->in_progress = false;
        if (leftovers_remove(conn, &pools, r, &kept) < 0)
            log_info("VM %s: an obsolete disk file was not deleted: %s", r->vm, kept.msg);
    }
    leftovers_unlock();
    return 0;
}

/* If existing files were overwritten on request, nothing proves that the destination's file is not
 * this very file, on shared storage of a type that Skein does not recognize. */
void disks_left(virConnectPtr conn, const struct hv_move *move)
{
    struct err err;
    if (move->how.storage != MIGRATE_STORAGE_NONE &&
        !inventory_has(move->how.accepted, ITEM_DESTINATION_FILES) &&
        retire(conn, move->uuid, FILE_KIND_OLD_DISK, &err) < 0)
        log_warn("VM %s: the old disk files were not deleted: %s", move->vm, err.msg);
}

int disks_discard(virConnectPtr conn, const char *uuid, struct err *err)
{
    return retire(conn, uuid, FILE_KIND_DISK_COPY, err);
}

/* ---- the destination ---- */

struct copy {
    Skein__DiskImage disk;        /* only `path` is owned; a read-only file counts as a raw image */
    const char *digest;           /* checksum of a read-only file; NULL for a disk */
    const struct host_pool *pool; /* NULL: none */
    enum disk_preparation preparation;
    uint64_t freed_mib;      /* occupied by the file that is at the path now */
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
    copy->created = own && record.kind == FILE_KIND_DISK_COPY;
    copy->pool = leftovers_pool_of(pools, disk->path);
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
    if (probe_is_shared(pools->mounts, layer->path))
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
    empty.allocated_mib = (layer->size_bytes + 0xfffff) >> 20;
    struct copy *copy = copies_add(copies, empty);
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

/* Several pools can be on one file system. */
static int check_space(const struct disk_move *move, const struct copy *copies, size_t n,
                       struct err *err)
{
    for (size_t i = 0; i < n; i++) {
        struct statvfs fs, other;
        if (!file_system_of(&copies[i], &fs))
            continue;
        uint64_t needed = 0, available = (uint64_t)fs.f_bavail * fs.f_frsize >> 20;
        bool saves = false;
        for (const struct copy *c = copies; c < copies + n; c++) {
            if (!file_system_of(c, &other) || other.f_fsid != fs.f_fsid)
                continue;
            /* A file that is being saved exists twice, and its saved copy stays. */
            needed += MAX(disk_copy_mib(&c->disk, move->how), c->must_save ? c->freed_mib : 0);
            available += c->must_save ? 0 : c->freed_mib;
            saves = saves || c->must_save;
        }
        if (needed > available)
            return err_set_cause(err, ERR_CAPACITY, CAUSE_NO_SPACE,
                                 "the disks of VM %s need %" PRIu64 " MiB on the file system of "
                                 "%s, but %s has %" PRIu64 " MiB free there%s",
                                 move->vm->name, needed, copies[i].disk.path, move->to, available,
                                 saves ? "; free some space, or release the VM's kept disks (skein "
                                         "leftovers --release)"
                                       : "");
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
    if (libvirt_refresh_pool(conn, copy->pool->xml.name, &pool, err) < 0)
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

static int prepare_copy(virConnectPtr conn, const struct disk_move *move, const struct copy *copy,
                        const Skein__HostCapability *here, struct err *err)
{
    const char *path = copy->disk.path;
    bool reused = copy->preparation == DISK_REUSE;
    struct file_record record;
    if (copy->disk.device && reused && !copy->created)
        return 0;
    if (copy->preparation == DISK_REPLACE &&
        leftovers_delete_volume(conn, copy->pool, path, err) < 0)
        return -(int)err->code;
    if (!reused && create_volume(conn, move, copy, here, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *real = realpath(path, NULL);
    enum file_kind kind = reused && !copy->created ? FILE_KIND_REUSED : FILE_KIND_DISK_COPY;
    if (file_record_init(path, move->vm->uuid, move->vm->name, kind, &record, err) < 0)
        return reused && real != NULL && strcmp(real, path) != 0 ? 0 : -(int)err->code;
    if (copy->digest != NULL)
        snprintf(record.copy, sizeof record.copy, "%s", copy->digest);
    return file_record_put(&record, err);
}

static int plan_disk(virConnectPtr conn, const struct host_pools *pools,
                     const Skein__HostCapability *cap, const struct disk_move *move,
                     const Skein__DiskImage *disk, struct copies *copies, struct err *err)
{
    if (disk_is_copied(disk, move->how))
        return plan_copy(conn, pools, move,
                         copies_add(copies, disk_describe_dest_image(move, disk, cap)), err);
    for (size_t i = 0; i < disk->n_reads; i++)
        if (disk_copy_includes_read_only_file(disk, disk->reads[i], move->how) &&
            plan_file(conn, pools, cap, move, disk, disk->reads[i], copies, err) < 0)
            return -(int)err->code;
    return 0;
}

/* Changes nothing until every disk has passed its checks. */
static int prepare_all(virConnectPtr conn, const struct host_pools *pools,
                       const Skein__HostCapability *cap, const struct disk_move *move,
                       struct err *err)
{
    _cleanup_(copies_done) struct copies planned = {0};
    const Skein__VmDetail *vm = move->vm;
    for (size_t i = 0; i < vm->n_disks; i++)
        if (plan_disk(conn, pools, cap, move, vm->disks[i], &planned, err) < 0)
            return -(int)err->code;
    const struct copy *copies = planned.items;
    size_t n = planned.n;
    int rc = check_space(move, copies, n, err);
    for (size_t i = 0; i < n && rc == 0; i++)
        if (copies[i].must_save)
            rc = kept_disks_save(conn, copies[i].pool, &copies[i].kept, err);
    if (rc == 0)
        rc = kept_disks_wait(vm->uuid, err);
    if (rc == 0)
        close_earlier_records(move->vm->uuid);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = prepare_copy(conn, move, &copies[i], cap, err);
    return rc;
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
    for (size_t i = 0; i < vm->n_disks; i++)
        complete = complete && vm->disks[i]->target != NULL && vm->disks[i]->format != NULL;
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
