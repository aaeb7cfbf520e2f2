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
    X(VM_NOT_RUNNING, OF_VM, PASSES, BY_PLANNER | BY_SOURCE,                                       \
      "the VM is neither running nor paused by a user",                                            \
      "start or resume the VM, or migrate a shut-off VM with --mode offline")                      \
    X(UNKNOWN_VM_STATE, OF_VM, PASSES, BY_PLANNER | BY_DOCTOR, "the VM's state is unknown",        \
      "wait until the VM's host reports its state")                                                \
    X(UNKNOWN_VM_HOST, OF_VM, PASSES, BY_PLANNER, "the VM's current host is unknown",              \
      "wait until a host reports the VM")                                                          \
    X(UNKNOWN_VM_SIZE, OF_VM, PASSES, BY_PLANNER, "the VM's memory size or vCPU count is unknown", \
      "wait until the VM's host reports its size")                                                 \
    X(IN_FLIGHT, OF_VM, PASSES, BY_PLANNER | PASSED_ON, "the VM is already being migrated",        \
      "wait for the migration to finish")                                                          \
    X(JOB_RUNS, OF_VM, PASSES, BY_PLANNER | BY_SOURCE,                                             \
      "another job (a migration, backup or dump) is running on the VM",                            \
      "wait for the job to finish (virsh domjobinfo shows its progress)")                          \
    X(BLOCK_JOB, OF_VM, PASSES, BY_PLANNER | BY_SOURCE,                                            \
      "a block job is running on one of the VM's disks",                                           \
      "wait for the block job to finish (virsh blockjob --info shows its progress)")               \
    X(BACKUP, OF_VM, PASSES, BY_PLANNER | BY_SOURCE,                                               \
      "the VM is being backed up: it has a backup job, a temporary overlay or a local hold",       \
      "wait for the backup to finish")                                                             \
    X(BLOCKED, OF_VM, FINAL, BY_PLANNER | BY_SOURCE, "the VM has a migration blocker",             \
      "remove the blocker")                                                                        \
    X(MANAGED, OF_VM, PASSES, BY_PLANNER | BY_SOURCE,                                              \
      "the VM belongs to another manager (such as Nova or KubeVirt), which may migrate it at "     \
      "any time",                                                                                  \
      "migrate the VM with its own manager")                                                       \
    X(MANAGER_REFUSES, OF_VM, FINAL, BY_PLANNER | BY_DOCTOR,                                       \
      "the VM's manager refuses to migrate the VM in its current state or configuration",          \
      "fix the cause that the VM's manager reports")                                               \
    X(MANAGER_BUSY, OF_VM, PASSES, BY_PLANNER | BY_DOCTOR,                                         \
      "the VM's manager is running an operation on the VM, such as a migration, resize or "        \
      "evacuation",                                                                                \
      "wait for the operation to finish")                                                          \
    X(MANAGER_SILENT, OF_VM, PASSES, BY_PLANNER | BY_DOCTOR,                                       \
      "the VM's manager is not responding, or rejects Skein's credentials",                        \
      "check the connection to the manager (skein status shows the error)")                        \
    X(DEVICE, OF_VM, FINAL, BY_PLANNER | BY_SOURCE, "the VM has a device that cannot be migrated", \
      "detach the device")                                                                         \
    X(HOST_DEVICES, OF_VM, FINAL, BY_PLANNER | BY_SOURCE,                                          \
      "the VM is using a device of its host, such as a USB stick or a serial port, and would "     \
      "lose "                                                                                      \
      "it",                                                                                        \
      "detach the device, or accept the loss (skein migrate --accept-loss host-devices)")          \
    X(SNAPSHOTS, OF_VM, FINAL, BY_PLANNER | BY_SOURCE,                                             \
      "the VM has snapshots that depend on files on its host's own storage",                       \
      "shut the VM down and migrate it then, delete the snapshots (virsh snapshot-delete), or "    \
      "use --accept-loss snapshots")                                                               \
    X(CHECKPOINTS, OF_VM, ADVICE, BY_DOCTOR,                                                       \
      "the VM has backup checkpoints, which migrate with it but do not survive a pool move",       \
      "after a pool move with --accept-loss checkpoints, take a full backup")                      \
    X(NO_DISK_LOCK, OF_VM, FINAL, BY_ALL,                                                          \
      "a disk has no lock that is visible to other hosts, so a second copy of the VM could "       \
      "write to the disk",                                                                         \
      "allow such disks (skein config set storage.unlocked allow), or use a lease or (for block "  \
      "devices) a lock manager with a shared directory")                                           \
    X(DISK_UNSUPPORTED, OF_VM, FINAL, BY_ALL,                                                      \
      "a disk has a feature that Skein cannot preserve in a copy or compare between hosts",        \
      "move the disk by hand")                                                                     \
    X(DISK_LOSS, OF_VM, FINAL, BY_ALL,                                                             \
      "a copy of a disk would lose internal snapshots, dirty bitmaps or thin provisioning",        \
      "remove the snapshots or bitmaps, or accept the loss (skein migrate --accept-loss)")         \
    X(OPEN_IMAGES, OF_VM, PASSES, BY_PLANNER | BY_SOURCE,                                          \
      "Skein cannot verify that a disk's path still leads to the file that QEMU has open",         \
      "fix the cause in the message, or use --accept-loss open-images")                            \
    X(DEVICE_UNNAMED, OF_VM, FINAL, BY_PLANNER | BY_SOURCE,                                        \
      "a disk is on a shared device that has no unique identifier, or on a partition or thin "     \
      "volume of a shared device",                                                                 \
      "give the VM a whole disk or a linear volume, and assign the disk an NAA or EUI "            \
      "identifier on the storage target")                                                          \
    X(CACHE_MODE, OF_VM, FINAL, BY_PLANNER | BY_SOURCE,                                            \
      "a disk's cache mode is unsafe for migration: the destination could read stale data",        \
      "set cache='none' on the disk, and restart the VM")                                          \
    X(UNSTABLE_PATH, OF_VM, ADVICE, BY_DOCTOR,                                                     \
      "a disk's path (such as /dev/sdb) depends on the order in which the kernel detects "         \
      "devices",                                                                                   \
      "use a path in /dev/disk/by-id, or the multipath alias in /dev/mapper")                      \
    X(MULTIPATH, OF_VM, ADVICE, BY_DOCTOR, "a multipath disk has fewer than two working paths",    \
      "repair the failed paths (multipath -ll lists them)")                                        \
    X(NO_TLS, OF_VM, FINAL, BY_SOURCE | BY_DESTINATION,                                            \
      "QEMU's TLS certificate for migration is missing or has expired",                            \
      "reissue the host's certificates (skein cert issue --host)")                                 \
    X(NO_RDMA, OF_VM, FINAL, BY_PRECHECK | BY_DESTINATION,                                         \
      "a host or the VM is not prepared for a migration over RDMA",                                \
      "add what the message names, or migrate without --rdma")                                     \
    X(RULE_KEEP, OF_VM, FINAL, BY_PLANNER | PASSED_ON,                                             \
      "a keep rule pins the VM to its current host", "remove the rule")                            \
    X(BACK_OFF, OF_VM, PASSES, BY_PLANNER | PASSED_ON,                                             \
      "recent migrations of the VM failed, so policies skip the VM until a backoff period ends",   \
      "wait, or request the migration explicitly (skein migrate)")                                 \
    X(DOWNTIME_LIMIT, OF_VM, FINAL, BY_PLANNER,                                                    \
      "the handover of a VM without disk locks would exceed its max_downtime_ms",                  \
      "raise the limit, or request the migration explicitly (skein migrate)")                      \
    X(HOLD, OF_VM, PASSES, BY_PLANNER, "a hold temporarily pins the VM to its current host",       \
      "release the hold")                                                                          \
    X(COOLDOWN, OF_VM, PASSES, BY_PLANNER,                                                         \
      "the VM was migrated recently and is in its cooldown period",                                \
      "wait for the cooldown to end")                                                              \
    X(NOT_CANDIDATE, OF_VM, PASSES, BY_PLANNER,                                                    \
      "the policy did not select the VM as a migration candidate",                                 \
      "change the policy to select the VM")                                                        \
    X(SOURCE_STATE, OF_VM, PASSES, BY_PLANNER | PASSED_ON,                                         \
      "the source host's state does not allow outgoing migrations",                                \
      "bring the source host back up")                                                             \
    X(HOST_IS_SOURCE, OF_MOVE, PASSES, BY_PLANNER, "the VM is already on the destination host",    \
      "")                                                                                          \
    X(HOST_STATE, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                          \
      "the destination's state does not allow incoming VMs",                                       \
      "return the destination to service (skein restore)")                                         \
    X(OTHER_MANAGER, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                       \
      "the VM and the destination do not belong to the same manager",                              \
      "choose a host that belongs to the VM's manager")                                            \
    X(SITE, OF_MOVE, FINAL, BY_PLANNER | BY_CHECKER,                                               \
      "the destination is in another site, or in a site that is being drained",                    \
      "name the destination in skein migrate, use skein drain --site, or set a failover site")     \
    X(GROUP_STAYS, OF_VM, PASSES, BY_PLANNER,                                                      \
      "a site drain cannot move another VM that this VM belongs together with",                    \
      "remove the obstacle of the other VM")                                                       \
    X(UNKNOWN_HOST_STATE, OF_MOVE, PASSES, BY_PLANNER, "the destination's state is unknown",       \
      "wait until the host reports its state")                                                     \
    X(HOST_IMPLAUSIBLE, OF_MOVE, PASSES, BY_PLANNER, "the destination reports implausible data",   \
      "correct the host's data")                                                                   \
    X(NOT_DESTINATION, OF_MOVE, PASSES, BY_PLANNER,                                                \
      "the policy did not list the host as a possible destination",                                \
      "add the host to the policy's destinations")                                                 \
    X(MEMORY, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                              \
      "the destination does not have enough free memory", "free memory on the destination")        \
    X(VCPUS, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                               \
      "the destination does not have enough vCPU capacity", "free vCPUs on the destination")       \
    X(HUGEPAGES, OF_MOVE, FINAL, BY_ALL, "the destination does not have enough free huge pages",   \
      "free huge pages on the destination")                                                        \
    X(STORAGE_SPACE, OF_MOVE, FINAL, BY_PLANNER | BY_PRECHECK | PASSED_ON,                         \
      "the destination does not have enough free space for the VM's local disk",                   \
      "free disk space on the destination")                                                        \
    X(UNKNOWN_MEMORY, OF_MOVE, PASSES, BY_PLANNER, "the destination's memory size is unknown",     \
      "wait until the host reports its memory")                                                    \
    X(UNKNOWN_CPU, OF_MOVE, PASSES, BY_PLANNER, "the destination's CPU core count is unknown",     \
      "wait until the host reports its CPU cores")                                                 \
    X(UNKNOWN_HUGEPAGES, OF_MOVE, PASSES, BY_PLANNER,                                              \
      "the destination's number of huge pages is unknown",                                         \
      "wait until the host reports its huge pages")                                                \
    X(UNKNOWN_STORAGE, OF_MOVE, PASSES, BY_PLANNER, "the destination's storage is unknown",        \
      "wait until the host reports its storage")                                                   \
    X(UNKNOWN_NETWORKS, OF_MOVE, PASSES, BY_PLANNER, "the destination's networks are unknown",     \
      "wait until the host reports its networks")                                                  \
    X(UNKNOWN_MACHINES, OF_MOVE, PASSES, BY_PLANNER,                                               \
      "the destination's supported machine types are unknown",                                     \
      "wait until the host reports its machine types")                                             \
    X(UNKNOWN_CPU_MODEL, OF_MOVE, PASSES, BY_PLANNER, "the destination's CPU model is unknown",    \
      "wait until the host reports its CPU model")                                                 \
    X(UNKNOWN_CPU_FEATURES, OF_MOVE, PASSES, BY_PLANNER,                                           \
      "the destination's CPU features are unknown",                                                \
      "wait until the host reports its CPU features")                                              \
    X(UNKNOWN_NUMA, OF_MOVE, PASSES, BY_PLANNER, "the destination's NUMA topology is unknown",     \
      "wait until the host reports its NUMA nodes")                                                \
    X(UNKNOWN_VERSION, OF_MOVE, PASSES, BY_PLANNER,                                                \
      "the QEMU version of the source or the destination is unknown",                              \
      "wait until both hosts report their QEMU versions")                                          \
    X(ARCH, OF_MOVE, FINAL, BY_ALL,                                                                \
      "the two hosts have different CPU architectures, or one architecture is unknown",            \
      "choose another host")                                                                       \
    X(STORAGE, OF_MOVE, FINAL, BY_ALL,                                                             \
      "the destination lacks a storage pool or shared device that the VM needs",                   \
      "attach the storage to the destination")                                                     \
    X(LOCAL_DISK, OF_MOVE, FINAL, BY_ALL,                                                          \
      "the VM has a local disk, and copying disks is not allowed",                                 \
      "allow copies (skein config set storage.local drain), or use skein migrate --copy-storage")  \
    X(NETWORK, OF_MOVE, FINAL, BY_ALL, "the destination lacks a network that the VM needs",        \
      "attach the network to the destination")                                                     \
    X(MACHINE, OF_MOVE, FINAL, BY_ALL,                                                             \
      "QEMU on the destination does not support the VM's machine type",                            \
      "upgrade QEMU on the destination")                                                           \
    X(CPU_MODEL, OF_MOVE, FINAL, BY_ALL,                                                           \
      "the destination's CPU does not support the VM's CPU model",                                 \
      "give the VM an older CPU model")                                                            \
    X(CPU_FEATURE, OF_MOVE, FINAL, BY_ALL,                                                         \
      "the destination's CPU lacks a feature that the VM requires",                                \
      "remove the feature from the VM's CPU definition")                                           \
    X(CPU_VENDOR, OF_MOVE, FINAL, BY_ALL, "the destination's CPU is from a different vendor",      \
      "choose another host")                                                                       \
    X(LISTEN_ADDRESS, OF_MOVE, FINAL, BY_ALL,                                                      \
      "the VM listens on an address that only its current host has",                               \
      "set the VM's listen address to 0.0.0.0")                                                    \
    X(NAME_TAKEN, OF_MOVE, PASSES, BY_PLANNER | PASSED_ON,                                         \
      "another VM on the destination has the same name",                                           \
      "rename one of the two VMs (virsh domrename)")                                               \
    X(STALE_DEFINITION, OF_MOVE, FINAL, BY_PLANNER | BY_SOURCE,                                    \
      "the destination has an old definition of the VM with another name, or with snapshots, "     \
      "checkpoints or saved state",                                                                \
      "save that definition (it may be the only one) and its state, then undefine it there")       \
    X(STALE_STATE, OF_MOVE, PASSES, BY_PLANNER | PASSED_ON,                                        \
      "the destination has an old managed save image that libvirt would restore at the VM's next " \
      "start",                                                                                     \
      "move the image out of /var/lib/libvirt/qemu/save on the destination")                       \
    X(NVRAM_IN_USE, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                        \
      "another VM on the destination keeps its UEFI variables at the same path",                   \
      "give one of the two VMs another <nvram> path")                                              \
    X(SAME_HOST_UUID, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                      \
      "both hosts have the same host UUID, so libvirt treats them as one host",                    \
      "set a unique host_uuid in libvirtd.conf (or virtqemud.conf), and restart the daemon")       \
    X(LOCK_MANAGER, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                        \
      "the two hosts use different lock managers",                                                 \
      "set the same lock_manager in qemu.conf on both hosts, and restart libvirt")                 \
    X(NEXT_START, OF_MOVE, FINAL, BY_ALL,                                                          \
      "the VM's persistent definition needs something that the destination lacks, so its next "    \
      "start would fail",                                                                          \
      "provide it, edit the definition (virsh edit), or use --accept-loss next-start")             \
    X(NWFILTER_DIFFERS, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                    \
      "a network filter of the VM, or a filter that it refers to, has other rules on the "         \
      "destination",                                                                               \
      "make the filters equal (virsh nwfilter-define), or use --accept-loss network-filters")      \
    X(NETWORK_DIFFERS, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                     \
      "a virtual network of the VM has other VLAN tags, isolation or gateways on the "             \
      "destination",                                                                               \
      "make the networks equal (virsh net-edit), or use --accept-loss networks")                   \
    X(NO_UPLINK, OF_MOVE, PASSES, BY_ALL,                                                          \
      "a network of the VM has no working uplink on the destination",                              \
      "repair the uplink, or use --accept-loss networks")                                          \
    X(LOCAL_NETWORK, OF_VM, PASSES, BY_PLANNER,                                                    \
      "a VM on a NAT, routed, isolated or OVN network moves only if that is explicitly allowed",   \
      "add the network to the setting network.movable, or use --accept-loss networks")             \
    X(PORT_BUSY, OF_MOVE, PASSES, BY_ALL,                                                          \
      "the VM listens on a fixed port that is in use on the destination",                          \
      "give the VM another port, or let libvirt choose one")                                       \
    X(TAP_BUSY, OF_MOVE, PASSES, BY_ALL,                                                           \
      "the fixed name of the VM's tap device is in use on the destination",                        \
      "give the device another name, or let libvirt choose one")                                   \
    X(CANNOT_RECEIVE, OF_MOVE, PASSES, BY_PLANNER | PASSED_ON,                                     \
      "the destination reports that it cannot receive migrations",                                 \
      "run skein doctor on the destination")                                                       \
    X(MAY_NOT_RECEIVE, OF_MOVE, PASSES, BY_PLANNER | PASSED_ON,                                    \
      "migrations to the destination have failed, or its libvirt is set to reject them",           \
      "run skein doctor on the destination")                                                       \
    X(CONSOLE_WEAKER, OF_MOVE, FINAL, BY_ALL,                                                      \
      "the destination's qemu.conf protects a console of the VM less: password, SASL, TLS or "     \
      "listen address",                                                                            \
      "change qemu.conf on the destination and restart libvirt, or use --accept-loss console")     \
    X(CONFINEMENT_WEAKER, OF_MOVE, FINAL, BY_ALL,                                                  \
      "the destination's qemu.conf confines the VM less, for example by running QEMU as root",     \
      "change qemu.conf on the destination and restart libvirt, or use --accept-loss confinement") \
    X(SETTING_DIFFERS, OF_MOVE, FINAL, BY_ALL,                                                     \
      "a setting of qemu.conf that the VM depends on differs on the destination",                  \
      "make the setting equal on both hosts, and restart libvirt")                                 \
    X(FORWARDING_DELAY, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                    \
      "spanning tree on the destination's bridge keeps an arriving guest unreachable",             \
      "turn spanning tree off (nmcli connection modify BRIDGE bridge.stp no), or set the forward " \
      "delay to 2 seconds")                                                                        \
    X(HOOKS_DIFFER, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                        \
      "a libvirt hook of the source is missing or different on the destination",                   \
      "install the same hooks on both hosts, and reload libvirt")                                  \
    X(FILE_ATTRIBUTES, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                     \
      "the copy of a file would lose its owner, group or ACL",                                     \
      "make the accounts and settings of both hosts equal, or use --accept-loss file-attributes")  \
    X(MEDIUM, OF_MOVE, FINAL, BY_ALL,                                                              \
      "a medium in one of the VM's drives is missing on the destination", "eject the medium")      \
    X(FILE, OF_MOVE, FINAL, BY_ALL, "a file that the VM uses is missing on the destination",       \
      "copy the file to the destination")                                                          \
    X(FILE_DIFFERS, OF_MOVE, FINAL, BY_PLANNER | BY_DESTINATION | PASSED_ON,                       \
      "a local backing file, read-only disk or medium has different contents on the destination",  \
      "copy the file to the destination again, or move it to shared storage")                      \
    X(CHECKSUM_PENDING, OF_MOVE, PASSES, BY_PLANNER | BY_DESTINATION | PASSED_ON,                  \
      "a host is still computing the checksum of a file that the VM reads", "try again shortly")   \
    X(DISK_EXISTS, OF_MOVE, FINAL, BY_DESTINATION,                                                 \
      "a disk copy would overwrite a file or device on the destination",                           \
      "move the file away, or use skein migrate --accept-loss destination-files")                  \
    X(DISK_IN_USE, OF_MOVE, FINAL, BY_DESTINATION,                                                 \
      "another VM, image or process on the destination uses the path of a copied disk",            \
      "move one of the two disks to another path")                                                 \
    X(DISK_NO_POOL, OF_MOVE, FINAL, BY_DESTINATION,                                                \
      "the destination has no storage pool in which to create a copied disk",                      \
      "create a pool in that directory, or create a blank image")                                  \
    X(STORAGE_HUNG, OF_MOVE, PASSES, BY_ALL, "a shared mount does not respond",                    \
      "check the file server and the network path to it")                                          \
    X(FIRMWARE, OF_MOVE, FINAL, BY_ALL, "the VM's firmware is missing on the destination",         \
      "install the firmware on the destination")                                                   \
    X(EMULATOR, OF_MOVE, FINAL, BY_ALL,                                                            \
      "the VM's QEMU binary is not at the same path on the destination",                           \
      "install QEMU at the same path on the destination")                                          \
    X(NO_KVM, OF_MOVE, FINAL, BY_ALL,                                                              \
      "the host has no hardware virtualisation (only advice when a host is checked without a "     \
      "VM)",                                                                                       \
      "enable virtualisation in the host's firmware, and load the kvm module")                     \
    X(TPM, OF_MOVE, FINAL, BY_ALL,                                                                 \
      "the destination cannot emulate the VM's TPM, or its state cannot be migrated",              \
      "install swtpm on the destination; shared TPM state needs swtpm 0.8 or later on both hosts") \
    X(NEED, OF_MOVE, FINAL, BY_ALL, "the destination lacks a resource that the VM needs",          \
      "provide the resource on the destination")                                                   \
    X(NUMA, OF_MOVE, FINAL, BY_ALL, "the VM does not fit on the destination's NUMA nodes",         \
      "choose another host")                                                                       \
    X(PINNING, OF_MOVE, FINAL, BY_ALL,                                                             \
      "the VM is pinned to CPUs that the destination lacks, or that another VM is pinned to "      \
      "(only advice)",                                                                             \
      "change the VM's pinning (virsh vcpupin, emulatorpin)")                                      \
    X(QEMU_OLDER, OF_MOVE, FINAL, BY_ALL, "QEMU on the destination is older than on the source",   \
      "upgrade QEMU on the destination")                                                           \
    X(VERSION_DEFECT, OF_MOVE, FINAL, BY_PLANNER | BY_PRECHECK | PASSED_ON,                        \
      "a known defect of libvirt or QEMU breaks this migration",                                   \
      "upgrade the host that the message names, or declare a backported fix in "                   \
      "migration.fixed_defects")                                                                   \
    X(LIBVIRT_OLDER, OF_MOVE, ADVICE, BY_DOCTOR,                                                   \
      "libvirt on the destination is older than on the source",                                    \
      "upgrade libvirt on the destination first; migrate VMs from older to newer versions")        \
    X(SECRET, OF_MOVE, FINAL, BY_ALL,                                                              \
      "the libvirt secret of a disk is not defined on the destination",                            \
      "define the secret on the destination (virsh secret-define, secret-set-value)")              \
    X(MTU, OF_MOVE, FINAL, BY_ALL, "the network has a smaller MTU on the destination",             \
      "raise the MTU on the destination; otherwise large packets are lost")                        \
    X(PORTGROUP, OF_MOVE, FINAL, BY_ALL,                                                           \
      "the network on the destination lacks the VM's port group",                                  \
      "add the port group to the destination's network (virsh net-edit)")                          \
    X(VIRTUALPORT, OF_MOVE, FINAL, BY_ALL,                                                         \
      "the network on the destination uses a different virtual port type (such as Open vSwitch)",  \
      "use the same virtual port type on both hosts")                                              \
    X(NWFILTER, OF_MOVE, FINAL, BY_ALL,                                                            \
      "a network filter of the VM is not defined on the destination",                              \
      "define the filter on the destination (virsh nwfilter-define)")                              \
    X(SECURITY_MODEL, OF_MOVE, FINAL, BY_ALL,                                                      \
      "the destination lacks the security model of the VM's label, or does not confine VMs at "    \
      "all (only advice)",                                                                         \
      "choose a host with the same security model, or remove the VM's security label")             \
    X(OUT_OF_REACH, OF_MOVE, PASSES, BY_DOCTOR, "libvirtd on the destination is unreachable",      \
      "enable libvirtd-tls.socket on the destination, and open its port")                          \
    X(PORTS_CLOSED, OF_MOVE, FINAL, BY_SOURCE,                                                     \
      "the source cannot connect to the destination's QEMU migration ports, or to libvirt's port " \
      "on the migration network (only advice)",                                                    \
      "allow the source to reach the destination's migration ports (see qemu.conf), or set a "     \
      "reachable migration.address on the destination")                                            \
    X(PEER_CERTIFICATE, OF_MOVE, FINAL, BY_DOCTOR,                                                 \
      "the two hosts do not trust each other's TLS certificates",                                  \
      "check both hosts' certificates, and tls_allowed_dn_list on the destination")                \
    X(DEVICE_ABSENT, OF_MOVE, FINAL, BY_DESTINATION,                                               \
      "the disk's path is not a block device on the destination",                                  \
      "map the LUN to the destination and rescan, or activate the volume (lvchange -ay)")          \
    X(DEVICE_DIFFERS, OF_MOVE, FINAL, BY_DESTINATION,                                              \
      "the disk's path refers to a different device on the destination",                           \
      "use a path in /dev/disk/by-id, or give the multipath map the same alias on all hosts")      \
    X(DEVICE_SIZE, OF_MOVE, FINAL, BY_DESTINATION,                                                 \
      "the device has a different size on the destination",                                        \
      "rescan the device, or refresh the volume (lvchange --refresh)")                             \
    X(DEVICE_SAME, OF_MOVE, FINAL, BY_DESTINATION,                                                 \
      "a disk that would be copied is the same device on both hosts",                              \
      "access the device through multipath, so that Skein recognises it as shared")                \
    X(LOAD, OF_MOVE, PASSES, BY_PLANNER, "the destination has no headroom for the VM's load",      \
      "reduce the destination's load or temperature")                                              \
    X(UNKNOWN_LOAD, OF_MOVE, PASSES, BY_PLANNER,                                                   \
      "the VM's load or the destination's headroom is unknown",                                    \
      "wait until the load has been measured")                                                     \
    X(LIMIT, OF_MOVE, PASSES, BY_PLANNER | BY_CHECKER,                                             \
      "a limit on the number of migrations does not allow this move", "raise the limit")           \
    X(MOVES_PER_HOUR, OF_MOVE, PASSES, BY_PLANNER, "the hourly migration limit has been reached",  \
      "wait, or raise moves_per_hour")                                                             \
    X(WRITE_BUDGET, OF_MOVE, PASSES, BY_PLANNER,                                                   \
      "power saving would write more disk data to a host than its budget allows",                  \
      "wait, or raise the setting power.write_budget_gib")                                         \
    X(N_PLUS, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON | BY_CHECKER,                                 \
      "the move would leave too little spare capacity to survive a host failure", "add a host")    \
    X(RULE_ANTI_AFFINITY, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                  \
      "an anti-affinity rule keeps the VMs apart", "relax the rule")                               \
    X(RULE_AFFINITY, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                       \
      "an affinity rule keeps the VMs together", "relax the rule")                                 \
    X(RULE_RUN_ON, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                         \
      "a run-on rule restricts the VM to other hosts", "relax the rule")                           \
    X(RULE_NOT_ON, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                         \
      "a not-on rule forbids the VM on this host", "relax the rule")                               \
    X(RULE_SPREAD, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                         \
      "a spread rule requires the VMs to span more failure domains", "relax the rule")             \
    X(RULE_AT_MOST, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                        \
      "an at-most rule limits the number of hosts that the VMs may use", "relax the rule")         \
    X(RULE_DEPENDS_ON, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                     \
      "a depends-on rule requires the VM to run on the same host as another VM", "relax the rule") \
    X(RULE_EXCLUSIVE, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                      \
      "an exclusive rule reserves the host for other VMs", "relax the rule")                       \
    X(RULE_SEPARATE, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                       \
      "a separate rule keeps the VM away from another group of VMs", "relax the rule")             \
    X(RULES_CONFLICT, OF_MOVE, FINAL, BY_PLANNER | PASSED_ON,                                      \
      "the placement rules contradict each other", "remove one of the rules")                      \
    X(POLICY, OF_MOVE, PASSES, BY_PLANNER, "the policy's filter rejected the move",                \
      "change the policy")                                                                         \
    X(POLICY_ERROR, OF_MOVE, PASSES, BY_PLANNER, "the policy raised an error or timed out",        \
      "fix the policy")                                                                            \
    X(NOT_ASKED, OF_MOVE, PASSES, BY_PLANNER,                                                      \
      "the policy was not evaluated for this host, because there were too many VM and host "       \
      "pairs",                                                                                     \
      "list fewer destinations in the policy")                                                     \
    X(GUARD_BROKEN, OF_MOVE, PASSES, BY_PLANNER, "a guard policy fails to load",                   \
      "fix or revert the guard policy")                                                            \
    X(NO_GAIN, OF_MOVE, PASSES, BY_PLANNER, "no migration achieves the minimum gain",              \
      "lower the minimum gain")                                                                    \
    X(NO_ORDER, OF_MOVE, PASSES, BY_PLANNER,                                                       \
      "no safe sequence of migrations reaches the target placement",                               \
      "free capacity on a third host")                                                             \
    X(DEADLINE, OF_MOVE, PASSES, BY_PLANNER, "the migration would not finish before the deadline", \
      "extend the time window")                                                                    \
    X(NO_HOST, OF_MOVE, FINAL, BY_PLANNER, "no host can accept the VM", "add a host")              \
    X(MANAGER_CLOSED, OF_HOST, ADVICE, BY_DOCTOR,                                                  \
      "the host's manager does not schedule VMs on the host",                                      \
      "enable the host in its manager if the host should accept VMs")                              \
    X(HYPERVISOR_SILENT, OF_HOST, PASSES, BY_DOCTOR,                                               \
      "libvirtd is not responding to the host's agent",                                            \
      "check that libvirtd is running, and read its log")                                          \
    X(POOL_INACTIVE, OF_HOST, FINAL, BY_DOCTOR,                                                    \
      "a storage pool that is set to autostart is inactive",                                       \
      "find out why the pool is inactive, then start it (virsh pool-start)")                       \
    X(NETWORK_INACTIVE, OF_HOST, FINAL, BY_DOCTOR,                                                 \
      "a network that is set to autostart is inactive",                                            \
      "find out why the network is inactive, then start it (virsh net-start)")                     \
    X(SECRET_EMPTY, OF_HOST, FINAL, BY_DOCTOR, "a libvirt secret has no value",                    \
      "set the secret's value (virsh secret-set-value)")                                           \
    X(LIBVIRT_OPEN, OF_HOST, FINAL, BY_DOCTOR,                                                     \
      "libvirtd grants full access to every certificate under the root CA, not only to hosts",     \
      "list the hosts' names in tls_allowed_dn_list, and restart libvirtd")                        \
    X(LIBVIRT_SHUT, OF_HOST, FINAL, BY_DOCTOR,                                                     \
      "libvirt rejects connections from all hosts of the cluster",                                 \
      "list the hosts' names in tls_allowed_dn_list in libvirt's format, and do not require a "    \
      "password")                                                                                  \
    X(LIBVIRT_NO_TLS, OF_HOST, FINAL, BY_DOCTOR,                                                   \
      "libvirt is not listening for TLS connections, so the host cannot receive VMs",              \
      "start libvirtd-tls.socket or virtproxyd-tls.socket")                                        \
    X(LIBVIRT_SYNTAX, OF_HOST, FINAL, BY_DOCTOR, "libvirt rejects one of its configuration files", \
      "correct the reported line")                                                                 \
    X(CEPH_BLOCKLIST, OF_HOST, ADVICE, BY_DOCTOR,                                                  \
      "a failed host's Ceph client cannot be blocklisted",                                         \
      "give the Ceph user the capabilities mon 'profile rbd' and osd 'profile rbd' (ceph auth "    \
      "caps)")                                                                                     \
    X(SOFTWARE_WATCHDOG, OF_HOST, ADVICE, BY_DOCTOR,                                               \
      "sanlock may use a software watchdog, which cannot reset a stalled kernel",                  \
      "load the driver of a hardware watchdog instead of softdog, and restart wdmd")               \
    X(NO_POSTCOPY, OF_HOST, ADVICE, BY_DOCTOR,                                                     \
      "the kernel does not allow QEMU to use post-copy migration",                                 \
      "set vm.unprivileged_userfaultfd = 1 (sysctl)")                                              \
    X(LIBVIRT_PLAIN, OF_HOST, FINAL, BY_DOCTOR, "libvirtd accepts TCP connections without TLS",    \
      "stop libvirtd-tcp.socket; without systemd, set listen_tcp = 0")                             \
    X(LIBVIRT_UNVERIFIED, OF_HOST, FINAL, BY_DOCTOR,                                               \
      "libvirtd does not verify client certificates", "set tls_no_verify_certificate = 0")         \
    X(MIGRATION_UNVERIFIED, OF_HOST, FINAL, BY_DOCTOR,                                             \
      "QEMU does not verify the peer's certificate during migration",                              \
      "set migrate_tls_x509_verify = 1")                                                           \
    X(MIGRATION_PORTS, OF_HOST, FINAL, BY_DOCTOR,                                                  \
      "QEMU's migration ports differ from the ports that the agent and its firewall rules use",    \
      "remove migration.ports from agent.conf, and restart the agent")                             \
    X(FEW_PORTS, OF_HOST, FINAL, BY_DOCTOR,                                                        \
      "QEMU's migration port range is too small: each concurrent incoming migration needs two "    \
      "ports",                                                                                     \
      "raise migration_port_max in qemu.conf")                                                     \
    X(PORT_TAKEN, OF_HOST, ADVICE, BY_DOCTOR, "another program is listening on a migration port",  \
      "move that program to another port, or change the migration port range "                     \
      "(migration_port_min)")                                                                      \
    X(FIREWALL_CLOSED, OF_HOST, ADVICE, BY_DOCTOR,                                                 \
      "firewalld does not open the ports for incoming migrations",                                 \
      "run skein setup again, or open the ports with firewall-cmd --add-port")                     \
    X(NO_LOCK_MANAGER, OF_HOST, FINAL, BY_DOCTOR,                                                  \
      "libvirt has no lock manager to prevent a second copy of a VM from starting",                \
      "set lock_manager = \"lockd\" (or \"sanlock\") on all hosts")                                \
    X(AUTO_SHUTDOWN, OF_HOST, ADVICE, BY_DOCTOR,                                                   \
      "libvirt stops the VMs at a host shutdown before Skein can migrate them",                    \
      "remove the auto_shutdown settings from qemu.conf, and use libvirt-guests.service instead")  \
    X(NO_SECURITY_DRIVER, OF_HOST, ADVICE, BY_DOCTOR,                                              \
      "libvirt's security driver is disabled, so VMs are not confined",                            \
      "remove security_driver from qemu.conf")                                                     \
    X(NO_KEEPALIVE, OF_HOST, FINAL, BY_DOCTOR,                                                     \
      "libvirt's keepalive settings take minutes to detect a dead peer",                           \
      "set keepalive_interval = 5, keepalive_count = 5")                                           \
    X(NO_CERTIFICATE, OF_HOST, FINAL, BY_DOCTOR,                                                   \
      "a certificate of the agent, libvirt or QEMU is missing or invalid",                         \
      "reissue the host's certificates (skein cert issue --host)")                                 \
    X(CERTIFICATE_OLD, OF_HOST, FINAL, BY_DOCTOR,                                                  \
      "a certificate has expired, or expires within two days",                                     \
      "reissue the host's certificates (skein cert issue --host)")                                 \
    X(KEY_OPEN, OF_HOST, ADVICE, BY_DOCTOR, "other users can read the agent's private key",        \
      "run chmod 600 on the key; if the key may have leaked, reissue the certificate and revoke "  \
      "the old one")                                                                               \
    X(NO_TRUST, OF_HOST, FINAL, BY_DOCTOR,                                                         \
      "the agent cannot read its root CA certificates or its certificate revocation list",         \
      "reissue the host's certificates (skein cert issue --host)")                                 \
    X(CRL_OLD, OF_HOST, FINAL, BY_DOCTOR,                                                          \
      "the certificate revocation list has expired, or expires within two days",                   \
      "install a new crl.pem (from skein cert revoke, or by renewing the list)")                   \
    X(FEW_FILES, OF_HOST, FINAL, BY_DOCTOR,                                                        \
      "the open file limit of the agent or libvirtd is too low",                                   \
      "set LimitNOFILE=65536 in the systemd unit")                                                 \
    X(STATE_DISK_FULL, OF_HOST, FINAL, BY_DOCTOR,                                                  \
      "the agent's state directory is low on disk space",                                          \
      "free disk space; the agent stops if it cannot write its journal")                           \
    X(CLOCK_FREE, OF_HOST, FINAL, BY_DOCTOR, "the host's clock is not synchronised",               \
      "run chrony or systemd-timesyncd")                                                           \
    X(LIBVIRT_DEFECT, OF_HOST, ADVICE, BY_DOCTOR,                                                  \
      "the host's libvirt has a known defect that affects migrations",                             \
      "upgrade libvirt, or follow the advice in the message")                                      \
    X(QEMU_DEFECT, OF_HOST, ADVICE, BY_DOCTOR,                                                     \
      "the host's QEMU has a known defect that affects migrations",                                \
      "upgrade QEMU, or follow the advice in the message")                                         \
    X(NO_TEMPERATURE, OF_HOST, ADVICE, BY_DOCTOR,                                                  \
      "the host has no CPU temperature sensor, so overheating cannot trigger migrations",          \
      "load the sensor's driver (modprobe coretemp or k10temp); skein sensors lists the "          \
      "available sensors")                                                                         \
    X(SCHEMA, OF_PLAN, FINAL, BY_CHECKER, "the document is not a valid plan", "")                  \
    X(DIGEST, OF_PLAN, FINAL, BY_CHECKER,                                                          \
      "the digest, ID, snapshot or policy does not match the plan", "")                            \
    X(ID, OF_PLAN, FINAL, BY_CHECKER, "an action's ID is missing or duplicated", "")               \
    X(TYPE, OF_PLAN, FINAL, BY_CHECKER, "an action has an unknown type", "")                       \
    X(PLACE, OF_PLAN, FINAL, BY_CHECKER,                                                           \
      "the VM is not on the action's source host, or the VM or host does not exist", "")           \
    X(MOVABLE, OF_PLAN, FINAL, BY_CHECKER, "the VM is not allowed to move", "")                    \
    X(COMPATIBILITY, OF_PLAN, FINAL, BY_CHECKER,                                                   \
      "the destination does not meet the VM's requirements", "")                                   \
    X(CAPACITY, OF_PLAN, FINAL, BY_CHECKER, "a host's capacity would be exceeded", "")             \
    X(RULE, OF_PLAN, FINAL, BY_PLANNER | BY_CHECKER, "a mandatory (must) rule would be violated",  \
      "")                                                                                          \
    X(ORDER, OF_PLAN, FINAL, BY_CHECKER,                                                           \
      "an action comes too early in the plan, or was not requested", "")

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
