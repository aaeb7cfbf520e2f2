#include "agent/io/libvirt/storage/overlay_obstacles.h"

#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "agent/core/storage/verbatim.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/libvirt/storage/kept_space.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "agent/io/libvirt/vm/gate_probe.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/clock.h"
#include "proto/base/texts.h"

#define APPARMOR_FIXED_SINCE 12001000
#define FAILURES_MAX 2 /* leaves two of an action's four attempts to the full mirror */
#define FAILURE_MS 3600000
#define FAILURES_KEPT 64
#define SECTOR_BYTES 512

/* ---- failures ---- */

struct failure {
    char uuid[UUID_SIZE];
    msec at; /* monotonic */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct failure failures[FAILURES_KEPT];
static size_t next_failure;
static msec gate_failed_until; /* monotonic */

void overlay_obstacles_note_result(struct libvirt *lv, const char *uuid, bool has_failed)
{
    pthread_mutex_lock(&lock);
    if (has_failed) {
        struct failure *f = &failures[next_failure++ % FAILURES_KEPT];
        snprintf(f->uuid, sizeof f->uuid, "%s", uuid);
        f->at = clock_mono();
    }
    for (size_t i = 0; i < FAILURES_KEPT && !has_failed; i++)
        if (strcmp(failures[i].uuid, uuid) == 0)
            failures[i] = (struct failure){0};
    pthread_mutex_unlock(&lock);
    libvirt_note_event(lv, uuid, LIBVIRT_EVENT_CHANGED);
}

static bool has_failed_repeatedly(const char *uuid)
{
    unsigned n = 0;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < FAILURES_KEPT; i++)
        n += text_is(uuid, failures[i].uuid) && clock_mono() - failures[i].at < FAILURE_MS;
    pthread_mutex_unlock(&lock);
    return n >= FAILURES_MAX;
}

/* ---- the start gate ---- */

int overlay_obstacles_note_gate_failure(struct libvirt *lv, const char *uuid, struct err *err)
{
    if (err->code == ERR_INCOMPATIBLE) {
        pthread_mutex_lock(&lock);
        gate_failed_until = clock_mono() + FAILURE_MS;
        pthread_mutex_unlock(&lock);
        libvirt_note_event(lv, uuid, LIBVIRT_EVENT_CHANGED);
    }
    err->code = ERR_UNAVAILABLE;
    return err_wrap(err, "an overlay needs the start gate");
}

/* Only the gate keeps a VM that another tool has defined again from starting without its overlay.
 * A host gets the gate with its first disk copy, so the move itself has the last word. */
static const char *judge_gate(void)
{
    struct err ignored;
    _cleanup_(freep) char *failure = gate_probe_describe_failure();
    pthread_mutex_lock(&lock);
    bool has_failed = clock_mono() < gate_failed_until;
    pthread_mutex_unlock(&lock);
    if (has_failed || failure != NULL || gate_probe_check_not_denied(&ignored) < 0)
        return "libvirt cannot run the start gate on its host";
    return NULL;
}

/* ---- the VM ---- */

const char *overlay_obstacles_judge_confinement(const char *text, unsigned long libvirt,
                                                size_t n_disks)
{
    /* The overlay of a failed move can be merged only if libvirt relabels the disk for it, which no
     * test has shown. */
    if (strstr(text, "model='selinux'") != NULL)
        return "its host uses SELinux";
    if (strstr(text, "model='apparmor'") == NULL || libvirt >= APPARMOR_FIXED_SINCE)
        return NULL;
    /* The first pivot makes libvirt write the profile again, which then denies writing to the
     * backing files of the other disks. */
    return n_disks > 1 ? "it has several local disks, and AppArmor with libvirt before 12.1" : NULL;
}

static bool has_space(const struct host_pools *pools, const struct host_pool *pool)
{
    struct statvfs fs;
    if (statvfs(pool->xml.path, &fs) < 0)
        return false;
    uint64_t free_mib =
        ((uint64_t)fs.f_bavail * fs.f_frsize >> 20) + kept_space_count_mib(pools, pool);
    return storage_usable_mib((int64_t)free_mib, (int64_t)(fs.f_blocks * fs.f_frsize >> 20)) > 0;
}

