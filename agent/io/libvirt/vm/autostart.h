/* autostart.h - keeps libvirt from starting a VM with its host while Skein keeps the VM off, or
 * while no start gate can guard the VM after a boot.
 *
 * The VM's autostart flag is cleared, and its metadata records that. The record travels with the
 * definition, so the flag returns on whichever host runs the VM next, whoever starts it. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_AUTOSTART_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_AUTOSTART_H

#include "agent/io/libvirt/libvirt.h"

/* Does nothing if the VM has no autostart. */
int autostart_suspend(virDomainPtr dom, struct err *err);
/* Does nothing unless `xml`, the definition of the running VM, records a suspension. */
int autostart_resume(const struct libvirt *lv, virDomainPtr dom, const char *xml, struct err *err);

/* If `is_gate_denied` is set, suspends the autostart of the VMs that the gate should guard after a
 * boot. The leader starts those that a reboot interrupts. Restores the flags when that has ended.
 */
int autostart_stand_in_for_gate(struct libvirt *lv, bool is_gate_denied, struct err *err);

/* Restores all flags, because Skein leaves the host. Adds the names of those VMs that are shut off
 * to `stopped`, one on each line. skein-hostd looks this function up by its name. */
int autostart_resume_all(const char *uri, struct buf *stopped, struct err *err);

#endif
