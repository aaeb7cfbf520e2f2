/* leftovers.c - deletes the files that migrations leave behind if that is safe, and reports
 * the others. The agent's sandbox is read-only, so files are deleted through libvirt's pools. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/core/orders/leftover_release.h"
#include "agent/core/storage/disk_check.h"
#include "agent/core/storage/unwanted_copies.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/copy_proof.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/host/storage/kept_deletions.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/libvirt/host/pool_list.h"
#include "agent/io/libvirt/host/pool_refresh.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/kept_disks.h"
#include "agent/io/libvirt/storage/kept_space.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "agent/io/libvirt/storage/volume_wipe.h"
#include "agent/io/libvirt/vm/state.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/base/path.h"
#include "proto/codec.h"

#define LOCK_TIMEOUT_S 3
#define START_GRACE 120000  /* ms from recording a file to the start of its migration, at most */
#define RETRY_PERIOD 15000  /* ms between attempts to delete an obsolete file */
#define RETRY_WINDOW 600000 /* ms; after that, the operator decides */
#define FILES_REPORTED 512  /* per host, of each list; keeps a report within one frame */
#define FILES_FEW 64        /* so many files are examined at every observation ... */
#define SCAN_PERIOD 15000   /* ... and more than that this often, in ms */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

int leftovers_lock(struct err *err)
{
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += LOCK_TIMEOUT_S;
    return pthread_mutex_timedlock(&lock, &until) == 0
               ? 0
               : err_set(err, ERR_UNAVAILABLE, "another disk image is being created or deleted");
}

void leftovers_unlock(void)
{
    pthread_mutex_unlock(&lock);
}

/* Returns true for a file or LVM pool, in which Skein can create and delete volumes. */
static bool holds_disks(const struct host_pool *pool)
{
    return pool_holds_files(&pool->xml) || text_is(pool->xml.type, "logical");
}

const struct host_pool *leftovers_pool_of(const struct host_pools *pools, const char *path)
{
    for (const struct host_pool *p = pools->items; p < pools->items + pools->n; p++)
        if (holds_disks(p) && files_is_below(path, p->xml.path) &&
            strchr(path + strlen(p->xml.path) + 1, '/') == NULL)
            return p;
    return NULL;
}

/* Calls visit for the entries of a local directory until it returns false. */
static void visit_directory(const struct host_pools *pools, const char *directory,
                            bool (*visit)(const char *path, void *arg), void *arg)
{
    struct dirent **entries = NULL;
    int n = scandir(directory, &entries, NULL, alphasort);
    bool more = true;
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, entries[i]->d_name);
        unsigned char type = entries[i]->d_type;
        if (more && type != DT_DIR && (type == DT_REG || !probe_is_shared(pools->mounts, path)))
            more = visit(path, arg);
        free(entries[i]);
    }
    free(entries);
}

static void visit_local_pools(const struct host_pools *pools,
                              bool (*visit)(const char *path, void *arg), void *arg)
{
    for (const struct host_pool *p = pools->items; p < pools->items + pools->n; p++)
        if (holds_disks(p) && !p->shared)
            visit_directory(pools, p->xml.path, visit, arg);
}

/* ---- who uses a file ---- */

struct search {
    virConnectPtr conn;
    const struct host_pools *pools;
    const char *path;
    char *real; /* path without symbolic links */
    char *user; /* the result */
};

