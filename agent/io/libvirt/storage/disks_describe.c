/* disks_describe.c - describes every layer of a VM's disks, from the definition and from
 * the image headers. */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/core/storage/verbatim.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/digest.h"
#include "agent/io/host/storage/file_data.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/libvirt/storage/arrival.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/open_images.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "agent/io/libvirt/storage/snapshot_files.h"
#include "agent/io/libvirt/storage/writers.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/constraints/file_changes.h"
#include "proto/codec.h"

#define HUNG_REMEDY "check the file server and the network path to it"
#define BRIEF_COMMAND_MS 500 /* a working QEMU answers a query within this time */

static uint64_t to_mib(uint64_t bytes)
{
    return (bytes >> 20) + ((bytes & 0xfffff) != 0);
}

/* ---- layers ---- */

struct image_request {
    char path[IMAGE_PATH_MAX], format[16];
    unsigned flags;
    struct image image;
};

static void run_image_read(void *data)
{
    struct image_request *r = data;
    image_read(r->path, r->format[0] != '\0' ? r->format : NULL, r->flags, &r->image);
}

/* Returns false if the file system does not respond. */
static bool read_header(const char *mounts, const struct disk_layer *layer, unsigned flags,
                        struct image *ret)
{
    struct image_request r = {.flags = flags | (layer->encrypted ? IMAGE_LUKS : 0)};
    bool responds = true;
    snprintf(r.format, sizeof r.format, "%s", or_empty(layer->format));
    if (layer->path != NULL && strlen(layer->path) < sizeof r.path) {
        snprintf(r.path, sizeof r.path, "%s", layer->path);
        responds = mounts_call(mounts, r.path, run_image_read, &r, sizeof r);
    }
    *ret = r.image;
    return responds;
}

static bool has_layer(const struct disk_chain *chain, const char *path)
{
    for (size_t i = 0; i < chain->n_layers; i++)
        if (text_is(chain->layers[i].path, path))
            return true;
    return false;
}

/* The definition of a VM that is shut off usually names only the top layer. */
static void complete_chain(const char *mounts, struct disk_chain *chain)
{
    struct image image;
    while (!chain->terminated && chain->n_layers < DISK_LAYERS_MAX) {
        const struct disk_layer *last = &chain->layers[chain->n_layers - 1];
        if (text_is(last->format, "raw") || !read_header(mounts, last, 0, &image) ||
            image.backing[0] == '\0' || has_layer(chain, image.backing))
            return;
        disk_chain_append(chain, image.backing, image.backing_format);
    }
}

int disks_read_chains(virConnectPtr conn, const char *mounts, const char *text,
                      struct disk_chains *ret, struct err *err)
{
    if (disk_chains_parse(text, ret, err) < 0)
        return -(int)err->code;
    for (struct disk_chain *chain = ret->items; chain < ret->items + ret->n; chain++) {
        if (chain->layers[0].format == NULL)
            chain->layers[0].format = xstrdup("raw");
        for (struct disk_layer *l = chain->layers; l < chain->layers + chain->n_layers; l++)
            if (l->path == NULL && l->pool != NULL && l->volume != NULL)
                l->path = host_volume_path(conn, l->pool, l->volume);
        complete_chain(mounts, chain);
    }
    return 0;
}

/* ---- the description ---- */

struct context {
    virDomainPtr dom;
    const struct host_pools *pools;
    struct domain_xml *d;
    const struct disk_chains *persistent; /* of a running VM; otherwise empty */
    char *checkpoints;                    /* the XML of all checkpoints, one after the other */
};

static char *read_checkpoints(virDomainPtr dom)
{
    struct buf all = {0};
    LIBVIRT_EACH (virDomainCheckpoint, checkpoint, virDomainListAllCheckpoints, dom, 0) {
        _cleanup_(freep) char *text =
            virDomainCheckpointGetXMLDesc(checkpoint, VIR_DOMAIN_CHECKPOINT_XML_NO_DOMAIN);
        buf_adds(&all, or_empty(text));
    }
    return buf_take(&all);
}

/* bitmap NULL matches any bitmap of the disk. */
static bool has_checkpoint(const struct context *c, const char *target, const char *bitmap)
{
    _cleanup_(freep) char *line = xasprintf("<disk name='%s' checkpoint='bitmap' bitmap='%s%s",
                                            target, or_empty(bitmap), bitmap != NULL ? "'" : "");
    return strstr(c->checkpoints, line) != NULL;
}

