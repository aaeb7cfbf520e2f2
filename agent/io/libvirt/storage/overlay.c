#include "agent/io/libvirt/storage/overlay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "agent/core/base/health.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/libvirt/host/host_file.h"
#include "agent/io/libvirt/storage/disks_proof.h"
#include "agent/io/libvirt/storage/overlay_offline.h"
#include "agent/io/libvirt/vm/definition_sync.h"
#include "agent/io/libvirt/vm/monitor.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define MERGE_POLL_US 100000
#define MERGE_WAIT_MS 300000 /* within a job; less than the job's timeout */
#define START_WAIT_MS 90000  /* likewise */
#define MERGE_RETRY_MS 30000 /* after a commit has ended without a pivot */
#define UNCLAIMED_MS 600000  /* after which a move that nothing has ended counts as over */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* held for a whole step */

/* ---- records ---- */

int overlay_create(const struct hv_move *move, const char *disk, struct err *err)
{
    struct stat st;
    struct file_record record;
    _cleanup_(freep) char *path = xasprintf("%s" OVERLAY_SUFFIX, disk);
    if (stat(disk, &st) < 0)
        return err_set(err, ERR_IO, "cannot examine %s: %s", disk, strerror(errno));
    _cleanup_(closep) int fd =
        open(path, O_WRONLY | O_CLOEXEC | O_CREAT | O_EXCL, S_IRUSR | S_IWUSR);
    if (fd < 0)
        return err_set(err, ERR_IO, "cannot create %s: %s", path, strerror(errno));
    /* A definition will name the file, so its name must survive a power cut. */
    _cleanup_(freep) char *parent = xasprintf("%.*s", (int)(strrchr(path, '/') - path), path);
    _cleanup_(closep) int directory = open(parent, O_RDONLY | O_CLOEXEC | O_DIRECTORY);
    int rc = 0;
    if (fchown(fd, st.st_uid, st.st_gid) < 0 || fsync(directory) < 0)
        rc = err_set(err, ERR_IO, "cannot create %s: %s", path, strerror(errno));
    if (rc == 0)
        rc = file_record_init(path, move->uuid, move->vm, FILE_KIND_OVERLAY, &record, err);
    if (rc == 0) {
        snprintf(record.copy, sizeof record.copy, "%s", disk);
        rc = file_record_put(&record, err);
    }
    if (rc < 0)
        unlink(path);
    return rc;
}

static bool get_record(const char *path, struct file_record *ret)
{
    return path != NULL && file_record_get(path, ret) && ret->kind == FILE_KIND_OVERLAY;
}

bool overlay_is_recorded(const char *path)
{
    struct file_record record;
    return get_record(path, &record);
}

/* With uuid NULL, lists the overlays of all VMs. The caller frees the list. */
static struct file_record *list_records(const char *uuid, size_t *ret_n)
{
    size_t n;
    struct file_record *records = file_records_list(&n);
    *ret_n = 0;
    for (size_t i = 0; i < n; i++)
        if (records[i].kind == FILE_KIND_OVERLAY &&
            (uuid == NULL || text_is(uuid, records[i].uuid)))
            records[(*ret_n)++] = records[i];
    return records;
}

bool overlay_is_pending(const char *uuid)
{
    size_t n;
    _cleanup_(freep) struct file_record *records = list_records(uuid, &n);
    return FIND_BY_VALUE(records, n, in_progress, true) != NULL;
}

int overlay_check_none(const char *uuid, struct err *err)
{
    size_t n;
    _cleanup_(freep) struct file_record *records = list_records(uuid, &n);
    if (n == 0)
        return 0;
    return err_set_cause(err, ERR_UNAVAILABLE, "BLOCK_JOB",
                         "BLOCK_JOB: an interrupted move has left the overlay %s; see skein status",
                         records[0].path);
}

void overlay_hide(struct disk_chains *chains)
{
    for (struct disk_chain *c = chains->items; c < chains->items + chains->n; c++) {
        struct file_record record;
        if (c->n_layers != 2 || !get_record(c->layers[0].path, &record) || !record.in_progress)
            continue;
        disk_chain_drop_top(c);
    }
}

/* ---- one step ---- */

/* The definitions of the overlay's VM. */
struct owner {
    virDomainPtr dom;
    struct disk_chains live, persistent;
    struct hv_seen seen;
};

static void owner_done(struct owner *o)
{
    libvirt_domp(&o->dom);
    disk_chains_done(&o->live);
    disk_chains_done(&o->persistent);
}

