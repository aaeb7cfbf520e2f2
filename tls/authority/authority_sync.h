/* authority_sync.h - brings an identity directory up to date with the cluster's documents. */
#ifndef SKEIN_TLS_AUTHORITY_AUTHORITY_SYNC_H
#define SKEIN_TLS_AUTHORITY_AUTHORITY_SYNC_H

#include "tls/authority/authority.h"

/* What an agent has sent. None of it is trusted. The texts are borrowed. */
struct authority_documents {
    const char *machines, *people, *crl, *roster;
};

enum authority_sync_mode {
    SYNC_KEEP_CHANGES,    /* fail if the directory has roster changes that conflict */
    SYNC_DISCARD_CHANGES, /* replace the directory's roster in any case */
};

/* Like authority_open(). With SYNC_DISCARD_CHANGES, it also accepts a roster whose signers the
 * directory has revoked, so `ret` must not be used unless authority_sync() succeeds. */
int authority_open_for_sync(const char *directory, const struct pki_keys *keys,
                            enum authority_sync_mode mode, msec now, struct authority *ret,
                            struct err *err);

/* Verifies the cluster's roster and revocation list against the directory's, stores those that are
 * newer, and reloads `a`. Unpublished changes that were derived from the cluster's documents stay.
 * If both sides have new revocations, a list with all of them is signed, for which `a` needs the
 * root CA keys. Without them, SYNC_DISCARD_CHANGES leaves the list as it is.
 * Conflicts fail with ERR_CONFLICT, and a failure changes nothing. */
int authority_sync(struct authority *a, const struct authority_documents *cluster,
                   enum authority_sync_mode mode, msec now, struct err *err);

#endif