static uint32_t count_foreign_bitmaps(const struct context *c, const char *target,
                                      const struct image *image)
{
    uint32_t foreign = 0;
    /* Bitmaps beyond those that have a name here are assumed to be like the named ones. */
    for (size_t i = 0; i < MIN(image->bitmaps, (uint32_t)IMAGE_BITMAPS_MAX); i++)
        foreign += image->bitmap_names[i][0] != '\0'
                       ? !has_checkpoint(c, target, image->bitmap_names[i])
                       : !has_checkpoint(c, target, NULL);
    return foreign;
}

static void set_unsupported(char **field, const char *feature)
{
    if (*field == NULL)
        *field = xml_clean(feature);
}

static bool is_shared(const struct context *c, const char *path)
{
    return path == NULL || probe_is_shared(c->pools->mounts, path) || host_shares_device(path);
}

/* The guest may write to a data file, so a checksum cannot stand in for sharing it. */
static void check_data_file(const struct context *c, Skein__DiskImage *disk,
                            const struct disk_layer *layer, const struct image *image)
{
    const char *path = image->data_file[0] != '\0' ? image->data_file : layer->data_file;
    if ((disk->shared || disk->read_only) && !is_shared(c, path))
        xml_add_blocker(c->d->vm, "DISK_UNSUPPORTED", "move the data file to shared storage",
                        "disk %s keeps its data in the local file %s", disk->target, path);
    /* A live copy merges a backing file with its data file, but a verbatim copy would miss it. */
    if (!c->d->active && !is_shared(c, path))
        set_unsupported(&disk->unsupported, "an external data file");
}

static void describe_top(const struct context *c, const struct disk_chain *chain,
                         const struct image *image, Skein__DiskImage *disk)
{
    const struct disk_layer *top = &chain->layers[0];
    disk->has_device = disk->has_encrypted = disk->has_checkpoints = disk->has_bitmaps = 1;
    disk->path = xml_clean(top->path);
    disk->format = xstrdup(top->format);
    disk->pool = xml_clean(top->pool);
    disk->device = top->kind == DISK_BLOCK ||
                   (top->path != NULL && !image->readable && starts_with(top->path, "/dev/"));
    disk->encrypted = top->encrypted;
    disk->secret_uuid = xml_clean(chain->secret_uuid);
    disk->secret_usage = xml_clean(chain->secret_usage);
    disk->checkpoints = has_checkpoint(c, disk->target, NULL);
    disk->bitmaps = count_foreign_bitmaps(c, disk->target, image);
    disk->has_cluster_bytes = disk->has_lazy_refcounts = disk->has_extended_l2 =
        image->cluster_size != 0;
    disk->cluster_bytes = image->cluster_size;
    disk->lazy_refcounts = image->lazy_refcounts;
    disk->extended_l2 = image->extended_l2;
    disk->has_compressed_mib = image->compressed != 0;
    disk->compressed_mib = to_mib(image->compressed);
    set_unsupported(&disk->unsupported, chain->unsupported);
    if (top->path != NULL && disk->path == NULL)
        set_unsupported(&disk->unsupported, "a very long path, or control characters in its path");
    if (strcmp(top->format, "raw") != 0 && strcmp(top->format, "qcow2") != 0)
        set_unsupported(&disk->unsupported, "a format other than raw or qcow2");
    /* The old file is never deleted if it is a device or on shared storage. */
    if (!image->readable && !disk->device && !disk->shared) {
        if (top->path != NULL && access(top->path, F_OK) < 0 && errno == ENOENT)
            set_unsupported(&disk->unsupported, DISK_MISSING_FILE);
        set_unsupported(&disk->unsupported, "an image file that the agent cannot read");
    }
    if (top->kind == DISK_VOLUME)
        set_unsupported(&disk->unsupported_in_pool_move, "a source of type 'volume'");
    if (disk->shareable)
        set_unsupported(&disk->unsupported_in_pool_move, "<shareable/>, which other VMs may use");
}

/* Takes the facts that can change at any time while the VM runs. */
static void take_sizes(const struct image *image, Skein__DiskImage *disk)
{
    if (!image->readable)
        return;
    CODEC_SET(disk, capacity_bytes, image->capacity);
    CODEC_SET(disk, allocated_mib, to_mib(image->allocated));
    CODEC_SET(disk, snapshots, image->snapshots);
    set_unsupported(&disk->unsupported, image->unsupported);
}

