#include "agent/io/libvirt/migration/difference.h"

#include "agent/core/storage/difference.h"
#include "agent/core/storage/verbatim.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/libvirt/host/file_patch.h"
#include "agent/io/libvirt/migration/edits.h"
#include "agent/io/libvirt/storage/open_images.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "agent/io/libvirt/storage/overlay_obstacles.h"
#include "agent/io/libvirt/vm/gate_probe.h"
#include "proto/base/texts.h"

#define LIVE (VIR_DOMAIN_XML_MIGRATABLE | VIR_DOMAIN_XML_SECURE)
#define PERSISTENT (LIVE | VIR_DOMAIN_XML_INACTIVE)

struct moved_disk {
    const Skein__DiskImage *image;
    struct file_patch *patch; /* NULL: the destination accepts none */
    struct file_record stamp; /* of the frozen file; not stored */
};

/* The text of all <disk> elements of one definition. */
struct disk_elements {
    unsigned flags;
    char *before, *overlaid;
};

struct difference {
    virDomainPtr dom;
    const struct subject *subject;
    const struct hv_move *move;
    struct libvirt_peer peer;
    struct file_copy copy;
    struct moved_disk *disks;
    size_t n;
    struct disk_elements live, persistent;
};

void difference_free(struct difference *d)
{
    if (d == NULL)
        return;
    for (size_t i = 0; i < d->n; i++)
        file_patch_free(d->disks[i].patch);
    libvirt_peer_end(&d->peer);
    free(d->disks);
    free(d->live.before);
    free(d->live.overlaid);
    free(d->persistent.before);
    free(d->persistent.overlaid);
    free(d);
}

/* ---- definitions ---- */

/* libvirt writes all disks in a row, with fixed indentation. Returns NULL if there are none. */
static const char *find_disk_elements(const char *text, size_t *ret_length)
{
    static const char closing[] = "\n    </disk>";
    const char *first = strstr(or_empty(strstr(text, "\n  <devices>\n")), "\n    <disk ");
    const char *end = first;
    for (const char *next; end != NULL && (next = strstr(end, closing)) != NULL;)
        end = next + strlen(closing);
    *ret_length = (size_t)(end - first);
    return first;
}

static int read_elements(const struct difference *d, unsigned flags, char **ret, struct err *err)
{
    size_t length;
    _cleanup_(freep) char *text = virDomainGetXMLDesc(d->dom, flags);
    if (text == NULL)
        return libvirt_error(err, "cannot read the definition of VM %s", d->move->vm);
    const char *first = find_disk_elements(text, &length);
    *ret = xasprintf("%.*s", (int)length, or_empty(first));
    return 0;
}

/* Reads a definition, whose disks must be `expected`, and returns it with the disks from before. */
static int restore_elements(const struct difference *d, const struct disk_elements *e,
                            const char *expected, char **ret, struct err *err)
{
    size_t length;
    _cleanup_(freep) char *text = virDomainGetXMLDesc(d->dom, e->flags);
    if (text == NULL)
        return libvirt_error(err, "cannot read the definition of VM %s", d->move->vm);
    const char *first = find_disk_elements(text, &length);
    if (first == NULL || length != strlen(expected) || strncmp(first, expected, length) != 0)
        return err_set(err, ERR_UNAVAILABLE,
                       "the disks in the definition of VM %s changed while they were being copied",
                       d->move->vm);
    *ret = xasprintf("%.*s%s%s", (int)(first - text), text, e->before, first + length);
    return 0;
}

static int check_idle(const struct difference *d, struct err *err)
{
    virDomainJobInfo job;
    if (!libvirt_domain_is_running(d->dom))
        return err_set(err, ERR_UNAVAILABLE,
                       "VM %s was stopped or paused while its disks were being copied",
                       d->move->vm);
    if (virDomainGetJobInfo(d->dom, &job) < 0)
        return libvirt_error(err, "cannot query the jobs of VM %s", d->move->vm);
    if (libvirt_job_runs(job.type))
        return err_set_cause(err, ERR_UNAVAILABLE, "JOB_RUNS",
                             "JOB_RUNS: another job has begun on VM %s", d->move->vm);
    return 0;
}