static int read_chains(virDomainPtr dom, unsigned flags, struct disk_chains *ret, struct err *err)
{
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, flags);
    if (text == NULL)
        return libvirt_error(err, "cannot read the VM's definition");
    return disk_chains_parse(text, ret, err);
}

static int read_owner(virConnectPtr conn, const char *uuid, struct owner *o, struct err *err)
{
    if (libvirt_domain(conn, uuid, &o->dom, err) < 0 || libvirt_seen(o->dom, &o->seen, err) < 0)
        return -(int)err->code;
    if (read_chains(o->dom, 0, &o->live, err) < 0)
        return -(int)err->code;
    return read_chains(o->dom, VIR_DOMAIN_XML_INACTIVE, &o->persistent, err);
}

static const struct disk_chain *find_user(const struct disk_chains *chains, const char *path)
{
    for (const struct disk_chain *c = chains->items; c < chains->items + chains->n; c++)
        if (FIND_BY_TEXT(c->layers, c->n_layers, path, path) != NULL)
            return c;
    return NULL;
}

/* Only the record of an offline merge is sealed. */
static int note_unmerged(struct file_record *record, struct err *err)
{
    if (!record->is_merged && record->version[0] == '\0')
        return 0;
    record->is_merged = false;
    record->version[0] = '\0';
    return file_record_put(record, err);
}

/* The VM may have started on its overlay just before the definition was changed back. */
static bool is_in_disk(const struct file_record *record)
{
    return record->is_merged && file_record_state(record, NULL) == FILE_INTACT;
}

/* The pivot was requested, and its result is not known. Before it, the overlay has the latest
 * writes. After it, the disk has them, and the overlay would hide them. */
static bool may_have_pivoted(const struct file_record *record)
{
    return record->is_merged && record->version[0] == '\0';
}

static int check_chain(const struct disk_chain *chain, const struct file_record *record,
                       struct err *err)
{
    if (!text_is(chain->layers[0].path, record->path))
        return err_set(err, ERR_CONFLICT, "another tool has put an overlay on top of it");
    if (chain->n_layers < 2 || !text_is(chain->layers[1].path, record->copy))
        return err_set(err, ERR_CONFLICT, "its backing file is no longer %s", record->copy);
    return 0;
}

/* Repeats the error of the last commit until the next one is due. */
static int check_commit_is_due(const struct file_record *record, struct err *err)
{
    if (record->tried_at == 0 || clock_mono() - record->tried_at >= MERGE_RETRY_MS)
        return 0;
    return err_set(err, ERR_HYPERVISOR, "%s",
                   record->keep[0] != '\0' ? record->keep : "QEMU has not completed the commit");
}

static void note_commit(struct file_record *record, const char *error)
{
    _cleanup_(freep) char *why = text_label(error, sizeof record->keep - 1);
    snprintf(record->keep, sizeof record->keep, "%s", why);
    record->tried_at = clock_mono();
    file_record_put(record, &(struct err){0});
}

/* A commit would silently give a disk that has shrunk its old size back. */
static int check_capacity(const struct disk_chain *chain, struct err *err)
{
    struct image top, base;
    image_read(chain->layers[0].path, "qcow2", 0, &top);
    image_read(chain->layers[1].path, chain->layers[1].format, 0, &base);
    if (!top.readable || !base.readable)
        return err_set(err, ERR_IO, "its header or that of the disk cannot be read");
    if (top.capacity < base.capacity)
        return err_set(err, ERR_UNSUPPORTED, "the disk was shrunk during the move");
    return 0;
}

static int begin_commit(virDomainPtr dom, const struct disk_chain *chain,
                        struct file_record *record, struct err *err)
{
    /* Without SHALLOW, libvirt would commit into the bottom of a chain. */
    unsigned flags = VIR_DOMAIN_BLOCK_COMMIT_ACTIVE | VIR_DOMAIN_BLOCK_COMMIT_SHALLOW;
    if (check_commit_is_due(record, err) < 0)
        return -(int)err->code;
    int rc = check_capacity(chain, err);
    if (rc == 0 && virDomainBlockCommit(dom, chain->target, NULL, NULL, 0, flags) < 0)
        rc = libvirt_error(err, "cannot commit it");
    record->was_tried_offline = false;
    note_commit(record, rc < 0 ? err->msg : "");
    return rc < 0 ? rc : 1;
}

