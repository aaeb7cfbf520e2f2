/* kept_metadata.h - keeps the snapshot and checkpoint metadata of a definition that is removed.
 *
 * A VM restarts on another host without this metadata, so its old host has the only copy. The VM's
 * disks may have changed since, so an operator decides whether to redefine the metadata. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_KEPT_METADATA_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_KEPT_METADATA_H

#include "agent/io/libvirt/libvirt.h"

/* Writes a shell script that redefines the metadata to STATE_DIR/kept-metadata, and records the
 * script as a leftover file. Does nothing if the VM has no such metadata. */
int kept_metadata_save(const struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                       struct err *err);

#endif
