/* served_disks.h - detects single disks and shares that this host provides to other machines. The
 * storage systems that the survey and rolling updates also know are in storage/served_storage.h.
 * Blocks. */
#ifndef SKEIN_AGENT_IO_HOST_SERVED_DISKS_H
#define SKEIN_AGENT_IO_HOST_SERVED_DISKS_H

#include <stddef.h>

/* Appends those of "NBD", "SMB", "AoE", "DRBD" and "NVMe-oF" that the host serves to the list. root
 * precedes the paths below /proc and /sys, and is normally "". */
void served_disks_add(const char *root, char ***list, size_t *n);

#endif
