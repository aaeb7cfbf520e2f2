/* definition_sync.h - makes the persistent definitions of this host's VMs durable.
 *
 * libvirt syncs a definition's file and renames it, but does not sync the directory. Until that
 * happens, a power cut brings the previous definition back. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_DEFINITION_SYNC_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_DEFINITION_SYNC_H

#include "proto/base/err.h"

/* Call this after a pivot, and before deleting a file that the previous definition names. */
int definition_sync_all(struct err *err);

#endif
