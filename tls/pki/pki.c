#include "tls/pki/pki.h"

#include <arpa/inet.h>
#include <gnutls/crypto.h>
#include <stdio.h>

#include "proto/base/texts.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/pki_priv.h"
#include "tls/pki/revoked.h"

#define RSA_BITS 3072 /* as strong as P-256 */
/* Certificates are backdated by this much, because a clock can be hours slow after a power cut.
 * Short-lived ones are backdated less, because their renewal time is computed from their start. */
#define CLOCK_SKEW_S (25 * 3600)
#define CLOCK_SKEW_SHORT_S 300
#define SHORT_DAYS 14
#define PEM_MAX 65536

const char *const pki_root_names[] = {[ROOT_MACHINES] = "machines", [ROOT_PEOPLE] = "people"};

void pki_root_done(struct pki_root *root)
{
    crt_freep(&root->crt);
    key_freep(&root->key);
    *root = (struct pki_root){0};
}

void pki_pair_done(struct pki_pair *pair)
{
    crt_freep(&pair->crt);
    key_freep(&pair->key);
    *pair = (struct pki_pair){0};
}

/* Is the key's number as long as RFC 5915 wants it? GnuTLS writes a leading zero, or leaves one
 * out, which half of all keys would have, and what others make of them refuses such files. One that
 * does not show its number is taken as it is. */
static bool is_whole(gnutls_x509_privkey_t key)
{
    gnutls_datum_t x = {0}, y = {0}, k = {0};
    gnutls_ecc_curve_t curve;
    bool whole = gnutls_x509_privkey_export_ecc_raw(key, &curve, &x, &y, &k) < 0 || k.size == 32;
    gnutls_memset(k.data, 0, k.size);
    gnutls_free(k.data);
    gnutls_free(x.data);
    gnutls_free(y.data);
    return whole;
}

static int generate_once(bool rsa, gnutls_x509_privkey_t *ret, struct err *err)
{
    _cleanup_(key_freep) gnutls_x509_privkey_t key = NULL;
    int rc = gnutls_x509_privkey_init(&key);
    if (rc == 0)
        rc = gnutls_x509_privkey_generate(
            key, rsa ? GNUTLS_PK_RSA : GNUTLS_PK_ECDSA,
            rsa ? RSA_BITS : GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1), 0);
    if (rc < 0)
        return tls_error(err, rc, "cannot generate a key");
    *ret = TAKE_PTR(key);
    return 0;
}

static int generate(bool rsa, gnutls_x509_privkey_t *ret, struct err *err)
{
    int rc = generate_once(rsa, ret, err);
    while (rc == 0 && !rsa && !is_whole(*ret)) {
        key_freep(ret);
        rc = generate_once(rsa, ret, err);
    }
    return rc;
}

int pki_key_generate(enum identity_use use, gnutls_x509_privkey_t *ret, struct err *err)
{
    return generate(use == USE_LIBVIRT || use == USE_QEMU, ret, err);
}

/* What every certificate has: version, a serial number, its times. A root is nobody's. */
static int set_basics(gnutls_x509_crt_t crt, enum identity_use use, const char *name, int days,
                      msec now)
{
    uint8_t serial[SERIAL_BYTES], random[SERIAL_RANDOM];
    int rc = gnutls_rnd(GNUTLS_RND_NONCE, random, sizeof random);
    if (rc < 0)
        return rc;
    serial_make(use, name, random, serial);
    time_t from = (time_t)(now / 1000) - (days < SHORT_DAYS ? CLOCK_SKEW_SHORT_S : CLOCK_SKEW_S);
    if ((rc = gnutls_x509_crt_set_version(crt, 3)) < 0 ||
        (rc = gnutls_x509_crt_set_serial(crt, serial, sizeof serial)) < 0 ||
        (rc = gnutls_x509_crt_set_activation_time(crt, from)) < 0)
        return rc;
    return gnutls_x509_crt_set_expiration_time(crt, (time_t)(now / 1000) + (time_t)days * DAY_S);
}

