/* mounts.h - detects shared file systems whose server does not respond.
 *
 * A system call on such a mount can block for as long as the server is down, so every access runs
 * in a thread of its own that the caller can abandon. The state belongs to the process and is
 * thread-safe. The parameter mounts is the mount table (host/probe.h). */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_MOUNTS_H
#define SKEIN_AGENT_IO_HOST_STORAGE_MOUNTS_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"

/* Starts a probe of each shared mount that is due. Never blocks. */
void mounts_poll(const char *mounts);

/* Copies the mount point of the index-th hung mount. Returns false if there is no such mount. */
bool mounts_hung(size_t index, char *ret, size_t size);

/* Probes the mount that holds path now, and waits briefly. Returns ERR_UNAVAILABLE if the mount
 * does not respond. A local path always passes. */
int mounts_verify(const char *mounts, const char *path, struct err *err);

/* Returns true if path is on a FUSE mount that is not shared storage and does not respond. Waits
 * briefly the first time, and does not follow symbolic links. */
bool mounts_is_on_hung_fuse(const char *mounts, const char *path);

/* Returns true if path is on a shared or FUSE mount that hangs or has lost its server. Waits
 * briefly, and does not follow symbolic links. */
bool mounts_is_dead(const char *mounts, const char *path);

/* Is the file system at path known to support hole punching? Otherwise QEMU writes zeros to every
 * unused block of a raw copy. Local file systems are assumed to support it. */
bool mounts_punch_holes(const char *mounts, const char *path);

/* Runs call(data), which accesses path. On a shared mount the call works on a copy of the size
 * bytes of data, which therefore must not contain pointers. Returns false, with data unchanged, if
 * the mount did not respond in time. */
bool mounts_call(const char *mounts, const char *path, void (*call)(void *data), void *data,
                 size_t size);

#endif
