#include "agent/core/plan/failure.h"

#include <ctype.h>

#include "planner/core/model/manager.h"
#include "proto/base/cause.h"

#define REASONS_MAX 6
#define PHRASES_MAX 4

static const struct entry {
    const char *cause;                /* of proto/base/cause.h; NULL: found by code only */
    enum err_code code;               /* matches if no cause does; ERR_OK: never */
    const char *reasons[REASONS_MAX]; /* reason codes (proto/refusals.h) with this diagnosis */
    struct failure failure;
} catalogue[] = {
    {CAUSE_TWO_COPIES,
     ERR_OK,
     {NULL},
     {"two-copies", "the VM is active on both hosts, or will be when the destination resumes it",
      "find out which copy is current, and stop the other copy (virsh destroy) before it writes "
      "to the disks"}},
    {CAUSE_HOST_AWAY,
     ERR_OK,
     {NULL},
     {"host-away", "the source host failed or became unreachable during the migration",
      "bring the host back, and Skein will determine the state of the VM; if the host cannot come "
      "back, make sure that it is powered off, then start the VM on another host"}},
    {CAUSE_LOST_IMAGE,
     ERR_OK,
     {NULL},
     {"lost-image", "a disk image on the destination was deleted or replaced during the migration",
      "if the VM is still on the source, its disks are intact, so repeat the move; if it runs on "
      "the destination, do not shut it down, and save the open image with the command that skein "
      "status shows; in both cases, find out what removed the file"}},
    {CAUSE_DAMAGED_COPY,
     ERR_OK,
     {NULL},
     {"damaged-copy",
      "a disk copy on the destination was truncated or modified, or its storage failed",
      "check the destination's storage, and find out what wrote to the file; if the VM has "
      "switched over, restore the disk from the original that skein leftovers lists, and end the "
      "action with skein plan cancel"}},
    {CAUSE_NO_POWER_DRIVER,
     ERR_OK,
     {NULL},
     {"no-power-driver", "the host has no power driver, so it cannot enter standby or wake hosts",
      "add its BMC with skein bmc add, or set power.driver in the host's configuration; see "
      "skein-agent.conf(5)"}},
    {CAUSE_DEADLINE,
     ERR_OK,
     {NULL},
     {"deadline", "the migration did not finish before its deadline and was aborted",
      "set a later deadline; allow auto-converge, more downtime or post-copy; or migrate the VM "
      "when it is less busy"}},
    {CAUSE_MANAGER,
     ERR_OK,
     {"MANAGED", "MANAGER_REFUSES", "MANAGER_BUSY", "MANAGER_SILENT"},
     {"manager", "the VM's manager refused the migration, failed, or was unreachable",
      "run skein status to see whether the manager is reachable, and look up this migration in "
      "the manager"}},
    {CAUSE_POSTCOPY_REFUSED,
     ERR_OK,
     {"NO_POSTCOPY"},
     {"post-copy-refused",
      "QEMU on the destination does not accept post-copy; the VM still runs on the source",
      "set the sysctl vm.unprivileged_userfaultfd = 1 on the hosts, or use another mode"}},
    {CAUSE_VM_ENDED,
     ERR_OK,
     {NULL},
     {"vm-ended", "the VM was shut down or deleted during its migration",
      "if its owner did not do that, read the VM's log in /var/log/libvirt/qemu on both hosts"}},
    {CAUSE_POSTCOPY_LOSS,
     ERR_OK,
     {NULL},
     {"post-copy-loss",
      "a post-copy migration lost its connection, and the VM's memory is split between two hosts",
      "do not resume the VM on the source; repair the migration network and recover the "
      "migration; as a last resort, restart the VM, which loses its memory contents"}},
    {CAUSE_TLS_KEY_UPDATE,
     ERR_OK,
     {NULL},
     {"tls-key-update",
      "the migration was stopped before a defect of QEMU could crash the VM, which still runs on "
      "the source",
      "migrate the VM with --parallel 2, and without post-copy or xbzrle"}},
    {CAUSE_RESUME_FAILURE,
     ERR_OK,
     {NULL},
     {"resume-failure", "the VM was transferred but could not be resumed on the destination",
      "read the VM's QEMU log on the destination; if possible, the VM was left running on the "
      "source"}},
    {CAUSE_NO_SPACE,
     ERR_OK,
     {"STORAGE_SPACE"},
     {"no-space", "storage on the destination is full",
      "free space in the destination's storage pool or in /var, then plan the migration again"}},
    {CAUSE_COPY_STALLED,
     ERR_OK,
     {NULL},
     {"timed-out", "a disk copy stopped making progress",
      "check the health and load of both storage pools, then request the copy again"}},
    {CAUSE_SHUTDOWN_IGNORED,
     ERR_OK,
     {NULL},
     {"guest-does-not-listen", "the guest ignored the shutdown request",
      "shut the VM down from inside the guest, make the guest handle the ACPI power button, or "
      "drain with another --fallback"}},
    {CAUSE_NAME_TAKEN,
     ERR_OK,
     {"NAME_TAKEN"},
     {"name-taken", "the destination has another VM with the same name",
      "rename one of the VMs (virsh domrename)"}},
    {CAUSE_BLOCK_JOB,
     ERR_OK,
     {"BLOCK_JOB", "BACKUP"},
     {"unsupported-configuration", "a block job or a backup is running on the VM's disks",
      "wait for the job to finish, or abort it; skein doctor VM HOST shows the job"}},
    {CAUSE_SECRET,
     ERR_OK,
     {"SECRET", "SECRET_EMPTY"},
     {"storage-secret", "the destination lacks the libvirt secret for the VM's storage or disk",
      "define the same secret on the destination (virsh secret-define, virsh secret-set-value)"}},
    {CAUSE_CPU,
     ERR_OK,
     {"CPU", "CPU_MODEL", "CPU_FEATURE", "CPU_VENDOR"},
     {"cpu", "the destination's CPU does not support the VM's CPU model",
      "give the VM a CPU model that both hosts support (virsh hypervisor-cpu-baseline), or "
      "restrict the VM to suitable hosts with a run-on rule; for the extra features ht or "
      "cmp_legacy, upgrade libvirt on the destination"}},
    {CAUSE_CONNECTION_REFUSED,
     ERR_OK,
     {NULL},
     {"connection",
      "the connection was refused: libvirtd or QEMU is not listening, or a firewall rejects it",
      "check that libvirtd runs on the destination, and that firewalls allow the source to reach "
      "QEMU's migration ports (49152-49215); the pre-check cannot detect a firewall that resets "
      "connections"}},
    {CAUSE_CONNECTION,
     ERR_UNAVAILABLE,
     {"PORTS_CLOSED", "OUT_OF_REACH"},
     {"connection", "the hosts could not reach each other, or a hypervisor stopped responding",
      "check libvirtd on both hosts, the migration address and the migration ports; skein doctor "
      "VM HOST tests them"}},
    {CAUSE_PERMISSION,
     ERR_DENIED,
     {"NO_TLS", "PEER_CERTIFICATE"},
     {"permission", "access was denied because of a certificate, a role or file permissions",
      "check the certificates' dates and names (skein cert list, virt-pki-validate) and the "
      "permissions of the VM's disks on the destination"}},
    {CAUSE_DISK_LOCK,
     ERR_OK,
     {NULL},
     {"disk-lock", "a disk is locked, so another copy of the VM may be running",
      "find the process that holds the lock before you start the VM manually"}},
    {CAUSE_TIMED_OUT,
     ERR_TIMEOUT,
     {NULL},
     {"timed-out", "the migration did not converge, or a host did not respond in time",
      "compare the VM's dirty rate with the link speed (skein plan show -f); allow auto-converge "
      "or more bandwidth, or migrate the VM when it is less busy"}},
    {CAUSE_NO_CAPACITY,
     ERR_CAPACITY,
     {"MEMORY", "VCPUS", "HUGEPAGES"},
     {"no-capacity", "the destination no longer has capacity for the VM",
      "a policy will plan another destination; to use this host, free memory or vCPUs on it"}},
    {CAUSE_UNSUPPORTED,
     ERR_INCOMPATIBLE,
     {NULL},
     {"unsupported-configuration", "the VM needs something that the destination does not provide",
      "run skein doctor VM HOST to check the VM against the host; skein plan explain shows what "
      "would allow the migration"}},
    {CAUSE_NO_LONGER_VALID,
     ERR_OK,
     {NULL},
     {"no-longer-valid",
      "the cluster changed after the plan was made, so the action was not started",
      "a policy replans automatically; if you requested the migration, request it again"}},
    {NULL,
     ERR_NOT_FOUND,
     {NULL},
     {"not-found", "the VM, disk or storage pool does not exist",
      "check skein vm list, and virsh domblklist VM and virsh pool-list on the VM's host, then "
      "repeat "
      "the request"}},
    {NULL,
     ERR_UNSUPPORTED,
     {NULL},
     {"unsupported-configuration", "this version does not support the operation",
      "use another migration mode"}},
    {NULL,
     ERR_EXPIRED,
     {NULL},
     {"approval-ran-out", "the permit or the approvals expired before the action could start",
      "approve a new plan, with a longer --lifetime if the migrations take long"}},
    {NULL,
     ERR_STALE,
     {NULL},
     {"not-confirmed", "a quorum of voters did not confirm the permit",
      "Skein retries the action; run skein status to check the voters and the leader"}},
    {NULL,
     ERR_LIMIT,
     {NULL},
     {"busy", "one of the hosts has reached its limit of concurrent migrations",
      "Skein retries the action; see limits.* in skein-agent.conf(5)"}},
    {NULL,
     ERR_CONFLICT,
     {NULL},
     {"changed", "the VM was moved, stopped or being migrated outside Skein after it was planned",
      "check the VM on its host; the next plan starts from the current state"}},
    {NULL,
     ERR_HYPERVISOR,
     {NULL},
     {"hypervisor", "the hypervisor refused the operation or failed",
      "read libvirtd's log and the VM's QEMU log on both hosts for that time"}},
    {NULL,
     ERR_UNKNOWN,
     {NULL},
     {"unknown", "the outcome could not be determined from the hypervisors' reports",
      "compare the evidence with virsh list --all on both hosts before you start or undefine the "
      "VM"}},
};

