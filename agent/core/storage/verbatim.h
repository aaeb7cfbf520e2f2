/* verbatim.h - the rules for copying the files of a shut-off VM. Pure.
 *
 * QEMU copies the contents of a running VM's disks into new images. The files of a shut-off VM are
 * instead copied byte for byte, so the copy loses nothing that is stored in them. disk_check.h
 * applies these rules to such a migration. */
#ifndef SKEIN_AGENT_CORE_STORAGE_VERBATIM_H
#define SKEIN_AGENT_CORE_STORAGE_VERBATIM_H

#include "agent/core/storage/disk_check.h"

/* Returns the settings that copy all of the VM's local disks in its current state. */
const struct migration_choice *verbatim_choose_full_copy(const Skein__VmDetail *vm);

/* The images of a VM are its disks, followed by the files that only the snapshots of a shut-off VM
 * write to. Returns NULL after the last image. */
Skein__DiskImage *verbatim_image_at(const Skein__VmDetail *vm, size_t i);

/* Refuses unless the source can send every file that the disk consists of. */
int verbatim_check_source(const struct disk_move *move, const Skein__DiskImage *disk,
                          struct err *err);

/* Refuses unless the destination can create the disk's file without destroying anything but an old
 * copy of this disk. */
int verbatim_check_target(const struct disk_move *move, const Skein__DiskImage *disk,
                          const struct disk_target *target, enum disk_preparation *ret,
                          struct err *err);

/* Refuses to copy the disk to another path if an image or a snapshot refers to its current one. */
int verbatim_check_path(const struct disk_move *move, const Skein__DiskImage *disk,
                        const char *path, struct err *err);

#endif
