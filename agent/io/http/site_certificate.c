#include "agent/io/http/site_certificate.h"

#include "tls/pki/handles.h"

#define DNS_NAME_SIZE 256
#define WARNING_MS ((msec)30 * 86400000)

struct site_certificate {
    struct err failure;
    struct chain site, host;
    gnutls_certificate_credentials_t credentials;
};

static int load(struct site_certificate *site, const struct http_tls *tls, struct err *err)
{
    const gnutls_datum_t chain = datum_text(tls->site_certificate), key = datum_text(tls->site_key),
                         users = datum_text(tls->people);
    if (chain_read(tls->site_certificate, &site->site, err) < 0 ||
        chain_read(tls->certificate, &site->host, err) < 0)
        return -(int)err->code;
    int rc = gnutls_certificate_allocate_credentials(&site->credentials);
    if (rc >= 0)
        rc = gnutls_certificate_set_x509_key_mem(site->credentials, &chain, &key,
                                                 GNUTLS_X509_FMT_PEM);
    if (rc >= 0)
        rc = gnutls_certificate_set_x509_trust_mem(site->credentials, &users, GNUTLS_X509_FMT_PEM);
    return rc < 0 ? tls_error(err, rc, SITE_KEY_FILE) : 0;
}

struct site_certificate *site_certificate_new(const struct http_tls *tls)
{
    if (tls->site_certificate == NULL && tls->site_failure.code == ERR_OK)
        return NULL;
    struct site_certificate *site = xcalloc(1, sizeof *site);
    site->failure = tls->site_failure;
    if (tls->site_failure.code == ERR_OK)
        load(site, tls, &site->failure);
    return site;
}

void site_certificate_free(struct site_certificate *site)
{
    if (site == NULL)
        return;
    if (site->credentials != NULL)
        gnutls_certificate_free_credentials(site->credentials);
    chain_done(&site->site);
    chain_done(&site->host);
    free(site);
}

static int select_by_name(gnutls_session_t session)
{
    const struct site_certificate *site = gnutls_db_get_ptr(session);
    char name[DNS_NAME_SIZE];
    size_t size = sizeof name;
    unsigned type;
    if (gnutls_server_name_get(session, name, &size, &type, 0) < 0)
        return 0;
    bool is_site_name = gnutls_x509_crt_check_hostname(site->site.crts[0], name) != 0 &&
                        gnutls_x509_crt_check_hostname(site->host.crts[0], name) == 0;
    return is_site_name ? gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, site->credentials)
                        : 0;
}

void site_certificate_offer(struct site_certificate *site, void *session)
{
    if (site == NULL || site->failure.code != ERR_OK)
        return;
    /* libmicrohttpd owns the session's user pointer, but has no session database. */
    gnutls_db_set_ptr(session, site);
    gnutls_handshake_set_post_client_hello_function(session, select_by_name);
}

int site_certificate_check(const struct site_certificate *site, msec wall, struct err *err)
{
    if (site == NULL)
        return 0;
    if (site->failure.code != ERR_OK)
        return err_set(err, ERR_TLS, "cannot use " SITE_CERTIFICATE_FILE ": %s", site->failure.msg);
    msec start = (msec)gnutls_x509_crt_get_activation_time(site->site.crts[0]) * 1000;
    msec end = (msec)gnutls_x509_crt_get_expiration_time(site->site.crts[0]) * 1000;
    /* An automatic renewal after two thirds of the lifetime must come before the warning. */
    if (end - wall > MIN(WARNING_MS, (end - start) / 4))
        return 0;
    return err_set(err, ERR_EXPIRED, "the console's certificate %s at %s",
                   end > wall ? "expires" : "expired", TIME_TEXT(end));
}
