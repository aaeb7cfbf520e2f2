/* removal.h - the reason in the "restore" command with which skein host remove deletes a host's
 * maintenance record. The history uses this reason to tell a removal from an ordinary restore. */
#ifndef SKEIN_PROTO_REMOVAL_H
#define SKEIN_PROTO_REMOVAL_H

#define REMOVAL_REASON "the host has been removed from the cluster"

#endif
