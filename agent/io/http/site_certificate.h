/* site_certificate.h - the site's own certificate for the web console.
 *
 * Clients such as `skein` trust only the cluster's CA. The site's certificate is therefore
 * presented only if the client asks for a name (SNI) that it covers, and that the host's
 * certificate lacks. */
#ifndef SKEIN_AGENT_IO_HTTP_SITE_CERTIFICATE_H
#define SKEIN_AGENT_IO_HTTP_SITE_CERTIFICATE_H

#include "agent/io/http/tls.h"
#include "proto/base/units.h"

struct site_certificate; /* opaque; all functions accept NULL */

/* Returns NULL if the site has no certificate. An unusable certificate must not stop the agent, so
 * only site_certificate_check() reports it. */
struct site_certificate *site_certificate_new(const struct http_tls *tls);
/* Call this function only after all sessions have ended. */
void site_certificate_free(struct site_certificate *site);

/* Prepares a gnutls_session_t before its handshake. */
void site_certificate_offer(struct site_certificate *site, void *session);
/* Fails if the certificate is unusable, has expired or expires soon. */
int site_certificate_check(const struct site_certificate *site, msec wall, struct err *err);

#endif