int pki_set_dn(gnutls_x509_crt_t crt, const char *oid, const char *value)
{
    return gnutls_x509_crt_set_dn_by_oid(crt, oid, 0, value, (unsigned)strlen(value));
}

static int key_id(gnutls_x509_crt_t crt, uint8_t ret[HASH_SIZE])
{
    size_t len = HASH_SIZE;
    return gnutls_x509_crt_get_key_id(crt, GNUTLS_KEYID_USE_SHA256, ret, &len);
}

static int set_subject_key_id(gnutls_x509_crt_t crt)
{
    uint8_t id[HASH_SIZE];
    int rc = key_id(crt, id);
    return rc < 0 ? rc : gnutls_x509_crt_set_subject_key_id(crt, id, 20);
}

static int set_authority_key_id(gnutls_x509_crt_t crt, gnutls_x509_crt_t issuer)
{
    uint8_t id[HASH_SIZE];
    size_t len = sizeof id;
    int rc = gnutls_x509_crt_get_subject_key_id(issuer, id, &len, NULL);
    return rc < 0 ? rc : gnutls_x509_crt_set_authority_key_id(crt, id, len);
}

/* GnuTLS verifies what was imported: a certificate just made lacks the parts it keeps aside. */
static int reread(gnutls_x509_crt_t *crt)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t fresh = NULL;
    _cleanup_(datum_done) gnutls_datum_t der = {0};
    int rc;
    if ((rc = gnutls_x509_crt_export2(*crt, GNUTLS_X509_FMT_DER, &der)) < 0 ||
        (rc = gnutls_x509_crt_init(&fresh)) < 0 ||
        (rc = gnutls_x509_crt_import(fresh, &der, GNUTLS_X509_FMT_DER)) < 0)
        return rc;
    gnutls_x509_crt_deinit(*crt);
    *crt = TAKE_PTR(fresh);
    return 0;
}

/* virt-pki-validate wants the root's common name to be its leaves' organization. below: how many
 * authorities may stand under this one; negative: any number. */
static int fill_authority(gnutls_x509_crt_t crt, gnutls_pubkey_t key, const char *cluster,
                          const char *unit, int below)
{
    int rc;
    if ((rc = gnutls_x509_crt_set_pubkey(crt, key)) < 0 ||
        (rc = pki_set_dn(crt, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, unit)) < 0 ||
        (rc = pki_set_dn(crt, GNUTLS_OID_X520_COMMON_NAME, cluster)) < 0 ||
        (rc = gnutls_x509_crt_set_basic_constraints(crt, 1, below)) < 0 ||
        (rc = gnutls_x509_crt_set_key_usage(crt, GNUTLS_KEY_KEY_CERT_SIGN | GNUTLS_KEY_CRL_SIGN)) <
            0)
        return rc;
    return set_subject_key_id(crt);
}

static int public_half(gnutls_x509_privkey_t key, gnutls_pubkey_t *ret)
{
    _cleanup_(privkey_freep) gnutls_privkey_t abstract = NULL;
    _cleanup_(pubkey_freep) gnutls_pubkey_t public = NULL;
    int rc;
    if ((rc = gnutls_privkey_init(&abstract)) < 0 ||
        (rc = gnutls_privkey_import_x509(abstract, key, 0)) < 0 ||
        (rc = gnutls_pubkey_init(&public)) < 0 ||
        (rc = gnutls_pubkey_import_privkey(public, abstract, 0, 0)) < 0)
        return rc;
    *ret = TAKE_PTR(public);
    return 0;
}

static int fill_root(gnutls_x509_crt_t crt, gnutls_x509_privkey_t key, const char *cluster,
                     const char *unit, int days, msec now)
{
    _cleanup_(pubkey_freep) gnutls_pubkey_t public = NULL;
    int rc;
    if ((rc = public_half(key, &public)) < 0 ||
        (rc = set_basics(crt, USE_COUNT, "root", days, now)) < 0 ||
        (rc = fill_authority(crt, public, cluster, unit, -1)) < 0)
        return rc;
    return gnutls_x509_crt_sign2(crt, crt, key, GNUTLS_DIG_SHA256, 0);
}

