/* monitor.h - asks a VM's QEMU directly, for what libvirt does not know or offer.
 * libvirt then marks the VM as tainted ("custom-monitor"). */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_MONITOR_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_MONITOR_H

#include <jansson.h>
#include <libvirt/libvirt.h>

#include "proto/base/err.h"

/* Takes arguments, which may be NULL. *ret, unless ret is NULL, receives a new reference. */
int monitor_run(virDomainPtr dom, const char *name, json_t *arguments, json_t **ret,
                struct err *err);

/* Asks QEMU to close an image. QEMU refuses if a device, a job or another image uses it. */
void monitor_close_unused_image(virDomainPtr dom, const char *path);

#endif
