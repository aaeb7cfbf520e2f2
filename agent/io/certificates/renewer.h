/* renewer.h - this host's certificates are renewed in time (agent/core/base/renew.h), from the
 * issuers of its configuration in turn, with the keys that it has. The work blocks, and is done in
 * a thread of its own; libvirtd is told to read its files again, QEMU reads its own for each
 * connection. */
#ifndef SKEIN_AGENT_IO_CERTIFICATES_RENEWER_H
#define SKEIN_AGENT_IO_CERTIFICATES_RENEWER_H

#include <uv.h>

#include "agent/io/config/config.h"
#include "proto/base/err.h"
#include "proto/skein.pb-c.h"
#include "tls/authority/renew.h"

/* Everything is borrowed. */
struct renewer_conf {
    uv_loop_t *loop;
    const struct config *config;
    void *arg;
    /* On the loop: new ones are in the files (ERR_OK), or why not; it will be tried again. */
    void (*done)(void *arg, const struct err *err);
    /* Has another root taken the place of that below which they stand? NULL: never. */
    bool (*superseded)(void *arg);
    /* Returns true if the host is migrating a VM. The reload after a renewal can crash libvirtd and
     * interrupt the migration, so the renewal is postponed if possible. May be NULL. */
    bool (*migrating)(void *arg);
    msec (*wall)(void); /* NULL: the clock */
    int (*renew)(const struct renewal *r,
                 struct err *err);  /* in the thread; NULL: tls/authority/renew.h */
    int (*reload)(struct err *err); /* in the thread; NULL: libvirtd, where it has certificates */
};

struct renewer; /* opaque; used on the loop thread only */

/* Renews this host's certificates at the issuer `from`, and reloads libvirt. Blocks. */
int renewer_renew_certs(const struct config *config, const char *from, struct err *err);

/* ERR_INVALID: tls.directory is no folder "skein", beside which the others are. */
int renewer_open(const struct renewer_conf *conf, struct renewer **ret, struct err *err);
/* The roots, or the certificates, are others: when is it now? r may be NULL. */
void renewer_look(struct renewer *r);
/* Adds a finding if renewals fail or no issuer responds. Call it regularly, because it also drives
 * the probe of the issuers. r may be NULL. */
void renewer_report(struct renewer *r, Skein__HostChecks *checks);
/* Nothing is called any more; a thread that hangs is left behind. Run the loop afterwards. */
void renewer_close(struct renewer *r);

/* Obtains new certificates with `ask`, and calls `reload` if libvirt's is among them. Blocks. */
int renewer_renew_and_reload(const struct renewal *renewal,
                             int (*ask)(const struct renewal *, struct err *),
                             int (*reload)(struct err *), struct err *err);
int renewer_reload_libvirt(struct err *err);

#endif
