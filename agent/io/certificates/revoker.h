/* revoker.h - roots and revocations for this host's hypervisor: libvirtd and QEMU know nothing of
 * the mesh, and believe every certificate of the machines' root until they have a list.
 *
 * A newer list, or another root, is written where both read it, libvirtd reads its files again, and
 * its live sessions of hosts that the list newly names end. Until libvirtd has done so it is tried
 * again: what it has is remembered in the state directory, over restarts. The work blocks, and is
 * done in a thread of its own; QEMU, and libvirtd as a client, read the list anew for each
 * connection.
 *
 * Other CAs' lists share these files, so the files are checked regularly: they follow a list that
 * is linked beside them (tls/pki/beside.h), and get the cluster's list back if a tool replaces it.
 */
#ifndef SKEIN_AGENT_IO_CERTIFICATES_REVOKER_H
#define SKEIN_AGENT_IO_CERTIFICATES_REVOKER_H

#include <uv.h>

#include "proto/base/err.h"
#include "proto/base/units.h"
#include "tls/pki/revoked.h"

/* All strings are copied. */
struct revoker_conf {
    uv_loop_t *loop;
    const char *state_dir;
    /* Where to; "", or in no folder that exists: not at all. The authorities stand beside them, as
     * cacert.pem and ca-cert.pem. */
    const char *libvirt_crl, *qemu_crl;
    msec retry_after;   /* 0: 5 s */
    msec recheck_after; /* 0: a minute */
    void *arg;
    /* On the loop: this list holds now (NULL: nothing was new), and how many sessions were ended;
     * or err says why it does not yet, and it will be tried again. */
    void (*done)(void *arg, const struct revoked *revoked, unsigned ended, const struct err *err);
    /* In the thread; NULL: libvirtd's administration. libvirtd reads its files again, and ends
     * the sessions of those whom revoked names. */
    int (*reload)(const struct revoked *revoked, unsigned *ret_ended, struct err *err);
    /* Applies the revocations; called in a worker thread. NULL selects
     * revoker_apply_crls_to_libvirt(). */
    int (*apply)(struct revoked *ret, unsigned *ret_ended, struct err *err);
};

/* Applies new revocation lists to libvirt. Blocks. ret->list stays NULL if nothing has changed. */
int revoker_apply_crls_to_libvirt(const struct revoker_conf *conf, const char *roots,
                                  const char *crls, struct revoked *ret, unsigned *ret_ended,
                                  struct err *err);

struct revoker; /* opaque; used on the loop thread only */

struct revoker *revoker_open(const struct revoker_conf *conf);
/* What holds from now on; roots: their document (tls/pki/roots.h); crls as in revoked_since.
 * Copied. */
void revoker_take(struct revoker *r, const char *roots, const char *crls);
/* Nothing is called any more; a thread that hangs is left behind. Run the loop afterwards. */
void revoker_close(struct revoker *r);

/* revoker_conf's reload, by libvirt-admin (revoker_sessions.c). */
int revoker_reload_libvirt(const struct revoked *revoked, unsigned *ret_ended, struct err *err);
/* That needs a process of its own: this program again, which must call this first in main. */
void revoker_main_if_asked(int argc, char **argv);
/* What that process does (libvirt/admin.c); it prints whose sessions it ended. */
#define REVOKER_ENDED "ended " /* before each name */
typedef int revoker_sessions(const struct revoked *revoked, struct err *err);
revoker_sessions libvirt_admin_reload;

#endif