static const struct failure other = {
    "other", "see the message",
    "read the agents' logs on both hosts (journalctl -u 'skein-*') for that time"};

static bool has_cause(const struct entry *e, const char *cause)
{
    for (size_t i = 0; i < REASONS_MAX && e->reasons[i] != NULL; i++)
        if (strcmp(e->reasons[i], cause) == 0)
            return true;
    return e->cause != NULL && strcmp(e->cause, cause) == 0;
}

/* A cause that only a newer agent knows falls back to the error code. */
static const struct failure *diagnose(const char *code, const char *cause)
{
    enum err_code c = code != NULL && code[0] != '\0' ? err_from_name(code) : ERR_UNKNOWN;
    for (size_t i = 0; i < ARRAY_SIZE(catalogue); i++)
        if (has_cause(&catalogue[i], cause))
            return &catalogue[i].failure;
    for (size_t i = 0; i < ARRAY_SIZE(catalogue); i++)
        if (catalogue[i].code != ERR_OK && catalogue[i].code == c)
            return &catalogue[i].failure;
    return &other;
}

/* ---- reports of agents that send no cause ---- */

/* The wording of releases up to 1881526. Do not update it when a message changes. */
static const struct {
    const char *cause;
    bool before_hypervisor; /* it outranks a message of libvirt's that the report quotes */
    const char *phrases[PHRASES_MAX];
} released[] = {
    {CAUSE_TWO_COPIES, true, {"active here already", "stop one copy at once", "has a second copy"}},
    {CAUSE_HOST_AWAY, true, {"went away in the middle"}},
    {CAUSE_NO_POWER_DRIVER, true, {"power.driver is off"}},
    {CAUSE_DEADLINE, true, {"its deadline of"}},
    {CAUSE_MANAGER, true, {MANAGER_NOVA, MANAGER_KUBEVIRT, "the manager", "its manager"}},
    {CAUSE_POSTCOPY_LOSS, true, {"post-copy lost the copy"}},
    {CAUSE_NO_SPACE, true, {"mib, pool"}},
    {CAUSE_COPY_STALLED, true, {"the copy does not get on"}},
    {CAUSE_SHUTDOWN_IGNORED, true, {"was asked, and runs on"}},
    {CAUSE_NAME_TAKEN, true, {"another vm here is called"}},
    {CAUSE_BLOCK_JOB, true, {"backup of the vm"}},
    {CAUSE_SECRET, true, {"needs secret"}},
    {CAUSE_CPU, true, {"cannot run the vm's cpu"}},
    {CAUSE_CONNECTION, false, {"where qemu of", "keepalive"}},
    {CAUSE_PERMISSION, false, {"certificate", "certificates", "tls"}},
    {CAUSE_DISK_LOCK, false, {"lock", "locked", "locks"}},
    {CAUSE_TIMED_OUT, false, {"took longer than it may", "did not answer in time", "does not end"}},
    {CAUSE_NO_CAPACITY, false, {"are taken"}},
    {CAUSE_UNSUPPORTED, false, {"hostdev", "snapshots"}},
};

