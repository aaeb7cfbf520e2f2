/* autostart.h - keeps libvirt from starting a VM with its host while Skein keeps the VM off.
 *
 * The VM's autostart flag is cleared, and its metadata records that. The record travels with the
 * definition, so the flag returns on whichever host runs the VM next, whoever starts it. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_AUTOSTART_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_AUTOSTART_H

#include <libvirt/libvirt.h>

#include "proto/base/err.h"

/* Does nothing if the shut-off VM has no autostart. */
int autostart_suspend(virDomainPtr dom, struct err *err);
/* Does nothing unless `xml`, the definition of the running VM, records a suspension. */
int autostart_resume(virDomainPtr dom, const char *xml, struct err *err);

#endif
