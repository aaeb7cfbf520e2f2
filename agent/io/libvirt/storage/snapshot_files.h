/* snapshot_files.h - the local files that a shut-off VM has only because of its snapshots: saved
 * memory, the earlier top layers of its disks, and the overlays of other branches. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_SNAPSHOT_FILES_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_SNAPSHOT_FILES_H

#include "agent/io/libvirt/host/host.h"

/* Fills vm->snapshot_files, and marks these files among the backing files in vm->disks. A file that
 * a copy would need but cannot transfer is listed as unsupported. */
void snapshot_files_describe(virDomainPtr dom, const struct host_pools *pools, Skein__VmDetail *vm);

#endif
