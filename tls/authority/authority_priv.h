/* authority_priv.h - what authority.c and authority_roster.c share. Not for others. */
#ifndef SKEIN_TLS_AUTHORITY_AUTHORITY_PRIV_H
#define SKEIN_TLS_AUTHORITY_AUTHORITY_PRIV_H

#include "tls/authority/authority.h"

enum revoked_signers {
    REVOKED_SIGNERS_FAIL,  /* the roster needs enough signers that are not revoked */
    REVOKED_SIGNERS_COUNT, /* the caller is about to replace the roster */
};

int authority_load(const char *directory, const struct pki_keys *keys, enum revoked_signers signers,
                   msec now, struct authority *ret, struct err *err);
/* Fails with ERR_CONFLICT if the roster would be invalid without these certificates. `which` is a
 * list of strings, as authority_revoke() takes them. */
int authority_check_revocations(const struct authority *a, const json_t *which, msec now,
                                struct err *err);

int authority_load_admin(const char *directory, const char *name, identity_passphrase ask,
                         void *user, struct identity **ret, struct err *err);
/* A certificate, and a new key unless the request has a public key. */
int authority_make_person(const struct authority *a, const struct person_request *request, msec now,
                          struct pki_pair *ret, struct err *err);
/* The next version, with one signature. */
int authority_next_roster(const struct authority *a, const struct roster_change *change,
                          const struct identity *admin, msec now, char **ret, struct err *err);
/* Into force where enough admins signed it, else to wait; a->waits says which. */
int authority_put_roster(struct authority *a, const char *text, msec now, struct err *err);

/* Fails with ERR_CONFLICT unless the directory's file still has this text. */
int authority_check_unchanged(const struct authority *a, const char *name, const char *text,
                              struct err *err);
/* Signs and stores lists with the entries of all lists in `previous`, and `revoke` (may be NULL).
 */
int authority_write_crl(struct authority *a, const char *previous, gnutls_x509_crt_t revoke,
                        msec now, struct err *err);

/* Each certificate in issued/, until one answers negatively. */
int authority_each_issued(const struct authority *a,
                          int (*each)(void *arg, gnutls_x509_crt_t crt, struct err *err), void *arg,
                          struct err *err);
bool authority_has_revoked(const struct authority *a, gnutls_x509_crt_t crt);
int authority_record(const char *directory, gnutls_x509_crt_t crt, struct err *err);

/* What stands behind certificates of the newest root, as the document has it: the word of the root
 * before it, or "". To be freed. */
int authority_behind(gnutls_x509_crt_t root, const char *document, char **ret, struct err *err);

/* New roots that a roster in force names take their place; what was cut short is done. */
int authority_settle_roots(const char *directory, struct err *err);
/* The root in force with its key, which keys opens (NULL: without). */
int authority_load_root(const char *directory, enum pki_root_kind kind, const struct pki_keys *keys,
                        struct pki_root *ret, struct err *err);
/* Will hosts that believe the next roots alone take this roster? 0 where there are none. */
int authority_check_next_roots(const struct authority *a, const char *roster, msec now,
                               struct err *err);

#endif
