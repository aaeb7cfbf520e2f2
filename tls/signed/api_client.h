/* api_client.h - who is at the other end of a TLS session that somebody else keeps, as an HTTP
 * server does: a person of the roster, judged anew at every request, so that a revocation counts at
 * once.
 */
#ifndef SKEIN_TLS_SIGNED_API_CLIENT_H
#define SKEIN_TLS_SIGNED_API_CLIENT_H

#include "tls/pki/anchor.h"
#include "tls/signed/roster.h"

/* GnuTLS' words for what such a server accepts: TLS 1.3, forward secret, AEAD. People may have RSA
 * keys, in tokens; hosts' are on P-256, and a stranger's large RSA key would take its time. */
extern const char api_client_priorities[], host_priorities[];

struct api_client {
    char name[NAME_SIZE];
    roles roles;                /* never empty */
    msec not_before, not_after; /* of the certificate */
};

/* session: a gnutls_session_t whose handshake is over. ERR_UNAUTHENTICATED: no certificate, or one
 * that does not lead to people's root; ERR_EXPIRED; ERR_DENIED: revoked, or not in the roster with
 * this key. */
int api_client_judge(void *session, const struct anchor *people, const struct roster *roster,
                     const struct cluster *cluster, msec wall, struct api_client *ret,
                     struct err *err);

#endif
