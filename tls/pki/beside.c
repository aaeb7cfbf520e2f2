#include "tls/pki/beside.h"

#include "tls/pki/handles.h"

#define NAME_MAX_BYTES 512

/* A PEM block at a time; *at goes on behind it. False: there is none any more. */
static bool next_block(const char **at, const char *kind, gnutls_datum_t *ret)
{
    _cleanup_(freep) char *begin = xasprintf("-----BEGIN %s-----", kind);
    _cleanup_(freep) char *end = xasprintf("-----END %s-----", kind);
    const char *from = strstr(*at, begin);
    const char *to = from != NULL ? strstr(from, end) : NULL;
    if (to == NULL)
        return false;
    *at = to + strlen(end);
    *ret = datum_of(from, (size_t)(*at - from));
    return true;
}

/* Whose it is: an authority's subject and issuer, a list's issuer twice. False: unreadable. */
struct names {
    char of[NAME_MAX_BYTES], by[NAME_MAX_BYTES];
};

typedef bool names_read(const gnutls_datum_t *pem, struct names *ret);

static bool names_of_authority(const gnutls_datum_t *pem, struct names *ret)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    size_t of = sizeof ret->of, by = sizeof ret->by;
    return gnutls_x509_crt_init(&crt) == 0 &&
           gnutls_x509_crt_import(crt, pem, GNUTLS_X509_FMT_PEM) == 0 &&
           gnutls_x509_crt_get_dn(crt, ret->of, &of) == 0 &&
           gnutls_x509_crt_get_issuer_dn(crt, ret->by, &by) == 0;
}

static bool names_of_list(const gnutls_datum_t *pem, struct names *ret)
{
    _cleanup_(crl_freep) gnutls_x509_crl_t crl = NULL;
    size_t of = sizeof ret->of;
    if (gnutls_x509_crl_init(&crl) < 0 ||
        gnutls_x509_crl_import(crl, pem, GNUTLS_X509_FMT_PEM) < 0 ||
        gnutls_x509_crl_get_issuer_dn(crl, ret->of, &of) < 0)
        return false;
    memcpy(ret->by, ret->of, sizeof ret->by);
    return true;
}

/* An old root of ours has the name of the new one, an old issuer that of its root above it. */
static bool is_ours(const struct names *one, const char *ours, const char *kind, names_read *read)
{
    gnutls_datum_t pem;
    struct names own;
    for (const char *at = ours; next_block(&at, kind, &pem);)
        if (read(&pem, &own) && (strcmp(own.of, one->of) == 0 || strcmp(own.of, one->by) == 0 ||
                                 strcmp(own.by, one->of) == 0))
            return true;
    return false;
}

static void add_others(struct buf *to, const char *before, const char *ours, const char *kind,
                       names_read *read)
{
    gnutls_datum_t pem;
    struct names names;
    for (const char *at = before != NULL ? before : ""; next_block(&at, kind, &pem);)
        if (read(&pem, &names) && !is_ours(&names, ours, kind, read)) {
            buf_add(to, pem.data, pem.size);
            buf_adds(to, "\n");
        }
}

static int merge(const char *before, const char *ours, const char *kind, names_read *read,
                 char **ret, struct err *err)
{
    const char *at = ours;
    gnutls_datum_t pem;
    struct buf text = {0};
    if (!next_block(&at, kind, &pem))
        return err_set(err, ERR_INVALID, "no PEM block of type %s was found", kind);
    buf_adds(&text, ours);
    if (text.data[text.len - 1] != '\n')
        buf_adds(&text, "\n");
    add_others(&text, before, ours, kind, read);
    *ret = buf_take(&text);
    return 0;
}

int beside_authorities(const char *before, const char *ours, char **ret, struct err *err)
{
    return merge(before, ours, "CERTIFICATE", names_of_authority, ret, err);
}

int beside_lists(const char *before, const char *ours, char **ret, struct err *err)
{
    return merge(before, ours, "X509 CRL", names_of_list, ret, err);
}

static bool have_same_issuer(const gnutls_datum_t *a, const gnutls_datum_t *b)
{
    struct names x, y;
    return names_of_list(a, &x) && names_of_list(b, &y) && strcmp(x.by, y.by) == 0;
}

bool beside_lists_match(const char *a, const char *b)
{
    gnutls_datum_t x, y;
    for (size_t i = 0; next_block(&a, "X509 CRL", &x); i++) {
        if (!next_block(&b, "X509 CRL", &y))
            return false;
        bool is_equal = x.size == y.size && memcmp(x.data, y.data, x.size) == 0;
        if (i == 1 ? !have_same_issuer(&x, &y) : !is_equal)
            return false;
    }
    return !next_block(&b, "X509 CRL", &y);
}

bool beside_has_list(const char *text)
{
    gnutls_datum_t pem;
    struct names names;
    return next_block(&text, "X509 CRL", &pem) && names_of_list(&pem, &names);
}

int beside_others(const char *file, const char *ours, char **ret, struct err *err _unused_)
{
    struct buf text = {0};
    add_others(&text, file, ours, "CERTIFICATE", names_of_authority);
    *ret = buf_take(&text);
    return 0;
}
