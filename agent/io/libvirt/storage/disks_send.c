#include "agent/io/libvirt/storage/disks_send.h"

#include "agent/core/base/approved_files.h"
#include "agent/core/storage/verbatim.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/libvirt/host/file_patch.h"
#include "agent/io/libvirt/host/host_file.h"
#include "proto/base/texts.h"

/* One file to upload. It borrows from the VM's description. */
struct upload {
    const char *path;
    const Skein__DiskImage *disk;
    const Skein__DiskLayer *layer; /* of a read-only file; NULL for the disk's own image */
};

struct uploads {
    struct upload *items;
    size_t n, cap;
};

static void uploads_done(struct uploads *uploads)
{
    free(uploads->items);
}

static void add_upload(struct uploads *uploads, struct upload upload)
{
    if (FIND_BY_TEXT(uploads->items, uploads->n, path, upload.path) == NULL)
        ARRAY_APPEND(uploads->items, uploads->n, uploads->cap, upload);
}

static void list_files(const Skein__VmDetail *vm, const struct migration_choice *how,
                       struct uploads *ret)
{
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(vm, i);
        const char *path = disk->device ? disk->logical_volume : disk->path;
        if (migration_is_verbatim_copy(how) && disk_is_copied(disk, how))
            add_upload(ret, (struct upload){path, disk, NULL});
        for (size_t k = 0; k < disk->n_reads; k++)
            if (disk_copy_includes_read_only_file(disk, disk->reads[k], how))
                add_upload(ret, (struct upload){disk->reads[k]->path, disk, disk->reads[k]});
    }
}

static bool is_logical_volume(const struct upload *upload)
{
    return upload->layer == NULL && upload->disk->device;
}

/* ---- changes during the copy ---- */

void disks_originals_done(struct disks_originals *originals)
{
    free(originals->stamps);
    for (size_t i = 0; i < originals->n_sent; i++)
        free(originals->sent[i].path);
    free(originals->sent);
}

struct sent_file *disks_originals_add_sent(struct disks_originals *originals, const char *path)
{
    ARRAY_PUSH(originals->sent, originals->n_sent, (struct sent_file){.path = xstrdup(path)});
    return &originals->sent[originals->n_sent - 1];
}

static int add_stamp(struct disks_originals *originals, const struct upload *upload,
                     const struct hv_move *move, struct err *err)
{
    struct file_record stamp;
    _cleanup_(freep) char *real = is_logical_volume(upload) ? NULL : realpath(upload->path, NULL);
    if (file_record_init(real != NULL ? real : upload->path, move->uuid, move->vm,
                         FILE_KIND_OLD_DISK, &stamp, err) < 0)
        return -(int)err->code;
    if (real != NULL && !files_is_at_rest(real))
        return err_set_cause(err, ERR_INCOMPATIBLE, "DISK_IN_USE",
                             "DISK_IN_USE: another VM or program has %s open for writing; stop it "
                             "first",
                             upload->path);
    file_record_seal(&stamp);
    ARRAY_APPEND(originals->stamps, originals->n, originals->cap, stamp);
    return 0;
}

static int check_copies_are_current(virDomainPtr dom, const struct subject *s,
                                    const struct disks_originals *originals, struct err *err)
{
    const char *name = s->d.vm->name;
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    if (text == NULL)
        return libvirt_error(err, "cannot read the definition of VM %s", name);
    if (virDomainIsActive(dom) != 0)
        return err_set(err, ERR_CONFLICT, "VM %s was started while its disks were being copied",
                       name);
    if (strcmp(text, s->text) != 0)
        return err_set(err, ERR_CONFLICT,
                       "the definition of VM %s changed while its disks were being copied", name);
    for (size_t i = 0; i < originals->n; i++)
        if (file_record_state(&originals->stamps[i], NULL) != FILE_INTACT)
            return err_set(err, ERR_CONFLICT, "%s was modified while the disks were being copied",
                           originals->stamps[i].path);
    return 0;
}

int disks_verify_uploads(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                         const struct hv_move *move, const struct disks_originals *originals,
                         struct err *err)
{
    int rc = 0;
    if (originals->n_sent > 0)
        rc = disks_proof_verify_uploads(lv, move, originals->sent, originals->n_sent,
                                        originals->has_disks, err);
    /* A changed original also explains a checksum that differs. */
    if (migration_is_verbatim_copy(&move->how) &&
        check_copies_are_current(dom, s, originals, err) < 0)
        return -(int)err->code;
    return rc;
}

/* ---- uploads ---- */