static const char *judge_file(const struct host_pools *pools, const char *uuid,
                              const Skein__DiskImage *disk)
{
    struct stat st;
    const struct host_pool *pool = leftovers_pool_of(pools, disk->path);
    _cleanup_(freep) char *overlay = xasprintf("%s" OVERLAY_SUFFIX, disk->path);
    if (pool == NULL)
        return "a disk is not in a storage pool";
    if (lstat(disk->path, &st) < 0 || !S_ISREG(st.st_mode))
        return "a disk's path is a symbolic link";
    /* QEMU refuses to mirror into a copy that has another size than its disk. */
    if (disk_is_raw_file(disk) && (uint64_t)st.st_size >= disk->capacity_bytes + SECTOR_BYTES)
        return "a disk's file has grown since the VM started";
    if (strlen(overlay) >= HV_PATH_MAX || !kept_copies_can_add(disk->path, uuid))
        return "Skein cannot create files beside a disk";
    if (!files_is_gone(overlay) && !overlay_is_recorded(overlay))
        return "another file has the name of a disk's overlay";
    return has_space(pools, pool) ? NULL : "its pool has no space for an overlay";
}

/* libvirt puts the overlay into the persistent definition only if that names the same file. */
static const char *judge_definitions(const struct disk_chain *live, const struct disk_chain *next)
{
    if (live == NULL || next == NULL || !text_is(live->layers[0].path, next->layers[0].path))
        return "its persistent definition has other disks";
    return live->source_children[0] != '\0' ? "a disk has its own security label" : NULL;
}

static const char *judge_disks(virDomainPtr dom, const char *text, const struct host_pools *pools,
                               const Skein__VmDetail *vm)
{
    _cleanup_(disk_chains_done) struct disk_chains live = {0}, next = {0};
    _cleanup_(freep) char *persistent = virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE);
    const char *obstacle = NULL;
    struct err err;
    if (persistent == NULL || disk_chains_parse(text, &live, &err) < 0 ||
        disk_chains_parse(persistent, &next, &err) < 0)
        return "its definition cannot be read";
    for (size_t i = 0; i < vm->n_disks && obstacle == NULL; i++) {
        const Skein__DiskImage *disk = vm->disks[i];
        if (!disk_is_copied(disk, verbatim_choose_full_copy(vm)) || disk->path == NULL)
            continue;
        obstacle = judge_definitions(disk_chains_find(&live, disk->target),
                                     disk_chains_find(&next, disk->target));
        if (obstacle == NULL)
            obstacle = judge_file(pools, vm->uuid, disk);
    }
    return obstacle;
}

static const char *find_obstacle(virDomainPtr dom, const char *text,
                                 const Skein__HostCapability *home, const struct host_pools *pools,
                                 const Skein__VmDetail *vm, size_t n_disks)
{
    unsigned long libvirt = 0;
    virConnectGetLibVersion(virDomainGetConnect(dom), &libvirt);
    /* If its guest stopped, no definition would name the overlay. */
    if (virDomainIsPersistent(dom) != 1)
        return "it is transient";
    /* The disk loses its lease under an overlay. That is harmless with virtlockd, because QEMU's
     * own lock guards a local file. */
    if (!text_is(home->lock_manager, "none") && !text_is(home->lock_manager, "lockd"))
        return "its host's lock manager is not virtlockd";
    const char *obstacle = overlay_obstacles_judge_confinement(text, libvirt, n_disks);
    if (obstacle == NULL)
        obstacle = judge_gate();
    if (obstacle != NULL)
        return obstacle;
    if (has_failed_repeatedly(vm->uuid))
        return "its last moves by difference have failed";
    return judge_disks(dom, text, pools, vm);
}

void overlay_obstacles_describe(virDomainPtr dom, const char *text,
                                const Skein__HostCapability *home, const struct host_pools *pools,
                                struct domain_xml *d)
{
    Skein__VmDetail *vm = d->vm;
    struct err err;
    size_t n_disks = 0;
    for (size_t i = 0; i < vm->n_disks; i++)
        n_disks += disk_is_copied(vm->disks[i], verbatim_choose_full_copy(vm));
    if (n_disks == 0 || vm->manager != NULL)
        return;
    if (!overlay_is_pending(vm->uuid) && overlay_check_none(vm->uuid, &err) < 0)
        xml_add_blocker(vm, "BLOCK_JOB", "see skein status",
                        "an interrupted move has left an overlay on one of its disks");
    if (d->active)
        vm->overlay_obstacle =
            xstrdup(or_empty(find_obstacle(dom, text, home, pools, vm, n_disks)));
}