/* Signs the certificate with the CA's key, and replaces *crt with its imported form. */
static int sign_with(const struct pki_root *ca, gnutls_x509_crt_t *crt)
{
    int rc;
    if ((rc = set_authority_key_id(*crt, ca->crt)) < 0 ||
        (rc = gnutls_x509_crt_sign2(*crt, ca->crt, ca->key, GNUTLS_DIG_SHA256, 0)) < 0)
        return rc;
    return reread(crt);
}

/* All issuers of a cluster have one name, so that one list in that name is for all of them; which
 * host each is for stands beside it. */
int pki_issuer_certify(const struct pki_root *root, const struct cluster *cluster, const char *host,
                       gnutls_pubkey_t key, int days, msec now, gnutls_x509_crt_t *ret,
                       struct err *err)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    REQUIRE(root->kind == ROOT_MACHINES);
    if (days < 1 || days > PKI_ROOT_DAYS)
        return err_set(err, ERR_INVALID, "invalid validity period of %d days: expected 1 to %d",
                       days, PKI_ROOT_DAYS);
    int rc = name_check("host", host, err);
    if (rc < 0)
        return rc;
    if ((rc = gnutls_x509_crt_init(&crt)) < 0 ||
        (rc = set_basics(crt, USE_COUNT, "issuer", days, now)) < 0 ||
        (rc = fill_authority(crt, key, cluster->name, ISSUER_UNIT, 0)) < 0 ||
        (rc = gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_DNSNAME, host,
                                                   (unsigned)strlen(host), GNUTLS_FSAN_SET)) < 0 ||
        (rc = sign_with(root, &crt)) < 0)
        return tls_error(err, rc, "cannot create the issuer's certificate");
    *ret = TAKE_PTR(crt);
    return 0;
}

int pki_issuer_create(const struct pki_root *root, const struct cluster *cluster, const char *host,
                      int days, msec now, struct pki_root *ret, struct err *err)
{
    _cleanup_(pki_root_done) struct pki_root issuer = {.kind = ROOT_MACHINES};
    _cleanup_(pubkey_freep) gnutls_pubkey_t public = NULL;
    int rc = generate(true, &issuer.key, err);
    if (rc < 0)
        return rc;
    if ((rc = public_half(issuer.key, &public)) < 0)
        return tls_error(err, rc, "cannot read the issuer's public key");
    if ((rc = pki_issuer_certify(root, cluster, host, public, days, now, &issuer.crt, err)) < 0)
        return rc;
    *ret = issuer;
    issuer = (struct pki_root){0};
    return 0;
}

/* Names and key of the new one; the old one vouches for it as long as it is valid itself. */
int pki_bridge(const struct pki_root *old, const struct pki_root *next,
               const struct cluster *cluster, msec now, gnutls_x509_crt_t *ret, struct err *err)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    time_t end = gnutls_x509_crt_get_expiration_time(old->crt);
    int rc;
    if ((rc = gnutls_x509_crt_init(&crt)) < 0 || (rc = gnutls_pubkey_init(&key)) < 0 ||
        (rc = gnutls_pubkey_import_x509(key, next->crt, 0)) < 0 ||
        (rc = set_basics(crt, USE_COUNT, "root", 1, now)) < 0 ||
        (rc = gnutls_x509_crt_set_expiration_time(crt, end)) < 0 ||
        (rc = fill_authority(crt, key, cluster->name, pki_root_names[next->kind], -1)) < 0 ||
        (rc = sign_with(old, &crt)) < 0)
        return tls_error(err, rc, "cannot cross-sign the new root CA with the old root CA");
    *ret = TAKE_PTR(crt);
    return 0;
}

