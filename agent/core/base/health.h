/* health.h - all that `skein status` may find, in one table: metrics and notices are made from it.
 * The codes stay what they are. Pure. */
#ifndef SKEIN_AGENT_CORE_BASE_HEALTH_H
#define SKEIN_AGENT_CORE_BASE_HEALTH_H

#include <jansson.h>
#include <stddef.h>

/* Code, severity, headline, remedy. In a remedy @ stands for what the finding is about. */
#define HEALTH_CHECKS(X)                                                                           \
    X(NO_PLANNER, "error", "no leader is elected",                                                 \
      "start skein-agent on the voters; if the quorum is permanently lost, see skein recover "     \
      "--help")                                                                                    \
    X(PLANNER_SILENT, "warning", "the leader is not responding", "run skein status again")         \
    X(VOTER_DOWN, "warning", "a voter is down",                                                    \
      "check that @ is running; if it is, then on @, run: systemctl status skein-agent")           \
    X(NO_FAULT_TOLERANCE, "warning", "a voter in standby might not wake if another voter fails",   \
      "remove the cause, or run: skein host wake @")                                               \
    X(VOTERS_CROWDED, "warning", "one room holds a quorum of the voters",                          \
      "wake a host in another room with skein host wake, and check that raft.replace_after_s is "  \
      "not 0")                                                                                     \
    X(VOTERS_UNKNOWN, "warning", "a host does not know the current voters",                        \
      "on @, set raft.voters in agent.conf to the voters that skein status lists, and restart "    \
      "the agent; if @ was lost before skein recover, also delete "                                \
      "/var/lib/skein/agent/consensus.db* there while the agent is stopped")                       \
    X(HOST_SILENT, "warning", "a host is unreachable",                                             \
      "check that @ is running; if it is, then on @, run: systemctl status skein-agent; if the "   \
      "host is intentionally off, run: skein host maintenance --force @")                          \
    X(HOST_LOST, "error", "a host with protected VMs is lost",                                     \
      "check that @ is powered off, then run: skein ha confirm @")                                 \
    X(VMS_DOWN, "error", "VMs stopped without a shutdown and are not running",                     \
      "start the VMs (see skein ha status), or accept that they are down: skein ha acknowledge "   \
      "--host @")                                                                                  \
    X(BOOT_GATE_DENIED, "warning", "a security module denies the start gate that guards a boot",   \
      "allow libvirt to run the hook, and Skein restores the autostart flags")                     \
    X(VMS_PANICKED, "error", "guests have panicked",                                               \
      "restart a protected VM with skein ha restart, or on @, run virsh destroy and virsh start; " \
      "first make a transient VM persistent")                                                      \
    X(VMS_IO_ERROR, "error", "VMs are paused by an I/O error",                                     \
      "repair the storage or free space on it, then on @, run virsh resume for each VM")           \
    X(HA_UNPROTECTED, "warning", "high availability does not cover all selected VMs",              \
      "for the reasons and remedies, run: skein ha status")                                        \
    X(HA_SHORTFALL, "warning", "protected VMs would not restart if their host failed",             \
      "for the reasons and remedies, run: skein ha status")                                        \
    X(HA_UNCHECKED, "warning", "the leader cannot check whether VMs would restart",                \
      "read the log of the leader's agent; restarts do not depend on this check")                  \
    X(START_ORDER, "warning", "a VM's start order is invalid",                                     \
      "correct the tags ha.after and ha.after-timeout; to list them, run: skein vm tag @")         \
    X(HA_INEFFECTIVE, "error", "the signature that enabled high availability is no longer valid",  \
      "as an admin, run skein ha enable with the options that skein ha status shows")              \
    X(INVENTORY_FULL, "warning", "the VM inventory is full",                                       \
      "undefine unused VMs, or delete the VMs of scrapped hosts with skein ha forget")             \
    X(TABLE_FILLING, "warning", "a table of the cluster state is nearly full",                     \
      "remove unused entries, as the message describes")                                           \
    X(HISTORY_NOT_STORED, "warning", "a host cannot store measurements and events",                \
      "check the free space and the file system of the agent's state directory")                   \
    X(STATE_DISK_LOW, "warning", "an agent's state directory is almost full",                      \
      "free space on that file system, but delete no database of the agent")                       \
    X(RAFT_SNAPSHOT_FAILS, "warning", "a voter cannot compact its Raft log",                       \
      "the agent keeps trying; check the host's free memory, and the tables that skein status "    \
      "lists")                                                                                     \
    X(SNAPSHOT_NOT_STORED, "warning", "the snapshot of a plan was not stored",                     \
      "the plan still runs, but cannot be replayed; if the snapshot was not too large, check the " \
      "disk of the agent's state directory")                                                       \
    X(SETTINGS_NOT_STORED, "warning", "a host cannot store the cluster settings",                  \
      "on that host, free space in the agent's state directory, or repair its disk; the agent "    \
      "then stores the settings by itself")                                                        \
    X(NO_WITNESS, "info", "a two-host cluster has no witness",                                     \
      "add a third machine with skein setup --witness")                                            \
    X(FENCE_BLOCKED, "warning", "an unreachable host cannot be fenced",                            \
      "restore the agent of @, or power the host off and then run: skein ha confirm @")            \
    X(FENCE_DEVICE_FAILS, "warning", "a fence device does not work",                               \
      "check the device and the network path to it, or correct its options: skein fence add @")    \
    X(FENCE_DEVICE_WRONG, "error", "a fence device reports that a running host is off",            \
      "correct the device's address with skein fence add, then run: skein fence drill @")          \
    X(FENCE_UNVERIFIED, "warning", "a fence device has not passed a drill",                        \
      "drain the host, then run: skein fence drill @")                                             \
    X(NO_FENCER, "warning", "no fencer can fence a host",                                          \
      "on at least two fencers (see skein fence list), run: skein fence add @")                    \
    X(HYPERVISOR_SILENT, "warning", "a hypervisor is not responding", "on @, run: skein doctor")   \
    X(HYPERVISOR_BUSY, "warning", "a hypervisor has not listed its VMs",                           \
      "wait, or check on @ whether a VM's start, its exit or a libvirt hook is stuck")             \
    X(VM_STALLED, "error", "a VM is stalled by a broken post-copy migration",                      \
      "restore the migration network and libvirt on both hosts, and do not stop either copy of "   \
      "VM @; Skein resumes its own migrations, and virsh migrate --postcopy-resume resumes "       \
      "others")                                                                                    \
    X(VM_UNRESPONSIVE, "warning", "a VM's QEMU process does not respond",                          \
      "check the storage and the QEMU process of VM @; if it has hung since the start of a disk "  \
      "copy, see \"Deadlock at the start of a disk copy\" in the manual")                          \
    X(POOL_UNRESPONSIVE, "warning", "a storage pool does not respond",                             \
      "check the server or the device behind pool @")                                              \
    X(POOL_UNUSABLE, "warning", "a storage pool has stopped, or its file system is not in place",  \
      "on @, mount the pool's file system or start the pool; for details, run: skein doctor @")    \
    X(POOL_FILLING, "warning", "a storage pool with thin disks is filling up",                     \
      "free space in the pool (see skein leftovers), or move a VM to another host or pool; for "   \
      "the sizes, run: skein host show @")                                                         \
    X(OVERLAY_LEFT, "warning", "an interrupted move has left an overlay on a VM's disk",           \
      "do not delete the overlay or redefine VM @; if this lasts, see \"An overlay "               \
      "remains\" in the manual")                                                                   \
    X(STORAGE_HUNG, "error", "a shared mount does not respond",                                    \
      "check the file server, and the network path to it from @")                                  \
    X(UPLINK_DOWN, "warning", "the uplink of a guest network is down",                             \
      "on @, check the device (ip link), its cable and its switch port")                           \
    X(FORWARDING_DELAY, "warning", "a bridge keeps arriving guests unreachable",                   \
      "on @, turn spanning tree off (nmcli connection modify BRIDGE bridge.stp no), or set the "   \
      "forward delay to 2 seconds")                                                                \
    X(CANNOT_RECEIVE, "warning", "a host cannot receive migrations", "run skein doctor @")         \
    X(HOOK_MISSING, "info", "some hosts lack a libvirt hook that others have",                     \
      "install /etc/libvirt/hooks/@ on all hosts; a script that does nothing is enough if a host " \
      "does not need it")                                                                          \
    X(CPUS_SHARED, "info", "two VMs are pinned to the same dedicated CPU",                         \
      "migrate VM @, or pin it to other CPUs (virsh vcpupin)")                                     \
    X(GUEST_SILENT, "error", "a guest has not answered since its migration",                       \
      "check the VLANs and the switch port of the new host, or migrate @ back")                    \
    X(LOCAL_NETWORK, "info", "policies do not move the VMs of a network that ends at its host",    \
      "allow it with skein config set network.movable @, or set network.movable to none")          \
    X(MANAGER_SILENT, "warning", "a VM manager is unreachable or rejects requests",                \
      "on a host listed in manager.holders, check that @ is reachable and accepts the "            \
      "credentials")                                                                               \
    X(QUARANTINE, "error", "two hosts use the same identity",                                      \
      "stop the clone of @, then join the clone under a new name (see skein join --help)")         \
    X(CERTIFICATE_ENDS, "warning", "a certificate expires soon or has expired",                    \
      "on @, run skein cert rotate (without an issuer: skein cert issue; for a root CA: skein "    \
      "cert rotate-root)")                                                                         \
    X(ADMIN_CERTIFICATE_EXPIRES, "warning", "an admin's certificate expires soon or has expired",  \
      "renew the certificate with: skein user renew @")                                            \
    X(USER_CERTIFICATE_EXPIRES, "warning", "a user's certificate expires soon or has expired",     \
      "as an admin, run skein user renew @, then use the new certificate; or run: skein user "     \
      "remove @")                                                                                  \
    X(CONSOLE_CERTIFICATE, "warning", "the console's certificate is unusable or expires soon",     \
      "replace console.pem and console.key in /etc/pki/skein, then run: systemctl reload "         \
      "skein-agent")                                                                               \
    X(CRL_EXPIRES, "warning", "the certificate revocation list expires soon or has expired",       \
      "as the owner of the CA, run skein cert renew-crl, then: skein cert publish")                \
    X(ROSTER_DIFFERS, "error", "a host uses another roster or revocation list than the cluster",   \
      "if the files on @ were installed to remove a user or revoke a certificate, repeat that "    \
      "change in the cluster; otherwise copy roster.json and crl.pem from /etc/pki/skein on "      \
      "another host to @, and restart its agent")                                                  \
    X(REMOVAL_NOT_ACCEPTED, "error", "a user's access was removed on a host, not in the cluster",  \
      "repeat the removal in the cluster: for a role use skein user set, for a passkey skein "     \
      "roster set, and for a user run: skein user remove @")                                       \
    X(REVOCATION_NOT_ACCEPTED, "error", "a certificate was revoked on a host, not in the cluster", \
      "repeat the revocation in the cluster: run skein cert revoke @, then: skein cert publish")   \
    X(ISSUER_UNAVAILABLE, "warning", "hosts cannot renew their certificates",                      \
      "start the agent on the certificate issuer and read its log, or name another issuer: skein " \
      "config set issuer.from HOST:PORT")                                                          \
    X(RECEIVER_FAILS, "warning", "a receiver does not accept notifications",                       \
      "repair the receiver, or replace it with skein config set; then run: skein config test")     \
    X(QUERY_FAILS, "warning", "a PromQL query for an external value fails",                        \
      "check Prometheus, or correct the query: skein config set @ QUERY")                          \
    X(SETTINGS_DIFFER, "warning", "a setting differs between hosts",                               \
      "run skein config show, then set the value for all hosts with skein config set")             \
    X(CLOCK_SKEW, "warning", "a host's clock is out of sync",                                      \
      "on @, check time synchronisation: timedatectl")                                             \
    X(FEW_FILES, "warning", "an agent's open file limit is too low", "on @, run: skein doctor")    \
    X(COOLING_FAILURE, "error", "a rack or a room is losing its cooling",                          \
      "restore the cooling, and approve the evacuation if it is waiting (skein plan list); for "   \
      "details, run: skein cooling; to accept warmer air: skein host tag HOST "                    \
      "inlet_limit_celsius=N")                                                                     \
    X(PART_FAILED, "warning", "a fan or a power supply has failed",                                \
      "replace the part; to empty the host first, run: skein drain @")                             \
    X(SENSOR_SUSPECT, "warning", "a temperature sensor is implausible",                            \
      "on @, run: skein sensors")                                                                  \
    X(HOT_INLET, "warning", "a host's inlet temperature is too high",                              \
      "cool the room, or run: skein drain @; to set another limit: skein host tag @ "              \
      "inlet_limit_celsius=N; if the sensor is wrong: skein host tag @ sensors.inlet=none")        \
    X(HOT_CPU, "warning", "a host's CPU temperature is too high",                                  \
      "to see what Skein does about it, run skein why @; to empty the host: skein drain @; to "    \
      "set another limit: skein host tag @ cpu_limit_celsius=N")                                   \
    X(NO_TEMPERATURE, "info", "some hosts have no temperature sensor",                             \
      "on each of these hosts, run: skein sensors")                                                \
    X(BMC_UNREACHABLE, "warning", "a BMC does not respond, or responds with errors",               \
      "check the BMC and its network, or restart it; then run: skein bmc check @")                 \
    X(BMC_LOGIN_REFUSED, "warning", "a BMC refuses the stored password",                           \
      "store the current password of the BMC of @; see: skein bmc add --help")                     \
    X(BMC_CERTIFICATE, "warning", "a BMC's certificate has changed or is not trusted",             \
      "if you expect that, add the BMC of @ again with --new-certificate; see: skein bmc add "     \
      "--help")                                                                                    \
    X(BMC_MISMATCH, "error", "a BMC record may control another machine",                           \
      "add the BMC of @ again with its correct address; see: skein bmc add --help")                \
    X(HOST_SATURATED, "warning", "the VMs of a host lack CPU time or memory",                      \
      "approve a waiting plan (skein plan list), or find out why no VM moves: skein why @")        \
    X(WAKE_FAILED, "warning", "a host did not wake from standby",                                  \
      "check the host and its BMC or wake command, then repeat the wake test: skein host drill @") \
    X(WAKER_MISSING, "warning", "too few running hosts can wake a host in standby",                \
      "start a host that can wake @, or give its BMC to the present voters: skein bmc add --help") \
    X(STANDBY_FAILED, "warning", "a host did not enter standby",                                   \
      "read the agent's log on @, then drain it and repeat the wake test: skein host drill @")     \
    X(STANDBY_TOO_LONG, "warning", "a host in standby has missed its regular wake-up",             \
      "let it renew its certificates and install updates: skein host wake @")                      \
    X(NOTHING_SAVED, "warning", "power saving is on, but no host has slept through the night",     \
      "to see what keeps the hosts awake now, run: skein power status")                            \
    X(DEFINED_TWICE, "warning", "a VM is defined on two hosts",                                    \
      "on the host with the outdated definition, run: virsh undefine --keep-nvram --keep-tpm @")   \
    X(DEFINED_ELSEWHERE, "warning", "a VM is transient, and its definition is on another host",    \
      "move the definition to the VM with the command that skein status shows")                    \
    X(RUNS_TWICE, "error", "a VM is running on two hosts",                                         \
      "on the host with the unwanted copy, run: virsh destroy @")                                  \
    X(TWO_WRITERS, "error", "two VMs write to the same disk",                                      \
      "stop the unwanted VM with virsh destroy; if the guests coordinate their writes, mark the "  \
      "disk as <shareable/>")                                                                      \
    X(VM_REPLACED, "warning", "a replaced VM has lost its tags or its protection",                 \
      "tag the new VM with the command that skein status shows")                                   \
    X(VM_STATE_LOST, "error", "a running VM has lost a disk image, its TPM state or its NVRAM",    \
      "do not shut @ down; save the guest's disk recovery keys, then restore the file from a "     \
      "backup")                                                                                    \
    X(EDIT_NOT_APPLIED, "warning", "an edit of a VM during its migration was not applied",         \
      "repeat the edit on the VM's host with virsh edit, then delete the saved definition: rm @")  \
    X(NEEDS_OPERATOR, "error", "a migration needs operator attention",                             \
      "for details, run: skein report @; if the VM is shut off and exists on only one host, "      \
      "start it there; if you have deleted the VM, run: skein plan cancel @")                      \
    X(PLANNING_STOPPED, "error", "the leader makes no plans",                                      \
      "check the hypervisors and the network between the voters; for details, run: skein doctor")  \
    X(POLICY_FAILS, "warning", "a policy is failing",                                              \
      "fix the policy, or run: skein policy revert @")                                             \
    X(GUARD_FAILS, "warning", "a guard policy fails when it checks migrations",                    \
      "fix the policy, or run: skein policy off @")                                                \
    X(POLICIES_CONFLICT, "warning", "policies repeatedly undo each other's plans",                 \
      "give both policies the same limits, or run: skein policy manual @")                         \
    X(POLICY_BLOCKED, "warning", "a policy cannot move a VM that must move",                       \
      "for a VM that should move, run: skein policy explain VM")                                   \
    X(ORDER_EXPIRES, "warning", "a standing order expires soon",                                   \
      "add a new standing order, or make the policy automatic without expiry: skein policy auto "  \
      "@")                                                                                         \
    X(ORDER_EXPIRED, "warning", "a standing order has expired",                                    \
      "add a new standing order, or make the policy automatic without expiry: skein policy auto "  \
      "@")                                                                                         \
    X(ORDER_INEFFECTIVE, "warning",                                                                \
      "a standing order or automation level covers nothing, so the policy's plans need manual "    \
      "approval",                                                                                  \
      "as an admin, run skein policy auto @, or end the automation: skein policy manual @")        \
    X(APPROVAL_RULE_UNMATCHED, "warning",                                                          \
      "an approval rule names hosts or tags that do not exist",                                    \
      "correct the rule with skein roster set --gates, then run: skein cert publish")              \
    X(PLACEMENT_RULE_UNMATCHED, "warning",                                                         \
      "a placement rule names hosts, VMs or tags that do not exist",                               \
      "correct the tags, or replace the rule: skein rule remove @")                                \
    X(RULE_VIOLATED, "warning", "a must rule is violated",                                         \
      "approve the plan that repairs the rule, or find out why there is none: skein why rule/@")   \
    X(RULE_BLOCKS_DRAINS, "info", "a must rule leaves no spare host",                              \
      "add a host, or before a drain, run: skein rule set @ --should --for 2h")                    \
    X(POLICY_OUTDATED, "info", "the shipped version of a policy behaves differently",              \
      "as an admin, run skein policy auto --upgrade @ (for a manual policy: skein policy manual "  \
      "--upgrade @)")                                                                              \
    X(PARAMS_NOT_STORED, "warning", "agent.conf has policy parameters that the cluster lacks",     \
      "store the parameters as the message describes, remove policies.params from agent.conf, "    \
      "and restart the agent")                                                                     \
    X(POLICIES_PAUSED, "warning", "all policies are paused",                                       \
      "as the user who paused the policies or as an admin, run: skein policy resume")              \
    X(VM_METADATA, "warning", "a VM's Skein metadata cannot be parsed",                            \
      "on the VM's host, correct the metadata: virsh metadata @ https://skein.dev/domain/1 "       \
      "--edit --key skein --live --config")                                                        \
    X(PLAN_STALLED, "warning", "an approved plan is making no progress",                           \
      "check that its hosts are reachable, and run: skein why @")                                  \
    X(BREAKER_OPEN, "error", "too many migrations have failed",                                    \
      "for the causes, run: skein report")                                                         \
    X(BACKING_OFF, "warning", "a VM's migration has failed", "for the cause, run: skein report")   \
    X(FROZEN, "warning", "the cluster is frozen",                                                  \
      "wait for the freeze to expire, or as its author or an admin, run: skein unfreeze @")        \
    X(CLUSTER_SHUT_DOWN, "warning", "the cluster is shut down",                                    \
      "switch the hosts on, then run: skein cluster start")                                        \
    X(START_WAITS, "error", "a cluster start waits for a host",                                    \
      "switch on @, and check its agent and libvirt; if it stays off, run: skein host "            \
      "maintenance --force @")                                                                     \
    X(STATE_LOST, "error", "the cluster has lost its state",                                       \
      "restore a backup, such as one in /var/lib/skein-backups on a voter: skein cluster restore " \
      "FILE; without a backup, run: skein cluster restore --empty")                                \
    X(RESTORE_WAITS, "error", "a host has not reported its VMs since a restore or recovery",       \
      "start the agent on @, or check that the host is powered off and run: skein ha confirm @")   \
    X(BACKUP_FAILS, "warning", "a voter cannot write its automatic backup",                        \
      "let the agent write to the directory that the message names, and check its free space")     \
    X(ANCHOR_FAILS, "warning", "an audit anchor does not accept checkpoints",                      \
      "find the cause in the agent's log on that host: journalctl -u skein-agent -g anchor")       \
    X(UPGRADE_INCOMPLETE, "info", "an upgrade is incomplete",                                      \
      "upgrade Skein on the remaining hosts, and first wake those in standby with skein host "     \
      "wake")                                                                                      \
    X(UPGRADE_OVERDUE, "warning", "an upgrade has been incomplete for a day",                      \
      "upgrade Skein on the remaining hosts, and first wake those in standby with skein host "     \
      "wake; remove a host that will not return with skein host remove")                           \
    X(AGENT_REFUSED, "error", "an agent is too old to connect",                                    \
      "upgrade Skein on @ as the message says")                                                    \
    X(ROLL_STOPPED, "error", "a rolling update has stopped",                                       \
      "run skein roll show, then skein roll resume (--skip skips the host) or skein roll cancel")  \
    X(UPDATE_FAILED, "warning", "a host is out of service because its update has failed",          \
      "repair @ and check that its script has ended, then run: skein restore --force @")           \
    X(SITE_DRAIN_STOPPED, "error", "a site drain has stopped",                                     \
      "run skein drain --site @ --report, fix the cause, and sign the drain again")                \
    X(SHUTDOWN_STOPS_VMS, "info",                                                                  \
      "a host's shutdown would stop its VMs instead of migrating them",                            \
      "as an admin, run: skein policy auto @")                                                     \
    X(DRAIN_SCHEDULED, "info", "a drain is scheduled",                                             \
      "to cancel the drain, run: skein order remove @")                                            \
    X(DRAIN_SCHEDULE_INVALID, "warning", "a scheduled drain will not start",                       \
      "schedule the drain again, and run: skein order remove @")                                   \
    X(DRAIN_OVERDUE, "warning", "a drain is overdue",                                              \
      "to see which VMs cannot move, run: skein drain --dry-run @")                                \
    X(SHUTDOWN_IGNORED, "warning", "a guest ignores the request to shut down",                     \
      "shut @ down from inside the guest; install the QEMU guest agent, or enable ACPI")           \
    X(VM_NOT_STARTED, "warning", "Skein cannot start a VM that should run",                        \
      "fix the cause, and Skein tries again; or start the VM yourself: skein vm start VM")

enum check {

#define X(name, severity, headline, remedy) CHECK_##name,
    HEALTH_CHECKS(X)
#undef X
};

struct health_check {
    const char *code, *severity, *headline, *remedy;
};

const struct health_check *health_check(enum check check);
const struct health_check *health_named(const char *code); /* or NULL */

/* {"code", "severity", "about", "message", "remedy"}; takes message. about: the host, VM, plan or
 * policy, or "". */
json_t *health_finding(enum check check, const char *about, json_t *message);
/* The same of a check that is not in the table. */
json_t *health_finding_of(const struct health_check *check, const char *about, json_t *message);
/* Says how bad the list's last finding is, such as its number of VMs. An acknowledged alarm returns
 * if this number grows. */
void health_set_extent(json_t *findings, size_t extent);

#endif
