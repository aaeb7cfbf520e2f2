/* open_images.h - verifies that the path of each image still leads to the file that QEMU has open.
 *
 * QEMU keeps using a deleted or replaced file, but a migration, a restore or a start opens the path
 * again. QEMU has one descriptor for each layer of each disk, so each layer needs its own match.
 *
 * | File at the path                                     | Result                            |
 * |------------------------------------------------------|-----------------------------------|
 * | QEMU has it open                                     | Unchanged                         |
 * | QEMU has it open, but the file server has dropped it | Replaced; the inode was reused    |
 * | QEMU has its inode open, but on another mount        | Unknown                           |
 * | Inaccessible, or QEMU's descriptors are              | Unknown                           |
 * | None                                                 | Deleted, if the guest writes to it|
 * | Any other                                            | Replaced                          |
 *
 * Other checks cover a missing backing file or medium, because the guest cannot get other data. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_OPEN_IMAGES_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_OPEN_IMAGES_H

#include <libvirt/libvirt.h>
#include <sys/types.h>

#include "agent/io/definition/xml_disk.h"

/* Adds a blocker to d->vm for each disk with a deleted, replaced or unknown image. pid is the VM's
 * QEMU process, and mounts is the mount table (host/probe.h). Returns true if the images of all
 * writable disks are known to be unchanged. */
bool open_images_describe_process(pid_t pid, const char *mounts, const struct disk_chains *chains,
                                  struct domain_xml *d);
/* The same for a domain. Adds nothing unless a QEMU process runs it. */
bool open_images_describe(virDomainPtr dom, const char *mounts, const struct disk_chains *chains,
                          struct domain_xml *d);

/* Returns true if the VM has one of those blockers. */
bool open_images_have_blocker(const Skein__VmDetail *vm);

/* Examines the files now. Returns ERR_CONFLICT if only QEMU may still have a writable disk's data,
 * 1 if the images of all writable disks are known to be unchanged, and 0 if that is unknown. */
int open_images_verify(virDomainPtr dom, struct err *err);

/* Returns true if the path is known to lead to no file, or to one that the VM's QEMU has not open.
 */
bool open_images_is_path_lost(virDomainPtr dom, const char *mounts, const char *path);

#endif
