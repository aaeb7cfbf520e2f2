/* refusals.h - every code by which a move is refused, or a host or a plan found at fault: here,
 * once. Planner, doctor, pre-check, the destination's admission and the checker of plans take
 * codes, texts and remedies from this table; docs/reference/reason-codes.md is written from it
 * (tests/lint/refusals.sh --write).
 *
 * The names travel in plans, answers and policies' tests: never rename one without an entry in
 * REFUSALS_FORMER. Policies bring codes of their own; what is not in the table may pass at any
 * time. */
#ifndef SKEIN_PROTO_REFUSALS_H
#define SKEIN_PROTO_REFUSALS_H

#include <stdbool.h>

#include "proto/base/err.h"

/* What it is about. */
enum refusal_of {
    OF_VM,   /* the VM, wherever it would go */
    OF_MOVE, /* the VM and a host, or all hosts */
    OF_HOST, /* a host */
    OF_PLAN  /* a plan */
};

/* How long it lasts. Only for what is FINAL may a drain stop a VM. */
enum refusal_lasts {
    FINAL,  /* until somebody changes something */
    PASSES, /* it may be otherwise in a moment, or when more is known */
    ADVICE  /* it forbids nothing */
};

/* Who finds it. */
enum refusal_by {
    BY_PLANNER = 1,
    BY_DOCTOR = 2,      /* "skein doctor" */
    BY_PRECHECK = 4,    /* the source, right before a move */
    BY_DESTINATION = 8, /* when it is to reserve */
    BY_CHECKER = 16,    /* of plans */
    PASSED_ON = 32      /* by the doctor, when the planner finds it */
};

#define BY_SOURCE (BY_DOCTOR | BY_PRECHECK)
#define BY_ALL (BY_PLANNER | BY_SOURCE | BY_DESTINATION) /* who ask the planner's fit.h */