/* QEMU switches to the disk before libvirt saves the definition, so a VM that ends in between
 * leaves no trace of the switch. The record marks that time. Pausing the guest meanwhile is not an
 * option: with virtlockd, libvirt cannot resume a VM that was paused during a pivot. */
static int pivot(const struct owner *o, const struct disk_chain *chain, struct file_record *record,
                 struct err *err)
{
    if (o->seen.state != SKEIN__VM_STATE__VM_RUNNING)
        return err_set(err, ERR_CONFLICT, "the VM is paused; resume it");
    /* Once the record is marked, a definition without the overlay must prove the pivot. */
    const struct disk_chain *next = find_user(&o->persistent, record->copy);
    if (next != NULL && text_is(next->layers[0].path, record->copy))
        return overlay_offline_restore(o->dom, record, chain->layers[1].format, err) < 0
                   ? -(int)err->code
                   : 1;
    bool was_marked = may_have_pivoted(record);
    record->is_merged = true;
    record->version[0] = '\0';
    if (definition_sync_all(err) < 0 || file_record_put(record, err) < 0)
        return -(int)err->code;
    if (virDomainBlockJobAbort(o->dom, chain->target, VIR_DOMAIN_BLOCK_JOB_ABORT_PIVOT) == 0)
        return definition_sync_all(err) < 0 ? -(int)err->code : 1;
    log_debug("VM %s: cannot pivot yet: %s", record->vm, virGetLastErrorMessage());
    /* Only this error shows that QEMU has not received the request. */
    if (virGetLastErrorCode() == VIR_ERR_BLOCK_COPY_ACTIVE && !was_marked)
        return note_unmerged(record, err) < 0 ? -(int)err->code : 1;
    return 1;
}

static int merge(const struct owner *o, const struct disk_chain *chain, struct file_record *record,
                 struct err *err)
{
    virDomainBlockJobInfo job;
    _cleanup_(disk_chains_done) struct disk_chains live = {0};
    int has_job = virDomainGetBlockJobInfo(o->dom, chain->target, &job, 0);
    if (has_job < 0)
        return libvirt_error(err, "cannot query its block job");
    if (has_job == 0) {
        if (read_chains(o->dom, 0, &live, err) < 0)
            return -(int)err->code;
        /* The job may just have ended with a pivot, or with the VM. */
        if (find_user(&live, record->path) == NULL || virDomainIsActive(o->dom) != 1)
            return 1;
        return note_unmerged(record, err) < 0 ? -(int)err->code
                                              : begin_commit(o->dom, chain, record, err);
    }
    if (job.type != VIR_DOMAIN_BLOCK_JOB_TYPE_ACTIVE_COMMIT)
        return err_set(err, ERR_CONFLICT, "another block job is running on the disk");
    if (job.end == 0 || job.cur < job.end)
        return 1;
    return pivot(o, chain, record, err);
}

static int check_offline_merge(virDomainPtr dom, const struct disk_chain *chain, struct err *err)
{
    const char *format = chain->layers[1].format;
    if (virDomainHasManagedSaveImage(dom, 0) != 0)
        return err_set(err, ERR_CONFLICT, "the VM's saved state needs it; start the VM");
    if (virDomainSnapshotNum(dom, 0) != 0)
        return err_set(err, ERR_CONFLICT, "the VM has snapshots, which may need it");
    if (chain->n_layers != 2 || (!text_is(format, "raw") && !text_is(format, "qcow2")))
        return err_set(err, ERR_UNSUPPORTED, "the disk's format or backing file has changed");
    return check_capacity(chain, err);
}

static int merge_offline(virDomainPtr dom, const struct disk_chain *chain,
                         struct file_record *record, struct err *err)
{
    const char *format = chain->layers[1].format;
    bool is_committed = record->version[0] != '\0' && is_in_disk(record);
    if (!is_committed && !may_have_pivoted(record) && note_unmerged(record, err) < 0)
        return -(int)err->code;
    /* Nothing changes that result, and the comparison reads the whole disk. */
    if (may_have_pivoted(record) && text_is(record->keep, OVERLAY_OFFLINE_UNDECIDED))
        return err_set(err, ERR_CONFLICT, OVERLAY_OFFLINE_UNDECIDED);
    if (check_offline_merge(dom, chain, err) < 0)
        return -(int)err->code;
    if (is_committed)
        return overlay_offline_redefine(dom, record, format, err) < 0 ? -(int)err->code : 1;
    if (record->was_tried_offline && check_commit_is_due(record, err) < 0)
        return -(int)err->code;
    int rc = overlay_offline_commit(record, format, err);
    if (rc < 0) {
        record->was_tried_offline = true;
        note_commit(record, err->msg);
    }
    if (rc != 0)
        return rc;
    record->is_merged = true;
    if (file_record_put(record, err) < 0 || overlay_offline_redefine(dom, record, format, err) < 0)
        return -(int)err->code;
    return 1;
}