static void add_read(const struct context *c, const struct disk_layer *layer, bool backing,
                     Skein__DiskImage *disk)
{
    struct stat st;
    Skein__DiskLayer *read = codec_new_message(&skein__disk_layer__descriptor);
    read->path = xml_clean(layer->path);
    read->format = xml_clean(layer->format);
    CODEC_SET(read, shared, backing ? is_shared(c, layer->path) : disk->shared);
    CODEC_SET(read, backing, backing);
    read->pool = xml_clean(layer->pool);
    if (!read->shared && read->path != NULL && stat(read->path, &st) == 0 && S_ISREG(st.st_mode))
        CODEC_SET(read, size_bytes, (uint64_t)st.st_size);
    if (read->has_size_bytes && !c->d->active)
        CODEC_SET(read, allocated_mib, to_mib(file_data_bytes(read->path)));
    ARRAY_PUSH(disk->reads, disk->n_reads, read);
    bool comparable = read->path != NULL && !(backing && layer->kind == DISK_BLOCK);
    if (!read->shared && !comparable && layer->path != NULL && !disk->flattens)
        xml_add_blocker(c->d->vm, "DISK_UNSUPPORTED", "move that file to shared storage",
                        "disk %s reads from a local device or path that hosts cannot compare",
                        disk->target);
}

static void describe_layers(const struct context *c, const struct disk_chain *chain,
                            Skein__DiskImage *disk)
{
    struct image image;
    bool unknown_size = false;
    for (size_t i = 0; i < chain->n_layers; i++) {
        const struct disk_layer *layer = &chain->layers[i];
        disk->incomplete |= !read_header(c->pools->mounts, layer, IMAGE_ESTIMATE, &image);
        check_data_file(c, disk, layer, &image);
        /* Few blocks and no holes mean compression on a local file system, and hidden holes on a
         * shared one. */
        uint64_t zeros = 0;
        if (is_shared(c, layer->path))
            zeros = image.hidden_holes >> 20;
        else
            image.allocated = file_data_bytes(layer->path);
        if (i == 0) {
            disk->zeros_mib = zeros;
            describe_top(c, chain, &image, disk);
            take_sizes(&image, disk);
        } else {
            disk->backing_mib += to_mib(image.allocated + image.compressed);
            disk->backing_zeros_mib += zeros;
            unknown_size = unknown_size || !image.readable;
        }
        if (i > 0 || disk->read_only)
            add_read(c, layer, i > 0, disk);
    }
    if (unknown_size)
        disk->backing_mib = to_mib(disk->capacity_bytes);
    disk->has_backing_mib = disk->backing_mib != 0;
    disk->has_zeros_mib = disk->zeros_mib != 0;
    disk->has_backing_zeros_mib = disk->backing_zeros_mib != 0;
    disk->has_incomplete = disk->incomplete;
}

/* A pool move switches the persistent definition only if it names the same source. */
static void check_next_start(const struct context *c, const struct disk_chain *chain,
                             Skein__DiskImage *disk)
{
    const struct disk_chain *next = disk_chains_find(c->persistent, chain->target);
    const char *path = chain->layers[0].path;
    if (next != NULL && path != NULL && !text_is(next->layers[0].path, path))
        set_unsupported(&disk->unsupported_in_pool_move,
                        "another source in the persistent definition");
}

static void describe_holes(const struct context *c, const struct disk_chain *chain,
                           Skein__DiskImage *disk)
{
    unsigned long libvirt = 0, qemu = 0;
    disk->has_discards = disk->discards = chain->discards;
    if (!disk_is_raw_file(disk) || disk->read_only)
        return;
    virConnectGetVersion(virDomainGetConnect(c->dom), &qemu);
    virConnectGetLibVersion(virDomainGetConnect(c->dom), &libvirt);
    _cleanup_(freep) char *version = xasprintf("%lu.%lu", qemu / 1000000, qemu / 1000 % 1000);
    disk->has_fills_holes = disk->fills_holes =
        migration_qemu_allocates_sparse_holes(version) &&
        !(chain->discards && libvirt >= DISKS_DETECT_ZEROES_SINCE);
}