/* A path can have other spellings, through links. */
static bool is_same_file(const struct search *s, const char *other)
{
    struct stat a, b;
    if (other == NULL || other[0] != '/')
        return false;
    _cleanup_(freep) char *real = host_follow(s->pools, other);
    if (strcmp(real, s->real) == 0)
        return true;
    return !probe_is_shared(s->pools->mounts, other) &&
           !probe_is_shared(s->pools->mounts, s->path) && stat(other, &a) == 0 &&
           stat(s->path, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/* Matches any attribute or element that consists of the path, also with "//" in it. */
static bool mentions(const struct search *s, const char *text)
{
    _cleanup_(freep) char *quoted = xasprintf("'%s'", s->path);
    _cleanup_(freep) char *content = xasprintf(">%s<", s->path);
    _cleanup_(freep) char *simple = path_simplify(xstrdup(or_empty(text)));
    return strstr(simple, quoted) != NULL || strstr(simple, content) != NULL;
}

/* A definition that cannot be read counts as a user, unless its VM has just disappeared. */
static bool definition_uses(const struct search *s, virDomainPtr dom, unsigned flags)
{
    struct err err;
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, flags);
    if (text == NULL)
        return virGetLastErrorCode() != VIR_ERR_NO_DOMAIN;
    if (mentions(s, text) || disks_read_chains(s->conn, s->pools->mounts, text, &chains, &err) < 0)
        return true;
    for (const struct disk_chain *c = chains.items; c < chains.items + chains.n; c++)
        for (size_t i = 0; i < c->n_layers; i++)
            if (is_same_file(s, c->layers[i].path) || is_same_file(s, c->layers[i].data_file))
                return true;
    return false;
}

static bool domain_uses(const struct search *s, virDomainPtr dom)
{
    if (definition_uses(s, dom, 0) ||
        (virDomainGetID(dom) != (unsigned)-1 && definition_uses(s, dom, VIR_DOMAIN_XML_INACTIVE)))
        return true;
    LIBVIRT_EACH (virDomainSnapshot, snapshot, virDomainListAllSnapshots, dom, 0) {
        _cleanup_(freep) char *text = virDomainSnapshotGetXMLDesc(snapshot, 0);
        if (mentions(s, text))
            return true;
    }
    return false;
}

static int search_domains(struct search *s, const char *except, struct err *err)
{
    LIBVIRT_LIST(virDomain, vms, virConnectListAllDomains, s->conn, 0);
    if (vms.n < 0)
        return libvirt_error(err, "cannot list the VMs");
    for (int i = 0; i < vms.n && s->user == NULL; i++) {
        char uuid[VIR_UUID_STRING_BUFLEN] = "";
        virDomainGetUUIDString(vms.items[i], uuid);
        if (!text_is(except, uuid) && domain_uses(s, vms.items[i]))
            s->user = xasprintf("VM %s", virDomainGetName(vms.items[i]));
    }
    return 0;
}

static bool search_image(const char *path, void *arg)
{
    struct search *s = arg;
    struct image image;
    bool is_known = image_read(path, NULL, 0, &image);
    if (s->user == NULL &&
        (!is_known || is_same_file(s, image.backing) || is_same_file(s, image.data_file)))
        s->user = xasprintf("the image %s", path);
    return s->user == NULL;
}

/* An overlay on shared storage can have a local backing file. libvirt's list is used there. */
static int search_shared_pool(struct search *s, const struct host_pool *p, struct err *err)
{
    _cleanup_(virStorageVol_list_done) struct virStorageVol_list volumes = {0};
    if (mounts_verify(s->pools->mounts, p->xml.path, err) < 0)
        return -(int)err->code;
    _cleanup_pool_ virStoragePoolPtr pool = virStoragePoolLookupByName(s->conn, p->xml.name);
    if (pool == NULL || (volumes.n = virStoragePoolListAllVolumes(pool, &volumes.items, 0)) < 0)
        return libvirt_error(err, "cannot list the volumes of pool %s", p->xml.name);
    for (int i = 0; i < volumes.n && s->user == NULL; i++) {
        _cleanup_(freep) char *text = virStorageVolGetXMLDesc(volumes.items[i], 0);
        if (text != NULL && mentions(s, strstr(text, "<backingStore>")))
            s->user = xasprintf("the volume %s", virStorageVolGetName(volumes.items[i]));
    }
    return 0;
}

static int search_all(struct search *s, const char *except, struct err *err)
{
    const struct host_pools *pools = s->pools;
    struct stat st;
    if (volume_wipe_check_idle(s->path, err) < 0 || search_domains(s, except, err) < 0)
        return -(int)err->code;
    if (s->user != NULL || stat(s->path, &st) < 0)
        return 0;
    if (S_ISREG(st.st_mode) && files_is_locked(s->path))
        s->user = xstrdup("a process that holds its lock");
    visit_local_pools(pools, search_image, s);
    for (const struct host_pool *p = pools->items; p < pools->items + pools->n; p++)
        if (s->user == NULL && p->shared && pool_holds_files(&p->xml) &&
            search_shared_pool(s, p, err) < 0)
            return -(int)err->code;
    return 0;
}

int leftovers_find_user(virConnectPtr conn, const struct host_pools *pools, const char *path,
                        const char *except, char **ret, struct err *err)
{
    _cleanup_(freep) char *real = host_follow(pools, path);
    struct search s = {.conn = conn, .pools = pools, .path = path, .real = real};
    int rc = search_all(&s, except, err);
    *ret = s.user;
    return rc;
}

int leftovers_find_vm_using_file(virConnectPtr conn, const struct host_pools *pools,
                                 const char *path, const char *except, char **ret, struct err *err)
{
    _cleanup_(freep) char *real = host_follow(pools, path);
    struct search s = {.conn = conn, .pools = pools, .path = path, .real = real};
    int rc = search_domains(&s, except, err);
    *ret = s.user;
    return rc;
}

/* ---- deleting ---- */

#define BEING_ZEROED "it is being zeroed, and will then be deleted"

static bool is_being_zeroed(const struct file_record *record)
{
    return strcmp(record->keep, BEING_ZEROED) == 0;
}

/* The record loses its seal, so that the zeros do not count as a modification. The deletion thus
 * continues after a reboot or a standby. */
static void note_zeroing(struct file_record *record)
{
    struct err ignored; /* an interrupted deletion then leaves a listed leftover */
    record->version[0] = '\0';
    record->obsolete = true;
    record->in_progress = false;
    snprintf(record->keep, sizeof record->keep, BEING_ZEROED);
    file_record_put(record, &ignored);
}

int leftovers_delete_volume(virConnectPtr conn, const struct host_pool *pool, const char *path,
                            struct err *err)
{
    _cleanup_pool_ virStoragePoolPtr p = virStoragePoolLookupByName(conn, pool->xml.name);
    _cleanup_volume_ virStorageVolPtr volume = NULL;
    if (p == NULL)
        return libvirt_error(err, "cannot find pool %s", pool->xml.name);
    if (pool_find_volume(p, strrchr(path, '/') + 1, &volume, err) < 0)
        return -(int)err->code;
    if (volume != NULL && text_is(pool->xml.type, "logical")) {
        struct file_record record;
        if (file_record_get(path, &record))
            note_zeroing(&record);
        return volume_wipe_and_delete(volume, path, err);
    }
    if (volume != NULL ? virStorageVolDelete(volume, 0) < 0 : access(path, F_OK) == 0)
        return libvirt_error(err, "cannot delete %s", path);
    return 0;
}

/* Returns a lasting reason not to delete the file, or NULL. */
static const char *reason_to_keep(const struct host_pools *pools, const struct file_record *record)
{
    struct image image;
    struct stat st;
    if (is_being_zeroed(record))
        return NULL;
    if (record->keep[0] != '\0')
        return record->keep;
    if (record->kind == FILE_KIND_DISK_COPY)
        return NULL;
    if (probe_is_shared(pools->mounts, record->path))
        return "it is on shared storage, and other hosts may use it";
    /* A block device with record->copy set was already checked when the VM migrated away. */
    if (files_is_below(record->path, "/dev") && record->copy[0] != '\0' &&
        stat(record->path, &st) == 0 && S_ISBLK(st.st_mode))
        return NULL;
    image_read(record->path, NULL, 0, &image);
    if (!image.readable || stat(record->path, &st) < 0)
        return "the agent cannot read it";
    if (image.snapshots > 0 && !record->is_verbatim)
        return "it holds internal snapshots that were not copied";
    return st.st_nlink > 1 ? "it has other hard links" : NULL;
}

/* Only a byte-for-byte copy has the layout of the VM's file, and such an original has a checksum.
 */
static bool keep_as_copy(virConnectPtr conn, const struct host_pool *pool,
                         const struct file_record *record)
{
    struct err err;
    if (!record->is_reusable || (record->kind == FILE_KIND_OLD_DISK && record->checksum[0] == '\0'))
        return false;
    int rc = record->kind == FILE_KIND_OLD_DISK
                 ? kept_copies_add(record->path, record->uuid, &err)
                 : kept_copies_add_unfinished(record->path, record->uuid, &err);
    if (rc < 0) {
        log_info("VM %s: no copy is kept: %s", record->vm, err.msg);
        return false;
    }
    _cleanup_pool_ virStoragePoolPtr p = virStoragePoolLookupByName(conn, pool->xml.name);
    if (p != NULL) /* libvirt still lists the volume */
        pool_refresh(p, &err);
    return true;
}

int leftovers_delete_unused(virConnectPtr conn, const struct host_pools *pools,
                            struct file_record *record, struct err *err)
{
    _cleanup_(freep) char *user = NULL;
    const char *path = record->path, *keep = reason_to_keep(pools, record);
    const struct host_pool *pool = leftovers_pool_of(pools, path);
    if (keep != NULL) {
        memmove(record->keep, keep, strlen(keep) + 1);
        return err_set(err, ERR_UNSUPPORTED, "%s: %s", path, keep);
    }
    if (pool == NULL)
        return err_set(err, ERR_UNSUPPORTED, "%s: the file is not in a storage pool", path);
    if (leftovers_find_user(conn, pools, path, NULL, &user, err) < 0)
        return -(int)err->code;
    if (user != NULL)
        return err_set(err, ERR_CONFLICT, "%s: the file is in use by %s", path, user);
    if (keep_as_copy(conn, pool, record))
        return 0;
    if (text_is(pool->xml.type, "logical")) /* the caller stores this copy of the record again */
        note_zeroing(record);
    return leftovers_delete_volume(conn, pool, path, err);
}

int leftovers_remove(virConnectPtr conn, const struct host_pools *pools, struct file_record *record,
                     struct err *err)
{
    struct err ignored;
    enum file_state state = file_record_state(record, NULL);
    int rc = 0;
    if (state == FILE_UNKNOWN)
        rc = err_set(err, ERR_UNAVAILABLE, "%s: the file system does not respond", record->path);
    else if (state == FILE_MODIFIED)
        rc = err_set(err, ERR_CONFLICT, "%s: the file was modified after the migration",
                     record->path);
    else if (state == FILE_INTACT)
        rc = leftovers_delete_unused(conn, pools, record, err);
    if (rc == 0 && state == FILE_INTACT)
        log_info("VM %s: removed the obsolete file %s", record->vm, record->path);
    if (rc == 0)
        file_record_forget(record->path);
    else
        file_record_put(record, &ignored);
    return rc;
}

/* ---- at every observation ---- */

struct observation {
    struct libvirt *lv;
    virConnectPtr conn;
    const struct host_pools *pools;
    const Skein__HostDetail *detail;
    Skein__HostCapability *files;
};

/* Returns the VM here, with the UUID only if that is not NULL, that has the file as a disk. */
static const Skein__VmDetail *find_disk_user(const struct observation *o, const char *path,
                                             const char *uuid)
{
    for (size_t i = 0; i < o->detail->n_vms; i++) {
        const Skein__VmDetail *vm = o->detail->vms[i];
        if ((uuid == NULL || strcmp(vm->uuid, uuid) == 0) && disk_uses_path(vm, path))
            return vm;
    }
    return NULL;
}

static const Skein__VmDetail *find_owner(const struct observation *o, const struct file_record *r)
{
    if (r->kind != FILE_KIND_NVRAM && r->kind != FILE_KIND_SAVED_STATE)
        return find_disk_user(o, r->path, r->uuid);
    return FIND_POINTER_BY_TEXT(o->detail->vms, o->detail->n_vms, uuid, r->uuid);
}

/* Returns true if the record's VM is here, but its disks are not known yet. */
static bool is_owner_pending(const struct observation *o, const struct file_record *r)
{
    const Skein__VmDetail *vm =
        FIND_POINTER_BY_TEXT(o->detail->vms, o->detail->n_vms, uuid, r->uuid);
    return vm != NULL && vm->pending;
}

/* Has the VM settled on this host with the file? Then its definition proves the ownership. */
static bool is_back_in_use(const struct observation *o, const struct file_record *r)
{
    struct hv_seen seen;
    struct err err;
    const Skein__VmDetail *vm = find_owner(o, r);
    bool arrives = r->kind == FILE_KIND_DISK_COPY || r->kind == FILE_KIND_REUSED;
    bool settled = clock_wall() - r->since >= START_GRACE;
    if (vm == NULL || r->kind == FILE_KIND_BACKING || vm->state == SKEIN__VM_STATE__VM_INCOMING)
        return false;
    /* A definition alone can be an old one. */
    if (vm->state == SKEIN__VM_STATE__VM_STOPPED)
        return arrives && !r->obsolete && copy_proof_has_arrived(r->uuid);
    /* libvirt has no job while the disks are sent by difference. */
    if (!arrives && transfer_vm_is_migrating(o->lv, r->uuid))
        return false;
    /* The observation may predate the end of a long migration, after which the source still has
     * the stopped VM for a moment. */
    return (settled || (arrives && vm->state == SKEIN__VM_STATE__VM_RUNNING)) &&
           libvirt_look_on(o->conn, r->uuid, &seen, &err) == 0 && seen.present && !seen.job &&
           (r->kind != FILE_KIND_OLD_DISK || seen.state == SKEIN__VM_STATE__VM_RUNNING);
}

/* Syncs an uploaded file, because libvirt does not, and the source will delete the original. */
static void flush_file(const char *path)
{
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd >= 0 && fsync(fd) < 0)
        log_warn("cannot flush %s: %m", path);
}

