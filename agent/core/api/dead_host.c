#include "agent/core/api/dead_host.h"

#include "agent/core/base/health.h"
#include "agent/core/findings/causes.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/ha/protection.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* How a VM of a failed host runs again. */
enum way_back {
    AFTER_CONFIRMATION, /* high availability restarts it */
    WITH_ITS_HOST,      /* its disks exist nowhere else */
    BY_HAND,            /* an operator waits for the host, or defines the VM on another one */
    WAYS_BACK
};

static bool was_running_on(const Skein__VmRecord *vm, const char *host)
{
    if (!text_is(vm->host, host))
        return false;
    return vm->state == HA_RECORD(RUNNING) || vm->state == HA_RECORD(INTERRUPTED);
}

/* The record names only the first obstacle, which can be that high availability is disabled. */
static bool has_local_disk(const Skein__VmRecord *vm)
{
    if (text_is(vm->obstacle, HA_OBSTACLE_LOCAL_DISK))
        return true;
    Skein__VmDetail *detail = remembered_detail(vm);
    bool is_local = detail->local_disk_mib > 0;
    skein__vm_detail__free_unpacked(detail, NULL);
    return is_local;
}

static enum way_back find_way_back(const Skein__VmRecord *vm)
{
    if (vm->protect)
        return AFTER_CONFIRMATION;
    return has_local_disk(vm) ? WITH_ITS_HOST : BY_HAND;
}

json_t *dead_host_describe_way_back(const Skein__VmRecord *vm)
{
    if (vm->protect || !was_running_on(vm, vm->host) || text_is(vm->obstacle, HA_OBSTACLE_MANAGED))
        return NULL;
    if (find_way_back(vm) == WITH_ITS_HOST)
        return json_pack(
            "{s:s, s:o, s:s}", "code", "local-disk", "message",
            json_sprintf("Its disks are only on %s, so it can run again only there.", vm->host),
            "remedy", SHELL("skein why %s", vm->host));
    return json_pack(
        "{s:s, s:o, s:s}", "code", "define-elsewhere", "message",
        json_sprintf("To run it before %s returns, make sure that this host stays off, "
                     "and pass the VM's definition to virsh define and virsh start on "
                     "another host.",
                     vm->host),
        "remedy",
        SHELL("skein ha definition %s", shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
}

static void count_vms(const struct ha *ha, const char *host, size_t counts[WAYS_BACK])
{
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(ha, host, &vms);
    for (size_t i = 0; i < n_vms; i++) {
        const Skein__VmRecord *vm = vms[i];
        if (!was_running_on(vm, host) || text_is(vm->obstacle, HA_OBSTACLE_MANAGED))
            continue;
        if (vm->protect && ha_holder(vm, host) == NULL) /* the proof exists already */
            continue;
        counts[find_way_back(vm)]++;
    }
}

static const char *vms_word(size_t n)
{
    return n == 1 ? "VM" : "VMs";
}

static void advise_confirmation(struct buf *text, const char *host, size_t n)
{
    if (n == 0)
        return;
    buf_addf(text,
             "to restart %zu protected %s on other hosts, make sure that %s is powered off, then "
             "run: %s; ",
             n, vms_word(n), host, SHELL("skein ha confirm %s", host));
}

static void advise_repair(struct buf *text, const char *host, size_t n)
{
    if (n == 0)
        return;
    buf_addf(text,
             "for %zu %s with local disks, repair %s and switch it on, and the VMs start "
             "again; ",
             n, vms_word(n), host);
}

static void advise_definition(struct buf *text, const char *host, size_t n)
{
    if (n == 0)
        return;
    buf_addf(text,
             "for %zu %s without high availability, wait for %s, or make sure that it stays off "
             "and pass the output of skein ha definition VM to virsh define and virsh start on "
             "another host; ",
             n, vms_word(n), host);
}

/* Returns a new string, or NULL if no VM needs a step. The text names no VM: users paste it into
 * shells, and others choose the names of VMs. */
static char *list_steps(const struct ha *ha, const char *host, bool with_confirmation)
{
    size_t counts[WAYS_BACK] = {0};
    _cleanup_(buf_done) struct buf steps = {0};
    count_vms(ha, host, counts);
    if (with_confirmation)
        advise_confirmation(&steps, host, counts[AFTER_CONFIRMATION]);
    advise_repair(&steps, host, counts[WITH_ITS_HOST]);
    advise_definition(&steps, host, counts[BY_HAND]);
    if (steps.len == 0)
        return NULL;
    return xasprintf("%sto list the VMs, run: %s", steps.data,
                     SHELL("skein ha status --host %s", host));
}

static void extend_remedy(const struct ha *ha, json_t *finding, bool with_confirmation)
{
    if (finding == NULL)
        return;
    _cleanup_(freep) char *steps = list_steps(ha, text_of(finding, "about"), with_confirmation);
    if (steps != NULL)
        json_object_set_new(finding, "remedy",
                            json_sprintf("%s; %s", text_of(finding, "remedy"), steps));
}

/* After a confirmation or fencing, the host is known to be off. */
static void advise_after_proof(const struct ha *ha, json_t *finding, const char *host)
{
    const Skein__HostRecord *record = ha_host(ha, host);
    if (record == NULL || !ha_is_proven_lost(record))
        return;
    json_object_set_new(
        finding, "remedy",
        json_sprintf("repair %s; if it is running again, then on %s, run: systemctl "
                     "status skein-agent; if it will stay off, run: %s",
                     host, host, SHELL("skein host maintenance %s", host)));
}

void dead_host_advise_for_down_vms(const struct ha *ha, json_t *finding, const char *host)
{
    _cleanup_(freep) char *steps = list_steps(ha, host, false);
    if (finding == NULL || steps == NULL)
        return;
    json_object_set_new(finding, "remedy",
                        json_sprintf("%s; to accept that they are down, run: %s", steps,
                                     SHELL("skein ha acknowledge --host %s", host)));
}

void dead_host_add_remedies(const struct ha *ha, json_t *health)
{
    _cleanup_json_ json_t *index = causes_index(health);
    const json_t *lost = json_object_get(index, health_check(CHECK_HOST_LOST)->code);
    const json_t *down = json_object_get(index, health_check(CHECK_VMS_DOWN)->code);
    const json_t *silent = json_object_get(index, health_check(CHECK_HOST_SILENT)->code);
    JSON_EACH_MEMBER (host, finding, silent) {
        advise_after_proof(ha, finding, host);
        extend_remedy(ha, finding, true);
        extend_remedy(ha, json_object_get(lost, host), false);
        dead_host_advise_for_down_vms(ha, json_object_get(down, host), host);
    }
}