int pki_root_create(const struct cluster *cluster, enum pki_root_kind kind, int days, msec now,
                    struct pki_root *ret, struct err *err)
{
    _cleanup_(pki_root_done) struct pki_root root = {.kind = kind};
    int rc = generate(kind == ROOT_MACHINES, &root.key, err);
    if (rc < 0)
        return rc;
    if ((rc = gnutls_x509_crt_init(&root.crt)) < 0 ||
        (rc = fill_root(root.crt, root.key, cluster->name, pki_root_names[kind], days, now)) < 0 ||
        (rc = reread(&root.crt)) < 0)
        return tls_error(err, rc, "cannot create the %s root CA", pki_root_names[kind]);
    *ret = root;
    root = (struct pki_root){0};
    return 0;
}

int pki_certificate_life(const char *path, msec *ret_from, msec *ret_to, struct err *err)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    int rc = crt_load(path, &crt, err);
    if (rc < 0)
        return rc;
    *ret_from = (msec)gnutls_x509_crt_get_activation_time(crt) * 1000;
    *ret_to = (msec)gnutls_x509_crt_get_expiration_time(crt) * 1000;
    return 0;
}

int pki_certificate_end(const char *path, msec *ret, struct err *err)
{
    msec from;
    return pki_certificate_life(path, &from, ret, err);
}

int pki_certificate_dn(const char *path, char *ret, size_t size, struct err *err)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    int rc = crt_load(path, &crt, err);
    if (rc == 0 && (rc = gnutls_x509_crt_get_dn(crt, ret, &size)) < 0)
        return tls_error(err, rc, "%s", path);
    return rc;
}

static int import_key(const char *path, const gnutls_datum_t *pem, const struct pki_keys *keys,
                      gnutls_x509_privkey_t key, struct err *err)
{
    _cleanup_(secret_freep) char *passphrase = NULL;
    if (strstr((char *)pem->data, "BEGIN ENCRYPTED PRIVATE KEY") != NULL &&
        (keys->ask == NULL || (passphrase = keys->ask(keys->user, path)) == NULL))
        return err_set(err, ERR_UNAUTHENTICATED, "%s: the key requires a passphrase%s", path,
                       keys->ask != NULL ? "; try: SKEIN_ROOT_PASSPHRASE_FILE=FILE" : "");
    int rc = gnutls_x509_privkey_import2(key, pem, GNUTLS_X509_FMT_PEM, passphrase, 0);
    if (rc == GNUTLS_E_DECRYPTION_FAILED)
        return tls_wrong_passphrase(err, path, passphrase);
    return rc < 0 ? tls_error(err, rc, "%s", path) : rc;
}

static int load_key(const char *path, const struct pki_keys *keys, gnutls_x509_privkey_t *ret,
                    struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(key_freep) gnutls_x509_privkey_t key = NULL;
    size_t len;
    int rc = file_read(path, PEM_MAX, &text, &len, err);
    if (rc < 0)
        return rc;
    gnutls_datum_t pem = datum_of(text, len);
    if ((rc = gnutls_x509_privkey_init(&key)) < 0)
        tls_error(err, rc, "%s", path);
    else
        rc = import_key(path, &pem, keys, key, err);
    gnutls_memset(text, 0, len);
    if (rc < 0)
        return -(int)err->code;
    *ret = TAKE_PTR(key);
    return 0;
}

static int check_pair(const struct pki_root *root, const char *crt_path, const char *key_path,
                      struct err *err)
{
    uint8_t a[HASH_SIZE], b[HASH_SIZE];
    size_t len = sizeof b;
    int rc = key_id(root->crt, a);
    if (rc == 0)
        rc = gnutls_x509_privkey_get_key_id(root->key, GNUTLS_KEYID_USE_SHA256, b, &len);
    if (rc < 0)
        return tls_error(err, rc, "%s", crt_path);
    if (memcmp(a, b, sizeof a) != 0)
        return err_set(err, ERR_CONFLICT, "%s is not the private key of certificate %s", key_path,
                       crt_path);
    return 0;
}

