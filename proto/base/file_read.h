/* file_read.h - reads a whole file, up to a limit. */
#ifndef SKEIN_PROTO_BASE_FILE_READ_H
#define SKEIN_PROTO_BASE_FILE_READ_H

#include <stddef.h>

#include "proto/base/err.h"

/* The limit for a snapshot file. A snapshot of 10,000 hosts has about a tenth of this size. */
#define SNAPSHOT_MAX ((size_t)1 << 30)

/* Like open(2), but if permission is denied, falls back to the callback from
 * file_set_open_fallback(). All the functions below open their files in this way. */
int file_open(const char *path, int flags);
void file_set_open_fallback(int (*opener)(const char *path, int flags)); /* not thread-safe */

/* Returns the content as a NUL-terminated string, to be freed. ret_len may be NULL.
 * Fails with ERR_NOT_FOUND, ERR_IO, or ERR_LIMIT if the file has more than max bytes. */
int file_read(const char *path, size_t max, char **ret, size_t *ret_len, struct err *err);

/* The same for a file that users write. The path "-" means standard input. Removes a byte order
 * mark, and fails with ERR_INVALID if the file is UTF-16 or standard input is empty. */
int file_read_text(const char *path, size_t max, char **ret, size_t *ret_len, struct err *err);

/* Returns 3 if the text begins with a UTF-8 byte order mark, and otherwise 0. */
size_t file_bom_length(const char *text, size_t len);
int file_io_error(struct err *err, const char *path); /* reports errno for this path */

#endif
