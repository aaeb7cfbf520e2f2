/* media.h - media that only a running QEMU still has. Calls block.
 *
 * virt-install --cloud-init deletes its image and leaves the drive empty in the persistent
 * definition. No other host can open that file, and the VM would lose it at its next stop anyway.
 */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_MEDIA_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_MEDIA_H

#include <libvirt/libvirt.h>

#include "agent/io/definition/needs.h"
#include "agent/io/definition/state.h"

/* Lists the read-only drives whose file is gone and is not in the persistent definition. */
void media_list_vanished(virDomainPtr dom, const char *live_xml, struct state_strings *ret);

/* Describes the VM as it is after the ejection, with a need NEED_EJECT for each drive. */
void media_describe(virDomainPtr dom, const char *live_xml, struct vm_needs *needs,
                    struct domain_xml *d);

/* Fails if a guest keeps the tray locked, which means that it still uses the medium. */
int media_eject_vanished(virDomainPtr dom, struct err *err);

#endif