/* ---- the early pass ---- */

/* A page cache that QEMU bypasses can be stale. */
static bool bypasses_cache(const char *elements, const char *target)
{
    _cleanup_(freep) char *name = xasprintf("<target dev='%s'", target);
    const char *end = strstr(elements, name), *driver = NULL;
    for (const char *at = elements; (at = strstr(at + 1, "<disk ")) != NULL && at < end;)
        driver = at;
    _cleanup_(freep) char *element = xasprintf("%.*s", (int)(end - driver), or_empty(driver));
    return strstr(element, "cache='none'") != NULL || strstr(element, "cache='directsync'") != NULL;
}

/* Returns the number of disks for which the destination accepts patches. */
static size_t open_patches(struct difference *d, const struct migration_choice *how)
{
    const Skein__VmDetail *vm = d->subject->d.vm;
    size_t n_open = 0;
    for (size_t i = 0; i < vm->n_disks; i++) {
        const Skein__DiskImage *image = vm->disks[i];
        if (!disk_is_copied(image, how))
            continue;
        struct moved_disk disk = {.image = image};
        if (image->path != NULL && !image->device)
            disk.patch = file_patch_open(&d->copy, image->path, image->path,
                                         bypasses_cache(d->live.before, image->target));
        n_open += disk.patch != NULL;
        ARRAY_PUSH(d->disks, d->n, disk);
    }
    return n_open;
}

static uint64_t begin_progress(const struct difference *d)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < d->n; i++)
        bytes += file_copy_measure(d->disks[i].image->path);
    file_copy_restart(&d->copy);
    file_copy_expect(&d->copy, bytes);
    return bytes;
}

static int connect_to_destination(struct libvirt *lv, struct difference *d, struct err *err)
{
    _cleanup_(freep) char *key = xasprintf("disks of %s", d->move->uuid);
    if (read_elements(d, LIVE, &d->live.before, err) < 0 ||
        read_elements(d, PERSISTENT, &d->persistent.before, err) < 0 ||
        libvirt_peer_begin_for_files(lv, d->move, key, &d->peer, err) < 0)
        return -(int)err->code;
    d->copy = (struct file_copy){lv, d->move->uuid, d->peer.conn};
    return 0;
}

int difference_begin(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                     const struct hv_move *move, struct difference **ret, struct err *err)
{
    *ret = NULL;
    if (!move->keeps_copies || move->how.storage != MIGRATE_STORAGE_ALL || move->how.between_sites)
        return 0;
    _cleanup_(difference_freep) struct difference *d = xcalloc(1, sizeof *d);
    *d = (struct difference){dom, s, move, .live.flags = LIVE, .persistent.flags = PERSISTENT};
    if (connect_to_destination(lv, d, err) < 0)
        return -(int)err->code;
    size_t n_open = open_patches(d, &move->how);
    if (n_open == 0)
        return 0;
    /* The destination has judged an older description, and its files suit no full mirror. */
    const char *obstacle = difference_find_obstacle(s->d.vm, &move->how);
    if (obstacle != NULL || n_open < d->n) {
        libvirt_note_event(lv, move->uuid, LIBVIRT_EVENT_CHANGED);
        return err_set(err, ERR_UNAVAILABLE, "VM %s can no longer move by difference: %s", move->vm,
                       obstacle != NULL ? obstacle : "its disks have changed");
    }
    /* This move may have installed the gate only now. A denial spares it the early pass. */
    if (gate_probe_check_not_denied(err) < 0)
        return overlay_obstacles_note_gate_failure(lv, move->uuid, err);
    if (check_idle(d, err) < 0 || libvirt_check_mirror(dom, move, err) < 0)
        return -(int)err->code;
    begin_progress(d);
    for (size_t i = 0; i < d->n; i++)
        if (file_patch_send_early(d->disks[i].patch, err) < 0)
            return err_wrap(err, "cannot send a disk of VM %s to %s", move->vm, move->to);
    *ret = TAKE_PTR(d);
    return 0;
}

