/* needs.h - what VMs want of a host beyond room, processor, storage and networks: a secret, an
 * address, a file, a firmware. Pure.
 *
 * A VM needs "KIND@OF:VALUE", a host offers "KIND:VALUE"; the two lines are made by the same rules
 * where either is looked at (agent/io/libvirt/host/offers.c). "file/cd" is offered as "file" is.
 * One row below says what is refused, and how to mend it: a new kind is a row there, and who reads
 * it from definition and host. A host that has more of what is an amount ("mtu:br0 9000") has
 * enough. A host that lists nothing of a kind ("KIND:" alone would say: none) is not held to it: it
 * checks by itself when the VM is to arrive. Two kinds are the other way round: "vacant:5901" is
 * met unless the host lists "busy:5901", and "present:PATH" unless it lists "absent:PATH".
 *
 * "rules:NAME DIGEST", "segment:" and "value:" compare content: they are met unless the host lists
 * NAME with another digest. "stale:HOST" is met on every host but HOST. If OF begins with
 * NEED_NEXT_START, only the persistent definition has the need. Such a need of a secret is not met
 * if the secret is private on the VM's host ("unverified:NAME") or on this one ("private:NAME").
 *
 * "console:", "confinement:", "setting:" and "swtpm:" have a list of words. They are met unless the
 * host lists "lacks:WORD" for one of them. "writable:MOUNT" is met unless it lists
 * "read-only:MOUNT". */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_NEEDS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_NEEDS_H

#include "planner/core/constraints/fit.h"

#define NEED_NEXT_START '+'
#define NEED_WRITABLE "writable"
#define NEED_BOOT_FILE "boot" /* always met; the VM's host replaces it with a "same" need */
#define OFFER_READ_ONLY "read-only"
#define OFFER_LACKS "lacks"

/* "same:PATH DIGEST" is met unless the host lists "digest:PATH" with another checksum. */
#define NEEDS_DIGEST_PENDING "?" /* still being computed */
#define NEEDS_DIGEST_NONE "-"    /* the file is unreadable, or a VM writes to it */