/* An interrupted snapshot leaves an overlay that is empty, or that libvirt has only formatted. */
static bool is_unwritten(const char *path)
{
    struct stat st;
    struct image image;
    if (stat(path, &st) == 0 && st.st_size == 0)
        return true;
    if (files_is_locked(path)) /* QEMU may not have flushed its writes */
        return false;
    return image_read(path, "qcow2", IMAGE_BLANK, &image) && image.blank;
}

static bool has_unmerged_writes(const struct file_record *record)
{
    return !is_in_disk(record) && !is_unwritten(record->path);
}

/* A crash within the snapshot, or older XML, leaves a definition that bypasses the overlay. Returns
 * the disk's chain if that can still be undone. */
static const struct disk_chain *find_bypass(const struct owner *o, const struct file_record *record)
{
    const struct disk_chain *chain = find_user(&o->persistent, record->copy);
    if (o->seen.state != SKEIN__VM_STATE__VM_STOPPED || chain == NULL || chain->n_layers != 1)
        return NULL;
    if (chain->layers[0].format == NULL || virDomainHasManagedSaveImage(o->dom, 0) != 0)
        return NULL;
    return has_unmerged_writes(record) && overlay_offline_is_current(record) ? chain : NULL;
}

static int delete_unused(virConnectPtr conn, const struct owner *o,
                         const struct file_record *record, struct err *err)
{
    /* A libvirtd that dies within the snapshot forgets an overlay that QEMU has opened, and may
     * already use. QEMU cannot migrate while it has a deleted image open. */
    if (!record->is_merged && o->seen.state != SKEIN__VM_STATE__VM_STOPPED)
        monitor_close_unused_image(o->dom, record->path);
    bool has_writes = has_unmerged_writes(record);
    if (has_writes && files_is_locked(record->path))
        return err_set(err, ERR_CONFLICT, "QEMU has it open, but libvirt does not know that");
    if (has_writes)
        return err_set(err, ERR_CONFLICT, "the VM's definition does not name it");
    if (definition_sync_all(err) < 0 || host_file_delete(conn, record->path, err) < 0)
        return -(int)err->code;
    log_info("VM %s: removed the overlay %s", record->vm, record->path);
    file_record_forget(record->path);
    return 0;
}

/* A file also disappears if its file system is only unmounted. */
static bool was_deleted(virConnectPtr conn, const struct file_record *record)
{
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    if (file_record_state(record, NULL) != FILE_GONE || !files_is_gone(record->path))
        return false;
    if (host_pools_read(conn, &pools, &(struct err){0}) < 0)
        return false;
    const struct host_pool *pool = leftovers_pool_of(&pools, record->path);
    return pool != NULL && pool->fault == NULL;
}

/* The guest writes to the disk alone, as after a pivot. Without the mark, its shutdown would leave
 * a VM on an overlay, whose commit would replace those writes. Always returns an error. */
static int note_outdated(struct file_record *record, struct err *err)
{
    if (!may_have_pivoted(record)) {
        record->is_merged = true;
        record->version[0] = '\0';
        if (file_record_put(record, err) < 0)
            return -(int)err->code;
    }
    return err_set(err, ERR_CONFLICT, "only the VM's persistent definition names it");
}

/* Returns 0 if the overlay is gone, and 1 if it is being merged. An error says why it remains. */
static int take_step(virConnectPtr conn, const char *path, struct err *err)
{
    _cleanup_(owner_done) struct owner o = {0};
    struct file_record record;
    if (!get_record(path, &record))
        return 0;
    if (was_deleted(conn, &record)) {
        file_record_forget(path);
        return 0;
    }
    if (read_owner(conn, record.uuid, &o, err) < 0 && err->code == ERR_NOT_FOUND)
        return err_set(err, ERR_CONFLICT, "the VM is no longer defined on this host");
    if (err->code != ERR_OK)
        return -(int)err->code;
    const struct disk_chain *chain = find_user(&o.live, path);
    if (chain == NULL && find_user(&o.persistent, path) != NULL)
        return note_outdated(&record, err);
    const struct disk_chain *bypass = chain == NULL ? find_bypass(&o, &record) : NULL;
    if (bypass != NULL)
        return overlay_offline_restore(o.dom, &record, bypass->layers[0].format, err) < 0
                   ? -(int)err->code
                   : 1;
    if (chain == NULL)
        return delete_unused(conn, &o, &record, err);
    if (check_chain(chain, &record, err) < 0)
        return -(int)err->code;
    if (o.seen.state == SKEIN__VM_STATE__VM_STOPPED)
        return merge_offline(o.dom, chain, &record, err);
    if (o.seen.job || strcmp(o.seen.reason, HV_REASON_MIGRATING) == 0)
        return err_set(err, ERR_CONFLICT, "the VM has a job");
    return merge(&o, chain, &record, err);
}

