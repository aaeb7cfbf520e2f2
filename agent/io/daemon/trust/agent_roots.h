/* agent_roots.h - roots, revocations and roster of this host and of the others: told to peers,
 * followed where theirs are newer and prove themselves, read again when a person says so, and given
 * to those who must know: the mesh, the API, the audit, the hypervisor. */
#ifndef SKEIN_AGENT_IO_DAEMON_TRUST_AGENT_ROOTS_H
#define SKEIN_AGENT_IO_DAEMON_TRUST_AGENT_ROOTS_H

#include "agent/io/certificates/trust_store.h"
#include "agent/io/daemon/agent_priv.h"

const struct trust_roots *agent_get_root_cas(const struct agent *a);

void agent_roots_tell(struct agent *a, const char *host); /* NULL: all peers */
/* What another host holds. */
void agent_roots_told(struct agent *a, const char *host, const Skein__Roots *roots);
/* Adopts the documents that the voters have accepted, if this host is one of them. */
void agent_roots_follow_voters(struct agent *a);
/* Adopts the root CAs and roster if they are newer and valid. `from` names the sender in errors.
 * The caller has checked that they drop no change. */
int agent_install_newer_cas_and_roster(struct agent *a, const char *from,
                                       const struct trust_roots *told, struct err *err);
/* This host's files are new. On error what was in use stays. */
int agent_roots_reload(struct agent *a, struct err *err);

#endif
