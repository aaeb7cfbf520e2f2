/* boot_files.h - makes a migration compare the local files that QEMU reads at its start, such as a
 * kernel, an initrd or an Ignition file.
 *
 * A restart after a host failure does not compare them, because the VM would otherwise stay down.
 */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_BOOT_FILES_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_BOOT_FILES_H

#include "proto/codec.h"

/* Replaces each NEED_BOOT_FILE need with a need for the file's current checksum. No event reports a
 * change of such a file, so call this for each new copy of the VM's description. */
void boot_files_require_checksums(Skein__VmDetail *vm);

#endif
