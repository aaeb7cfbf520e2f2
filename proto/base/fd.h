/* fd.h - closes a descriptor, stream or directory at the end of its scope. For example:
 * _cleanup_(closep) int fd = open(...). */
#ifndef SKEIN_PROTO_BASE_FD_H
#define SKEIN_PROTO_BASE_FD_H

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/base/util.h"

static inline void closep(const int *fd)
{
    if (*fd >= 0)
        close(*fd);
}

/* Repeats write() until all bytes are written. Returns 0, or -1 with errno set. */
static inline int write_all(int fd, const void *data, size_t len)
{
    for (const char *rest = data; len > 0;) {
        ssize_t n = write(fd, rest, len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return -1;
        rest += n;
        len -= (size_t)n;
    }
    return 0;
}

DEFINE_CLEANUP(FILE, fclose)
DEFINE_CLEANUP(DIR, closedir)

/* Loops over the entries of a directory, including "." and "..", and declares `dir` and `entry`.
 * A directory that cannot be opened has no entries. */
#define FOR_EACH_DIR_ENTRY(entry, dir, path)                                                       \
    for (_cleanup_(closedirp) DIR *dir = opendir(path); dir != NULL; closedir(TAKE_PTR(dir)))      \
        for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)

#endif