/* code, about what, how long, by whom, what it means, what to do. */
#define REFUSALS(X)                                                                                \
    X(OK, OF_VM, PASSES, 0, "allowed", "")                                                         \
    X(VM_NOT_RUNNING, OF_VM, PASSES, BY_PLANNER | BY_SOURCE, "only running VMs are moved",         \
      "start the VM")                                                                              \
    X(UNKNOWN_VM_STATE, OF_VM, PASSES, BY_PLANNER | BY_DOCTOR, "the VM's state is not known",      \
      "observe the VM")                                                                            \
    X(UNKNOWN_VM_HOST, OF_VM, PASSES, BY_PLANNER, "it is not known where the VM is",               \
      "observe the VM")                                                                            \
    X(UNKNOWN_VM_SIZE, OF_VM, PASSES, BY_PLANNER, "the VM's memory or vCPUs are not known",        \
      "observe the VM")                                                                            \
    X(IN_FLIGHT, OF_VM, PASSES, BY_PLANNER | PASSED_ON, "the VM is being moved already",           \
      "wait for the move's end")                                                                   \
    X(JOB_RUNS, OF_VM, PASSES, BY_SOURCE,                                                          \
      "another job works on the VM: a migration, a backup, a dump",                                \
      "wait for it, or abort it (virsh domjobabort)")                                              \
    X(BLOCK_JOB, OF_VM, PASSES, BY_PLANNER | BY_SOURCE,                                            \
      "a block job runs on one of the VM's disks",                                                 \
      "wait for it, or end it (virsh blockjob --abort)")                                           \
    X(BACKUP, OF_VM, PASSES, BY_SOURCE, "a backup of the VM is in progress",                       \
      "wait for its end, or abort it (virsh domjobabort)")                                         \
    X(BLOCKED, OF_VM, FINAL, BY_PLANNER | BY_SOURCE, "something blocks the VM's migration",        \
      "remove the blocker")                                                                        \
    X(MANAGED, OF_VM, PASSES, BY_PLANNER | BY_SOURCE,                                              \
      "another manager runs the VM, and may move it at any time", "move it there")                 \
    X(MANAGER_REFUSES, OF_VM, FINAL, BY_PLANNER | BY_DOCTOR,                                       \
      "the VM's manager does not move it as it is", "remove its reason there")                     \
    X(MANAGER_BUSY, OF_VM, PASSES, BY_PLANNER | BY_DOCTOR,                                         \
      "the VM's manager is doing something with it: a migration, a resize, an evacuation",         \
      "wait for the end")                                                                          \
    X(MANAGER_SILENT, OF_VM, PASSES, BY_PLANNER | BY_DOCTOR,                                       \
      "the VM's manager does not answer, or refuses the credentials", "see why (skein status)")    \
    X(DEVICE, OF_VM, FINAL, BY_PLANNER | BY_SOURCE,                                                \
      "the VM holds a device that cannot be migrated", "detach the device")                        \
    X(SNAPSHOTS, OF_VM, FINAL, BY_PLANNER | BY_SOURCE,                                             \
      "the VM has snapshots, with which libvirt moves none",                                       \
      "delete them (virsh snapshot-delete)")                                                       \
    X(CHECKPOINTS, OF_VM, ADVICE, BY_DOCTOR,                                                       \
      "the VM has checkpoints of backups, whose metadata do not move",                             \
      "make a full backup after the move")                                                         \
    X(NO_DISK_LOCK, OF_VM, FINAL, BY_SOURCE | BY_DESTINATION,                                      \
      "no lock that other hosts see guards a disk against a second running copy",                  \
      "a lease, RBD's exclusive lock, for block devices a lock manager with a shared directory, "  \
      "or an exception (skein except)")                                                            \
    X(DEVICE_UNNAMED, OF_VM, FINAL, BY_PLANNER | BY_SOURCE,                                        \
      "a disk is on a shared device without a unique name, or on a partition or a thin volume of " \
      "one",                                                                                       \
      "give the VM a whole disk or a linear volume, and the disk an NAA or EUI name at its "       \
      "target")                                                                                    \
    X(CACHE_MODE, OF_VM, FINAL, BY_PLANNER | BY_SOURCE,                                            \
      "the VM's host caches a disk so that the other end may read what is older",                  \
      "set cache='none' on the disk, and restart the VM")                                          \
    X(UNSTABLE_PATH, OF_VM, ADVICE, BY_DOCTOR, "a disk is named as a kernel finds it",             \
      "name it by /dev/disk/by-id, or by /dev/mapper with its multipath alias")                    \
    X(MULTIPATH, OF_VM, ADVICE, BY_DOCTOR, "a disk has fewer than two paths left",                 \
      "repair the paths (multipath -ll)")                                                          \
    X(NO_TLS, OF_VM, FINAL, BY_SOURCE | BY_DESTINATION,                                            \
      "QEMU's certificate for migrations is missing or has expired",                               \
      "issue this host's files again (skein cert issue --host)")                                   \
    X(RULE_KEEP, OF_VM, FINAL, BY_PLANNER | PASSED_ON, "a rule keeps the VM where it is",          \
      "remove the rule")                                                                           \
    X(BACK_OFF, OF_VM, PASSES, BY_PLANNER | PASSED_ON,                                             \
      "moves of the VM failed lately: policies leave it alone for a time",                         \
      "wait, or ask for its move by name (skein migrate)")                                         \
    X(HOLD, OF_VM, PASSES, BY_PLANNER, "the VM is held where it is for a time",                    \
      "release the hold")                                                                          \
    X(COOLDOWN, OF_VM, PASSES, BY_PLANNER, "the VM was moved too recently", "wait")                \
    X(NOT_CANDIDATE, OF_VM, PASSES, BY_PLANNER, "the policy did not select the VM",                \
      "select the VM")                                                                             \
    X(SOURCE_STATE, OF_VM, PASSES, BY_PLANNER | PASSED_ON,                                         \
      "nothing can leave the VM's host in its state", "bring the host up")                         \
    X(HOST_IS_SOURCE, OF_MOVE, PASSES, BY_PLANNER, "the VM is there already", "")                  \
    X(HOST_STATE, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON, "the host takes nothing in its state",   \
      "restore the host")                                                                          \
    X(OTHER_MANAGER, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                       \
      "the VM and the host do not belong to the same manager", "choose a host that does")          \
    X(UNKNOWN_HOST_STATE, OF_MOVE, PASSES, BY_PLANNER, "the host's state is not known",            \
      "observe the host")                                                                          \
    X(HOST_IMPLAUSIBLE, OF_MOVE, PASSES, BY_PLANNER, "the host's data are implausible",            \
      "correct the host's data")                                                                   \
    X(NOT_DESTINATION, OF_MOVE, PASSES, BY_PLANNER,                                                \
      "the policy did not offer the host as destination", "offer the host")                        \
    X(MEMORY, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON, "not enough memory for VMs", "free memory")  \
    X(VCPUS, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON, "not enough vCPUs", "free vCPUs")             \
    X(HUGEPAGES, OF_MOVE, FINAL, BY_ALL, "not enough free huge pages", "free huge pages")          \
    X(STORAGE_SPACE, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                       \
      "not enough free space for the local disk", "free space")                                    \
    X(UNKNOWN_MEMORY, OF_MOVE, PASSES, BY_PLANNER, "the host's memory is not known",               \
      "observe the host")                                                                          \
    X(UNKNOWN_CPU, OF_MOVE, PASSES, BY_PLANNER, "the host's cores are not known",                  \
      "observe the host")                                                                          \
    X(UNKNOWN_HUGEPAGES, OF_MOVE, PASSES, BY_PLANNER, "the host's huge pages are not known",       \
      "observe the host")                                                                          \
    X(UNKNOWN_STORAGE, OF_MOVE, PASSES, BY_PLANNER, "the host's storage is not known",             \
      "observe the host")                                                                          \
    X(UNKNOWN_NETWORKS, OF_MOVE, PASSES, BY_PLANNER, "the host's networks are not known",          \
      "observe the host")                                                                          \
    X(UNKNOWN_MACHINES, OF_MOVE, PASSES, BY_PLANNER, "the host's machine types are not known",     \
      "observe the host")                                                                          \
    X(UNKNOWN_CPU_MODEL, OF_MOVE, PASSES, BY_PLANNER, "the host's CPU model is not known",         \
      "observe the host")                                                                          \
    X(UNKNOWN_CPU_FEATURES, OF_MOVE, PASSES, BY_PLANNER, "the host's CPU features are not known",  \
      "observe the host")                                                                          \
    X(UNKNOWN_NUMA, OF_MOVE, PASSES, BY_PLANNER, "the host's NUMA nodes are not known",            \
      "observe the host")                                                                          \
    X(UNKNOWN_VERSION, OF_MOVE, PASSES, BY_PLANNER, "the hosts' QEMU versions are not both known", \
      "observe the hosts")                                                                         \
    X(ARCH, OF_MOVE, FINAL, BY_ALL, "the hosts' architectures differ or are not both known",       \
      "choose another host")                                                                       \
    X(STORAGE, OF_MOVE, FINAL, BY_ALL,                                                             \
      "a storage the VM needs (a pool, or a shared device by its identity) is not there",          \
      "attach the storage")                                                                        \
    X(LOCAL_DISK, OF_MOVE, FINAL, BY_ALL, "the VM has a local disk and copying is not allowed",    \
      "allow copying it")                                                                          \
    X(NETWORK, OF_MOVE, FINAL, BY_ALL, "a network the VM needs is not there",                      \
      "attach the network")                                                                        \
    X(MACHINE, OF_MOVE, FINAL, BY_ALL, "the host's QEMU lacks the VM's machine type",              \
      "upgrade QEMU")                                                                              \
    X(CPU_MODEL, OF_MOVE, FINAL, BY_ALL, "the host's CPU cannot run the VM's CPU model",           \
      "choose an older CPU model")                                                                 \
    X(CPU_FEATURE, OF_MOVE, FINAL, BY_ALL, "the host's CPU lacks a feature of the VM's",           \
      "drop the feature")                                                                          \
    X(CPU_VENDOR, OF_MOVE, FINAL, BY_ALL, "the host's processor is of another vendor",             \
      "choose another host")                                                                       \
    X(LISTEN_ADDRESS, OF_MOVE, FINAL, BY_ALL,                                                      \
      "the VM listens at an address that only its host has", "let it listen at 0.0.0.0")           \
    X(NAME_TAKEN, OF_MOVE, PASSES, BY_PLANNER | PASSED_ON, "another VM there has the same name",   \
      "rename one of the two (virsh domrename)")                                                   \
    X(PORT_BUSY, OF_MOVE, PASSES, BY_ALL, "the VM listens on a fixed port that is in use there",   \
      "give it another port, or let libvirt choose one")                                           \
    X(MEDIUM, OF_MOVE, FINAL, BY_ALL, "a medium in one of the VM's drives is not there",           \
      "eject it")                                                                                  \
    X(FILE, OF_MOVE, FINAL, BY_ALL, "a file that the VM uses is not there", "copy it there")       \
    X(FIRMWARE, OF_MOVE, FINAL, BY_ALL, "the VM's firmware is not there", "install it there")      \
    X(EMULATOR, OF_MOVE, FINAL, BY_ALL, "QEMU is at another path there",                           \
      "install it at the same path")                                                               \
    X(NO_KVM, OF_MOVE, FINAL, BY_ALL,                                                              \
      "the host has no hardware virtualisation; of a host itself this is advice",                  \
      "switch it on in its firmware; load kvm's module")                                           \
    X(TPM, OF_MOVE, FINAL, BY_ALL, "the host cannot emulate a TPM", "install swtpm there")         \
    X(NEED, OF_MOVE, FINAL, BY_ALL, "something that the VM needs is not there", "provide it")      \
    X(NUMA, OF_MOVE, FINAL, BY_ALL, "the host has no NUMA nodes that hold the VM",                 \
      "choose another host")                                                                       \
    X(PINNING, OF_MOVE, FINAL, BY_ALL,                                                             \
      "the VM is pinned to processors that are not there, or, as advice, are another VM's",        \
      "change the VM's pinning (virsh vcpupin, emulatorpin)")                                      \
    X(QEMU_OLDER, OF_MOVE, FINAL, BY_ALL, "the host's QEMU is older than the source's",            \
      "upgrade QEMU")                                                                              \
    X(LIBVIRT_OLDER, OF_MOVE, ADVICE, BY_DOCTOR, "the other host's libvirt is older",              \
      "upgrade that host first: a VM moves to newer ones")                                         \
    X(SECRET, OF_MOVE, FINAL, BY_ALL, "a disk's secret is not known there",                        \
      "define it there too (virsh secret-define, secret-set-value)")                               \
    X(MTU, OF_MOVE, FINAL, BY_ALL, "the network there has a smaller MTU",                          \
      "raise it there: larger packets would be lost")                                              \
    X(PORTGROUP, OF_MOVE, FINAL, BY_ALL, "the network there lacks the port group",                 \
      "add it to the network there (virsh net-edit)")                                              \
    X(VIRTUALPORT, OF_MOVE, FINAL, BY_ALL,                                                         \
      "the network there has ports of another type (Open vSwitch)", "make the two networks alike") \
    X(NWFILTER, OF_MOVE, FINAL, BY_ALL, "a network filter is not defined there",                   \
      "define it there too (virsh nwfilter-define)")                                               \
    X(SECURITY_MODEL, OF_MOVE, FINAL, BY_ALL,                                                      \
      "the VM's label is of a model that is not there; or, as advice, nothing confines VMs there", \
      "choose a host of the same model, or drop the label")                                        \
    X(OUT_OF_REACH, OF_MOVE, PASSES, BY_DOCTOR, "the other host's libvirtd does not answer",       \
      "enable libvirtd-tls.socket there, and open its port")                                       \
    X(PORTS_CLOSED, OF_MOVE, FINAL, BY_SOURCE,                                                     \
      "nothing gets from here to the address and ports where the other host's QEMU receives",      \
      "open the migration ports of qemu.conf there to this host, or give that host a "             \
      "migration.address that this one reaches")                                                   \
    X(PEER_CERTIFICATE, OF_MOVE, FINAL, BY_DOCTOR, "the two hosts do not trust each other",        \
      "see both hosts' certificates, and tls_allowed_dn_list there")                               \
    X(DEVICE_ABSENT, OF_MOVE, FINAL, BY_DESTINATION, "the disk's path is no block device there",   \
      "map the LUN to that host and rescan, or activate the volume (lvchange -ay)")                \
    X(DEVICE_DIFFERS, OF_MOVE, FINAL, BY_DESTINATION, "the disk's path is another device there",   \
      "name it by /dev/disk/by-id, or give the multipath map the same alias on all hosts")         \
    X(DEVICE_SIZE, OF_MOVE, FINAL, BY_DESTINATION, "the device has another size there",            \
      "rescan it, or refresh the volume (lvchange --refresh)")                                     \
    X(DEVICE_SAME, OF_MOVE, FINAL, BY_DESTINATION,                                                 \
      "a disk that is to be copied is the same device on both hosts",                              \
      "reach it through multipath, so that it is known as shared")                                 \
    X(LOAD, OF_MOVE, PASSES, BY_PLANNER, "the host has no room for the VM's load",                 \
      "cool or unload the host")                                                                   \
    X(UNKNOWN_LOAD, OF_MOVE, PASSES, BY_PLANNER,                                                   \
      "the VM's load or the host's room for it is not known", "wait until it is measured")         \
    X(LIMIT, OF_MOVE, PASSES, BY_PLANNER | BY_CHECKER, "a limit of moves leaves no place",         \
      "raise the limit")                                                                           \
    X(MOVES_PER_HOUR, OF_MOVE, PASSES, BY_PLANNER, "as much moved in the last hour as may",        \
      "wait, or raise moves_per_hour")                                                             \
    X(N_PLUS, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON | BY_CHECKER,                                 \
      "too little would be left for the failure of a host", "add a host")                          \
    X(RULE_ANTI_AFFINITY, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON, "a rule keeps the VMs apart",    \
      "relax the rule")                                                                            \
    X(RULE_AFFINITY, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON, "a rule keeps the VMs together",      \
      "relax the rule")                                                                            \
    X(RULE_RUN_ON, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON, "a rule names other hosts",             \
      "relax the rule")                                                                            \
    X(RULE_NOT_ON, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON, "a rule forbids the host",              \
      "relax the rule")                                                                            \
    X(RULE_SPREAD, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON, "a rule wants more failure domains",    \
      "relax the rule")                                                                            \
    X(RULE_AT_MOST, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                        \
      "a rule allows the VMs on fewer hosts", "relax the rule")                                    \
    X(RULE_DEPENDS_ON, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                     \
      "a rule wants the VM beside another", "relax the rule")                                      \
    X(RULE_EXCLUSIVE, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                      \
      "a rule reserves the host for other VMs", "relax the rule")                                  \
    X(RULES_CONFLICT, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON, "rules contradict one another",      \
      "remove one of the rules")                                                                   \
    X(POLICY, OF_MOVE, PASSES, BY_PLANNER, "the policy's filter refused", "change the policy")     \
    X(POLICY_ERROR, OF_MOVE, PASSES, BY_PLANNER, "the policy failed, or its time was over",        \
      "mend the policy")                                                                           \
    X(NOT_ASKED, OF_MOVE, PASSES, BY_PLANNER,                                                      \
      "the policy was not asked about this host: there were too many", "offer fewer hosts")        \
    X(GUARD_BROKEN, OF_MOVE, PASSES, BY_PLANNER, "a policy that guards does not load",             \
      "mend or revert that policy")                                                                \
    X(NO_GAIN, OF_MOVE, PASSES, BY_PLANNER, "no move helps enough", "lower the minimum gain")      \
    X(NO_ORDER, OF_MOVE, PASSES, BY_PLANNER, "no safe order of moves leads there",                 \
      "free room on a third host")                                                                 \
    X(DEADLINE, OF_MOVE, PASSES, BY_PLANNER, "the move would not end in time",                     \
      "extend the window")                                                                         \
    X(NO_HOST, OF_MOVE, FINAL, BY_PLANNER, "no host would do", "add a host")                       \
    X(MANAGER_CLOSED, OF_HOST, ADVICE, BY_DOCTOR, "the host's manager puts no VM on it",           \
      "open it there, if it is to take VMs")                                                       \
    X(HYPERVISOR_SILENT, OF_HOST, PASSES, BY_DOCTOR, "libvirtd does not answer its agent",         \
      "see whether libvirtd runs, and its log")                                                    \
    X(POOL_INACTIVE, OF_HOST, FINAL, BY_DOCTOR,                                                    \
      "a storage pool that is to start with the host does not run",                                \
      "see why, and start it (virsh pool-start)")                                                  \
    X(NETWORK_INACTIVE, OF_HOST, FINAL, BY_DOCTOR,                                                 \
      "a network that is to start with the host does not run",                                     \
      "see why, and start it (virsh net-start)")                                                   \
    X(SECRET_EMPTY, OF_HOST, FINAL, BY_DOCTOR, "a secret was never given its value",               \
      "set it (virsh secret-set-value)")                                                           \
    X(LIBVIRT_OPEN, OF_HOST, FINAL, BY_DOCTOR,                                                     \
      "every certificate of the root commands this libvirtd",                                      \
      "list the hosts' names in tls_allowed_dn_list, and restart libvirtd")                        \
    X(LIBVIRT_SHUT, OF_HOST, FINAL, BY_DOCTOR, "libvirt lets no host of the cluster in",           \
      "list the hosts' names in tls_allowed_dn_list as libvirt reads them; ask no password")       \
    X(LIBVIRT_NO_TLS, OF_HOST, FINAL, BY_DOCTOR,                                                   \
      "nothing takes libvirt's TLS connections: no VM can come",                                   \
      "start libvirtd-tls.socket, or virtproxyd-tls.socket")                                       \
    X(LIBVIRT_SYNTAX, OF_HOST, FINAL, BY_DOCTOR, "libvirt refuses one of its files",               \
      "correct the line")                                                                          \
    X(NO_POSTCOPY, OF_HOST, ADVICE, BY_DOCTOR, "the kernel keeps QEMU from post-copy",             \
      "set vm.unprivileged_userfaultfd = 1 (sysctl)")                                              \
    X(LIBVIRT_PLAIN, OF_HOST, FINAL, BY_DOCTOR, "libvirtd listens without TLS",                    \
      "stop libvirtd-tcp.socket; without systemd set listen_tcp = 0")                              \
    X(LIBVIRT_UNVERIFIED, OF_HOST, FINAL, BY_DOCTOR, "libvirtd looks at no certificate",           \
      "set tls_no_verify_certificate = 0")                                                         \
    X(MIGRATION_UNVERIFIED, OF_HOST, FINAL, BY_DOCTOR,                                             \
      "migrations do not look at the other end's certificate", "set migrate_tls_x509_verify = 1")  \
    X(MIGRATION_PORTS, OF_HOST, FINAL, BY_DOCTOR,                                                  \
      "QEMU receives on other ports than the agent, and its firewall, know of",                    \
      "take migration.ports out of agent.conf, and restart the agent")                             \
    X(FEW_PORTS, OF_HOST, FINAL, BY_DOCTOR,                                                        \
      "QEMU has fewer ports than the moves that may come at once take, two for each",              \
      "raise migration_port_max in qemu.conf")                                                     \
    X(PORT_TAKEN, OF_HOST, ADVICE, BY_DOCTOR, "another program listens on a port of migrations",   \
      "give it another port, or migrations another range (migration_port_min)")                    \
    X(NO_LOCK_MANAGER, OF_HOST, FINAL, BY_DOCTOR, "libvirt excludes no second copy of a VM",       \
      "set lock_manager = \"lockd\" (or \"sanlock\") on all hosts")                                \
    X(NO_SECURITY_DRIVER, OF_HOST, ADVICE, BY_DOCTOR, "what confines VMs is switched off",         \
      "remove security_driver from qemu.conf")                                                     \
    X(NO_KEEPALIVE, OF_HOST, FINAL, BY_DOCTOR, "a dead peer is noticed after minutes only",        \
      "set keepalive_interval = 5, keepalive_count = 5")                                           \
    X(NO_CERTIFICATE, OF_HOST, FINAL, BY_DOCTOR,                                                   \
      "a certificate of the agent's, libvirt's or QEMU's is missing or broken",                    \
      "issue this host's files again (skein cert issue --host)")                                   \
    X(CERTIFICATE_OLD, OF_HOST, FINAL, BY_DOCTOR,                                                  \
      "a certificate has expired, or does within two days",                                        \
      "issue this host's files again (skein cert issue --host)")                                   \
    X(KEY_OPEN, OF_HOST, ADVICE, BY_DOCTOR, "the agent's key may be read by others",               \
      "chmod 600; if others had it: issue it again, revoke the old")                               \
    X(NO_TRUST, OF_HOST, FINAL, BY_DOCTOR,                                                         \
      "the agent's own roots or list of revoked certificates cannot be read",                      \
      "issue this host's files again (skein cert issue --host)")                                   \
    X(CRL_OLD, OF_HOST, FINAL, BY_DOCTOR,                                                          \
      "the list of revoked certificates has expired, or does within two days",                     \
      "bring a new crl.pem (skein cert revoke, or renew it)")                                      \
    X(FEW_FILES, OF_HOST, FINAL, BY_DOCTOR, "the agent or libvirtd may open few files at once",    \
      "set LimitNOFILE=65536 in the unit")                                                         \
    X(STATE_DISK_FULL, OF_HOST, FINAL, BY_DOCTOR,                                                  \
      "the agent's state directory has little room left",                                          \
      "make room: an agent that cannot write its journal stops")                                   \
    X(CLOCK_FREE, OF_HOST, FINAL, BY_DOCTOR, "nothing keeps the host's clock",                     \
      "run chrony or systemd-timesyncd")                                                           \
    X(NO_TEMPERATURE, OF_HOST, ADVICE, BY_DOCTOR,                                                  \
      "no sensor tells how warm the processor is: heat moves nothing there",                       \
      "load its driver (modprobe coretemp or k10temp); skein sensors shows what there is")         \
    X(SCHEMA, OF_PLAN, FINAL, BY_CHECKER, "the document is no plan", "")                           \
    X(DIGEST, OF_PLAN, FINAL, BY_CHECKER, "digest, id, snapshot or policy are not the plan's", "") \
    X(ID, OF_PLAN, FINAL, BY_CHECKER, "an action's id is missing or stands twice", "")             \
    X(TYPE, OF_PLAN, FINAL, BY_CHECKER, "an action is of an unknown type", "")                     \
    X(PLACE, OF_PLAN, FINAL, BY_CHECKER,                                                           \
      "the VM is not where an action has it, or there is no such VM or host", "")                  \
    X(MOVABLE, OF_PLAN, FINAL, BY_CHECKER, "the VM may not move", "")                              \
    X(COMPATIBILITY, OF_PLAN, FINAL, BY_CHECKER, "the host lacks what the VM needs", "")           \
    X(CAPACITY, OF_PLAN, FINAL, BY_CHECKER, "a host would hold more than it has", "")              \
    X(RULE, OF_PLAN, FINAL, BY_CHECKER, "a must rule would be broken", "")                         \
    X(ORDER, OF_PLAN, FINAL, BY_CHECKER, "an action stands too early, or nobody ordered it", "")

/* What 7271ced called some of them: read on, never written. */
#define REFUSALS_FORMER(X)                                                                         \
    X(BLOCKER, BLOCKED)                                                                            \
    X(CPU, CPU_MODEL)                                                                              \
    X(NOT_KNOWN, UNKNOWN_VM_STATE)                                                                 \
    X(NOT_RUNNING, VM_NOT_RUNNING)

enum fit_code {

#define X(name, of, lasts, by, text, remedy) FIT_##name,
    REFUSALS(X)
#undef X
        FIT_COUNT
};

struct refusal_info {
    const char *name, *text, *remedy;
    enum refusal_of of;
    enum refusal_lasts lasts;
    unsigned by; /* of enum refusal_by */
};

const struct refusal_info *refusal_get(enum fit_code code);
const char *fit_code_name(enum fit_code code);

/* The code of that name, or of that former name; FIT_COUNT: a policy's own, or none. */
enum fit_code fit_code_from_name(const char *name);

/* What the code was called before; NULL: always so. */
const char *refusal_former(enum fit_code code);

/* May a VM be stopped because of it? Never for what passes, nor for what is not in the table. */
bool refusal_is_final(const char *name);

#endif
