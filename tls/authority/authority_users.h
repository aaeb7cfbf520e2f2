/* authority_users.h - certificates of users, and revocation by name. These functions write no key:
 * the caller decides where a new key is stored. */
#ifndef SKEIN_TLS_AUTHORITY_AUTHORITY_USERS_H
#define SKEIN_TLS_AUTHORITY_AUTHORITY_USERS_H

#include "tls/authority/authority.h"

struct user_credentials {
    char *certificate;           /* owned; PEM, with the rest of its chain */
    char *key;                   /* owned, wiped; PEM; NULL: the key was made elsewhere */
    struct roster_person person; /* the entry that the roster needs for this key */
};

void user_credentials_done(struct user_credentials *c);

/* Can this admin sign the next roster? Call it before anything is written. */
int authority_check_admin(const struct authority *a, const struct admin_request *by,
                          struct err *err);

/* A certificate for a new key or for request->public_key. The roster does not change. */
int authority_certify_user(const struct authority *a, const struct person_request *request,
                           msec now, struct user_credentials *ret, struct err *err);
/* A new certificate for the key that the roster lists for this user, also in people/NAME.pem.
 * ERR_DENIED: a certificate for that key was revoked. */
int authority_renew_user(const struct authority *a, const char *name, int days, msec now,
                         struct user_credentials *ret, struct err *err);
/* The next roster, with this admin's key replaced by the one that by names. The new key and the
 * user root CA sign it. Continues as authority_roster_change does. */
int authority_recover_admin(struct authority *a, const struct roster_person *admin,
                            const struct admin_request *by, msec now, struct err *err);

/* Adds a certificate that an issuer made for this host to issued/. pem: the certificate and its
 * chain. ERR_DENIED: it is not a certificate of this host under the host root CA. */
int authority_adopt(const struct authority *a, const char *host, const char *pem, struct err *err);
/* Revokes the valid certificates in issued/ of this host (including an issuer's) or of this user.
 * *ret_n: how many. */
int authority_revoke_named(struct authority *a, const char *name, bool user, msec now,
                           unsigned *ret_n, struct err *err);

#endif
