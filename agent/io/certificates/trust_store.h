/* trust_store.h - agent/core/base/trust.h over tls/: this host's own copy of roots, revocations and
 * roster. Read from tls.directory: machines.pem, people.pem, crl.pem, roster.json, cluster.json. */
#ifndef SKEIN_AGENT_IO_CERTIFICATES_TRUST_STORE_H
#define SKEIN_AGENT_IO_CERTIFICATES_TRUST_STORE_H

#include "agent/core/base/trust.h"
#include "proto/skein.pb-c.h"
#include "tls/pki/handles.h"
#include "tls/pki/names.h"
#include "tls/signed/roster.h"

#define MEMBER_FILE "member" /* in tls.directory; shows that this host has been a member */

struct trust_store; /* opaque */

struct api_client {
    char name[NAME_SIZE];
    msec not_before, not_after; /* of the certificate */
};

int trust_open(const char *directory, msec wall, struct trust_store **ret, struct err *err);
/* Read the files again; on error what was loaded stays. Files that would undo a removal fail with
 * ERR_CONFLICT, and are replaced with the loaded documents unless there is a save callback. */
int trust_reload(struct trust_store *store, msec wall, struct err *err);
/* What others hold, where it is newer and follows what this host holds: a longer list of
 * revocations signed by the roots, a roster signed by thresholds of the old and the new, and with
 * it the roots that it names. Kept in the files. The numbers in told are not looked at. */
int trust_adopt(struct trust_store *store, const struct trust_roots *told, msec wall,
                bool *ret_changed, struct err *err);
/* Checks that trust_adopt() would drop no change of this host's documents. Call it first, unless
 * the voters have accepted the documents. */
int trust_check_adoption(const struct trust_store *store, const struct trust_roots *told, msec wall,
                         struct err *err);
/* Returns the access that this host has seen withdrawn (tls/signed/succession.h). The store adds to
 * the set, and the caller may too. */
json_t *trust_withdrawn(const struct trust_store *store);
/* Makes trust_adopt() pass new trust files to this callback instead of writing them. */
void trust_set_save_callback(struct trust_store *store,
                             int (*keeper)(const struct trust_roots *roots, struct err *err));
/* Verifies that a host's skein-hostd has sealed the VM definition (tls/signed/seal.h). */
int trust_verify_vm_definition_signature(const struct trust_store *store,
                                         const Skein__VmDefinition *definition, msec wall,
                                         struct err *err);
/* Calls seal_open_address() with this host's root CAs. */
int trust_open_address_seal(const struct trust_store *store, const char *seal, const char *host,
                            msec wall, char **ret, struct err *err);
/* Identifies the user of a gnutls_session_t. Call it for every request, so that a revocation takes
 * effect at once. Fails with ERR_UNAUTHENTICATED if there is no certificate from the user root CA,
 * with ERR_EXPIRED, or with ERR_DENIED if the key is revoked or not in the roster. */
int trust_guest(const struct trust_store *store, void *session, msec wall, struct api_client *ret,
                struct err *err);
/* The person whose passkey signed this challenge, likewise (tls/signed/roster.h). */
int trust_passkey(const struct trust_store *store, const json_t *assertion,
                  const uint8_t challenge[HASH_SIZE], char ret_name[NAME_SIZE], struct err *err);
const struct roster *trust_roster(const struct trust_store *store); /* until it is replaced */
/* Whose this chain is, by this host's own roots and revocations; as anchor_verify. */
int trust_member(const struct trust_store *store, const struct chain *chain, enum identity_use use,
                 msec wall, struct subject *ret, struct err *err);
/* May a certificate authority below the machines' root issue, as of wall, by this host's own roots
 * and revocations? issuer: it, and what stands behind it. */
int trust_issuer(const struct trust_store *store, const struct chain *issuer, msec wall,
                 struct err *err);
void trust_close(struct trust_store *store);

const struct trust *trust_of(const struct trust_store *store); /* lives as long as the store */
const struct cluster *trust_cluster(const struct trust_store *store);

#endif