/* The absence of the VM never makes a file obsolete: the VM may have arrived and been undefined,
 * and then the file is the only copy of its disk. Only the source knows how a migration ended. */
static void update_record(const struct observation *o, struct file_record *r, bool retry)
{
    struct err err;
    const Skein__VmDetail *vm = find_owner(o, r);
    bool active = vm != NULL && vm->state != SKEIN__VM_STATE__VM_STOPPED;
    msec age = clock_wall() - r->since;
    if (r->kind == FILE_KIND_OVERLAY) /* see overlay_scan() */
        return;
    if (active && file_record_is_incoming_transfer(r))
        flush_file(r->path);
    if (file_record_state(r, NULL) == FILE_GONE || is_back_in_use(o, r)) {
        file_record_forget(r->path);
        return;
    }
    if (is_being_zeroed(r)) {
        if (retry)
            leftovers_remove(o->conn, o->pools, r, &err);
        return;
    }
    bool awaited = age < START_GRACE && !r->obsolete && r->kind != FILE_KIND_OLD_DISK;
    if (r->version[0] == '\0' && (r->kind == FILE_KIND_BACKING || (!active && !awaited))) {
        file_record_seal(r);
        file_record_put(r, &err);
    }
    if (retry && r->obsolete && r->keep[0] == '\0' && !active &&
        clock_wall() - r->obsolete_since < RETRY_WINDOW)
        leftovers_remove(o->conn, o->pools, r, &err);
}

