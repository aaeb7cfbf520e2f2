/* libvirt/disk.c - a running VM's disk goes to another pool of its host (blockcopy), and
 * what is left over is removed. The copy's name tells whose job it is. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/libvirt/host.h"
#include "agent/io/libvirt/libvirt.h"

/* Bytes of an image that QEMU locks while it uses it (block/file-posix.c). */
#define QEMU_LOCK_START 100
#define QEMU_LOCK_LEN 200

/* ---- pools ---- */

struct places {
    Skein__HostCapability *cap;
    struct host_pools pools;
};

static void places_done(struct places *p)
{
    host_pools_done(&p->pools);
    if (p->cap != NULL)
        skein__host_capability__free_unpacked(p->cap, NULL);
}

static int places_read(virConnectPtr conn, struct places *ret, struct err *err)
{
    ret->cap = xmalloc(sizeof *ret->cap);
    skein__host_capability__init(ret->cap);
    return host_storage(conn, NULL, ret->cap, &ret->pools, err);
}

/* Only such whose volumes are files: a copy must not need to know where a device may be written. */
static int find_pool(const struct places *p, const char *name, const struct host_pool **ret,
                     struct err *err)
{
    static const char *const types[] = {"dir", "fs", "netfs"};
    for (size_t i = 0; i < p->pools.n; i++) {
        const struct host_pool *pool = &p->pools.items[i];
        if (strcmp(pool->xml.name, name) != 0)
            continue;
        for (size_t k = 0; k < ARRAY_SIZE(types); k++)
            if (strcmp(pool->xml.type, types[k]) == 0 &&
                strpbrk(pool->xml.path, "<>&'\"") == NULL) {
                *ret = pool;
                return 0;
            }
        return err_set(err, ERR_UNSUPPORTED, "pool %s is of type %s: disks go to pools of files",
                       name, pool->xml.type);
    }
    return err_set(err, ERR_INCOMPATIBLE, "pool \"%.128s\" is not active here", name);
}

static uint64_t free_mib(const struct places *p, const char *pool)
{
    for (size_t i = 0; i < p->cap->n_storage; i++)
        if (strcmp(p->cap->storage[i]->name, pool) == 0)
            return p->cap->storage[i]->free_mib;
    return 0;
}

static bool is_below(const char *path, const char *directory)
{
    size_t n = strlen(directory);
    return strncmp(path, directory, n) == 0 && path[n] == '/';
}

/* ---- the disk as it is ---- */

struct disk_state {
    struct places places;
    const struct host_pool *pool;
    struct disk_xml xml;
    char *copy; /* path */
    bool active;
};

static void state_done(struct disk_state *s)
{
    places_done(&s->places);
    disk_xml_done(&s->xml);
    free(s->copy);
}

static int read_disk(virDomainPtr dom, unsigned flags, const char *target, struct disk_xml *ret,
                     struct err *err)
{
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, flags);
    if (text == NULL)
        return libvirt_error(err, "the VM's definition");
    return disk_xml_parse(text, target, ret, err);
}

static int state_read(virConnectPtr conn, virDomainPtr dom, const struct hv_move *move,
                      struct disk_state *ret, struct err *err)
{
    if (libvirt_check_name("disk", move->how.disks, "", err) < 0 ||
        libvirt_check_name("copy", move->copy[0] != '\0' ? move->copy : "none", "", err) < 0 ||
        places_read(conn, &ret->places, err) < 0 ||
        find_pool(&ret->places, move->how.pool, &ret->pool, err) < 0 ||
        read_disk(dom, 0, move->how.disks, &ret->xml, err) < 0)
        return -(int)err->code;
    ret->active = virDomainIsActive(dom) == 1;
    ret->copy = xasprintf("%s/%s.%s", ret->pool->xml.path, move->copy, ret->xml.format);
    return 0;
}

static bool is_copy(const struct disk_state *s, const char *path)
{
    return path != NULL && strcmp(path, s->copy) == 0;
}

