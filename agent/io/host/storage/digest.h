/* digest.h - checksums of local files that a guest reads but a migration does not copy.
 *
 * Results are cached for as long as the file is unchanged. Small files are read at once, large ones
 * in a background thread, at a limited rate and only while they are being requested. The cache
 * belongs to the process and is thread-safe. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_DIGEST_H
#define SKEIN_AGENT_IO_HOST_STORAGE_DIGEST_H

#include <stdbool.h>

#define DIGEST_SIZE 33 /* the first 128 bits of a SHA-256 in hexadecimal, and a NUL */

/* Keeps the checksums of large files in this directory, so that they survive a restart. */
void digest_open(const char *state_dir);

/* Sets ret to the checksum, to NEEDS_DIGEST_PENDING, or to NEEDS_DIGEST_NONE if the file cannot be
 * read (planner/core/constraints/needs.h). Holes do not change the checksum. Returns false if path
 * is not a regular file. The path must not be on a shared mount. */
bool digest_file(const char *path, char ret[DIGEST_SIZE]);

#endif
