#include "agent/io/http/doctor_storage.h"

#include <stdio.h>

#include "agent/io/hypervisor/hypervisor.h"

struct tally {
    size_t n;
    const char *first;
};

static void count(struct tally *t, const Skein__VmDetail *vm)
{
    if (t->n++ == 0)
        t->first = vm->name != NULL ? vm->name : "?";
}

void doctor_report_missing_storage_settings(const struct settings *settings,
                                            const struct admin *orders,
                                            const struct view_host *host, msec wall,
                                            struct hv_findings *f)
{
    struct tally local = {0}, unlocked = {0};
    for (size_t i = 0; i < host->n_vms; i++) {
        const Skein__VmDetail *vm = host->vms[i];
        if (vm->state != SKEIN__VM_STATE__VM_RUNNING || vm->manager != NULL)
            continue;
        if (vm->local_disk_mib > 0 &&
            storage_get_local_disk_rule(settings, vm) == STORAGE_LOCAL_UNSET)
            count(&local, vm);
        if (vm->unlocked && storage_get_vm_setting(settings, vm, STORAGE_UNLOCKED_KEY) == NULL &&
            !storage_allows_migration_without_locks(settings, orders, vm, wall))
            count(&unlocked, vm);
    }
    if (local.n > 0)
        finding_advise(f, "LOCAL_DISK", "allow drains to copy disks: " STORAGE_COMMAND_DRAIN,
                       "a drain cannot move the VMs with local disks (%zu, such as %s)", local.n,
                       local.first);
    if (unlocked.n > 0)
        finding_advise(f, "NO_DISK_LOCK", "allow disks without locks: " STORAGE_COMMAND_UNLOCKED,
                       "a drain cannot move the VMs whose disks no lock guards (%zu, such as %s)",
                       unlocked.n, unlocked.first);
}

void doctor_adjust_local_disk_findings(const struct settings *settings, const Skein__VmDetail *vm,
                                       struct hv_findings *f)
{
    if (vm == NULL || vm->state == SKEIN__VM_STATE__VM_STOPPED)
        return;
    const struct storage_job drain = {.class = "drain"};
    bool is_copied = storage_local_allows_copy(storage_get_local_disk_rule(settings, vm), &drain);
    const char *remedy = "allow drains to copy the disk (" STORAGE_COMMAND_DRAIN "), copy it once "
                         "(skein migrate --copy-storage), or move it to a shared pool (skein "
                         "migrate --storage)";
    if (is_copied)
        remedy =
            "a drain copies the disk; for a single migration, use skein migrate --copy-storage";
    else if (storage_get_vm_setting(settings, vm, STORAGE_LOCAL_KEY) !=
             settings_get(settings, STORAGE_LOCAL_KEY))
        remedy =
            "change the VM's tag " STORAGE_LOCAL_KEY " to drain (skein vm tag), or copy the disk "
            "once (skein migrate --copy-storage)";
    for (struct hv_finding *one = f->items; one < f->items + f->n; one++) {
        if (strcmp(one->code, "LOCAL_DISK") != 0)
            continue;
        one->advice = is_copied;
        snprintf(one->remedy, sizeof one->remedy, "%s", remedy);
    }
}