/* libvirt changes the definition with the running VM; where that one was another, it did not. */
static bool is_defined_so(virDomainPtr dom, const struct disk_state *s, const char *target)
{
    struct disk_xml defined = {0};
    struct err err;
    bool same = virDomainIsPersistent(dom) != 1 ||
                (read_disk(dom, VIR_DOMAIN_XML_INACTIVE, target, &defined, &err) == 0 &&
                 is_copy(s, defined.path));
    disk_xml_done(&defined);
    return same;
}

static void look(virDomainPtr dom, const struct disk_state *s, const char *target,
                 struct hv_disk *ret)
{
    virDomainBlockJobInfo job = {0};
    virDomainBlockInfo size = {0};
    bool runs = s->active && virDomainGetBlockJobInfo(dom, target, &job, 0) == 1;
    *ret = (struct hv_disk){.running = s->active};
    snprintf(ret->path, sizeof ret->path, "%s", s->xml.path != NULL ? s->xml.path : "");
    if (virDomainGetBlockInfo(dom, target, &size, 0) == 0)
        ret->total_mib = size.capacity >> 20;
    if (is_copy(s, s->xml.path)) {
        ret->place = HV_DISK_NEW;
        ret->done_mib = ret->total_mib;
    } else if (is_copy(s, s->xml.mirror)) {
        ret->place = s->xml.mirror_ready ? HV_DISK_WHOLE : HV_DISK_COPYING;
        ret->total_mib = MAX(ret->total_mib, (uint64_t)job.end >> 20);
        ret->done_mib = (uint64_t)job.cur >> 20;
    } else {
        ret->place = runs || s->xml.mirror != NULL ? HV_DISK_BUSY : HV_DISK_OLD;
    }
}

/* ---- the copy ---- */

static int check_room(virDomainPtr dom, const struct disk_state *s, const struct hv_move *move,
                      struct err *err)
{
    virDomainBlockInfo size;
    if (s->xml.path != NULL && is_below(s->xml.path, s->pool->xml.path))
        return err_set(err, ERR_EXISTS, "disk %s is in pool %s already", move->how.disks,
                       move->how.pool);
    if (virDomainGetBlockInfo(dom, move->how.disks, &size, 0) < 0)
        return libvirt_error(err, "the size of disk %s", move->how.disks);
    uint64_t needs = (size.allocation >> 20) + 1, room = free_mib(&s->places, move->how.pool);
    return needs <= room
               ? 0
               : err_set_cause(err, ERR_CAPACITY, CAUSE_NO_SPACE,
                               "disk %s takes %llu MiB, pool %s has %llu MiB left", move->how.disks,
                               (unsigned long long)needs, move->how.pool, (unsigned long long)room);
}

static int begin(virDomainPtr dom, const struct disk_state *s, const struct hv_move *move,
                 struct err *err)
{
    virTypedParameterPtr params = NULL;
    int n = 0, max = 0, rc = 0;
    struct hv_disk seen;
    look(dom, s, move->how.disks, &seen);
    if (!s->active || seen.place != HV_DISK_OLD)
        return err_set(err, ERR_CONFLICT, "disk %s: %s", move->how.disks,
                       s->active ? "a block job runs on it" : "the VM does not run");
    if (check_room(dom, s, move, err) < 0)
        return -(int)err->code;
    if (move->bandwidth_mib_s > 0)
        virTypedParamsAddULLong(&params, &n, &max, VIR_DOMAIN_BLOCK_COPY_BANDWIDTH,
                                (unsigned long long)move->bandwidth_mib_s << 20);
    _cleanup_(freep) char *to = xasprintf("<disk type='file'><driver name='qemu' type='%s'/>"
                                          "<source file='%s'/></disk>",
                                          s->xml.format, s->copy);
    /* The job of a VM that is defined ends with its run: the disk is then where it was. */
    if (virDomainBlockCopy(dom, move->how.disks, to, params, n,
                           VIR_DOMAIN_BLOCK_COPY_TRANSIENT_JOB) < 0)
        rc = libvirt_error(err, "copying disk %s to %s", move->how.disks, s->copy);
    virTypedParamsFree(params, n);
    return rc;
}

