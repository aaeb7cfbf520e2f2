/* seal.h - a host's statement that a VM definition comes from its libvirt.
 *   {"body": {"definition": HEX, "at": TIME}, "certificate": PEM, "signature": BASE64}
 * The seal is signed with libvirt's client key, which only root can read. An agent can sign any
 * definition with its own key, but cannot seal one. As for a voucher, the certificate must have
 * been valid at the time of the signature, and must not be revoked. Pure. */
#ifndef SKEIN_TLS_SIGNED_SEAL_H
#define SKEIN_TLS_SIGNED_SEAL_H

#include "proto/skein.pb-c.h"
#include "tls/pki/anchor.h"
#include "tls/pki/identity.h"

/* Sets definition->seal. */
int seal_make(Skein__VmDefinition *definition, const struct identity *identity, msec now,
              struct err *err);
int seal_verify(const Skein__VmDefinition *definition, const struct anchor *machines,
                const struct cluster *cluster, msec now, struct err *err);

#endif