static const char *why_kept(const struct observation *o, const struct file_record *r,
                            enum file_state state)
{
    if (state == FILE_MODIFIED)
        return r->kind == FILE_KIND_OLD_DISK ? LEFTOVER_MODIFIED
                                             : "it was modified after the migration";
    if (file_record_is_kept_for_site(r) && r->copy[0] != '\0' && r->copy[0] != '/')
        return "it is the VM's disk from before a move to another site";
    if (r->keep[0] != '\0')
        return r->keep;
    if (r->kind == FILE_KIND_NVRAM || r->kind == FILE_KIND_SAVED_STATE)
        return "the file is out of date, and will be replaced if the VM migrates back";
    if (r->kind == FILE_KIND_REUSED)
        return "the file existed before the migration, and may hold an incomplete copy";
    if (!r->obsolete)
        return "this host cannot confirm that a newer copy of the file exists";
    if (leftovers_pool_of(o->pools, r->path) == NULL)
        return "the file is not in a storage pool";
    if (clock_wall() - r->obsolete_since < RETRY_WINDOW)
        return "the file is still in use or its pool is busy; Skein tries again by itself";
    return "the file is in use, or libvirt could not delete it";
}

static void report_leftover(const struct observation *o, const struct file_record *r)
{
    Skein__HostCapability *files = o->files;
    uint64_t bytes = 0;
    enum file_state state = file_record_state(r, &bytes);
    const Skein__VmDetail *owner = find_owner(o, r);
    bool is_in_transfer = r->version[0] == '\0' && !is_being_zeroed(r);
    if (state == FILE_GONE || is_in_transfer || files->n_leftovers >= FILES_REPORTED ||
        (owner != NULL && !r->obsolete) || !codec_text_ok(r->path, CODEC_TEXT_MAX) ||
        (r->kind == FILE_KIND_BACKING && find_disk_user(o, r->path, NULL) != NULL))
        return;
    Skein__Leftover *l = codec_new_message(&skein__leftover__descriptor);
    l->path = xstrdup(r->path);
    l->uuid = xml_clean(r->uuid);
    l->vm = xml_clean(r->vm);
    l->kind = xstrdup(file_kind_name(r->kind));
    l->reason = xml_clean(why_kept(o, r, state));
    if (state == FILE_INTACT && file_record_is_kept_for_site(r) && r->copy[0] != '\0')
        l->copy = xml_clean(r->copy);
    l->has_size_mib = state != FILE_UNKNOWN;
    l->size_mib = (bytes + 0xfffff) >> 20;
    CODEC_SET(l, since_ms, (uint64_t)r->since);
    ARRAY_PUSH(files->leftovers, files->n_leftovers, l);
}

