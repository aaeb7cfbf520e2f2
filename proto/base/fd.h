/* fd.h - closes a descriptor, stream or directory at the end of its scope. For example:
 * _cleanup_(closep) int fd = open(...). */
#ifndef SKEIN_PROTO_BASE_FD_H
#define SKEIN_PROTO_BASE_FD_H

#include <dirent.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/base/util.h"

static inline void closep(const int *fd)
{
    if (*fd >= 0)
        close(*fd);
}

DEFINE_CLEANUP(FILE, fclose)
DEFINE_CLEANUP(DIR, closedir)

/* Loops over the entries of a directory, including "." and "..", and declares `dir` and `entry`.
 * A directory that cannot be opened has no entries. */
#define FOR_EACH_DIR_ENTRY(entry, dir, path)                                                       \
    for (_cleanup_(closedirp) DIR *dir = opendir(path); dir != NULL; closedir(TAKE_PTR(dir)))      \
        for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)

#endif
