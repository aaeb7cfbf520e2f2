#include "tls/pki/roots.h"

#include "tls/pki/anchor.h"
#include "tls/pki/beside.h"

void roots_digest(const char *pem, char ret[HASH_HEX_SIZE])
{
    hash_domain_hex("skein.roots/1", pem, strlen(pem), ret);
}

/* The length of the DER element that begins here, with its head; 0: not within n bytes. */
static size_t der_element(const uint8_t *p, size_t n, size_t *ret_head)
{
    size_t digits = n >= 2 && p[1] > 0x7f ? p[1] & 0x7f : 0, len = 0;
    if (n < 2 + digits || digits > 4)
        return 0;
    for (size_t i = 0; i < digits; i++)
        len = len << 8 | p[2 + i];
    *ret_head = 2 + digits;
    len = *ret_head + (digits > 0 ? len : p[1]);
    return len <= n ? len : 0;
}

/* GnuTLS takes a certificate that stands in the list to verify by for true: its signature has to be
 * looked at here. */
static bool signed_itself(gnutls_x509_crt_t crt)
{
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    _cleanup_(datum_done) gnutls_datum_t der = {0};
    uint8_t bytes[1024];
    size_t len = sizeof bytes, head, inner, signed_len;
    int algorithm = gnutls_x509_crt_get_signature_algorithm(crt);
    if (algorithm < 0 || gnutls_x509_crt_get_signature(crt, (char *)bytes, &len) < 0 ||
        gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_DER, &der) < 0 ||
        gnutls_pubkey_init(&key) < 0 || gnutls_pubkey_import_x509(key, crt, 0) < 0 ||
        der_element(der.data, der.size, &head) == 0 ||
        (signed_len = der_element(der.data + head, der.size - head, &inner)) == 0)
        return false;
    const gnutls_datum_t text = datum_of(der.data + head, signed_len);
    const gnutls_datum_t signature = datum_of(bytes, len);
    return gnutls_pubkey_verify_data2(key, (gnutls_sign_algorithm_t)algorithm, 0, &text,
                                      &signature) >= 0;
}

bool root_has_key(gnutls_x509_crt_t crt, const char *digest)
{
    struct err err;
    char own[HASH_HEX_SIZE];
    return gnutls_x509_crt_check_issuer(crt, crt) != 0 && spki_digest(crt, own, &err) == 0 &&
           strcmp(own, digest) == 0 && signed_itself(crt);
}

static bool is_root(gnutls_x509_crt_t crt)
{
    return gnutls_x509_crt_check_issuer(crt, crt) != 0 &&
           gnutls_x509_crt_get_basic_constraints(crt, NULL, NULL, NULL) > 0 && signed_itself(crt);
}

/* Everything in the document. */
struct all {
    gnutls_x509_crt_t *crts; /* owned */
    unsigned n;
};

static void all_done(struct all *all)
{
    for (unsigned i = 0; i < all->n; i++)
        crt_freep(&all->crts[i]);
    gnutls_free(all->crts);
}

static int read_all(const char *document, struct all *ret, struct err *err)
{
    gnutls_datum_t in = datum_text(document);
    int rc = gnutls_x509_crt_list_import2(&ret->crts, &ret->n, &in, GNUTLS_X509_FMT_PEM, 0);
    return rc < 0 ? tls_error(err, rc, "cannot read the root CA certificate") : 0;
}

int roots_read(const char *document, struct chain *ret, struct err *err)
{
    _cleanup_(all_done) struct all all = {.n = 0};
    struct chain roots = {.n = 0};
    int rc = read_all(document, &all, err);
    if (rc < 0)
        return rc;
    for (unsigned i = 0; i < all.n && roots.n < CHAIN_MAX; i++)
        if (is_root(all.crts[i]))
            roots.crts[roots.n++] = TAKE_PTR(all.crts[i]);
    if (roots.n == 0)
        return err_set(err, ERR_INVALID, "the root certificate is not a CA certificate");
    *ret = roots;
    return 0;
}

static int add_pem(struct buf *to, gnutls_x509_crt_t crt, struct err *err)
{
    _cleanup_(datum_done) gnutls_datum_t one = {0};
    int rc = gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_PEM, &one);
    if (rc < 0)
        return tls_error(err, rc, "cannot export the root CA certificate");
    buf_add(to, one.data, one.size);
    return 0;
}