/* The leader learns the disks of active VMs from their descriptions. */
static bool report_file(const char *path, void *arg)
{
    const struct observation *o = arg;
    const Skein__VmDetail *user = find_disk_user(o, path, NULL);
    if (user == NULL || user->state == SKEIN__VM_STATE__VM_STOPPED)
        files_report(path, o->files);
    return o->files->n_disk_files < FILES_REPORTED;
}

static void scan(struct observation *o, struct leftovers_cache *cache)
{
    size_t n;
    msec now = clock_mono();
    if (pthread_mutex_trylock(&lock) == 0) {
        bool retry = now - cache->retried_at >= RETRY_PERIOD;
        _cleanup_(freep) struct file_record *before = file_records_list(&n);
        /* A saved disk may have been completed since the list was made. */
        for (size_t i = 0; i < n; i++)
            if (!kept_disks_is_writing(before[i].path) && !is_owner_pending(o, &before[i]) &&
                file_record_get(before[i].path, &before[i]))
                update_record(o, &before[i], retry);
        kept_space_remove_spools(o->conn, o->pools);
        cache->retried_at = retry ? now : cache->retried_at;
        leftovers_unlock();
    }
    leftovers_cache_done(cache);
    cache->generation = file_records_generation();
    cache->scanned_at = now;
    o->files = cache->files = codec_new_message(&skein__host_capability__descriptor);
    kept_space_scan(o->pools, o->detail, o->files);
    visit_local_pools(o->pools, report_file, o);
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (size_t i = 0; i < n; i++)
        if (!is_owner_pending(o, &records[i]))
            report_leftover(o, &records[i]);
}

