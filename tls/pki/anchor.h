/* anchor.h - is this certificate one of ours, now, for this use? One judge for the mesh, for
 * envelopes and for the roster. Pure: roots, lists and time are arguments. */
#ifndef SKEIN_TLS_PKI_ANCHOR_H
#define SKEIN_TLS_PKI_ANCHOR_H

#include <gnutls/x509.h>

#include "proto/base/units.h"
#include "proto/base/util.h"
#include "tls/pki/names.h"

struct anchor; /* opaque: roots of one kind with their revocation lists */

/* roots: PEM of one root, or of several while one takes another's place; what did not sign itself
 * is not looked at. crls: PEM of any number of lists (NULL: none); those of other roots are
 * ignored, one of these with a bad signature is an error. The same texts give the same anchor
 * while somebody holds it; each holder frees it. */
int anchor_new(const char *roots, const char *crls, struct anchor **ret, struct err *err);
int anchor_load(const char *root_path, const char *crl_path, struct anchor **ret, struct err *err);
void anchor_free(struct anchor *anchor);
DEFINE_CLEANUP(struct anchor, anchor_free)

/* When the list should be replaced (nextUpdate); QUANTITY_UNKNOWN without a list. */
msec anchor_crl_next_update(const struct anchor *anchor);

/* The number of the newest list, which grows with each, whichever root signs; 0 without a list. */
uint64_t anchor_crl_number(const struct anchor *anchor);

/* Returns true if the newest list of `next` has every entry of the newest list of `previous`, and
 * not a lower number. */
bool anchor_crl_follows(const struct anchor *next, const struct anchor *previous);

/* When the first of these was revoked, by the newest list; INT64_MAX: none was. */
msec anchor_revoked_at(const struct anchor *anchor, const gnutls_x509_crt_t *chain, unsigned n);

/* When a certificate of this person was last revoked, by the newest list; 0: never. */
msec anchor_person_revoked_at(const struct anchor *anchor, const char *name);

/* Is this the newest root CA? A root CA that is being replaced may have been stolen. */
bool anchor_is_root(const struct anchor *anchor, gnutls_x509_crt_t crt);

/* Who a certificate says someone is, and what it binds. */
struct subject {
    enum identity_use use;
    char name[NAME_SIZE];
    char key[HASH_HEX_SIZE];    /* SHA-256 of the SubjectPublicKeyInfo */
    msec not_before, not_after; /* wall clock */
};

/* Read the names and the key alone: proves nothing. */
int subject_read(gnutls_x509_crt_t crt, const char *cluster, struct subject *ret, struct err *err);

/* The chain (the leaf first) leads to the root; the leaf is valid at now, not revoked, no
 * authority, of this cluster and use, and its key may sign. ERR_UNAUTHENTICATED, ERR_EXPIRED
 * (also: not valid yet), ERR_DENIED (revoked, or meant for another use). */
int anchor_verify(const struct anchor *anchor, const gnutls_x509_crt_t *chain, unsigned n,
                  const char *cluster, enum identity_use use, msec now, struct subject *ret,
                  struct err *err);

/* Is each of these an authority below the roots by what stands behind it, valid at now, not
 * revoked? */
int anchor_verify_issuer(const struct anchor *anchor, const gnutls_x509_crt_t *chain, unsigned n,
                         msec now, struct err *err);

/* SHA-256 of a certificate's SubjectPublicKeyInfo, in hex. */
int spki_digest(gnutls_x509_crt_t crt, char ret[HASH_HEX_SIZE], struct err *err);

#endif
