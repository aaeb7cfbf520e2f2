/* file.h - small files, whole: read with a bound, written atomically with their mode. */
#ifndef SKEIN_TLS_PKI_FILE_H
#define SKEIN_TLS_PKI_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "proto/base/err.h"
#include "proto/base/file_read.h"

#define FILE_KEY_MODE 0600
#define FILE_PUBLIC_MODE 0644
#define FILE_SELINUX_LABEL "security.selinux" /* the extended attribute */
#define FILE_ANY_GROUP ((gid_t)-1)            /* leave the group as it comes */

/* Write beside it, sync, rename over: a reader sees the old file or the new one. The mode and the
 * group are set before the first byte is written. */
int file_write(const char *path, const void *data, size_t len, mode_t mode, gid_t group,
               struct err *err);

/* Like file_write(), for an event loop that must not wait for the disk. A power cut can lose the
 * file. */
int file_write_unsynced(const char *path, const void *data, size_t len, mode_t mode,
                        struct err *err);

/* Writes the text to a file that all users may read. */
int file_write_world_readable(const char *path, const char *text, struct err *err);

/* These functions work on DIRECTORY/NAME. */
int file_read_in_dir(const char *directory, const char *name, size_t max, char **ret,
                     struct err *err);
int file_write_world_readable_in_dir(const char *directory, const char *name, const char *text,
                                     struct err *err);

/* Writes a private key. A different key that is already there is never lost: it is kept as
 * PATH.replaced-N, with the first unused number. */
int file_write_key(const char *path, const char *pem, mode_t mode, gid_t group, struct err *err);

/* The directory and those above it; existing ones are left as they are. */
int file_make_directory(const char *path, mode_t mode, struct err *err);

bool file_exists(const char *path);

#endif
