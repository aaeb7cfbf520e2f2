/* domain_state.c - translates libvirt's state and job of a domain into the agent's terms. */
#include "agent/io/libvirt/libvirt.h"

#include <stdio.h>

int libvirt_domain(virConnectPtr conn, const char *uuid, virDomainPtr *ret, struct err *err)
{
    *ret = virDomainLookupByUUIDString(conn, uuid);
    return *ret != NULL ? 0 : libvirt_error(err, "VM %s", uuid);
}

bool libvirt_domain_is_running(virDomainPtr dom)
{
    int state, reason;
    return virDomainGetState(dom, &state, &reason, 0) == 0 && state == VIR_DOMAIN_RUNNING;
}

bool libvirt_is_starting(int state, int reason)
{
    return state == VIR_DOMAIN_PAUSED && reason == VIR_DOMAIN_PAUSED_STARTING_UP;
}

bool libvirt_maybe_incoming(int state, int reason)
{
    return state == VIR_DOMAIN_PAUSED &&
           (reason == VIR_DOMAIN_PAUSED_MIGRATION || reason == VIR_DOMAIN_PAUSED_STARTING_UP);
}

Skein__VmState libvirt_vm_state(int state, int reason, bool incoming)
{
    switch (state) {
    case VIR_DOMAIN_RUNNING:
    case VIR_DOMAIN_BLOCKED:
    case VIR_DOMAIN_SHUTDOWN: /* on its way down, but its processor runs */
        return SKEIN__VM_STATE__VM_RUNNING;
    case VIR_DOMAIN_SHUTOFF:
        return SKEIN__VM_STATE__VM_STOPPED;
    case VIR_DOMAIN_CRASHED:
        return SKEIN__VM_STATE__VM_CRASHED;
    default:
        return incoming && libvirt_maybe_incoming(state, reason) ? SKEIN__VM_STATE__VM_INCOMING
                                                                 : SKEIN__VM_STATE__VM_PAUSED;
    }
}

/* A VM that is reverted to a paused snapshot is paused on a user's request, too. */
bool libvirt_paused_by_user(int state, int reason)
{
    return state == VIR_DOMAIN_PAUSED &&
           (reason == VIR_DOMAIN_PAUSED_USER || reason == VIR_DOMAIN_PAUSED_FROM_SNAPSHOT);
}

/* VIR_DOMAIN_PAUSED_API_ERROR. Since version 9.2, libvirt reports this reason instead of
 * "migration" if the source cannot resume, for example because the destination holds the locks. */
#define PAUSED_API_ERROR 14

static const char *reason_text(int state, int reason)
{
    static const struct {
        int state, reason;
        const char *text;
    } texts[] = {
        {VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_BOOTED, "booted"},
        {VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_MIGRATED, "migrated"},
        {VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_RESTORED, "restored"},
        {VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_FROM_SNAPSHOT, "from snapshot"},
        {VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_UNPAUSED, HV_REASON_UNPAUSED},
        {VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_MIGRATION_CANCELED, "migration cancelled"},
        {VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_SAVE_CANCELED, "save cancelled"},
        {VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_POSTCOPY, HV_REASON_POSTCOPY},
        {VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_POSTCOPY_FAILED, HV_REASON_POSTCOPY_FAILED},
        {VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_WATCHDOG, "watchdog"},
        {VIR_DOMAIN_PMSUSPENDED, VIR_DOMAIN_PMSUSPENDED_UNKNOWN, "suspended by the guest"},
        {VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_MIGRATION, HV_REASON_MIGRATING},
        {VIR_DOMAIN_PAUSED, PAUSED_API_ERROR, HV_REASON_MIGRATING},
        {VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_SAVE, "saving"},
        {VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_IOERROR, "I/O error"},
        {VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_STARTING_UP, "starting up"},
        {VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_POSTCOPY, HV_REASON_POSTCOPY},
        {VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_POSTCOPY_FAILED, HV_REASON_POSTCOPY_FAILED},
        {VIR_DOMAIN_SHUTOFF, VIR_DOMAIN_SHUTOFF_SHUTDOWN, HV_REASON_SHUT_DOWN},
        {VIR_DOMAIN_SHUTOFF, VIR_DOMAIN_SHUTOFF_DESTROYED, HV_REASON_DESTROYED},
        {VIR_DOMAIN_SHUTOFF, VIR_DOMAIN_SHUTOFF_CRASHED, "crashed"},
        {VIR_DOMAIN_SHUTOFF, VIR_DOMAIN_SHUTOFF_DAEMON, "killed by libvirt"},
        {VIR_DOMAIN_SHUTOFF, VIR_DOMAIN_SHUTOFF_MIGRATED, "migrated"},
        {VIR_DOMAIN_SHUTOFF, VIR_DOMAIN_SHUTOFF_SAVED, "saved"},
        {VIR_DOMAIN_SHUTOFF, VIR_DOMAIN_SHUTOFF_FAILED, "failed to start"},
    };

    if (libvirt_paused_by_user(state, reason))
        return HV_REASON_USER;
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (texts[i].state == state && texts[i].reason == reason)
            return texts[i].text;
    return "";
}

