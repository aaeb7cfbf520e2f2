/* removal.h - skein host remove ends with a "restore" command, which deletes the record of the
 * host's maintenance. The history recognises that command by its reason. */
#ifndef SKEIN_PROTO_REMOVAL_H
#define SKEIN_PROTO_REMOVAL_H

#define REMOVAL_REASON "the host has been removed from the cluster"

#endif