/* Sets disk->logical_volume if the disk is a raw LVM volume that Skein can recreate elsewhere. An
 * alias, such as a path in /dev/disk/by-id, is excluded because it would not match a new volume. */
static void describe_logical_volume(const struct device *device, Skein__DiskImage *disk)
{
    if (device == NULL || device->volume_path[0] == '\0' || disk->path == NULL || disk->encrypted ||
        strcmp(disk->format, "raw") != 0)
        return;
    if (strcmp(disk->path, device->volume_path) == 0 || starts_with(disk->path, "/dev/mapper/"))
        disk->logical_volume = xml_clean(device->volume_path);
}

/* Returns true for a disk that Skein may copy, and whose capacity is not stored in a header. */
static bool has_size_of_file(const Skein__DiskImage *disk)
{
    return !disk->shared && !disk->read_only && text_is(disk->format, "raw");
}

/* A question would wait for a migration, a backup or a monitor that hangs. */
static bool can_ask_qemu(virDomainPtr dom)
{
    virDomainControlInfo control;
    if (virDomainGetControlInfo(dom, &control, 0) < 0)
        return false;
    if (control.state == VIR_DOMAIN_CONTROL_OCCUPIED)
        return control.stateTime < BRIEF_COMMAND_MS;
    return control.state == VIR_DOMAIN_CONTROL_OK;
}

/* QEMU keeps the size that a raw file or a device had when it was opened, until virsh blockresize
 * changes it. A live copy must have exactly that size. */
static void describe_guest_capacity(const struct context *c, Skein__DiskImage *disk)
{
    virDomainBlockInfo info;
    if (!disk->has_capacity_bytes) /* an image that cannot be read is not copied */
        return;
    if (!c->d->active || !has_size_of_file(disk) || !can_ask_qemu(c->dom))
        return;
    if (virDomainGetBlockInfo(c->dom, disk->target, &info, 0) < 0 || info.capacity == 0)
        return;
    /* QEMU rounds a file's size up to whole sectors. */
    if (disk->capacity_bytes > info.capacity)
        xml_string_list_append_printf(&c->d->vm->needs, &c->d->vm->n_needs, "%s@%s:%s", NEED_CHANGE,
                                      disk->target, CHANGE_GROWN);
    CODEC_SET(disk, capacity_bytes, info.capacity);
}

static Skein__DiskImage *describe_disk(const struct context *c, const struct domain_disk *known,
                                       const struct disk_chain *chain)
{
    char storage[CODEC_NAME_MAX + 1];
    bool shared;
    Skein__DiskImage *disk = codec_new_message(&skein__disk_image__descriptor);
    host_disk_place(c->pools, known, storage, sizeof storage, &shared);
    disk->target = xstrdup(chain->target);
    CODEC_SET(disk, shared, shared);
    CODEC_SET(disk, read_only, known->readonly || known->medium);
    CODEC_SET(disk, shareable, known->shareable);
    CODEC_SET(disk, flattens, !shared && !disk->read_only);
    disk->has_capacity_bytes = known->device != NULL;
    disk->capacity_bytes = known->device != NULL ? known->device->sectors * 512 : 0;
    describe_layers(c, chain, disk);
    describe_guest_capacity(c, disk);
    describe_holes(c, chain, disk);
    describe_logical_volume(known->device, disk);
    check_next_start(c, chain, disk);
    return disk;
}

void disks_describe(virDomainPtr dom, const char *text, const struct host_pools *pools,
                    struct domain_xml *d)
{
    struct err err;
    Skein__VmDetail *vm = d->vm;
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    if (pools->far ||
        disks_read_chains(virDomainGetConnect(dom), pools->mounts, text, &chains, &err) < 0)
        return;
    _cleanup_(freep) char *checkpoints = d->n_disks > 0 ? read_checkpoints(dom) : NULL;
    _cleanup_(freep) char *next =
        d->active ? virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE) : NULL;
    _cleanup_(disk_chains_done) struct disk_chains persistent = {0};
    if (next != NULL)
        disk_chains_parse(next, &persistent, &err);
    overlay_hide(&chains);
    overlay_hide(&persistent);
    const struct context c = {dom, pools, d, &persistent, checkpoints};
    vm->disks = xcalloc(d->n_disks + 1, sizeof *vm->disks);
    for (const struct domain_disk *known = d->disks; known < d->disks + d->n_disks; known++) {
        const struct disk_chain *chain =
            known->target != NULL ? disk_chains_find(&chains, known->target) : NULL;
        if (chain != NULL)
            vm->disks[vm->n_disks++] = describe_disk(&c, known, chain);
    }
    if (vm->manager != NULL)
        return;
    if (d->active)
        open_images_describe(dom, pools->mounts, &chains, d);
    else
        snapshot_files_describe(dom, pools, vm);
    writers_describe(&(struct writers_host){pools->mounts, WRITERS_RUN_DIRECTORY}, text, vm);
    arrival_describe(pools, text, vm);
    arrival_describe(pools, next, vm);
}

