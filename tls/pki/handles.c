#include "tls/pki/handles.h"

#include "proto/base/format.h"
#include "tls/pki/file.h"

#define PEM_MAX 65536

int tls_error(struct err *err, int gnutls_code, const char *fmt, ...)
{
    char what[256];
    FORMAT_ARGS(what, sizeof what, fmt);
    return err_set(err, ERR_TLS, "%s: %s", what, gnutls_strerror(gnutls_code));
}

int tls_wrong_passphrase(struct err *err, const char *path, const char *passphrase)
{
    size_t len = passphrase != NULL ? strlen(passphrase) : 0;
    bool padded = len > 0 && (strchr(" \t", passphrase[0]) != NULL ||
                              strchr(" \t", passphrase[len - 1]) != NULL);
    return err_set(err, ERR_UNAUTHENTICATED, "%s: wrong passphrase%s", path,
                   padded ? "; the passphrase begins or ends with a space or tab, which counts as "
                            "part of it"
                          : "");
}

void chain_done(struct chain *chain)
{
    for (unsigned i = 0; i < chain->n; i++)
        gnutls_x509_crt_deinit(chain->crts[i]);
    chain->n = 0;
}

int chain_read(const char *pem, struct chain *chain, struct err *err)
{
    gnutls_datum_t in = datum_text(pem);
    unsigned n = CHAIN_MAX;
    int rc = gnutls_x509_crt_list_import(chain->crts, &n, &in, GNUTLS_X509_FMT_PEM,
                                         GNUTLS_X509_CRT_LIST_IMPORT_FAIL_IF_EXCEED);
    if (rc <= 0)
        return err_set(err, ERR_INVALID, "cannot read the certificate: %s",
                       rc < 0 ? gnutls_strerror(rc) : "no certificate was found");
    chain->n = (unsigned)rc;
    return 0;
}

int chain_pem(const struct chain *chain, char **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf pem = {0};
    for (unsigned i = 0; i < chain->n; i++) {
        _cleanup_(datum_done) gnutls_datum_t one = {0};
        int rc = gnutls_x509_crt_export2(chain->crts[i], GNUTLS_X509_FMT_PEM, &one);
        if (rc < 0)
            return tls_error(err, rc, "certificate");
        buf_add(&pem, one.data, one.size);
    }
    *ret = buf_take(&pem);
    return 0;
}

int chain_of_peer(gnutls_session_t session, struct chain *chain, struct err *err)
{
    unsigned n = 0;
    const gnutls_datum_t *certificates = gnutls_certificate_get_peers(session, &n);
    if (certificates == NULL || n == 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the peer presented no certificate");
    if (n > CHAIN_MAX)
        return err_set(err, ERR_UNAUTHENTICATED, "the peer presented too many certificates (%u)",
                       n);
    chain_done(chain);
    for (unsigned i = 0; i < n; i++) {
        int rc = gnutls_x509_crt_init(&chain->crts[i]);
        if (rc < 0)
            return tls_error(err, rc, "certificate");
        chain->n++;
        if (gnutls_x509_crt_import(chain->crts[i], &certificates[i], GNUTLS_X509_FMT_DER) < 0)
            return err_set(err, ERR_UNAUTHENTICATED, "the peer's certificate is malformed");
    }
    return 0;
}

msec crl_when(gnutls_x509_crl_t crl, gnutls_x509_crt_t crt)
{
    uint8_t own[64], other[64];
    size_t own_len = sizeof own, other_len = sizeof other;
    gnutls_x509_crl_iter_t at = NULL;
    bool found = false;
    time_t when = 0;
    if (gnutls_x509_crt_get_serial(crt, own, &own_len) < 0)
        return 0;
    while (!found && gnutls_x509_crl_iter_crt_serial(crl, &at, other, &other_len, &when) >= 0) {
        found = own_len == other_len && memcmp(own, other, own_len) == 0;
        other_len = sizeof other;
    }
    gnutls_x509_crl_iter_deinit(at);
    return found ? (msec)when * 1000 : INT64_MAX;
}

bool crl_names(gnutls_x509_crl_t crl, gnutls_x509_crt_t crt)
{
    return crl_when(crl, crt) != INT64_MAX;
}

json_t *crl_entries(gnutls_x509_crl_t crl)
{
    json_t *entries = json_object();
    gnutls_x509_crl_iter_t iter = NULL;
    while (crl != NULL) {
        uint8_t serial[64];
        char hex[2 * sizeof serial + 1];
        size_t len = sizeof serial, hex_size = sizeof hex;
        time_t when;
        if (gnutls_x509_crl_iter_crt_serial(crl, &iter, serial, &len, &when) < 0)
            break;
        const gnutls_datum_t bytes = datum_of(serial, len);
        if (gnutls_hex_encode(&bytes, hex, &hex_size) == 0)
            json_object_set_new(entries, hex, json_integer(when));
    }
    gnutls_x509_crl_iter_deinit(iter);
    return entries;
}

uint64_t crl_number(gnutls_x509_crl_t crl)
{
    uint8_t bytes[32];
    size_t len = sizeof bytes;
    uint64_t n = 0;
    if (gnutls_x509_crl_get_number(crl, bytes, &len, NULL) < 0)
        return 0;
    for (size_t i = 0; i < len; i++)
        n = n << 8 | bytes[i];
    return n;
}

int crt_load(const char *path, gnutls_x509_crt_t *ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    size_t len;
    int rc = file_read(path, PEM_MAX, &text, &len, err);
    if (rc < 0)
        return rc;
    gnutls_datum_t pem = datum_of(text, len);
    if ((rc = gnutls_x509_crt_init(&crt)) < 0 ||
        (rc = gnutls_x509_crt_import(crt, &pem, GNUTLS_X509_FMT_PEM)) < 0)
        return tls_error(err, rc, "%s", path);
    *ret = TAKE_PTR(crt);
    return 0;
}