static int load_authority(const char *crt, const char *key, enum pki_root_kind kind,
                          const struct pki_keys *keys, struct pki_root *ret, struct err *err)
{
    _cleanup_(pki_root_done) struct pki_root root = {.kind = kind};
    int rc;
    if ((rc = crt_load(crt, &root.crt, err)) < 0 ||
        (keys != NULL && ((rc = load_key(key, keys, &root.key, err)) < 0 ||
                          (rc = check_pair(&root, crt, key, err)) < 0)))
        return rc;
    if (gnutls_x509_crt_get_basic_constraints(root.crt, NULL, NULL, NULL) <= 0)
        return err_set(err, ERR_INVALID, "%s is not a CA certificate", crt);
    *ret = root;
    root = (struct pki_root){0};
    return 0;
}

int pki_issuer_load(const char *crt_path, const char *key_path, struct pki_root *ret,
                    struct err *err)
{
    const struct pki_keys plain = {.ask = NULL}; /* agents have nobody to ask */
    return load_authority(crt_path, key_path, ROOT_MACHINES, &plain, ret, err);
}

int pki_root_load(const char *directory, enum pki_root_kind kind, const char *key_end,
                  const struct pki_keys *keys, struct pki_root *ret, struct err *err)
{
    _cleanup_(freep) char *crt = xasprintf("%s/%s.pem", directory, pki_root_names[kind]);
    _cleanup_(freep) char *key = xasprintf("%s/%s.%s", directory, pki_root_names[kind], key_end);
    return load_authority(crt, key, kind, keys, ret, err);
}

int pki_root_save(const char *directory, const char *keys, const struct pki_root *root,
                  const char *passphrase, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s.pem", directory, pki_root_names[root->kind]);
    _cleanup_(freep) char *key_path =
        xasprintf("%s/%s.key", keys != NULL ? keys : directory, pki_root_names[root->kind]);
    _cleanup_(freep) char *pem = pki_crt_pem(root->crt);
    _cleanup_(secret_freep) char *key = NULL;
    int rc = pki_key_pem(root->key, passphrase, &key, err);
    if (rc < 0 ||
        (rc = file_write(key_path, key, strlen(key), FILE_KEY_MODE, FILE_ANY_GROUP, err)) < 0)
        return rc;
    return file_write_world_readable(path, pem, err);
}

static int add_address(gnutls_x509_crt_t crt, const char *text, struct err *err)
{
    uint8_t ip[16];
    unsigned len = inet_pton(AF_INET, text, ip) == 1    ? 4
                   : inet_pton(AF_INET6, text, ip) == 1 ? 16
                                                        : 0;
    if (len == 0)
        return err_set(err, ERR_INVALID, "\"%.60s\" is not an IP address", text);
    int rc = gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_IPADDRESS, ip, len,
                                                  GNUTLS_FSAN_APPEND);
    return rc < 0 ? tls_error(err, rc, "cannot add address %s to the certificate", text) : 0;
}

static int add_dns(gnutls_x509_crt_t crt, const char *text, struct err *err)
{
    if (!consists_of(text, LETTERS DIGITS ".-_", 253))
        return err_set(err, ERR_INVALID, "\"%.80s\" is not a DNS name", text);
    int rc = gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_DNSNAME, text,
                                                  (unsigned)strlen(text), GNUTLS_FSAN_APPEND);
    return rc < 0 ? tls_error(err, rc, "cannot add DNS name %s to the certificate", text) : 0;
}

static int set_names(gnutls_x509_crt_t crt, const struct cluster *cluster,
                     const struct pki_request *request, struct err *err)
{
    char uri[URI_SIZE];
    uri_format(cluster->name, request->use, request->name, uri);
    int rc;
    if ((rc = pki_set_dn(crt, GNUTLS_OID_X520_ORGANIZATION_NAME, cluster->name)) < 0 ||
        (rc = pki_set_dn(crt, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, use_name(request->use))) <
            0 ||
        (rc = pki_set_dn(crt, GNUTLS_OID_X520_COMMON_NAME, request->name)) < 0 ||
        (rc = gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_URI, uri, (unsigned)strlen(uri),
                                                   GNUTLS_FSAN_SET)) < 0)
        return tls_error(err, rc, "cannot set the names in the certificate for %s", request->name);
    for (size_t i = 0; i < request->n_dns; i++)
        if ((rc = add_dns(crt, request->dns[i], err)) < 0)
            return rc;
    for (size_t i = 0; i < request->n_addresses; i++)
        if ((rc = add_address(crt, request->addresses[i], err)) < 0)
            return rc;
    return 0;
}

