/* disks_confirm.c - confirms that the destination still has the copies of a VM's files.
 *
 * No VM on the destination names a copy until the migration ends, so a user or a script can take it
 * for an orphan and delete it. Neither QEMU nor libvirt notices that. */
#include <stdio.h>

#include "agent/io/libvirt/host/host_file.h"
#include "agent/io/libvirt/storage/disks.h"
#include "proto/codec.h"

/* Returns 1 if the pool has the file, 0 if not, or a negative error. */
static int find_volume(virConnectPtr conn, const struct host_pool *pool, const char *path,
                       struct err *err)
{
    virStorageVolInfo info;
    const char *name = strrchr(path, '/') + 1;
    _cleanup_pool_ virStoragePoolPtr p = NULL;
    if (libvirt_refresh_pool(conn, pool->xml.name, &p, err) < 0)
        return -(int)err->code;
    _cleanup_volume_ virStorageVolPtr volume = virStorageVolLookupByName(p, name);
    /* libvirt refuses the refresh while it creates a volume, but this call opens the file. */
    if (volume != NULL && virStorageVolGetInfo(volume, &info) == 0)
        return 1;
    if (virGetLastErrorCode() == VIR_ERR_NO_STORAGE_VOL)
        return 0;
    return libvirt_error(err, "cannot look up %s", path);
}

struct destination {
    struct libvirt_peer peer;
    struct host_pools pools;
};

static void destination_done(struct destination *d)
{
    host_pools_done(&d->pools);
    libvirt_peer_end(&d->peer);
}

static int connect_destination(struct libvirt *lv, const struct hv_move *move,
                               struct destination *d, struct err *err)
{
    _cleanup_(freep) char *key = xasprintf("files of %s", move->uuid);
    if (libvirt_peer_begin(lv, move->to, key, libvirt_peer_use_for(move), &d->peer, err) < 0)
        return -(int)err->code;
    Skein__HostCapability *cap = codec_new_message(&skein__host_capability__descriptor);
    int rc = host_storage(d->peer.conn, "", cap, &d->pools, err);
    skein__host_capability__free_unpacked(cap, NULL);
    return rc;
}

/* Returns 1 if the destination has the copy, 0 if not, or a negative error. A disk of type='volume'
 * is copied into the pool of the same name, and any other file to the same path. */
static int find_copy(const struct destination *d, const struct host_pool *home, const char *path,
                     struct err *err)
{
    const struct host_pool *by_path = leftovers_pool_of(&d->pools, path);
    const struct host_pool *by_name =
        FIND_BY_TEXT(d->pools.items, d->pools.n, xml.name, home->xml.name);
    int found = by_path != NULL ? find_volume(d->peer.conn, by_path, path, err) : 0;
    if (found == 0 && by_name != NULL && by_name != by_path)
        found = find_volume(d->peer.conn, by_name, path, err);
    if (found == 0 && by_path == NULL) /* a user has prepared an image outside the pools */
        found = host_file_exists(d->peer.conn, path, err);
    return found;
}

static bool is_original(const struct file_record *record, const struct hv_move *move)
{
    return record->kind == FILE_KIND_OLD_DISK && record->in_progress &&
           strcmp(record->uuid, move->uuid) == 0;
}

/* The disks of a VM belong together, so one missing copy keeps all of them. */
static void keep_originals(struct file_record *records, size_t n, const struct hv_move *move)
{
    struct err ignored; /* a record that is not obsolete keeps its file, too */
    for (struct file_record *r = records; r < records + n; r++) {
        if (!is_original(r, move))
            continue;
        snprintf(r->keep, sizeof r->keep, LEFTOVERS_LOST_COPY_REASON);
        file_record_put(r, &ignored);
    }
}

int disks_confirm_copies(struct libvirt *lv, virConnectPtr conn, const struct hv_move *move,
                         struct err *err)
{
    _cleanup_(destination_done) struct destination d = {0};
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    size_t n;
    if (move->how.between_sites) /* the originals stay until a user releases them */
        return 0;
    if (host_pools_read(conn, &pools, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (const struct file_record *r = records; r < records + n; r++) {
        /* Skein deletes no file outside the pools. */
        const struct host_pool *home = leftovers_pool_of(&pools, r->path);
        if (!is_original(r, move) || home == NULL)
            continue;
        if (d.peer.lv == NULL && connect_destination(lv, move, &d, err) < 0)
            return -(int)err->code;
        int found = find_copy(&d, home, r->path, err);
        if (found < 0)
            return err_wrap(err, "cannot confirm the copy on %s", move->to);
        if (found > 0)
            continue;
        keep_originals(records, n, move);
        return err_set_cause(
            err, ERR_CONFLICT, CAUSE_LOST_IMAGE,
            "the copy of %s was deleted on %s during the migration, so the source keeps "
            "the original files",
            r->path, move->to);
    }
    return 0;
}
