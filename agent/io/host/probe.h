/* probe.h - small facts that the kernel tells about this host. Parsers are pure; readers read the
 * files of /proc and /sys. What cannot be read or is nonsense is QUANTITY_UNKNOWN, never 0. */
#ifndef SKEIN_AGENT_IO_HOST_PROBE_H
#define SKEIN_AGENT_IO_HOST_PROBE_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/units.h"

/* Pressure stall information: the share of the last 10 s in which some task waited, thousandths of
 * a percent. The text is that of /proc/pressure/X. */
milli probe_psi_parse(const char *text);

milli probe_read_psi(const char *path);

/* The text of a file in /proc or /sys, to be freed. NULL if the file cannot be read. */
char *probe_read_text(const char *path);

/* MiB that new programs could take without swapping: MemAvailable of /proc/meminfo's text. */
int64_t probe_available_parse(const char *meminfo);
/* MiB of ZFS's cache above its minimum, which Linux does not count there and which ZFS gives back:
 * of /proc/spl/kstat/zfs/arcstats' text; 0: none. */
int64_t probe_arc_parse(const char *arcstats);
int64_t probe_available_mib(void); /* with both */
/* Returns the memory that KSM saves by merging equal pages, or 0. */
uint64_t probe_merged_mib(void);
/* Returns the rate at which one core compresses this program with zstd level 3, or 0. */
uint32_t probe_zstd_mib_s(void);

/* The table of mounts, /proc/self/mounts' text; the caller frees it. NULL: unreadable. */
char *probe_mounts(void);

/* A file system, as the table says. Nothing is touched: a dead NFS server must not hang us. */
struct probe_mount {
    char source[512]; /* "filer:/export/vms" */
    char type[64];
    char target[256];
    char address[64]; /* of an NFS server, as the kernel uses it; otherwise "" */
    bool shared;      /* of a kind that other hosts mount too */
};

/* The table's next line; *mounts advances. False: there is none. */
bool probe_mount_next(const char **mounts, struct probe_mount *ret);

/* The one that path (absolute, clean) stands on. False: none. */
bool probe_mount_of(const char *mounts, const char *path, struct probe_mount *ret);

/* The text of /proc/1/mountinfo, or NULL. A service's own table shows the read-only mounts of its
 * sandbox, which QEMU does not have. The caller frees it. */
char *probe_host_mountinfo(void);
/* Returns true if the top mount at the mount point, or its file system, is read-only. */
bool probe_is_read_only(const char *mountinfo, const char *mount_point);

/* Where path leads by this host's symbolic links; the caller frees it. Links on a shared file
 * system are not followed, for that would touch it. */
char *probe_follow(const char *mounts, const char *path);
bool probe_is_shared(const char *mounts, const char *path); /* where it leads */

/* Which shared file system stands where, the same on all hosts that have it there: "nfs
 * filer:/export/vms on /srv/vms". "" where it is too long. */
void probe_mount_identity(const struct probe_mount *m, char *ret, size_t size);
/* The same with the server's address instead of its name. Returns false if that adds nothing. */
bool probe_mount_identity_by_address(const struct probe_mount *m, char *ret, size_t size);

/* The paths of a device of several ("mpath-" of the device mapper's): all, and those that work, as
 * sysfs (mostly "/sys") says. False: path is no such device. */
struct probe_multipath {
    unsigned all, up;
};

bool probe_multipath(const char *sysfs, const char *path, struct probe_multipath *ret);

#endif
