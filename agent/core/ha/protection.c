#include "agent/core/ha/protection.h"

#include <strings.h>

#include "proto/base/texts.h"

static const struct ha_obstacle obstacles[] = {
    {HA_OBSTACLE_DISABLED, "high availability is disabled", "run: skein ha enable"},
    {HA_OBSTACLE_NOT_SELECTED, "the VM has none of the selected tags",
     "add a selected tag to the VM, or run skein ha enable without --tag"},
    {HA_OBSTACLE_MANAGED, "another manager owns the VM",
     "use the high availability feature of that manager"},
    {HA_OBSTACLE_TRANSIENT, "the VM is transient",
     "make the VM persistent with virsh define; if another host has its definition, skein status "
     "shows the command"},
    {HA_OBSTACLE_LOCAL_DISK, "the VM has a writable disk on local storage",
     "move the disk to shared storage (skein migrate --storage)"},
    {HA_OBSTACLE_LOCAL_NVRAM, "the VM's UEFI variables are on local storage",
     "move the <nvram> file to shared storage, or accept default variables after a restart with "
     "the VM tag " HA_TAG_FRESH_NVRAM "=yes"},
    {HA_OBSTACLE_LOCAL_TPM, "the VM's TPM state is on local storage",
     "mount /var/lib/libvirt/swtpm from shared storage on all hosts"},
    {HA_OBSTACLE_DISKS_DIFFER,
     "the running VM's disks differ from its definition, or a disk is being copied",
     "wait for the block job to end, or apply the disk change with both virsh --live and --config"},
    {HA_OBSTACLE_NO_GATE, "the start gate is not active on the VM's host",
     "see skein status, and the agent's log on that host"},
    {HA_OBSTACLE_NO_DEFINITION, "the agent cannot read or sign the VM's definition",
     "check the agent's log on the VM's host"},
    {HA_OBSTACLE_NO_SPACE, "the inventory has no space for the VM's definition",
     "protect fewer VMs (skein ha enable --tag)"},
    {HA_OBSTACLE_PENDING, "the VM's host has not reported its protection yet",
     "wait a few seconds, and check that the host is up"},
    {HA_OBSTACLE_FAILED_UNPROTECTED,
     "the VM was not protected at the time of the failure, or high availability was disabled "
     "afterwards",
     "start the VM with virsh when its host is back, or see skein ha definition --help"},
};

const struct ha_obstacle *ha_obstacle_describe(const char *code)
{
    static const struct ha_obstacle unknown = {
        "UNKNOWN", "a newer agent reported a reason that this version does not know",
        "upgrade Skein on the leader"};
    const struct ha_obstacle *known = FIND_BY_TEXT(obstacles, ARRAY_SIZE(obstacles), code, code);
    return known != NULL ? known : &unknown;
}

bool ha_accepts_fresh_nvram(const Skein__VmDetail *vm)
{
    for (size_t i = 0; i < vm->n_tags; i++) {
        const Skein__Tag *tag = vm->tags[i];
        if (tag->key != NULL && tag->value != NULL && strcmp(tag->key, HA_TAG_FRESH_NVRAM) == 0)
            return strcasecmp(tag->value, "yes") == 0 || strcasecmp(tag->value, "true") == 0;
    }
    return false;
}

const char *ha_obstacle_of(const Skein__VmDetail *vm)
{
    if (vm->manager != NULL)
        return HA_OBSTACLE_MANAGED;
    if (vm->has_persistent && !vm->persistent)
        return HA_OBSTACLE_TRANSIENT;
    if (vm->local_disk_mib > 0)
        return HA_OBSTACLE_LOCAL_DISK;
    if (vm->nvram_path != NULL && !ha_accepts_fresh_nvram(vm))
        return HA_OBSTACLE_LOCAL_NVRAM;
    return NULL;
}

/* Only the interruptions of protected VMs are recorded. */
bool ha_failed_unprotected(const Skein__VmRecord *vm)
{
    if (vm == NULL || vm->protect || vm->state != SKEIN__RECORD_STATE__RECORD_INTERRUPTED)
        return false;
    return vm->n_interruptions == 0 ||
           vm->interruptions[vm->n_interruptions - 1]->at_ms < vm->down_since_ms;
}