static int set_usage(gnutls_x509_crt_t crt, enum identity_use use)
{
    unsigned usage = GNUTLS_KEY_DIGITAL_SIGNATURE;
    if (use == USE_LIBVIRT || use == USE_QEMU)
        usage |= GNUTLS_KEY_KEY_ENCIPHERMENT;
    int rc;
    if ((rc = gnutls_x509_crt_set_basic_constraints(crt, 0, -1)) < 0 ||
        (rc = gnutls_x509_crt_set_key_usage(crt, usage)) < 0 ||
        (rc = gnutls_x509_crt_set_key_purpose_oid(crt, GNUTLS_KP_TLS_WWW_CLIENT, 0)) < 0)
        return rc;
    if (use != USE_PERSON)
        rc = gnutls_x509_crt_set_key_purpose_oid(crt, GNUTLS_KP_TLS_WWW_SERVER, 0);
    return rc;
}

static int check_request(const struct pki_root *root, const struct pki_request *request,
                         struct err *err)
{
    bool person = request->use == USE_PERSON;
    REQUIRE(person == (root->kind == ROOT_PEOPLE));
    if (request->days < 1 || request->days > PKI_ROOT_DAYS)
        return err_set(err, ERR_INVALID, "invalid validity period of %d days: expected 1 to %d",
                       request->days, PKI_ROOT_DAYS);
    return name_check(person ? "person" : "host", request->name, err);
}

/* Where every host keeps the list by which it judges the others; for who looks at what the API's
 * port shows. */
static int set_crl_place(gnutls_x509_crt_t crt, enum identity_use use)
{
    static const char place[] = "file:///etc/pki/skein/crl.pem";
    return use != USE_AGENT ? 0
                            : gnutls_x509_crt_set_crl_dist_points2(crt, GNUTLS_SAN_URI, place,
                                                                   sizeof place - 1, 0);
}

int pki_certify(const struct pki_root *root, const struct cluster *cluster,
                const struct pki_request *request, gnutls_pubkey_t key, msec now,
                gnutls_x509_crt_t *ret, struct err *err)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    int rc = check_request(root, request, err);
    if (rc < 0)
        return rc;
    if ((rc = gnutls_x509_crt_init(&crt)) < 0 ||
        (rc = set_basics(crt, request->use, request->name, request->days, now)) < 0 ||
        (rc = gnutls_x509_crt_set_pubkey(crt, key)) < 0 ||
        (rc = set_usage(crt, request->use)) < 0 || (rc = set_crl_place(crt, request->use)) < 0)
        return tls_error(err, rc, "cannot create the certificate for %s", request->name);
    if ((rc = set_names(crt, cluster, request, err)) < 0)
        return rc;
    if ((rc = set_subject_key_id(crt)) < 0 || (rc = sign_with(root, &crt)) < 0)
        return tls_error(err, rc, "cannot sign the certificate for %s", request->name);
    *ret = TAKE_PTR(crt);
    return 0;
}

int pki_issue(const struct pki_root *root, const struct cluster *cluster,
              const struct pki_request *request, msec now, struct pki_pair *ret, struct err *err)
{
    _cleanup_(pki_pair_done) struct pki_pair pair = {0};
    _cleanup_(pubkey_freep) gnutls_pubkey_t public = NULL;
    int rc = check_request(root, request, err);
    if (rc < 0 || (rc = pki_key_generate(request->use, &pair.key, err)) < 0)
        return rc;
    if ((rc = public_half(pair.key, &public)) < 0)
        return tls_error(err, rc, "cannot read the public key of %s", request->name);
    if ((rc = pki_certify(root, cluster, request, public, now, &pair.crt, err)) < 0)
        return rc;
    *ret = pair;
    pair = (struct pki_pair){0};
    return 0;
}