static void report_hung_storage(Skein__HostCapability *cap)
{
    char target[256];
    for (size_t i = 0; mounts_hung(i, target, sizeof target); i++) {
        _cleanup_(freep) char *suffix = xasprintf(" on %s", target); /* see Pool.mount */
        for (size_t k = 0; k < cap->n_storage; k++) {
            const char *mount = cap->storage[k]->mount;
            if (mount != NULL && strlen(mount) > strlen(suffix) && ends_with(mount, suffix))
                xml_add_host_feature(cap, "hung", cap->storage[k]->name);
        }
    }
}

void leftovers_offer_directories(const struct host_pools *pools, Skein__HostCapability *cap)
{
    for (const struct host_pool *p = pools->items; p < pools->items + pools->n; p++) {
        if (holds_disks(p) && !p->shared && codec_text_ok(p->xml.path, CODEC_NAME_MAX))
            strings_add(&cap->pool_directories, &cap->n_pool_directories, p->xml.path);
        if (holds_disks(p))
            xml_string_list_append_printf(&cap->offers, &cap->n_offers, "directory:%s %s",
                                          p->xml.name, p->xml.path);
    }
    strings_add(&cap->offers, &cap->n_offers, MIGRATION_ACCEPTS_FILES);
}

bool leftovers_scan_is_due(const struct leftovers_cache *cache)
{
    if (cache->files == NULL || cache->generation != file_records_generation())
        return true;
    if (cache->files->n_kept_copies > 0) /* they must give way in time */
        return true;
    return cache->files->n_disk_files + cache->files->n_leftovers <= FILES_FEW ||
           clock_mono() - cache->scanned_at >= SCAN_PERIOD;
}

