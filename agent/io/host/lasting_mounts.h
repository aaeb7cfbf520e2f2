/* lasting_mounts.h - the file systems that a host should have again after a reboot. Pure. */
#ifndef SKEIN_AGENT_IO_HOST_LASTING_MOUNTS_H
#define SKEIN_AGENT_IO_HOST_LASTING_MOUNTS_H

#include <stddef.h>

/* Lists the mount points of disks, shared file systems and automounts in a mount table (probe.h),
 * without those of containers and removable media. Free the sorted list with texts_free(). */
size_t lasting_mounts_list(const char *mounts, char ***ret);

#endif