/* ---- at every observation ---- */

static bool add_need(Skein__VmDetail *vm, const char *kind, const Skein__DiskImage *disk,
                     const char *value)
{
    return xml_string_list_append_printf(&vm->needs, &vm->n_needs, "%s@%s:%s", kind, disk->target,
                                         value);
}

/* A backing file below a disk that is copied in full matters only to an incremental copy. */
static void refresh_read(Skein__VmDetail *vm, const Skein__DiskImage *disk, Skein__DiskLayer *read)
{
    char digest[DIGEST_SIZE];
    free(TAKE_PTR(read->digest));
    /* A backup's overlay turns the whole disk into a backing file until the backup ends. */
    if (disk->flattens && state_is_blocked_by(vm, FIT_BACKUP))
        return;
    if (overlay_is_recorded(disk->path))
        return;
    if (read->of_snapshot) /* it is copied like a disk, and never compared */
        return;
    if (read->shared || read->path == NULL || !digest_file(read->path, digest))
        return;
    read->digest = xstrdup(digest);
    _cleanup_(freep) char *value = xasprintf("%s %s", read->path, digest);
    add_need(vm, "inspect", disk, read->path);
    if (!disk->flattens && !add_need(vm, read->backing ? "same/backing" : "same", disk, value))
        xml_add_blocker(vm, "DISK_UNSUPPORTED", "use a shorter path, or shared storage",
                        "disk %s reads from a local file whose path is too long to compare",
                        disk->target);
}

static bool is_on_mount(const struct host_pools *pools, const char *path, const char *target)
{
    struct probe_mount m;
    _cleanup_(freep) char *real = path != NULL ? host_follow(pools, path) : NULL;
    return real != NULL && probe_mount_of(pools->mounts, real, &m) && strcmp(m.target, target) == 0;
}

static void check_hung(const struct host_pools *pools, Skein__VmDetail *vm,
                       const Skein__DiskImage *disk)
{
    char target[256];
    bool hung = false;
    for (size_t i = 0; !hung && mounts_hung(i, target, sizeof target); i++) {
        hung = is_on_mount(pools, disk->path, target);
        for (size_t k = 0; k < disk->n_reads && !hung; k++)
            hung = is_on_mount(pools, disk->reads[k]->path, target);
    }
    if (hung)
        xml_add_blocker(vm, "STORAGE_HUNG", HUNG_REMEDY,
                        "disk %s is on shared mount %s, which does not respond", disk->target,
                        target);
    else if (disk->incomplete)
        xml_add_blocker(vm, "STORAGE_HUNG", HUNG_REMEDY,
                        "the shared storage of disk %s did not respond", disk->target);
}

void disks_refresh(const struct host_pools *pools, Skein__VmDetail *vm)
{
    const struct migration_choice *full_copy = verbatim_choose_full_copy(vm);
    uint64_t total = 0, sent = 0;
    for (size_t i = 0; i < vm->n_disks && vm->manager == NULL; i++) {
        Skein__DiskImage *disk = vm->disks[i];
        struct image image;
        check_hung(pools, vm, disk);
        for (size_t k = 0; k < disk->n_reads; k++) {
            refresh_read(vm, disk, disk->reads[k]);
            if (disk_copy_includes_read_only_file(disk, disk->reads[k], full_copy))
                sent += disk_read_only_file_mib(disk->reads[k]);
        }
        if (!disk_is_copied(disk, full_copy))
            continue;
        if (disk->path != NULL && !disk->device) {
            image_read(disk->path, disk->format,
                       IMAGE_BY_HEADER | (disk->encrypted ? IMAGE_LUKS : 0), &image);
            image.allocated = file_data_bytes(disk->path);
            if (vm->state != SKEIN__VM_STATE__VM_STOPPED && has_size_of_file(disk))
                image.capacity = disk->capacity_bytes; /* see describe_guest_capacity() */
            take_sizes(&image, disk);
            /* Other hosts report the files in their pools without being asked. */
            if (vm->state != SKEIN__VM_STATE__VM_STOPPED && !leftovers_pool_of(pools, disk->path))
                add_need(vm, "inspect", disk, disk->path);
        }
        total += disk_copy_mib(disk, full_copy);
    }
    for (size_t i = 0; i < vm->n_snapshot_files; i++)
        total += disk_copy_mib(vm->snapshot_files[i], full_copy);
    if (total > 0)
        vm->local_disk_mib = total + sent;
}