char *pki_datum_take(gnutls_datum_t *d)
{
    char *text = xmalloc((size_t)d->size + 1);
    memcpy(text, d->data, d->size);
    text[d->size] = '\0';
    gnutls_memset(d->data, 0, d->size);
    gnutls_free(d->data);
    return text;
}

char *pki_crt_pem(gnutls_x509_crt_t crt)
{
    gnutls_datum_t out;
    int rc = gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_PEM, &out);
    REQUIRE(rc == 0);
    return pki_datum_take(&out);
}

int pki_key_pem(gnutls_x509_privkey_t key, const char *passphrase, char **ret, struct err *err)
{
    gnutls_datum_t out;
    unsigned flags = passphrase != NULL ? GNUTLS_PKCS_PBES2_AES_256 : GNUTLS_PKCS_PLAIN;
    int rc = gnutls_x509_privkey_export2_pkcs8(key, GNUTLS_X509_FMT_PEM, passphrase, flags, &out);
    if (rc < 0)
        return tls_error(err, rc, "cannot export the key");
    *ret = pki_datum_take(&out);
    return 0;
}

int pki_key_save(const char *directory, const char *name, gnutls_x509_privkey_t key,
                 const char *passphrase, mode_t mode, gid_t group, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    _cleanup_(secret_freep) char *pem = NULL;
    int rc = pki_key_pem(key, passphrase, &pem, err);
    return rc < 0 ? rc : file_write_key(path, pem, mode, group, err);
}

void pki_serial(gnutls_x509_crt_t crt, char ret[SERIAL_SIZE])
{
    uint8_t serial[(SERIAL_SIZE - 1) / 2];
    size_t len = sizeof serial;
    if (gnutls_x509_crt_get_serial(crt, serial, &len) < 0)
        len = 0;
    hex_encode_upper(serial, len, ret);
}

void pki_names_done(struct pki_names *names)
{
    for (size_t i = 0; i < names->n_dns; i++)
        free((char *)(uintptr_t)names->dns[i]);
    for (size_t i = 0; i < names->n_addresses; i++)
        free((char *)(uintptr_t)names->addresses[i]);
    names->n_dns = names->n_addresses = 0;
}

static int take_name(int type, const char *value, size_t len, struct pki_names *names,
                     struct err *err)
{
    char text[INET6_ADDRSTRLEN];
    bool dns = type == GNUTLS_SAN_DNSNAME;
    if (!dns && type != GNUTLS_SAN_IPADDRESS)
        return 0;
    if ((dns ? names->n_dns : names->n_addresses) == PKI_NAMES_MAX)
        return err_set(err, ERR_LIMIT, "certificate has more than %d names", PKI_NAMES_MAX);
    if (dns)
        names->dns[names->n_dns++] = xasprintf("%.*s", (int)len, value);
    else if ((len == 4 || len == 16) &&
             inet_ntop(len == 4 ? AF_INET : AF_INET6, value, text, sizeof text) != NULL)
        names->addresses[names->n_addresses++] = xstrdup(text);
    return 0;
}

int pki_names_read(gnutls_x509_crt_t crt, struct pki_names *ret, struct err *err)
{
    _cleanup_(pki_names_done) struct pki_names names = {.n_dns = 0};
    for (unsigned i = 0;; i++) {
        char value[512];
        size_t len = sizeof value;
        int type = gnutls_x509_crt_get_subject_alt_name(crt, i, value, &len, NULL);
        if (type == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
            break;
        if (type < 0)
            return tls_error(err, type,
                             "cannot read subject alternative name %u of the certificate", i);
        int rc = take_name(type, value, len, &names, err);
        if (rc < 0)
            return rc;
    }
    *ret = names;
    names.n_dns = names.n_addresses = 0;
    return 0;
}
