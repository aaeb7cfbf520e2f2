/* open_images.h - detects an image that was deleted or replaced while a VM has it open.
 *
 * QEMU keeps using the old file, but a migration, a restore or a start opens the path again. The
 * kernel hides QEMU's descriptors from the packaged services, so the evidence is the lock that QEMU
 * holds on every open image.
 *
 * | File at the path                              | Result                                      |
 * |-----------------------------------------------|---------------------------------------------|
 * | None                                          | Deleted, unless it is a backing file        |
 * | Locked                                        | Unchanged; this process remembers its inode |
 * | Unlocked, and its inode is remembered         | Replaced if the inode differs               |
 * | Any other, of a running VM or in qcow2 format | Replaced                                    |
 * | Any other                                     | Unchanged                                   |
 *
 * The third row allows for a file server that has lost its locks. The last row allows for a paused
 * VM's raw images, which have no lock after a migration until the VM resumes. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_OPEN_IMAGES_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_OPEN_IMAGES_H

#include <libvirt/libvirt.h>

#include "agent/io/definition/xml_disk.h"

/* A QEMU process. */
struct image_holder {
    const char *mounts; /* see host/probe.h */
    unsigned domain_id;
    bool is_running;
};

/* Adds a blocker to d->vm for each writable disk with a deleted or replaced image. */
void open_images_describe_holder(const struct image_holder *holder,
                                 const struct disk_chains *chains, struct domain_xml *d);
/* The same for a domain. Does nothing unless a QEMU process runs it. */
void open_images_describe(virDomainPtr dom, const char *mounts, const struct disk_chains *chains,
                          struct domain_xml *d);

/* Returns that blocker, or NULL. */
const char *open_images_find_blocker(const Skein__VmDetail *vm);

/* Examines the files now. Returns ERR_CONFLICT if the VM would get that blocker. */
int open_images_verify(virDomainPtr dom, struct err *err);

#endif