int difference_prepare(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                       const struct hv_move *move, struct err *err)
{
    const struct migration_choice *how = verbatim_choose_full_copy(s->d.vm);
    _cleanup_(difference_freep) struct difference *d = xcalloc(1, sizeof *d);
    *d = (struct difference){.dom = dom, .subject = s, .move = move};
    if (disk_check_approved(&(struct disk_move){s->d.vm, how, move->to, NULL}, move->files, err) <
            0 ||
        connect_to_destination(lv, d, err) < 0)
        return -(int)err->code;
    size_t n_open = open_patches(d, how);
    if (n_open == 0 || n_open < d->n)
        return err_set(err, ERR_UNAVAILABLE, "%s is not receiving the disks of VM %s", move->to,
                       move->vm);
    begin_progress(d);
    for (size_t i = 0; i < d->n; i++)
        if (file_patch_send_only_pass(d->disks[i].patch, err) < 0)
            return err_wrap(err, "cannot send a disk of VM %s to %s", move->vm, move->to);
    return 0;
}

/* ---- the last pass ---- */

static char *format_snapshot(const struct difference *d)
{
    const Skein__VmDetail *vm = d->subject->d.vm;
    struct buf b = {0};
    buf_adds(&b, "<domainsnapshot><disks>");
    for (size_t i = 0; i < vm->n_disks; i++) {
        const Skein__DiskImage *disk = vm->disks[i];
        _cleanup_(freep) char *path = disk_xml_escape(or_empty(disk->path));
        if (disk_is_copied(disk, &d->move->how))
            buf_addf(&b,
                     "<disk name='%s' snapshot='external'><driver type='qcow2'/>"
                     "<source file='%s" OVERLAY_SUFFIX "'/></disk>",
                     disk->target, path);
        else
            buf_addf(&b, "<disk name='%s' snapshot='no'/>", disk->target);
    }
    buf_adds(&b, "</disks></domainsnapshot>");
    return buf_take(&b);
}

/* QEMU ignores a failure to reopen a disk read-only, which also leaves a qcow2 image dirty. */
static int stamp_frozen_disk(const struct difference *d, struct moved_disk *disk, struct err *err)
{
    const char *path = disk->image->path;
    _cleanup_(freep) char *overlay = disk_xml_escape(path);
    _cleanup_(freep) char *source = xasprintf("'%s" OVERLAY_SUFFIX "'", overlay);
    if (strstr(d->persistent.overlaid, source) == NULL)
        return err_set(err, ERR_HYPERVISOR, "the persistent definition does not name the overlay");
    if (!files_is_at_rest(path))
        return err_set(err, ERR_HYPERVISOR, "QEMU can still write to %s", path);
    if (file_record_init(path, d->move->uuid, d->move->vm, FILE_KIND_OLD_DISK, &disk->stamp, err) <
        0)
        return -(int)err->code;
    file_record_seal(&disk->stamp);
    return 0;
}

/* The gate can take a moment, so this precedes the last checks of the VM. */
static int create_overlay_files(const struct difference *d, struct err *err)
{
    for (size_t i = 0; i < d->n; i++)
        if (overlay_create(d->move, d->disks[i].image->path, err) < 0)
            return -(int)err->code;
    libvirt_guard_overlays(d->copy.lv, d->move);
    return 0;
}

static int fail_to_freeze(const struct difference *d, struct err *err)
{
    overlay_obstacles_note_result(d->copy.lv, d->move->uuid, true);
    /* virtlockd keeps the lease of an overlay that libvirtd has forgotten. The action must be
     * repeated all the same, so that the full mirror gets its turn. */
    if (err->code == ERR_CONFLICT)
        err->code = ERR_HYPERVISOR;
    return err_wrap(err, "cannot freeze the disks of VM %s", d->move->vm);
}

