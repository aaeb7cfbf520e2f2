#include "agent/core/fleet/remembered.h"

#include "agent/core/fleet/reports.h"
#include "proto/codec.h"

bool remembered_host(const struct view_host *host, const struct node_conf *conf)
{
    return host == NULL || (strcmp(host->name, conf->host) != 0 && remembered_is_away(host));
}

/* A host that is merely suspected still counts as present. A host that died before the mesh
 * admitted it is never declared dead, although its last summary may be known. */
bool remembered_is_away(const struct view_host *host)
{
    return view_contact(host) == CONTACT_LOST || view_contact(host) == CONTACT_NONE;
}

bool remembered_stands_in(const struct view_host *host)
{
    return remembered_is_away(host) || reports_leader_lacks_list(host);
}

/* The agent of a lost host can return before its hypervisor does. Until then, the view still has
 * the VMs from before the failure. */
static bool awaits_hypervisor(const struct view_host *host, const Skein__HostRecord *record)
{
    return ha_is_lost(record) && (host->summary == NULL || !host->summary->has_vms);
}

size_t remembered_count_running(const struct ha *ha, const char *host)
{
    size_t count = 0;
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(ha, host, &vms);
    for (size_t i = 0; i < n_vms; i++)
        count += vms[i]->state == HA_RECORD(RUNNING) && strcmp(vms[i]->host, host) == 0;
    return count;
}

int64_t remembered_count(const struct ha *ha, const struct view_host *host,
                         const struct node_conf *conf)
{
    const Skein__HostRecord *record = ha != NULL ? ha_host(ha, host->name) : NULL;
    if (record == NULL || !(remembered_host(host, conf) || awaits_hypervisor(host, record)))
        return -1;
    return (int64_t)remembered_count_running(ha, host->name);
}

Skein__VmDetail *remembered_detail(const Skein__VmRecord *record)
{
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    struct err err;
    if (host_signed_peek(record->definition, &skein__vm_definition__descriptor, &m, &err) == 0 &&
        ((Skein__VmDefinition *)m)->vm != NULL)
        vm = *((Skein__VmDefinition *)m)->vm;
    vm.uuid = record->uuid;
    vm.name = record->name;
    bool runs = record->state == HA_RECORD(RUNNING);
    CODEC_SET(&vm, state, runs ? SKEIN__VM_STATE__VM_RUNNING : SKEIN__VM_STATE__VM_STOPPED);
    vm.has_vcpus = record->vcpus > 0;
    vm.vcpus = record->vcpus;
    vm.has_memory_mib = record->memory_mib > 0;
    vm.memory_mib = record->memory_mib;
    return CODEC_COPY(&vm);
}
