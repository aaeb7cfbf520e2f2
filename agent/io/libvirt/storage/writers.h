/* writers.h - derives the keys of the shared disks that a VM writes to (core/base/disk_key.h).
 *
 * | Disk                          | Known by                                      | Scope |
 * |-------------------------------|-----------------------------------------------|-------|
 * | File on a shared file system  | The mount and the path, after local links     | Site  |
 * | Shared block device           | The device's identifier                       | World |
 * | Network disk                  | The protocol, the name and each of its servers | World |
 * | RBD image without monitors    | The name and the configuration file           | Site  |
 * | Volume of a pool              | The file, device or image that it stands for  |       |
 *
 * Any other disk has no key, because an equal name on two hosts would prove nothing.
 * libvirt's hook uses this code, so it reads libvirt's state files and never calls libvirt. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_WRITERS_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_WRITERS_H

#include "agent/io/hypervisor/start_gate.h"

#define WRITERS_RUN_DIRECTORY "/run/libvirt"

struct writers_host {
    const char *mounts; /* see host/probe.h */
    const char *run_directory;
};

/* Sets the keys of vm->disks from the domain XML. */
void writers_describe(const struct writers_host *host, const char *xml, Skein__VmDetail *vm);

int writers_check_start_on(const struct writers_host *host, const char *xml, struct disk_keys *keys,
                           struct err *err);
start_gate_disk_check writers_check_start; /* the same, on this host */

#endif