static int add_overlays(struct difference *d, struct err *err)
{
    unsigned flags = VIR_DOMAIN_SNAPSHOT_CREATE_DISK_ONLY | VIR_DOMAIN_SNAPSHOT_CREATE_NO_METADATA |
                     VIR_DOMAIN_SNAPSHOT_CREATE_ATOMIC;
    _cleanup_(freep) char *xml = format_snapshot(d);
    virDomainSnapshotPtr snapshot = virDomainSnapshotCreateXML(d->dom, xml, flags);
    if (snapshot == NULL)
        return libvirt_error(err, "cannot create the overlays");
    virDomainSnapshotFree(snapshot);
    if (read_elements(d, LIVE, &d->live.overlaid, err) < 0 ||
        read_elements(d, PERSISTENT, &d->persistent.overlaid, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < d->n; i++)
        if (stamp_frozen_disk(d, &d->disks[i], err) < 0)
            return -(int)err->code;
    return 0;
}

int difference_send_last(struct difference *d, struct disks_originals *originals, struct err *err)
{
    const struct hv_move *move = d->move;
    _cleanup_(freep) char *live = NULL, *persistent = NULL;
    if (create_overlay_files(d, err) < 0)
        return fail_to_freeze(d, err);
    if (gate_probe_check_runs(d->copy.lv, err) < 0)
        return overlay_obstacles_note_gate_failure(d->copy.lv, move->uuid, err);
    if (check_idle(d, err) < 0 || restore_elements(d, &d->live, d->live.before, &live, err) < 0 ||
        restore_elements(d, &d->persistent, d->persistent.before, &persistent, err) < 0)
        return -(int)err->code;
    /* A file that has taken a disk's place would be copied instead of the guest's data. */
    if (open_images_verify(d->dom, err) < 0)
        return -(int)err->code;
    if (libvirt_is_cancelled(d->copy.lv, move->uuid))
        return err_set(err, ERR_CANCELLED, "the move of VM %s was cancelled", move->vm);
    if (add_overlays(d, err) < 0)
        return fail_to_freeze(d, err);
    originals->has_disks = true;
    originals->data_bytes = begin_progress(d);
    for (size_t i = 0; i < d->n; i++) {
        struct sent_file *sent = disks_originals_add_sent(originals, d->disks[i].image->path);
        if (file_patch_send_last(d->disks[i].patch, sent->checksum, err) < 0)
            return err_wrap(err, "cannot send a disk of VM %s to %s", move->vm, move->to);
        file_patch_free(TAKE_PTR(d->disks[i].patch));
    }
    libvirt_peer_end(&d->peer);
    return 0;
}

int difference_add_definitions(const struct difference *d, virTypedParameterPtr *params, int *n,
                               int *max, struct err *err)
{
    _cleanup_(freep) char *live = NULL, *persistent = NULL;
    for (const struct moved_disk *disk = d->disks; disk < d->disks + d->n; disk++)
        if (file_record_state(&disk->stamp, NULL) != FILE_INTACT)
            return err_set(err, ERR_CONFLICT,
                           "%s was modified or replaced while it was being copied",
                           disk->stamp.path);
    if (open_images_verify(d->dom, err) < 0 ||
        restore_elements(d, &d->persistent, d->persistent.overlaid, &persistent, err) < 0 ||
        edits_record_replaced_xml(d->copy.lv, d->dom, d->move, persistent, err) < 0)
        return -(int)err->code;
    /* QEMU mirrors only the top layer, so no other snapshot may come before the migration. */
    if (check_idle(d, err) < 0 || restore_elements(d, &d->live, d->live.overlaid, &live, err) < 0)
        return -(int)err->code;
    if (virTypedParamsAddString(params, n, max, VIR_MIGRATE_PARAM_DEST_XML, live) < 0 ||
        virTypedParamsAddString(params, n, max, VIR_MIGRATE_PARAM_PERSIST_XML, persistent) < 0)
        return libvirt_error(err, "cannot pass the definitions to libvirt");
    return 0;
}