static int step(struct libvirt *lv, virConnectPtr conn, const struct file_record *record,
                struct err *err)
{
    *err = (struct err){0};
    pthread_mutex_lock(&lock);
    int rc = take_step(conn, record->path, err);
    pthread_mutex_unlock(&lock);
    if (rc == 0)
        libvirt_note_event(lv, record->uuid, LIBVIRT_EVENT_CHANGED);
    return rc;
}

/* ---- after a move ---- */

static int close_record(struct libvirt *lv, const char *path, struct err *err)
{
    struct file_record record;
    int rc = 0;
    pthread_mutex_lock(&lock);
    if (get_record(path, &record)) {
        record.in_progress = false;
        rc = file_record_put(&record, err);
        libvirt_note_event(lv, record.uuid, LIBVIRT_EVENT_CHANGED);
    }
    pthread_mutex_unlock(&lock);
    return rc;
}

int overlay_retire(const char *disk, bool is_proven, struct err *err)
{
    struct file_record record;
    _cleanup_(freep) char *path = xasprintf("%s" OVERLAY_SUFFIX, disk);
    if (!get_record(path, &record) || (is_proven && !record.in_progress))
        return 0;
    record.kind = FILE_KIND_OLD_DISK;
    if (!is_proven) {
        record.in_progress = false;
        snprintf(record.keep, sizeof record.keep,
                 "it is an overlay with the old disk's last writes before the move");
    }
    return file_record_put(&record, err);
}

int overlay_end_move(struct libvirt *lv, const struct hv_move *move, struct err *err)
{
    size_t n;
    msec end = clock_mono() + MERGE_WAIT_MS;
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(freep) struct file_record *records = list_records(move->uuid, &n);
    if (n > 0 && libvirt_begin(lv, &call, err) < 0)
        return -(int)err->code;
    for (const struct file_record *r = records; r < records + n; r++) {
        struct err why = {0};
        while (!move->arrived && step(lv, call.conn, r, &why) > 0 && clock_mono() < end)
            usleep(MERGE_POLL_US);
        if (why.code != ERR_OK)
            log_warn("VM %s: the overlay %s remains: %s", r->vm, r->path, why.msg);
        if (close_record(lv, r->path, err) < 0)
            return -(int)err->code;
    }
    if (file_records_has_overlay(NULL)) /* retries a gate that has failed to load */
        libvirt_guard_overlays(lv, move);
    return 0;
}

/* ---- before a start ---- */

/* The disks decide, because a tool may have defined the VM again with another UUID. */
static int check_start(const struct disk_chains *chains, struct err *err)
{
    size_t n;
    _cleanup_(freep) struct file_record *records = list_records(NULL, &n);
    for (const struct file_record *r = records; r < records + n; r++) {
        bool uses_overlay = find_user(chains, r->path) != NULL;
        if (uses_overlay && is_in_disk(r))
            return err_set(err, ERR_CONFLICT, "its disk may have newer writes than the overlay %s",
                           r->path);
        /* A disk that was detached is not needed, and one on its overlay has all writes. */
        if (find_user(chains, r->copy) == NULL || uses_overlay)
            continue;
        if (access(r->path, F_OK) < 0 && errno == ENOENT) /* an admin has deleted it */
            continue;
        if (has_unmerged_writes(r))
            return err_set(err, ERR_CONFLICT,
                           "it would start without its latest writes, which are in the overlay %s",
                           r->path);
    }
    return 0;
}

int overlay_check_for_gate(const char *state_dir, const char *xml, struct err *err)
{
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    file_records_open(state_dir);
    return disk_chains_parse(xml, &chains, err) < 0 ? -(int)err->code : check_start(&chains, err);
}