int roots_pem(const char *document, char **ret, struct err *err)
{
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    _cleanup_(buf_done) struct buf text = {0};
    int rc = roots_read(document, &roots, err);
    for (unsigned i = 0; rc == 0 && i < roots.n; i++)
        rc = add_pem(&text, roots.crts[i], err);
    if (rc == 0)
        *ret = buf_take(&text);
    return rc;
}

static bool signed_by_one(gnutls_x509_crt_t crt, const struct chain *roots)
{
    unsigned status = 0;
    return gnutls_x509_crt_list_verify(
               &crt, 1, roots->crts, roots->n, NULL, 0,
               GNUTLS_VERIFY_DISABLE_TIME_CHECKS | GNUTLS_VERIFY_DO_NOT_ALLOW_SAME, &status) >= 0 &&
           status == 0;
}

int roots_replace(const char *authorities, const char *document, char **ret, struct err *err)
{
    _cleanup_(all_done) struct all all = {.n = 0};
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    _cleanup_(freep) char *pem = NULL;
    _cleanup_(buf_done) struct buf text = {0};
    int rc;
    if ((rc = read_all(authorities, &all, err)) < 0 ||
        (rc = roots_read(document, &roots, err)) < 0 || (rc = roots_pem(document, &pem, err)) < 0)
        return rc;
    buf_adds(&text, pem);
    for (unsigned i = 0; rc == 0 && i < all.n; i++)
        if (!is_root(all.crts[i]) && signed_by_one(all.crts[i], &roots))
            rc = add_pem(&text, all.crts[i], err);
    return rc < 0 ? rc : beside_authorities(authorities, text.data, ret, err);
}

int roots_oldest(const char *document, char ret[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    int rc = roots_read(document, &roots, err);
    return rc < 0 ? rc : spki_digest(roots.crts[roots.n - 1], ret, err);
}

/* What is there of this key and is no root. */
static int add_of_key(const struct all *all, const char *key, struct buf *to, struct err *err)
{
    for (unsigned i = 0; i < all->n; i++) {
        char own[HASH_HEX_SIZE];
        int rc = spki_digest(all->crts[i], own, err);
        if (rc < 0)
            return rc;
        if (strcmp(own, key) == 0 && !is_root(all->crts[i]))
            return add_pem(to, all->crts[i], err);
    }
    return 0;
}

int roots_chain(const char *document, const char *key, char **ret, struct err *err)
{
    _cleanup_(all_done) struct all all = {.n = 0};
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    _cleanup_(buf_done) struct buf text = {0};
    char root[HASH_HEX_SIZE];
    int rc;
    if ((rc = read_all(document, &all, err)) < 0 || (rc = roots_read(document, &roots, err)) < 0 ||
        (rc = spki_digest(roots.crts[0], root, err)) < 0 ||
        (rc = add_of_key(&all, key, &text, err)) < 0)
        return rc;
    if (text.len > 0 && strcmp(root, key) != 0 && (rc = add_of_key(&all, root, &text, err)) < 0)
        return rc;
    *ret = buf_take(&text);
    return 0;
}

int roots_show(const char *document, gnutls_x509_crt_t issuer, char **ret, struct err *err)
{
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    _cleanup_(freep) char *newer = NULL, *behind = NULL;
    _cleanup_(buf_done) struct buf text = {0};
    char key[HASH_HEX_SIZE];
    int rc;
    if ((rc = spki_digest(issuer, key, err)) < 0 ||
        (rc = roots_chain(document, key, &newer, err)) < 0 ||
        (rc = roots_read(document, &roots, err)) < 0 || (rc = add_pem(&text, issuer, err)) < 0 ||
        (rc = spki_digest(roots.crts[0], key, err)) < 0 ||
        (rc = roots_chain(document, key, &behind, err)) < 0)
        return rc;
    if (gnutls_x509_crt_check_issuer(issuer, roots.crts[0]) != 0)
        buf_adds(&text, behind);
    *ret = newer[0] != '\0' ? TAKE_PTR(newer) : buf_take(&text);
    return 0;
}
