/* fd.h - closes a file descriptor at the end of its scope: _cleanup_(closep) int fd = open(...). */
#ifndef SKEIN_PROTO_BASE_FD_H
#define SKEIN_PROTO_BASE_FD_H

#include <unistd.h>

static inline void closep(const int *fd)
{
    if (*fd >= 0)
        close(*fd);
}

#endif