/* No event reports that the file of a local medium was deleted. Only an existing file has a size.
 */
static bool has_lost_file(const Skein__DiskImage *disk)
{
    return disk->read_only && disk->n_reads > 0 && disk->reads[0]->has_size_bytes &&
           files_is_gone(disk->reads[0]->path);
}

static uint64_t read_inode(const char *path)
{
    struct stat st;
    return path != NULL && stat(path, &st) == 0 ? st.st_ino : 0;
}

/* No event reports that an image was replaced either. Shared storage could block this call. */
static uint64_t sum_local_inodes(const Skein__DiskImage *disk)
{
    uint64_t sum = disk->shared || disk->read_only ? 0 : read_inode(disk->path);
    for (size_t i = 0; i < disk->n_reads; i++)
        if (!disk->reads[i]->shared)
            sum += read_inode(disk->reads[i]->path);
    return sum;
}

/* Nor does one report a resize, either of the file or by QEMU. */
static uint64_t read_raw_size(const Skein__DiskImage *disk)
{
    struct stat st;
    if (!has_size_of_file(disk) || disk->path == NULL || stat(disk->path, &st) < 0)
        return 0;
    return (uint64_t)st.st_size;
}

bool disks_outdated(const char *name, const Skein__VmDetail *vm, uint64_t *stamp)
{
    static const char *const files[][2] = {{"/run/libvirt/qemu/", ".xml"},
                                           {"/etc/libvirt/qemu/", ".xml"},
                                           {"/var/lib/libvirt/qemu/checkpoint/", ""},
                                           {"/var/lib/libvirt/qemu/snapshot/", ""}};
    uint64_t before = *stamp;
    struct stat st;
    *stamp = 0;
    for (size_t i = 0; i < ARRAY_SIZE(files) && name != NULL; i++) {
        _cleanup_(freep) char *path = xasprintf("%s%s%s", files[i][0], name, files[i][1]);
        if (stat(path, &st) == 0)
            *stamp += (uint64_t)st.st_mtim.tv_sec * 1000000000 + (uint64_t)st.st_mtim.tv_nsec;
    }
    for (size_t i = 0; vm != NULL && vm->manager == NULL && i < vm->n_disks; i++)
        *stamp += sum_local_inodes(vm->disks[i]) + read_raw_size(vm->disks[i]);
    for (size_t i = 0; vm != NULL && i < vm->n_disks; i++)
        if (vm->disks[i]->incomplete || has_lost_file(vm->disks[i]))
            return true;
    return *stamp != before;
}

/* ---- before a migration ---- */

static int verify_path(const char *mounts, const Skein__VmDetail *vm, const char *path,
                       struct err *err)
{
    struct err why;
    if (mounts == NULL || path == NULL || mounts_verify(mounts, path, &why) == 0)
        return 0;
    return err_set_cause(err, why.code, "STORAGE_HUNG",
                         "STORAGE_HUNG: VM %s cannot migrate while %s; " HUNG_REMEDY, vm->name,
                         why.msg);
}

int disks_verify_mounts(const Skein__VmDetail *vm, struct err *err)
{
    _cleanup_(freep) char *mounts = probe_mounts();
    for (size_t i = 0; i < vm->n_disks; i++) {
        const Skein__DiskImage *disk = vm->disks[i];
        if (verify_path(mounts, vm, disk->path, err) < 0)
            return -(int)err->code;
        for (size_t k = 0; k < disk->n_reads; k++)
            if (verify_path(mounts, vm, disk->reads[k]->path, err) < 0)
                return -(int)err->code;
    }
    return 0;
}
