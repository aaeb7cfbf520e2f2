/* state.h - the state that libvirt keeps for a VM outside its running definition
 * (planner/core/model/inventory.h): describing it, comparing it between hosts, and transferring it.
 */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_STATE_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_STATE_H

#include "agent/io/definition/state.h"
#include "agent/io/host/probe.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"

#define STATE_SAVE_DIRECTORY "/var/lib/libvirt/qemu/save"

/* ---- vm/state.c: what a VM has ---- */

/* Adds to d->vm its state items, and the blockers and needs that follow from them and from its
 * persistent definition. text is the definition from which d was read. */
void state_describe(virDomainPtr dom, const char *text, const Skein__HostCapability *home,
                    const struct host_pools *pools, struct domain_xml *d);

/* Adds a blocker if a job other than a migration is running on the VM. */
void state_describe_job(virDomainPtr dom, Skein__VmDetail *vm);

/* Returns true if the VM has a blocker with this code. */
bool state_is_blocked_by(const Skein__VmDetail *vm, enum fit_code code);

/* A needs_file function (definition/needs.h); arg is the host's struct host_pools. */
bool libvirt_name_file(const void *arg, const char *name, char *ret, size_t size);

char *state_save_path(virDomainPtr dom); /* of its managed save image; the caller frees it */
bool state_has_managed_save(virDomainPtr dom, bool local);
/* Returns true only if it is certain that nothing is at the path. */
bool state_file_is_gone(const char *mounts, const char *path);
bool state_is_shared(const struct host_pools *pools, const char *path);
bool state_find_shared_mount(const struct host_pools *pools, const char *path,
                             struct probe_mount *ret);

/* Adds a finding if the other host has an old definition that is in the way of the VM. */
void state_find_stale_definition(virDomainPtr dom, const char *to, virConnectPtr there,
                                 struct hv_findings *f);

/* ---- vm/contents.c: objects that hosts know by name, but must have with equal contents ----
 */

/* These add to cap's offers: the host's network filters with their digests, the digests of one
 * network, and the names of the private secrets. */
void contents_offer_filters(virConnectPtr conn, Skein__HostCapability *cap);
void contents_offer_network(const char *xml, Skein__HostCapability *cap);
void contents_offer_private_secrets(virConnectPtr conn, Skein__HostCapability *cap);
/* Adds what only the host itself can report: digests of secrets, lock manager and save images. */
void contents_offer_own(virConnectPtr conn, const struct host_pools *pools,
                        Skein__HostCapability *cap);
/* Returns a number that changes when any of these objects changes on this machine. */
uint64_t contents_stamp(const struct host_pools *pools);

/* For each filter, network and secret that the VM needs by name, adds a need for home's digest. */
void contents_require(const Skein__HostCapability *home, Skein__VmDetail *vm);

/* Adds a finding for each secret of the VM that has another value on the other host. */
void contents_compare_secrets(virConnectPtr here, const Skein__VmDetail *vm, const char *to,
                              virConnectPtr there, struct hv_findings *f);

/* ---- migration/paused.c ---- */

/* Required before a paused VM is migrated or its disks are copied. Does nothing in other states. */
int paused_activate_disks(virDomainPtr dom, struct err *err);

/* ---- migration/transfer.c ---- */

/* Called before the migration. Records the VM's state durably, copies its files to the destination
 * and removes its snapshot metadata. Whatever the result, libvirt_transfer() completes or reverts
 * this if transfer_is_pending(). */
int transfer_begin(struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                   struct err *err);
/* Called when libvirt reports that the migration has failed. */
void transfer_note_failure(struct libvirt *lv, virDomainPtr dom, const struct hv_move *move);
/* Returns true if this process is migrating the VM. */
bool transfer_vm_is_migrating(struct libvirt *lv, const char *uuid);
bool transfer_is_pending(const struct libvirt *lv, const char *uuid);
/* ERR_INCOMPATIBLE if the transfer of an earlier migration is still pending. */
int transfer_check_none_pending(const struct libvirt *lv, const struct hv_move *move,
                                struct err *err);

#endif
