/* host.h - this host becomes a member, or goes on as one: what skein setup does on it. Its order is
 * a document that the workstation made, or the command line:
 *   {"schema": "skein.setup/1", "cluster": NAME, "host": NAME, "address": IP,
 *    "seeds": [IP:PORT...], "voters": [NAME...], "hosts": {NAME: IP...},
 *    "witness": BOOL, "issues": BOOL, "issuer": IP:PORT or null,
 *    "retired_issuers": [HOST:PORT...]   an existing agent.conf gets "issuer" in their place
 *    "files": {NAME: TEXT...}   certificates and keys, as skein cert issue writes them; absent: it
 *                               has its own
 *    "authorities": PEM, "members": [NAME...]}   those of hosts whose libvirt has certificates of
 *                               somebody else's */
#ifndef SKEIN_AGENT_CTL_SETUP_HOST_H
#define SKEIN_AGENT_CTL_SETUP_HOST_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

#define HOST_PKI "/etc/pki"
#define HOST_AGENT_CONF "/etc/skein/agent.conf"
#define HOST_UNDO "/var/lib/skein/setup"
#define HOST_SOCKET "--socket=/run/skein/agent.sock" /* overrides a context on that host */
#define HOST_NOTHING "nothing to change\n"           /* the whole answer then */
/* The environment's form of --force, for package managers, and for hosts of any version. */
#define HOST_FORCE_REMOVAL "SKEIN_FORCE_REMOVAL"

enum host_consent { HOST_ASK, HOST_YES, HOST_DRY_RUN };

int host_setup(const json_t *order, enum host_consent consent, struct err *err);
int host_undo(enum host_consent consent, struct err *err);

/* What a workstation wants to know of it before: a new reference. */
json_t *host_facts(void);

/* "y" on the terminal; ERR_CANCELLED. */
int host_agree(enum host_consent consent, const char *question, struct err *err);

#endif
