/* replica.h - the form of a domain definition that may be stored on other hosts. Pure. */
#ifndef SKEIN_AGENT_IO_DEFINITION_REPLICA_H
#define SKEIN_AGENT_IO_DEFINITION_REPLICA_H

#include <stdbool.h>

#include "proto/base/err.h"

struct replica {
    char *xml;             /* owned; without console passwords and HTTP cookies */
    bool console_password; /* a <graphics> device had a password */
    bool disks_differ;     /* the live VM writes to other disks, or a block job runs */
    /* The path and the drive of the first read-only file that the persistent definition needs but
     * the running VM does not use, such as a CD that was ejected only from the running VM. Both are
     * owned, and NULL if there is no such file. */
    char *idle_medium, *idle_drive;
};

/* stored: the inactive XML, which may contain secrets. live: the current XML. */
int replica_make(const char *stored, const char *live, struct replica *ret, struct err *err);
void replica_done(struct replica *replica);

#endif
