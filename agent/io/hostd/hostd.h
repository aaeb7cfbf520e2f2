/* hostd.h - the state of skein-hostd, which lives as long as the process. */
#ifndef SKEIN_AGENT_IO_HOSTD_HOSTD_H
#define SKEIN_AGENT_IO_HOSTD_HOSTD_H

#include <pwd.h>

#include "agent/io/certificates/trust_store.h"
#include "agent/io/config/config.h"
#include "agent/io/hostd/guard.h"
#include "agent/io/hostd/wire.h"

#define HOSTD_LEDGER "hostd" /* in the state directory */

struct hostd {
    const char *config_path;
    struct config *config;
    struct guard guard;        /* its lock also covers the members below */
    struct settings *settings; /* behind guard.conf.settings */
    struct issuer *issuer;     /* NULL until the agent first needs it */
};

/* Reads the configuration, the roster and the settings, and opens the hypervisor. */
int hostd_open(struct hostd *h, struct err *err);
/* Answers one request on the connection. Thread-safe. */
void hostd_serve(struct hostd *h, int fd, const struct hostd_message *request);
void hostd_fail(int fd, const struct err *err); /* sends the error as a reply */

/* Gives the agent's files to its user, in directories of their own. The agent must not be running,
 * so that nothing changes below root's hands. */
int hostd_prepare(const struct config *config, const struct passwd *user, struct err *err);

#endif