static int end_job(virDomainPtr dom, const struct disk_state *s, const char *target, bool pivot,
                   struct err *err)
{
    struct hv_disk seen;
    look(dom, s, target, &seen);
    bool ours = seen.place == HV_DISK_WHOLE || (!pivot && seen.place == HV_DISK_COPYING);
    if (!ours)
        return pivot ? err_set(err, ERR_CONFLICT, "disk %s: the copy is not whole", target) : 0;
    if (virDomainBlockJobAbort(dom, target, pivot ? VIR_DOMAIN_BLOCK_JOB_ABORT_PIVOT : 0) < 0)
        return libvirt_error(err, "%s the copy of disk %s", pivot ? "switching to" : "ending",
                             target);
    return 0;
}

/* ---- what is left over ---- */

/* The path stands there in quotes. */
static bool names(const char *text, const char *path)
{
    _cleanup_(freep) char *quoted = xasprintf("'%s'", path), *content = xasprintf(">%s<", path);
    return text != NULL && (strstr(text, quoted) != NULL || strstr(text, content) != NULL);
}

static bool domain_names(virDomainPtr dom, const char *path)
{
    _cleanup_(freep) char *now = virDomainGetXMLDesc(dom, 0);
    _cleanup_(freep) char *next = virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE);
    virDomainSnapshotPtr *list = NULL;
    bool found = now == NULL || names(now, path) || names(next, path);
    int n = virDomainListAllSnapshots(dom, &list, 0);
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *text = virDomainSnapshotGetXMLDesc(list[i], 0);
        found = found || names(text, path);
        virDomainSnapshotFree(list[i]);
    }
    free(list);
    return found;
}

static int check_domains(virConnectPtr conn, const char *path, struct err *err)
{
    virDomainPtr *list = NULL;
    int n = virConnectListAllDomains(conn, &list, 0), rc = 0;
    if (n < 0)
        return libvirt_error(err, "which VMs there are");
    for (int i = 0; i < n; i++) {
        if (rc == 0 && domain_names(list[i], path))
            rc = err_set(err, ERR_CONFLICT, "%s: VM %s names it", path, virDomainGetName(list[i]));
        virDomainFree(list[i]);
    }
    free(list);
    return rc;
}

/* Another image may have it as its backing file. */
static int check_volumes(virStoragePoolPtr pool, const char *path, struct err *err)
{
    virStorageVolPtr *list = NULL;
    int n = virStoragePoolListAllVolumes(pool, &list, 0), rc = 0;
    if (n < 0)
        return libvirt_error(err, "which volumes there are");
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *text = virStorageVolGetXMLDesc(list[i], 0);
        const char *below = text != NULL ? strstr(text, "<backingStore>") : NULL;
        if (rc == 0 && names(below, path))
            rc = err_set(err, ERR_CONFLICT, "%s: volume %s rests on it", path,
                         virStorageVolGetName(list[i]));
        virStorageVolFree(list[i]);
    }
    free(list);
    return rc;
}

static int check_all_volumes(virConnectPtr conn, const char *path, struct err *err)
{
    virStoragePoolPtr *list = NULL;
    int n = virConnectListAllStoragePools(conn, &list, VIR_CONNECT_LIST_STORAGE_POOLS_ACTIVE);
    int rc = n < 0 ? libvirt_error(err, "storage pools") : 0;
    for (int i = 0; i < n; i++) {
        rc = rc == 0 ? check_volumes(list[i], path, err) : rc;
        virStoragePoolFree(list[i]);
    }
    free(list);
    return rc;
}

/* A QEMU that nobody here knows of. */
static int check_lock(const char *path, struct err *err)
{
    struct flock lock = {.l_type = F_WRLCK,
                         .l_whence = SEEK_SET,
                         .l_start = QEMU_LOCK_START,
                         .l_len = QEMU_LOCK_LEN};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    int rc = fcntl(fd, F_OFD_GETLK, &lock);
    close(fd);
    return rc == 0 && lock.l_type == F_UNLCK
               ? 0
               : err_set(err, ERR_CONFLICT, "%s: a process holds its lock", path);
}

