/* removal.h - the reason text that marks the removal of a host. skein host remove deletes the
 * host's maintenance record by sending a "restore" command with this reason. The history and the
 * host's record use the reason to tell a removal from an ordinary restore. */
#ifndef SKEIN_PROTO_REMOVAL_H
#define SKEIN_PROTO_REMOVAL_H

#define REMOVAL_REASON "the host has been removed from the cluster"

#endif
