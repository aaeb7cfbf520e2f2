/* disks_copy.c - checks the disks that a migration copies, and keeps the records of their files
 * until the migration has ended. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/core/base/approved_files.h"
#include "agent/core/storage/verbatim.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/patch_receiver.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "planner/core/model/blocker.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"

#define RENEWAL_AGE 30000 /* ms; well below the age at which leftovers.c seals a record */

void disks_close_records(const char *uuid)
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

int disks_precheck(struct subject *s, const struct hv_move *move, struct err *err)
{
    const struct disk_move check = {s->d.vm, &move->how, move->to, &move->map};
    if (disks_verify_mounts(s->d.vm, err) < 0 || overlay_check_none(move->uuid, err) < 0)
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
    static const struct migration_choice offline = {.mode = MIGRATE_OFFLINE,
                                                    .storage = MIGRATE_STORAGE_ALL};
    const struct disk_move move = {s->d.vm, s->d.active ? &full_copy : &offline, "", NULL};
    struct err err;
    if (disks_verify_mounts(s->d.vm, &err) < 0)
        add_finding(f, &err);
    if (disk_check_source(&move, &err) < 0)
        add_finding(f, &err);
}

/* Anything other than a regular file or a logical volume is skipped, because Skein never deletes
 * it. */
int disks_record_original(const struct hv_move *move, const char *path, enum file_kind kind,
                          const char *keep, const char *copy, struct err *err)
{
    struct file_record record;
    struct err ignored;
    if (path == NULL || file_record_init(path, move->uuid, move->vm, kind, &record, &ignored) < 0)
        return 0;
    record.is_verbatim = migration_is_verbatim_copy(&move->how);
    if (record.is_verbatim) /* a file that changes from now on is never deleted */
        file_record_seal(&record);
    snprintf(record.keep, sizeof record.keep, "%s", keep);
    if (strlen(copy) < sizeof record.copy)
        snprintf(record.copy, sizeof record.copy, "%s", copy);
    return file_record_put(&record, err);
}

/* Returns why the plan forbids deleting this original, or "". */
static const char *find_reason_in_plan(const struct subject *s, const struct hv_move *move,
                                       const char *path)
{
    /* These files stay anyway, and without a reason the VM may replace them when it returns. */
    if (inventory_has(move->how.accepted, ITEM_DESTINATION_FILES) ||
        leftovers_pool_of(&s->pools, path) == NULL)
        return "";
    return approved_files_may_delete(move->files, path) ? ""
                                                        : "the plan did not announce its deletion";
}

static int record_disk(const struct subject *s, const Skein__DiskImage *disk,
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
    if (migration_is_verbatim_copy(how)) /* it loses nothing */
        keep = "";
    for (size_t i = 0; i < disk->n_reads; i++)
        if (!disk->reads[i]->shared && !disk->reads[i]->of_snapshot &&
            disks_record_original(move, disk->reads[i]->path, FILE_KIND_BACKING,
                                  LEFTOVERS_BACKING_REASON, "", err) < 0)
            return -(int)err->code;
    const char *path = disk->device ? disk->logical_volume : disk->path;
    if (keep[0] == '\0' && path != NULL)
        keep = find_reason_in_plan(s, move, path);
    if (disks_record_original(move, path, FILE_KIND_OLD_DISK, keep, copy, err) < 0)
        return -(int)err->code;
    struct file_record record;
    if (!move->keeps_copies || disk->device || path == NULL || !file_record_get(path, &record))
        return 0;
    record.is_reusable = true;
    return file_record_put(&record, err);
}

int disks_leaving(struct subject *s, const struct hv_move *move, struct err *err)
{
    const struct disk_move check = {s->d.vm, &move->how, move->to, &move->map};
    if (disk_check_approved(&check, move->files, err) < 0 || disks_precheck(s, move, err) < 0 ||
        leftovers_lock(err) < 0)
        return -(int)err->code;
    int rc = 0;
    for (size_t i = 0; verbatim_image_at(s->d.vm, i) != NULL && rc == 0; i++)
        if (disk_is_copied(verbatim_image_at(s->d.vm, i), &move->how))
            rc = record_disk(s, verbatim_image_at(s->d.vm, i), move, err);
    leftovers_unlock();
    return rc;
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
    bool is_here = migration_is_verbatim_copy(&move->how) ? virDomainIsPersistent(dom) == 1
                                                          : libvirt_domain_is_running(dom);
    if (!is_here)
        return;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (const struct file_record *r = records; r < records + n; r++)
        if (r->in_progress && r->kind != FILE_KIND_OVERLAY && strcmp(r->uuid, move->uuid) == 0)
            file_record_forget(r->path);
}