bool libvirt_job_runs(int type)
{
    return type == VIR_DOMAIN_JOB_BOUNDED || type == VIR_DOMAIN_JOB_UNBOUNDED;
}

/* "" for a migration, or if the driver does not say. */
static const char *job_name(int operation)
{
    switch (operation) {
    case VIR_DOMAIN_JOB_OPERATION_BACKUP:
        return HV_JOB_BACKUP;
    case VIR_DOMAIN_JOB_OPERATION_DUMP:
        return "dump";
    case VIR_DOMAIN_JOB_OPERATION_SAVE:
        return "save";
    case VIR_DOMAIN_JOB_OPERATION_SNAPSHOT:
    case VIR_DOMAIN_JOB_OPERATION_SNAPSHOT_REVERT:
    case VIR_DOMAIN_JOB_OPERATION_SNAPSHOT_DELETE:
        return "snapshot";
    default:
        return "";
    }
}

/* Of a migration libvirt gives statistics on the source only; the destination's refusal is what
 * tells it from the source. Sets seen's job, job_ms and job_name. */
static int read_job(virDomainPtr dom, bool *ret_incoming, struct hv_seen *seen, struct err *err)
{
    int type = VIR_DOMAIN_JOB_NONE, n = 0;
    unsigned long long elapsed = 0;
    virTypedParameterPtr params = NULL;
    *ret_incoming = false;
    if (virDomainGetJobStats(dom, &type, &params, &n, 0) < 0) {
        int code = virGetLastErrorCode();
        if (code == VIR_ERR_OPERATION_TIMEOUT) /* QEMU may be hung during a job */
            return libvirt_error(err, "the VM's job");
        *ret_incoming = code == VIR_ERR_OPERATION_UNSUPPORTED || code == VIR_ERR_OPERATION_INVALID;
        seen->job = *ret_incoming;
        return 0;
    }
    int operation = VIR_DOMAIN_JOB_OPERATION_UNKNOWN;
    virTypedParamsGetInt(params, n, VIR_DOMAIN_JOB_OPERATION, &operation);
    if (virTypedParamsGetULLong(params, n, VIR_DOMAIN_JOB_TIME_ELAPSED, &elapsed) > 0)
        seen->job_ms = (msec)MIN(elapsed, (unsigned long long)INT64_MAX);
    virTypedParamsFree(params, n);
    snprintf(seen->job_name, sizeof seen->job_name, "%s", job_name(operation));
    *ret_incoming = operation == VIR_DOMAIN_JOB_OPERATION_MIGRATION_IN;
    seen->job = libvirt_job_runs(type);
    return 0;
}

int libvirt_seen(virDomainPtr dom, struct hv_seen *ret, struct err *err)
{
    struct hv_seen seen = {.present = true};
    int state, reason;
    bool incoming = false;
    if (virDomainGetState(dom, &state, &reason, 0) < 0)
        return libvirt_error(err, "the VM's state");
    int persistent = virDomainIsPersistent(dom);
    if (persistent < 0)
        return libvirt_error(err, "whether the VM is persistent");
    /* A start admits no other job, so the query would wait for up to 30 s. Callers wait for a VM
     * that starts in the same way as for one that arrives. */
    if (libvirt_is_starting(state, reason))
        seen.job = incoming = true;
    else if (state != VIR_DOMAIN_SHUTOFF && read_job(dom, &incoming, &seen, err) < 0)
        return -(int)ERR_TIMEOUT;
    seen.persistent = persistent != 0;
    unsigned id = virDomainGetID(dom); /* as of the lookup */
    if (state != VIR_DOMAIN_SHUTOFF && id != (unsigned)-1)
        seen.run = id;
    int autostart = 0;
    if (persistent != 0 && virDomainGetAutostart(dom, &autostart) == 0)
        seen.autostart = autostart != 0;
    seen.state = libvirt_vm_state(state, reason, incoming);
    snprintf(seen.reason, sizeof seen.reason, "%s", reason_text(state, reason));
    *ret = seen;
    return 0;
}
