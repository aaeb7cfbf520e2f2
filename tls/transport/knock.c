#include "tls/transport/knock.h"

#include <gnutls/gnutls.h>

bool knock_send(int fd)
{
    gnutls_session_t session;
    gnutls_certificate_credentials_t credentials;
    int rc = gnutls_certificate_allocate_credentials(&credentials);
    if (rc < 0)
        return false;
    rc = gnutls_init(&session, GNUTLS_CLIENT | GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL);
    if (rc == 0) {
        gnutls_set_default_priority(session);
        gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, credentials);
        gnutls_transport_set_int(session, fd);
        rc = gnutls_handshake(session);
        gnutls_deinit(session);
    }
    gnutls_certificate_free_credentials(credentials);
    return rc == GNUTLS_E_AGAIN;
}