/* An image cannot be deleted before its overlays, so this repeats while it makes progress. */
static void remove_obsolete(virConnectPtr conn, const struct host_pools *pools,
                            struct file_record *records, size_t n)
{
    _cleanup_(freep) struct err *kept = xcalloc(n + 1, sizeof *kept);
    for (size_t before = n + 1; n < before;) {
        before = n;
        n = 0;
        for (size_t i = 0; i < before; i++)
            if (leftovers_remove(conn, pools, &records[i], &kept[n]) < 0)
                records[n++] = records[i];
    }
    for (size_t i = 0; i < n; i++)
        log_info("VM %s: an obsolete disk file was not deleted: %s", records[i].vm, kept[i].msg);
}

/* Marks the files of this kind from the VM's latest migration as obsolete. leftovers_scan()
 * deletes them if this attempt does not. */
static int retire(virConnectPtr conn, const char *uuid, enum file_kind kind, struct err *err)
{
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    size_t n, n_obsolete = 0;
    if (host_pools_read(conn, &pools, err) < 0 || leftovers_lock(err) < 0)
        return -(int)err->code;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (struct file_record *r = records; r < records + n; r++) {
        if (r->kind != kind || strcmp(r->uuid, uuid) != 0 || !r->in_progress)
            continue;
        r->obsolete = true;
        r->obsolete_since = clock_wall();
        r->in_progress = false;
        records[n_obsolete++] = *r;
    }
    remove_obsolete(conn, &pools, records, n_obsolete);
    leftovers_unlock();
    return 0;
}

/* If existing files were overwritten on request, nothing proves that the destination's file is not
 * this very file, on shared storage of a type that Skein does not recognize. */
int disks_left(virConnectPtr conn, const struct hv_move *move, struct err *err)
{
    if (!inventory_has(move->how.accepted, ITEM_DESTINATION_FILES) &&
        retire(conn, move->uuid, FILE_KIND_OLD_DISK, err) < 0)
        return -(int)err->code;
    disks_close_records(move->uuid);
    return 0;
}

static int sync_file(const char *path, struct err *err)
{
    if (files_is_below(path,
                       "/dev")) /* libvirt closes it after each part, which writes its cache */
        return 0;
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0 ? errno != ENOENT : fsync(fd) < 0)
        return err_set(err, ERR_IO, "cannot write the copy %s to disk: %s", path, strerror(errno));
    return 0;
}

/* A record that is not renewed gets sealed, and its file is then listed as a leftover. */
static void renew_record(const char *path)
{
    struct file_record record;
    struct err ignored; /* the next look tries again */
    if (leftovers_lock(&ignored) < 0)
        return;
    if (file_record_get(path, &record) && file_record_is_incoming_transfer(&record)) {
        record.since = clock_wall();
        file_record_put(&record, &ignored);
    }
    leftovers_unlock();
}

int disks_sync_incoming_files(const char *uuid, struct err *err)
{
    size_t n;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (const struct file_record *r = records; r < records + n; r++) {
        if (!r->is_verbatim || r->kind != FILE_KIND_DISK_COPY || strcmp(r->uuid, uuid) != 0)
            continue;
        if (sync_file(r->path, err) < 0)
            return -(int)err->code;
        if (file_record_is_incoming_transfer(r) && clock_wall() - r->since >= RENEWAL_AGE)
            renew_record(r->path);
    }
    return 0;
}

int disks_discard(virConnectPtr conn, const char *uuid, struct err *err)
{
    if (patch_receiver_stop(uuid, err) < 0)
        return -(int)err->code;
    return retire(conn, uuid, FILE_KIND_DISK_COPY, err);
}
