/* bmc_certificate.h - reads the TLS certificate of a Redfish BMC, without sending a request. */
#ifndef SKEIN_AGENT_CTL_POWER_BMC_CERTIFICATE_H
#define SKEIN_AGENT_CTL_POWER_BMC_CERTIFICATE_H

#include "proto/base/err.h"

/* Sets *ret to the certificate as base64 of DER, or to NULL if the system already trusts it. */
int bmc_certificate_fetch(const char *endpoint, char **ret, struct err *err);

/* Returns the SHA-256 fingerprint in the form of openssl x509 -fingerprint. To be freed. */
char *bmc_certificate_fingerprint(const char *certificate);

#endif