static const char *cause_of_released_text(const char *message)
{
    const char *hypervisor = cause_of_hypervisor_text(message);
    for (size_t i = 0; message != NULL && i < ARRAY_SIZE(released); i++)
        for (size_t k = 0; k < PHRASES_MAX && released[i].phrases[k] != NULL; k++)
            if ((released[i].before_hypervisor || hypervisor[0] == '\0') &&
                cause_text_has(message, released[i].phrases[k]))
                return released[i].cause;
    return hypervisor;
}

const struct failure *failure_find(const char *code, const char *message)
{
    return diagnose(code, cause_of_released_text(message));
}

/* Overwrites a name where it stands as a word of its own, so that it matches no phrase. */
static void mask_name(char *message, const char *name)
{
    size_t n = strlen(name);
    for (char *at = message; n > 0 && (at = strstr(at, name)) != NULL; at += n)
        if ((at == message || !isalnum((unsigned char)at[-1])) && !isalnum((unsigned char)at[n]))
            memset(at, '#', n);
}

const struct failure *failure_of_report(const Skein__ActionReport *report,
                                        const struct plan_move *move)
{
    const char *cause = cause_received(report->cause);
    if (strcmp(cause, CAUSE_UNCODED) != 0)
        return diagnose(report->code, cause);
    _cleanup_(freep) char *message = xstrdup(report->message != NULL ? report->message : "");
    mask_name(message, move->vm);
    mask_name(message, move->from);
    mask_name(message, move->to);
    return failure_find(report->code, message);
}