/* A volume goes into the destination's pool of the same name, which may have another directory. */
static int send_image(const struct file_copy *c, const struct upload *upload,
                      struct sent_file *sent, struct err *err)
{
    const Skein__DiskImage *disk = upload->disk;
    _cleanup_(freep) char *to =
        disk->pool != NULL ? host_volume_path(c->there, disk->pool, strrchr(upload->path, '/') + 1)
                           : xstrdup(upload->path);
    if (to == NULL)
        return libvirt_error(err, "cannot find the copy of %s in pool %s", upload->path,
                             disk->pool);
    if (is_logical_volume(upload))
        return file_copy_fill_volume(c, upload->path, disk->capacity_bytes, to, err);
    _cleanup_(file_patch_freep) struct file_patch *patch =
        file_patch_open(c, upload->path, to, false);
    if (patch == NULL)
        return file_copy_fill(c, upload->path, to, err);
    return file_patch_send_last(patch, sent->checksum, err);
}

/* A transient pool would make libvirt scan a directory that no pool covers. */
static bool has_pool_for(virConnectPtr conn, const char *path)
{
    _cleanup_(freep) char *directory = xasprintf("%.*s", (int)(strrchr(path, '/') - path), path);
    _cleanup_pool_ virStoragePoolPtr pool = virStoragePoolLookupByTargetPath(conn, directory);
    return pool != NULL || virGetLastErrorCode() != VIR_ERR_NO_STORAGE_POOL;
}

/* Returns 1 after an upload, and 0 if the destination has not asked for the file. In that case the
 * destination has compared the checksum of its own file, or the VM can do without the file. */
static int send_read_only_file(const struct file_copy *c, const Skein__DiskLayer *layer,
                               const struct hv_move *move, struct err *err)
{
    uint64_t size = 0;
    if (!has_pool_for(c->there, layer->path))
        return 0;
    int exists = host_file_get_size(c->there, layer->path, &size, err);
    if (exists <= 0)
        return exists;
    if (size == layer->size_bytes)
        return 0;
    if (size != 0)
        return err_set_cause(err, ERR_INCOMPATIBLE, "FILE_DIFFERS",
                             "FILE_DIFFERS: %s has a different size on the destination",
                             layer->path);
    if (approved_files_check(move->files, move->vm, layer->path, err) < 0)
        return -(int)err->code;
    return file_copy_fill(c, layer->path, layer->path, err) < 0 ? -(int)err->code : 1;
}

/* The source keeps a read-only file if another VM uses it, if the VM changes sites, or if the plan
 * has not announced its deletion. */
static int record_sent_file(virDomainPtr dom, const struct subject *s,
                            const Skein__DiskLayer *layer, const struct hv_move *move,
                            struct err *err)
{
    _cleanup_(freep) char *user = NULL;
    if (!disk_read_only_file_may_be_deleted(layer) || move->how.between_sites)
        return 0;
    if (!approved_files_may_delete(move->files, layer->path))
        return 0;
    if (leftovers_find_vm_using_file(virDomainGetConnect(dom), &s->pools, layer->path, move->uuid,
                                     &user, err) < 0)
        return -(int)err->code;
    if (user != NULL)
        return 0;
    return disks_record_original(move, layer->path, FILE_KIND_OLD_DISK, "", layer->path, err);
}

static int send_one(const struct file_copy *c, virDomainPtr dom, const struct subject *s,
                    const struct upload *upload, const struct hv_move *move,
                    struct disks_originals *originals, struct err *err)
{
    if (upload->layer == NULL)
        return send_image(c, upload, disks_originals_add_sent(originals, upload->path), err);
    int sent = send_read_only_file(c, upload->layer, move, err);
    if (sent <= 0)
        return sent;
    disks_originals_add_sent(originals, upload->path);
    return record_sent_file(dom, s, upload->layer, move, err);
}

int disks_send(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
               const struct hv_move *move, struct disks_originals *ret, struct err *err)
{
    _cleanup_(uploads_done) struct uploads uploads = {0};
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    _cleanup_(freep) char *key = xasprintf("files of %s", move->uuid);
    ret->has_disks = migration_is_verbatim_copy(&move->how);
    list_files(s->d.vm, &move->how, &uploads);
    if (uploads.n == 0)
        return 0;
    for (const struct upload *u = uploads.items; u < uploads.items + uploads.n; u++) {
        if (migration_is_verbatim_copy(&move->how) && add_stamp(ret, u, move, err) < 0)
            return -(int)err->code;
        if (u->layer == NULL) /* a read-only file may not be needed */
            ret->data_bytes +=
                is_logical_volume(u) ? u->disk->capacity_bytes : file_copy_measure(u->path);
    }
    if (libvirt_peer_begin_for_files(lv, move, key, &peer, err) < 0)
        return -(int)err->code;
    const struct file_copy copy = {lv, move->uuid, peer.conn};
    file_copy_expect(&copy, ret->data_bytes);
    for (const struct upload *u = uploads.items; u < uploads.items + uploads.n; u++)
        if (send_one(&copy, dom, s, u, move, ret, err) < 0)
            return err_wrap(err, "cannot send a file of VM %s to %s", move->vm, move->to);
    return 0;
}