/* kind, code, what is said, the remedy: {vm}, {host}, {of} and {value} stand for the names. */
#define NEED_KINDS(X)                                                                              \
    X("address", LISTEN_ADDRESS, "{vm} listens at {value} ({of}), an address that {host} lacks",   \
      "set the listen address to 0.0.0.0 (virsh edit {vm}), and restart the VM")                   \
    X("file/cd", MEDIUM, "{host} lacks {value}, the medium in drive {of} of {vm}",                 \
      "eject the medium: virsh change-media {vm} {of} --eject --live (add --config if the VM is "  \
      "persistent)")                                                                               \
    X("file/disk", FILE, "{host} lacks {value}, which {vm} reads as disk {of}",                    \
      "copy the file to the same path on {host}, or detach the disk: virsh detach-disk {vm} {of} " \
      "--live")                                                                                    \
    X("vacant", PORT_BUSY, "{vm} listens on port {value} ({of}), which is in use on {host}",       \
      "set another port or autoport='yes' (virsh edit {vm}), and restart the VM")                  \
    X("vacant/tap", TAP_BUSY, "the name of tap device {value} of {vm} is in use on {host}",        \
      "change or remove the interface's <target> (virsh edit {vm}), and restart the VM")           \
    X("device", NEED, "{host} lacks device {value}, which {vm} uses ({of})",                       \
      "create a device of that name on {host}, or detach the device from the VM (virsh "           \
      "detach-device {vm})")                                                                       \
    X("file", FILE, "{host} lacks {value}, which {vm} uses ({of})",                                \
      "copy the file to the same path on {host}")                                                  \
    X("present", FILE, "{host} lacks {value}, which {vm} uses ({of})",                             \
      "provide that file or device on {host}, or remove it from the VM (virsh edit {vm})")         \
    X("file/backing", FILE, "{host} lacks {value}, a backing file of disk {of} of {vm}",           \
      "copy the file to {host}, or flatten the disk: virsh blockpull {vm} {of} --wait")            \
    X("same", FILE_DIFFERS, "{value}, which {vm} reads as {of}, has different contents on {host}", \
      "copy the file to {host} again, or move it to shared storage")                               \
    X("same/backing", FILE_DIFFERS,                                                                \
      "{host} has no identical copy of {value}, a backing file of disk {of} of {vm}",              \
      "copy the file to {host}, or merge it into the disk: virsh blockpull {vm} {of} --wait")      \
    X("same/pending", CHECKSUM_PENDING,                                                            \
      "the checksum of {value}, which {vm} reads ({of}), is not ready yet", "try again shortly")   \
    X("file/firmware", FIRMWARE, "{host} lacks firmware {value}, with which {vm} was started",     \
      "install the same firmware on {host} (Debian: ovmf)")                                        \
    X("emulator", EMULATOR, "{host} lacks {value}, the emulator of {vm}",                          \
      "install QEMU on {host} at the same path, or create a symbolic link at that path")           \
    X("accelerator", NO_KVM, "{host} has no hardware virtualisation, which {vm} needs",            \
      "enable virtualisation in the host's firmware, and load the kvm module")                     \
    X("guest", ARCH, "{vm} has architecture {value}, which QEMU on {host} does not emulate",       \
      "install QEMU for {value} on {host}")                                                        \
    X("clock", NEED,                                                                               \
      "{vm} needs a TSC frequency of {value} Hz, which {host} neither has nor can scale to",       \
      "choose another host, or remove the TSC frequency (virsh edit {vm}) and restart the VM")     \
    X("link", STORAGE,                                                                             \
      "{value} leads to no shared storage on {host}, but {vm} uses that path for disk {of}",       \
      "create the same symbolic link on {host} (ln -s)")                                           \
    X("link/file", STORAGE,                                                                        \
      "{value} leads to no shared storage on {host}, but {vm} uses that path ({of})",              \
      "mount the shared storage on {host}, or create the same symbolic link")                      \
    X("tpm", TPM, "{host} cannot emulate the TPM of {vm}",                                         \
      "install swtpm and swtpm-tools on {host}")                                                   \
    X("swtpm", TPM, "swtpm on {host} lacks the feature {value}, which the TPM of {vm} needs",      \
      "upgrade swtpm on {host}")                                                                   \
    X("swtpm/state", TPM,                                                                          \
      "{host} keeps TPM state on shared storage, but the state of {vm} is local",                  \
      "shut {vm} down, and move its state to the same shared storage")                             \
    X("console", CONSOLE_WEAKER,                                                                   \
      "the {of} console of {vm} would be less protected on {host}, which lacks {value} in "        \
      "qemu.conf",                                                                                 \
      "change qemu.conf on {host} and restart libvirt, or use --accept-loss console")              \
    X("confinement", CONFINEMENT_WEAKER,                                                           \
      "{vm} would be less confined on {host}, which lacks {value} in qemu.conf",                   \
      "change qemu.conf on {host} and restart libvirt, or use --accept-loss confinement or, for "  \
      "a restart, the VM tag ha.weaker-confinement=yes")                                           \
    X("setting", SETTING_DIFFERS, "{host} lacks {value} in qemu.conf, which {vm} depends on",      \
      "change qemu.conf on {host}, and restart libvirt")                                           \
    X("writable", STORAGE, "{value} is mounted read-only on {host}, but {vm} writes to it",        \
      "mount it read-write on {host}")                                                             \
    X("vendor", CPU_VENDOR,                                                                        \
      "{vm} needs a CPU from {value}, but {host} has a CPU from another vendor",                   \
      "choose a host with a CPU from {value}")                                                     \
    X("secret", SECRET, "{host} does not know secret {value}, which {of} of {vm} needs",           \
      "define the secret on {host} too (virsh secret-define, secret-set-value)")                   \
    X("value", SECRET, "secret {value}, which {of} of {vm} needs, has another value on {host}",    \
      "set the same value on both hosts (virsh secret-set-value)")                                 \
    X("unverified", SECRET,                                                                        \
      "secret {value}, which {of} of {vm} needs at the next start, is private, so Skein cannot "   \
      "compare it with that of {host}",                                                            \
      "make sure that both hosts have the same value, then use --accept-loss next-start")          \
    X("filter", NWFILTER, "{host} lacks network filter {value}, which {vm} needs",                 \
      "define the filter on {host} too (virsh nwfilter-define)")                                   \
    X("rules", NWFILTER_DIFFERS,                                                                   \
      "network filter {value} of {vm}, or a filter that it refers to, has different rules on "     \
      "{host}",                                                                                    \
      "make the filters equal (virsh nwfilter-dumpxml, nwfilter-define), or use --accept-loss "    \
      "network-filters")                                                                           \
    X("segment", NETWORK_DIFFERS,                                                                  \
      "network {value} of {vm} has different VLAN tags or isolation on {host}",                    \
      "make the networks equal (virsh net-edit), or use --accept-loss networks")                   \
    X("network", NETWORK, "{host} lacks network {value}, which {vm} needs",                        \
      "create the network on {host}")                                                              \
    X("storage", STORAGE, "{host} lacks storage {value}, which holds disk {of} of {vm}",           \
      "attach the storage to {host}")                                                              \
    X("machine", MACHINE, "{host} lacks machine type {value}, which {vm} needs",                   \
      "upgrade QEMU on {host}")                                                                    \
    X("model", CPU_MODEL, "{host} cannot run CPU model {value}, which {vm} needs",                 \
      "choose an older CPU model (virsh edit {vm})")                                               \
    X("stale/name", STALE_DEFINITION,                                                              \
      "{host} has an old definition of {vm} with the same UUID and the name {of}",                 \
      "make {vm} persistent if it is transient, then remove the old definition on {host} "         \
      "(virsh undefine --keep-nvram --keep-tpm {of})")                                             \
    X("stale/state", STALE_DEFINITION,                                                             \
      "{host} has an old definition of {vm} with outdated state ({of})",                           \
      "only {host} has that state, so save what you need (virsh dumpxml {vm}), including "         \
      "snapshots and checkpoints, before you undefine it there; see skein status")                 \
    X("stale/nvram", NVRAM_IN_USE,                                                                 \
      "VM {of} on {host} keeps its UEFI variables at the same path as {vm}",                       \
      "give one of the two VMs another <nvram> path (virsh edit)")                                 \
    X("label", SECURITY_MODEL,                                                                     \
      "{vm} has a security label of model {value}, which {host} does not use",                     \
      "set security_driver in qemu.conf on {host}, or choose a host that uses this security "      \
      "model")                                                                                     \
    X("pool", STORAGE, "{host} has no active pool {value}, which holds disk {of} of {vm}",         \
      "define the pool on {host} with the same storage, and start it (virsh pool-start {value})")  \
    X("portgroup", PORTGROUP, "{host} lacks port group {value}, which {vm} needs",                 \
      "add the port group to the network on {host} (virsh net-edit)")                              \
    X("port", VIRTUALPORT,                                                                         \
      "{vm} needs virtual ports of type {value}, but the network on {host} has another type",      \
      "use the same virtual port type on both hosts")                                              \
    X("processors", PINNING, "{vm} is pinned to CPUs that {host} does not have",                   \
      "change the VM's CPU pinning (virsh vcpupin {vm}, virsh emulatorpin {vm})")                  \
    X("nodes", NUMA, "{vm} is bound to NUMA nodes that {host} does not have",                      \
      "choose a host that has these NUMA nodes, or change the VM's <numatune> (virsh numatune "    \
      "{vm})")                                                                                     \
    X("mtu", MTU, "{vm} needs the MTU {value}, but the MTU on {host} is smaller",                  \
      "raise the MTU on {host}, or larger packets will be lost")

/* The code with which a host that does not meet the need is refused. */
enum fit_code needs_code(const struct model_need *need);

/* FIT_OK, FIT_FILE_DIFFERS or FIT_CHECKSUM_PENDING. there is NULL if the destination has not
 * reported the file; it then compares the checksums when the VM is to arrive. */
enum fit_code needs_compare_digests(const char *here, const char *there);
/* Does the host report that this storage does not respond? */
bool needs_storage_hangs(const struct model_host *h, const char *storage);

/* The first need from *item on that is not met; *item is then behind it. */
enum fit_code needs_check(const struct model_vm *vm, const struct model_host *h, int *item,
                          struct fit_refusal *ret);

#endif
