/* Lists of what is revoked. */
#include "tls/pki/pki.h"

#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/handles.h"
#include "tls/pki/pki_priv.h"

static bool is_by_root(gnutls_x509_crl_t crl, gnutls_x509_crt_t root)
{
    _cleanup_(datum_done) gnutls_datum_t issuer = {0}, subject = {0};
    return gnutls_x509_crl_get_raw_issuer_dn(crl, &issuer) == 0 &&
           gnutls_x509_crt_get_raw_dn(root, &subject) == 0 && issuer.size == subject.size &&
           memcmp(issuer.data, subject.data, issuer.size) == 0;
}

/* `entries` is as from crl_entries(). */
static int add_entries(const json_t *entries, gnutls_x509_crl_t to)
{
    JSON_EACH_MEMBER (hex, when, entries) {
        uint8_t serial[64];
        size_t len = sizeof serial;
        const gnutls_datum_t text = datum_text(hex);
        int rc = gnutls_hex_decode(&text, serial, &len);
        if (rc == 0)
            rc = gnutls_x509_crl_set_crt_serial(to, serial, len, (time_t)json_integer_value(when));
        if (rc < 0)
            return rc;
    }
    return 0;
}

/* Copies the entries of all of this root's lists in the text, and passes their highest number. */
static int follow(const struct pki_root *root, const char *text, gnutls_x509_crl_t to,
                  uint64_t *number)
{
    _cleanup_json_ json_t *entries = json_object();
    gnutls_datum_t pem = datum_text(text);
    gnutls_x509_crl_t *lists;
    unsigned n;
    int rc = gnutls_x509_crl_list_import2(&lists, &n, &pem, GNUTLS_X509_FMT_PEM, 0);
    if (rc < 0)
        return rc;
    for (unsigned i = 0; i < n; i++) {
        if (is_by_root(lists[i], root->crt)) {
            *number = MAX(*number, crl_number(lists[i]) + 1);
            json_object_update_missing_new(entries, crl_entries(lists[i]));
        }
        gnutls_x509_crl_deinit(lists[i]);
    }
    gnutls_free(lists);
    return add_entries(entries, to);
}

static int fill_crl(const struct pki_root *root, uint64_t number, int days, msec now,
                    gnutls_x509_crl_t crl)
{
    uint8_t id[HASH_SIZE], be[8];
    size_t len = sizeof id;
    for (size_t i = 0; i < sizeof be; i++)
        be[i] = (uint8_t)(number >> (56 - 8 * i));
    size_t skip = 0; /* DER integers are minimal and positive */
    while (skip < sizeof be - 1 && be[skip] == 0 && be[skip + 1] < 0x80)
        skip++;
    time_t t = (time_t)(now / 1000);
    int rc;
    if ((rc = gnutls_x509_crl_set_version(crl, 2)) < 0 ||
        (rc = gnutls_x509_crl_set_this_update(crl, t)) < 0 ||
        (rc = gnutls_x509_crl_set_next_update(crl, t + (time_t)days * DAY_S)) < 0 ||
        (rc = gnutls_x509_crl_set_number(crl, be + skip, sizeof be - skip)) < 0 ||
        (rc = gnutls_x509_crt_get_subject_key_id(root->crt, id, &len, NULL)) < 0 ||
        (rc = gnutls_x509_crl_set_authority_key_id(crl, id, len)) < 0)
        return rc;
    return gnutls_x509_crl_sign2(crl, root->crt, root->key, GNUTLS_DIG_SHA256, 0);
}

static int copy_list(gnutls_x509_crl_t from, gnutls_x509_crl_t to)
{
    int rc;
    if ((rc = gnutls_x509_crl_set_version(to, 2)) < 0 ||
        (rc = gnutls_x509_crl_set_this_update(to, gnutls_x509_crl_get_this_update(from))) < 0 ||
        (rc = gnutls_x509_crl_set_next_update(to, gnutls_x509_crl_get_next_update(from))) < 0)
        return rc;
    _cleanup_json_ json_t *entries = crl_entries(from);
    return add_entries(entries, to);
}

/* A certificate for its name alone: a list is written in it. */
static int issuers_name(gnutls_x509_crt_t root, gnutls_x509_crt_t ret)
{
    char cluster[NAME_SIZE];
    size_t len = sizeof cluster;
    int rc = gnutls_x509_crt_get_dn_by_oid(root, GNUTLS_OID_X520_COMMON_NAME, 0, 0, cluster, &len);
    if (rc < 0 || (rc = pki_set_dn(ret, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, ISSUER_UNIT)) < 0)
        return rc;
    return pki_set_dn(ret, GNUTLS_OID_X520_COMMON_NAME, cluster);
}

int pki_issuers_crl(gnutls_x509_crt_t root, gnutls_x509_crl_t list, char **ret, struct err *err)
{
    _cleanup_(crl_freep) gnutls_x509_crl_t copy = NULL;
    _cleanup_(crt_freep) gnutls_x509_crt_t name = NULL;
    _cleanup_(key_freep) gnutls_x509_privkey_t key = NULL;
    gnutls_datum_t out;
    int rc = pki_key_generate(USE_AGENT, &key, err);
    if (rc < 0)
        return rc;
    if ((rc = gnutls_x509_crl_init(&copy)) < 0 || (rc = gnutls_x509_crt_init(&name)) < 0 ||
        (rc = issuers_name(root, name)) < 0 || (rc = gnutls_x509_crt_set_key(name, key)) < 0 ||
        (rc = copy_list(list, copy)) < 0 ||
        (rc = gnutls_x509_crl_sign2(copy, name, key, GNUTLS_DIG_SHA256, 0)) < 0 ||
        (rc = gnutls_x509_crl_export2(copy, GNUTLS_X509_FMT_PEM, &out)) < 0)
        return tls_error(err, rc, "cannot create the revocation list for issuers");
    *ret = pki_datum_take(&out);
    return 0;
}

int pki_crl(const struct pki_root *root, const char *previous, gnutls_x509_crt_t revoke, int days,
            msec now, char **ret, struct err *err)
{
    _cleanup_(crl_freep) gnutls_x509_crl_t crl = NULL;
    uint64_t number = 1;
    gnutls_datum_t out;
    int rc;
    if ((rc = gnutls_x509_crl_init(&crl)) < 0 ||
        (previous != NULL && (rc = follow(root, previous, crl, &number)) < 0) ||
        (revoke != NULL && (rc = gnutls_x509_crl_set_crt(crl, revoke, (time_t)(now / 1000))) < 0) ||
        (rc = fill_crl(root, number, days, now, crl)) < 0 ||
        (rc = gnutls_x509_crl_export2(crl, GNUTLS_X509_FMT_PEM, &out)) < 0)
        return tls_error(err, rc, "cannot create the revocation list of the %s root CA",
                         pki_root_names[root->kind]);
    *ret = pki_datum_take(&out);
    return 0;
}
