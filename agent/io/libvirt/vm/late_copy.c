#include "agent/io/libvirt/vm/late_copy.h"

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>

#include "agent/io/host/boot.h"
#include "agent/io/host/last_run.h"
#include "agent/io/host/qemu_process.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/vm/state.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"

#define YOUNG_MS (15 * (msec)60000) /* no user needs the data of a copy after so short a boot */
/* libvirt-guests leaves no record of its starts, which follow that of libvirt within this time. */
#define GUESTS_MS (15 * (msec)60000)
/* libvirt creates this file once in each boot, just before it starts the VMs with autostart. */
#define AUTOSTARTED_FILE QEMU_RUN_DIRECTORY "/autostarted"
#define AUTOSTART_LINKS "/etc/libvirt/qemu/autostart"
#define SPACE_FACTOR 2 /* a saved image takes at most half of the free space */

static bool can_save(virDomainPtr dom)
{
    struct statvfs fs;
    _cleanup_(host_pools_done) struct host_pools pools = {.mounts = probe_mounts()};
    _cleanup_(freep) char *path = state_save_path(dom);
    /* The VM's own host would restore an image from a shared directory, and corrupt its disks. */
    if (pools.mounts == NULL || state_is_shared(&pools, path))
        return false;
    if (statvfs(STATE_SAVE_DIRECTORY, &fs) < 0)
        return false;
    uint64_t free_kib = (uint64_t)fs.f_bavail * fs.f_frsize >> 10;
    return free_kib / SPACE_FACTOR >= virDomainGetMaxMemory(dom);
}

static void read_autostart(const char *name, struct late_copy_facts *facts)
{
    struct stat marker, link;
    if (stat(AUTOSTARTED_FILE, &marker) < 0)
        return;
    _cleanup_(freep) char *path = xasprintf(AUTOSTART_LINKS "/%s.xml", name);
    facts->had_autostart = lstat(path, &link) == 0 && link.st_mtime < marker.st_mtime;
    /* The clock may have been set since. */
    msec since = (msec)(time(NULL) - marker.st_mtime) * 1000;
    if (since >= 0 && since <= facts->boot_age && facts->boot_age != INT64_MAX)
        facts->libvirt_began = facts->boot_age - since;
}

struct late_copy_facts late_copy_read_facts(virDomainPtr dom, const char *uuid)
{
    struct late_copy_facts facts = {
        .boot_age = boot_get_age(), .boot_age_at_start = INT64_MAX, .can_save = can_save(dom)};
    pid_t pid;
    if (qemu_process_find(virDomainGetName(dom), uuid, &pid, &(struct err){0}) == 0)
        facts.boot_age_at_start = boot_get_age_at_start_of(pid);
    read_autostart(virDomainGetName(dom), &facts);
    return facts;
}

static int check_is_late(const struct hv_seen *seen, const char *vm, struct late_copy_facts facts,
                         struct err *err)
{
    if (seen->job || seen->state != SKEIN__VM_STATE__VM_RUNNING)
        return err_set(err, ERR_UNAVAILABLE, "VM %s has a job, or is not running", vm);
    if (!seen->persistent || !list_has_word("booted restored", ' ', seen->reason))
        return err_set(err, ERR_CONFLICT, "VM %s has changed its state", vm);
    if (facts.had_autostart || facts.boot_age < GUESTS_MS)
        return 0;
    if (facts.boot_age_at_start == INT64_MAX)
        return err_set(err, ERR_UNAVAILABLE, "cannot determine when VM %s has started", vm);
    if (facts.boot_age_at_start - facts.libvirt_began >= GUESTS_MS)
        return err_set(err, ERR_CONFLICT, "VM %s has not started with this host", vm);
    return 0;
}

static int save_or_pause(virDomainPtr dom, const char *vm, bool saves, struct err *err)
{
    if (saves && virDomainManagedSave(dom, VIR_DOMAIN_SAVE_RUNNING) == 0)
        return 0;
    if (virDomainSuspend(dom) < 0)
        return libvirt_error(err, "pausing the outdated copy of VM %s", vm);
    log_warn("paused the outdated copy of VM %s, because its memory cannot be saved", vm);
    return err_set(err, ERR_UNAVAILABLE, "VM %s is paused", vm);
}

int late_copy_stop(const struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                   struct late_copy_facts facts, struct err *err)
{
    struct hv_seen seen;
    if (libvirt_seen(dom, &seen, err) < 0 || check_is_late(&seen, move->vm, facts, err) < 0)
        return -(int)err->code;
    /* No later step restores this flag. If it remains, the next boot repeats the stop. */
    virDomainSetAutostart(dom, 0);
    if (facts.boot_age < YOUNG_MS && virDomainDestroy(dom) < 0)
        return libvirt_error(err, "stopping the outdated copy of VM %s", move->vm);
    if (facts.boot_age >= YOUNG_MS && save_or_pause(dom, move->vm, facts.can_save, err) < 0)
        return -(int)err->code;
    last_run_delete(lv->state_dir, move->uuid);
    return 0;
}