static int check_own_start(virConnectPtr conn, const char *uuid, struct err *err)
{
    _cleanup_(owner_done) struct owner o = {0};
    struct err why;
    if (read_owner(conn, uuid, &o, err) < 0)
        return -(int)err->code;
    if (check_start(&o.persistent, &why) == 0)
        return 0;
    return err_set_cause(err, ERR_CONFLICT, "BLOCK_JOB",
                         "BLOCK_JOB: VM %s cannot start, because %s; see \"An overlay remains\" in "
                         "the manual",
                         virDomainGetName(o.dom), why.msg);
}

int overlay_prepare_start(struct libvirt *lv, virConnectPtr conn, const char *uuid, struct err *err)
{
    size_t n;
    struct hv_seen seen;
    msec end = clock_mono() + START_WAIT_MS;
    _cleanup_(freep) struct file_record *records = list_records(uuid, &n);
    if (!file_records_has_overlay(NULL))
        return 0;
    if (libvirt_look_on(conn, uuid, &seen, err) < 0)
        return -(int)err->code;
    if (seen.state != SKEIN__VM_STATE__VM_STOPPED)
        return 0;
    for (const struct file_record *r = records; r < records + n; r++) {
        struct err why;
        for (; step(lv, conn, r, &why) > 0; usleep(MERGE_POLL_US))
            if (clock_mono() >= end)
                return err_set(err, ERR_UNAVAILABLE, "the overlay %s is still being merged",
                               r->path);
    }
    return check_own_start(conn, uuid, err);
}

/* ---- at every scan ---- */

/* A full file system would pause the guest, and a commit may need the overlay's size again. */
static void guard_space(const struct libvirt_call *call, const struct file_record *record)
{
    struct statvfs fs;
    struct hv_seen seen;
    struct err err;
    uint64_t bytes = 0;
    if (file_record_state(record, &bytes) != FILE_INTACT || statvfs(record->path, &fs) < 0)
        return;
    int64_t reserve_mib = storage_reserve_mib((int64_t)(fs.f_blocks * fs.f_frsize >> 20));
    if ((uint64_t)fs.f_bavail * fs.f_frsize >= bytes + ((uint64_t)reserve_mib << 20) / 2)
        return;
    if (libvirt_look_on(call->conn, record->uuid, &seen, &err) < 0 ||
        seen.state != SKEIN__VM_STATE__VM_RUNNING) /* the switchover has begun */
        return;
    log_warn("VM %s: aborting its move, because %s is filling its file system", record->vm,
             record->path);
    libvirt_abort(&call->lv->base, record->uuid, &err);
}

static void add_finding(const struct file_record *record, const char *why,
                        Skein__HostCapability *cap)
{
    _cleanup_(freep) char *text =
        xasprintf("the latest writes of VM %s to %s are in the overlay %s: %s", record->vm,
                  record->copy, record->path, why);
    Skein__HostFinding *f = codec_new_message(&skein__host_finding__descriptor);
    f->code = xstrdup(health_check(CHECK_OVERLAY_LEFT)->code);
    f->about = text_label(record->vm, CODEC_NAME_MAX);
    f->message = text_label(text, CODEC_TEXT_MAX);
    ARRAY_PUSH(cap->unresponsive, cap->n_unresponsive, f);
}

/* The executor ends a move, because the VM may first have to get its disks back from a broken
 * switchover. It cannot do so if it has lost its journal. */
static bool is_unclaimed(const struct libvirt_call *call, const struct file_record *record)
{
    struct hv_seen seen;
    struct err err;
    if (clock_wall() - record->since < UNCLAIMED_MS || disks_proof_is_awaited(record->uuid))
        return false;
    if (libvirt_look_on(call->conn, record->uuid, &seen, &err) < 0)
        return false;
    return !seen.job && strcmp(seen.reason, HV_REASON_UNPAUSED) != 0;
}

void overlay_scan(const struct libvirt_call *call, Skein__HostCapability *cap)
{
    size_t n;
    _cleanup_(freep) struct file_record *records = list_records(NULL, &n);
    for (const struct file_record *r = records; r < records + n; r++) {
        struct err why;
        if (transfer_vm_is_migrating(call->lv, r->uuid))
            guard_space(call, r);
        else if (r->in_progress && is_unclaimed(call, r))
            close_record(call->lv, r->path, &why);
        if (r->in_progress)
            continue;
        int rc = step(call->lv, call->conn, r, &why);
        if (rc != 0)
            add_finding(r, rc > 0 ? "it is being merged" : why.msg, cap);
    }
}
