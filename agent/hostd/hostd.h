/* hostd.h - the process-wide state of skein-hostd, and its entry points. */
#ifndef SKEIN_AGENT_HOSTD_HOSTD_H
#define SKEIN_AGENT_HOSTD_HOSTD_H

#include "agent/hostd/guard.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/config/config.h"
#include "agent/io/hostd/wire.h"

#define HOSTD_LEDGER "hostd" /* in the state directory */

struct hostd {
    const char *config_path;
    struct config *config;
    struct guard guard;        /* guard.lock also protects the members below */
    msec settings_base;        /* see settings_file.h */
    struct settings *settings; /* owned; guard.conf.settings points to it */
    struct issuer *issuer;     /* NULL until the agent first needs it */
};

/* Reads the configuration, the roster and the settings, and opens the hypervisor. */
int hostd_init_server(struct hostd *h, struct err *err);
/* Answers one request on the connection. Thread-safe. */
void hostd_serve_request(struct hostd *h, int fd, const struct hostd_message *request);
void hostd_send_error(int fd, const struct err *err); /* replies with the error */

#endif
