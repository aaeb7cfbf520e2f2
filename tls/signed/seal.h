/* seal.h - a host's signature ("seal") proving that a VM definition came from libvirt, or that
 * a migration address came from root's configuration. Pure.
 *   {"body": {"definition": HEX, "at": TIME}, "certificate": PEM, "signature": BASE64}
 *   {"body": {"address": TEXT, "at": TIME}, "certificate": PEM, "signature": BASE64}
 * The seal is signed with libvirt's client key, which only root can read, so an agent cannot forge
 * a seal. The certificate must have been valid at signing time, and must not be revoked. */
#ifndef SKEIN_TLS_SIGNED_SEAL_H
#define SKEIN_TLS_SIGNED_SEAL_H

#include "proto/skein.pb-c.h"
#include "tls/pki/anchor.h"
#include "tls/pki/identity.h"

/* Signs the definition with `identity`, and stores the signature in definition->seal. */
int seal_sign_definition(Skein__VmDefinition *definition, const struct identity *identity, msec now,
                         struct err *err);
int seal_verify_definition(const Skein__VmDefinition *definition, const struct anchor *machines,
                           const struct cluster *cluster, msec now, struct err *err);

/* Signs this host's migration address, which may be "". The caller frees *ret. */
int seal_sign_address(const char *address, const struct identity *identity, msec now, char **ret,
                      struct err *err);
/* Returns the address that `host` has signed within the last hour. The caller frees *ret. */
int seal_open_address(const char *seal, const char *host, const struct anchor *machines,
                      const struct cluster *cluster, msec now, char **ret, struct err *err);

#endif
