#include "agent/io/libvirt/vm/definition.h"

#include "agent/core/ha/protection.h"
#include "agent/io/definition/replica.h"
#include "agent/io/libvirt/vm/restart_needs.h"
#include "agent/io/libvirt/vm/state.h"
#include "proto/codec.h"

/* For a transient VM, libvirt returns the live XML without its runtime parts. */
static char *read_xml(virDomainPtr dom, unsigned flags)
{
    return virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE | flags);
}

/* The passwords are read only so that a new one is noticed. */
void libvirt_digest_definition(virDomainPtr dom, const char *live, Skein__VmDetail *vm)
{
    uint8_t hash[HASH_SIZE];
    _cleanup_(freep) char *secure = read_xml(dom, VIR_DOMAIN_XML_SECURE);
    struct replica replica;
    struct err err;
    if (secure == NULL || replica_make(secure, live, &replica, &err) < 0)
        return;
    const bool flags[] = {replica.console_password, replica.disks_differ};
    struct hash_run *run = hash_begin("skein.definition/1");
    hash_more(run, replica.xml, strlen(replica.xml));
    hash_more(run, flags, sizeof flags);
    if (replica.idle_medium != NULL)
        hash_more(run, replica.idle_medium, strlen(replica.idle_medium));
    hash_done(run, hash);
    replica_done(&replica);
    vm->has_definition_digest = 1;
    memcpy(&vm->definition_digest, hash, sizeof vm->definition_digest);
}

/* Returns 1 if the file is on local storage, 0 if it is shared or path is NULL, or an error. */
static int is_local(virConnectPtr conn, const char *path, struct err *err)
{
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    if (path == NULL)
        return 0;
    if (host_pools_read(conn, &pools, err) < 0)
        return -(int)err->code;
    return !state_is_shared(&pools, path);
}

static int has_local_tpm(virConnectPtr conn, const char *xml, struct err *err)
{
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    if (domain_xml_parse(xml, &d, err) < 0)
        return -(int)err->code;
    return is_local(conn, d.tpm, err);
}

int libvirt_definition(struct hypervisor *hv, const char *uuid, Skein__VmDefinition **ret,
                       const char **ret_obstacle, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(replica_done) struct replica replica = {0};
    if (libvirt_begin_domain(hv, uuid, &call, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *stored = read_xml(call.dom, VIR_DOMAIN_XML_SECURE);
    _cleanup_(freep) char *live = stored != NULL ? virDomainGetXMLDesc(call.dom, 0) : NULL;
    if (live == NULL)
        return libvirt_error(err, "cannot read the definition of VM %s", uuid);
    if (replica_make(stored, live, &replica, err) < 0)
        return -(int)err->code;
    int local_tpm = has_local_tpm(call.conn, replica.xml, err);
    if (local_tpm < 0)
        return local_tpm;
    int local_medium = is_local(call.conn, replica.idle_medium, err);
    if (local_medium < 0)
        return local_medium;
    Skein__VmDetail *needs = NULL;
    if (restart_needs_describe(call.dom, replica.xml, live, &needs, err) < 0)
        return -(int)err->code;
    if (local_tpm > 0)
        *ret_obstacle = HA_OBSTACLE_LOCAL_TPM;
    else if (replica.disks_differ)
        *ret_obstacle = HA_OBSTACLE_DISKS_DIFFER;
    Skein__VmDefinition *definition = codec_new_message(&skein__vm_definition__descriptor);
    definition->vm = needs;
    definition->has_xml = 1;
    definition->xml.len = strlen(replica.xml);
    definition->xml.data = (uint8_t *)TAKE_PTR(replica.xml);
    definition->has_console_password = definition->console_password = replica.console_password;
    if (local_medium > 0 && replica.idle_drive != NULL) {
        definition->local_medium = TAKE_PTR(replica.idle_medium);
        definition->local_medium_drive = TAKE_PTR(replica.idle_drive);
    }
    *ret = definition;
    return 0;
}
