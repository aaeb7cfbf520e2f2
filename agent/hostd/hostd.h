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
/* Reads and answers one request on the connection. Thread-safe. */
void hostd_serve_request(struct hostd *h, int fd);
void hostd_send_error(int fd, const struct err *err); /* replies with the error */

/* The functions `serve` of operations.c. */
int hostd_serve_hello(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_open(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_mark_member(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_roots(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_settings(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_consent(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_revoke(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_renew(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_sign(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_certificates(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_roll(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_gate_files(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_doctor(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_checks(struct hostd *h, struct call *c, struct err *err);
int hostd_serve_hung_mount(struct hostd *h, struct call *c, struct err *err);

#endif