void leftovers_scan(const struct libvirt_call *call, const struct host_pools *pools,
                    const Skein__HostDetail *detail, struct leftovers_cache *cache)
{
    scan(&(struct observation){call->lv, call->conn, pools, detail, NULL}, cache);
    overlay_scan(call, cache->files);
}

void leftovers_report(const struct host_pools *pools, const struct leftovers_cache *cache,
                      Skein__HostCapability *cap)
{
    static const Skein__HostCapability no_files = SKEIN__HOST_CAPABILITY__INIT;
    Skein__HostCapability *copy = CODEC_COPY(cache->files != NULL ? cache->files : &no_files);
    cap->disk_files = TAKE_PTR(copy->disk_files);
    cap->n_disk_files = copy->n_disk_files;
    cap->leftovers = TAKE_PTR(copy->leftovers);
    cap->n_leftovers = copy->n_leftovers;
    cap->kept_copies = TAKE_PTR(copy->kept_copies);
    cap->n_kept_copies = copy->n_kept_copies;
    while (copy->n_unresponsive > 0)
        ARRAY_PUSH(cap->unresponsive, cap->n_unresponsive,
                   copy->unresponsive[--copy->n_unresponsive]);
    copy->n_disk_files = copy->n_leftovers = copy->n_kept_copies = 0;
    skein__host_capability__free_unpacked(copy, NULL);
    if (cache->files == NULL)
        strings_add(&cap->offers, &cap->n_offers, OFFER_COPIES_UNLISTED);
    cap->has_checks_disks = cap->checks_disks = 1;
    leftovers_offer_directories(pools, cap);
    report_hung_storage(cap);
    kept_disks_offer(cap);
    kept_deletions_report(clock_wall(), cap);
}

void leftovers_cache_done(struct leftovers_cache *cache)
{
    skein__host_capability__free_unpacked(TAKE_PTR(cache->files), NULL);
}