static const struct host_pool *pool_around(const struct places *p, const char *path)
{
    const struct host_pool *best = NULL;
    for (size_t i = 0; i < p->pools.n; i++)
        if (is_below(path, p->pools.items[i].xml.path) &&
            (best == NULL || strlen(p->pools.items[i].xml.path) > strlen(best->xml.path)))
            best = &p->pools.items[i];
    return best;
}

static int remove_volume(virConnectPtr conn, const char *pool, const char *path, struct err *err)
{
    virStoragePoolPtr p = virStoragePoolLookupByName(conn, pool);
    if (p == NULL)
        return libvirt_error(err, "pool %s", pool);
    virStoragePoolRefresh(p, 0); /* it was made behind its back */
    virStoragePoolFree(p);
    virStorageVolPtr vol = virStorageVolLookupByPath(conn, path);
    if (vol == NULL && virGetLastErrorCode() == VIR_ERR_NO_STORAGE_VOL)
        return 0; /* gone already, or never made */
    int rc = vol != NULL && virStorageVolDelete(vol, 0) == 0 ? 0 : libvirt_error(err, "%s", path);
    if (vol != NULL)
        virStorageVolFree(vol);
    return rc;
}

/* The copy has a name that nobody else knows; of the old file on shared storage other hosts may. */
static int tidy(const struct libvirt *lv, virConnectPtr conn, const struct disk_state *s,
                const char *left, struct err *err)
{
    const char *path = left[0] != '\0' ? left : s->copy;
    const struct host_pool *pool = pool_around(&s->places, path);
    if (left[0] != '\0' && is_copy(s, left))
        return 0;
    if (left[0] != '\0' && ((pool != NULL && pool->shared) || host_shares_device(left)))
        return err_set(err, ERR_UNSUPPORTED,
                       "%s: it is on shared storage, and other hosts may use it", path);
    if (pool == NULL || strpbrk(path, "<>&'\"") != NULL)
        return err_set(err, ERR_UNSUPPORTED, "%s: it is in no pool of this host", path);
    if (check_domains(conn, path, err) < 0 || check_all_volumes(conn, path, err) < 0 ||
        (libvirt_is_local(lv) && access(path, F_OK) == 0 && check_lock(path, err) < 0))
        return -(int)err->code;
    return remove_volume(conn, pool->xml.name, path, err);
}

/* ---- */

static int call_disk(struct libvirt *lv, virConnectPtr conn, virDomainPtr dom, enum hv_kind kind,
                     const struct hv_move *move, struct hv_disk *ret, struct err *err)
{
    _cleanup_(state_done) struct disk_state s = {0};
    const char *target = move->how.disks;
    if (state_read(conn, dom, move, &s, err) < 0)
        return -(int)err->code;
    if (kind == HV_DISK_COPY)
        return begin(dom, &s, move, err);
    if (kind == HV_DISK_PIVOT || kind == HV_DISK_ABORT)
        return end_job(dom, &s, target, kind == HV_DISK_PIVOT, err);
    if (kind == HV_DISK_TIDY)
        return tidy(lv, conn, &s, move->left, err);
    look(dom, &s, target, ret);
    return ret->place != HV_DISK_NEW || is_defined_so(dom, &s, target)
               ? 0
               : err_set(err, ERR_CONFLICT, "disk %s: the VM's definition still names another",
                         target);
}

int libvirt_disk(struct hypervisor *hv, enum hv_kind kind, const struct hv_move *move,
                 struct hv_disk *ret, struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_dom_ virDomainPtr dom = NULL;
    if (libvirt_begin(lv, &call, err) < 0 || libvirt_domain(call.conn, move->uuid, &dom, err) < 0)
        return -(int)err->code;
    return call_disk(lv, call.conn, dom, kind, move, ret, err);
}
