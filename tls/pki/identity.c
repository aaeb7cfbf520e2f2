#include "tls/pki/identity.h"

#include <gnutls/crypto.h>

#include <gnutls/pkcs11.h>
#include <stdio.h>

#include "proto/base/base64.h"
#include "proto/canon.h"
#include "tls/pki/anchor.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"

#define PEM_MAX 65536
#define SIGNATURE_MAX 1024 /* base64 digits; RSA-4096 takes 684 */

struct identity {
    gnutls_x509_crt_t crt; /* owned */
    gnutls_privkey_t key;  /* owned */
    char *pem;             /* owned; the certificate as we wrote it again */
    char digest[HASH_HEX_SIZE];
    identity_passphrase ask; /* while it is loaded, for a token's PIN */
    void *user;
    char *pin; /* owned, wiped; of the token, which may ask again when it signs */
};

void identity_free(struct identity *id)
{
    if (id == NULL)
        return;
    crt_freep(&id->crt);
    privkey_freep(&id->key);
    free(id->pem);
    secret_freep(&id->pin);
    free(id);
}

bool identity_is_url(const char *path)
{
    return strncmp(path, "pkcs11:", strlen("pkcs11:")) == 0;
}

const char *identity_certificate(const struct identity *id)
{
    return id->pem;
}

const char *identity_key(const struct identity *id)
{
    return id->digest;
}

int identity_name(const struct identity *id, const char *cluster, char ret[NAME_SIZE],
                  struct err *err)
{
    struct subject subject;
    int rc = subject_read(id->crt, cluster, &subject, err);
    if (rc == 0)
        memcpy(ret, subject.name, NAME_SIZE);
    return rc;
}

/* ---- tokens ---- */

/* The PIN is asked for once: a token locks itself after some wrong ones. */
static int give_pin(void *arg, int attempt, const char *url, const char *label _unused_,
                    unsigned flags, char *pin, size_t max)
{
    struct identity *id = arg;
    if (attempt > 0 || (flags & GNUTLS_PIN_WRONG) != 0)
        return GNUTLS_E_PKCS11_PIN_ERROR;
    if (id->pin == NULL && id->ask != NULL)
        id->pin = id->ask(id->user, url);
    if (id->pin == NULL || strlen(id->pin) >= max)
        return GNUTLS_E_PKCS11_PIN_ERROR;
    snprintf(pin, max, "%s", id->pin);
    return 0;
}

static int token_error(struct err *err, int rc, const char *url)
{
    if (rc == GNUTLS_E_PKCS11_PIN_ERROR)
        return err_set(err, ERR_UNAUTHENTICATED, "%s: the PIN is wrong or missing", url);
    if (rc == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
        return err_set(err, ERR_NOT_FOUND,
                       "%s: not found on any PKCS#11 token; try: p11tool --list-all", url);
    return tls_error(err, rc, "%s", url);
}

static int read_token_certificate(struct identity *id, const char *url, char **ret, struct err *err)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    _cleanup_(datum_done) gnutls_datum_t pem = {0};
    int rc = gnutls_x509_crt_init(&crt);
    if (rc < 0)
        return tls_error(err, rc, "%s", url);
    gnutls_x509_crt_set_pin_function(crt, give_pin, id);
    if ((rc = gnutls_x509_crt_import_url(crt, url, 0)) < 0 ||
        (rc = gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_PEM, &pem)) < 0)
        return token_error(err, rc, url);
    *ret = xasprintf("%.*s", (int)pem.size, (char *)pem.data);
    return 0;
}

static int load_token_key(struct identity *id, const char *url, struct err *err)
{
    int rc = gnutls_privkey_init(&id->key);
    if (rc < 0)
        return tls_error(err, rc, "%s", url);
    gnutls_privkey_set_pin_function(id->key, give_pin, id);
    rc = gnutls_privkey_import_url(id->key, url, 0);
    return rc < 0 ? token_error(err, rc, url) : 0;
}

/* ---- files ---- */

/* The certificate, and those between it and the root, if there are any. */
static int take_certificate(struct identity *id, const char *text, struct err *err)
{
    _cleanup_(chain_done) struct chain chain = {0};
    int rc;
    if ((rc = chain_read(text, &chain, err)) < 0 || (rc = chain_pem(&chain, &id->pem, err)) < 0)
        return rc;
    id->crt = chain.crts[0]; /* taken */
    memmove(chain.crts, chain.crts + 1, --chain.n * sizeof(gnutls_x509_crt_t));
    return spki_digest(id->crt, id->digest, err);
}

static int load_certificate(struct identity *id, const char *path, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    int rc = identity_is_url(path) ? read_token_certificate(id, path, &text, err)
                                   : file_read(path, PEM_MAX, &text, NULL, err);
    if (rc < 0)
        return rc;
    return take_certificate(id, text, err) < 0 ? err_wrap(err, "%s", path) : 0;
}

int identity_from_pair(gnutls_x509_crt_t crt, gnutls_x509_privkey_t key, struct identity **ret,
                       struct err *err)
{
    _cleanup_(identity_freep) struct identity *id = xcalloc(1, sizeof *id);
    _cleanup_(datum_done) gnutls_datum_t pem = {0};
    int rc;
    if ((rc = gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_PEM, &pem)) < 0 ||
        (rc = gnutls_privkey_init(&id->key)) < 0 ||
        (rc = gnutls_privkey_import_x509(id->key, key, GNUTLS_PRIVKEY_IMPORT_COPY)) < 0)
        return tls_error(err, rc, "cannot copy the key");
    _cleanup_(freep) char *text = xasprintf("%.*s", (int)pem.size, (char *)pem.data);
    if ((rc = take_certificate(id, text, err)) < 0)
        return rc;
    *ret = TAKE_PTR(id);
    return 0;
}

static int load_key(struct identity *id, const char *path, struct err *err)
{
    _cleanup_(secret_freep) char *text = NULL, *passphrase = NULL;
    int rc = file_read(path, PEM_MAX, &text, NULL, err);
    if (rc < 0)
        return rc;
    if ((rc = gnutls_privkey_init(&id->key)) < 0)
        return tls_error(err, rc, "%s", path);
    gnutls_datum_t in = datum_text(text);
    if (strstr(text, "BEGIN ENCRYPTED PRIVATE KEY") != NULL) {
        passphrase = id->ask != NULL ? id->ask(id->user, path) : NULL;
        if (passphrase == NULL)
            return err_set(err, ERR_UNAUTHENTICATED, "%s: the key requires a passphrase", path);
    }
    rc = gnutls_privkey_import_x509_raw(id->key, &in, GNUTLS_X509_FMT_PEM, passphrase, 0);
    if (rc == GNUTLS_E_DECRYPTION_FAILED)
        return tls_wrong_passphrase(err, path, passphrase);
    return rc < 0 ? tls_error(err, rc, "%s", path) : 0;
}

static int check_pair(const struct identity *id, const char *crt_path, const char *key_path,
                      struct err *err)
{
    _cleanup_(pubkey_freep) gnutls_pubkey_t public = NULL;
    uint8_t a[HASH_SIZE], b[HASH_SIZE];
    size_t la = sizeof a, lb = sizeof b;
    int rc;
    if ((rc = gnutls_pubkey_init(&public)) < 0 ||
        (rc = gnutls_pubkey_import_privkey(public, id->key, 0, 0)) < 0 ||
        (rc = gnutls_pubkey_get_key_id(public, GNUTLS_KEYID_USE_SHA256, a, &la)) < 0 ||
        (rc = gnutls_x509_crt_get_key_id(id->crt, GNUTLS_KEYID_USE_SHA256, b, &lb)) < 0)
        return tls_error(err, rc, "%s", key_path);
    if (la != lb || memcmp(a, b, la) != 0)
        return err_set(err, ERR_CONFLICT, "%s is not the private key of certificate %s", key_path,
                       crt_path);
    return 0;
}

int identity_load(const char *crt_path, const char *key_path, identity_passphrase ask, void *user,
                  struct identity **ret, struct err *err)
{
    _cleanup_(identity_freep) struct identity *id = xcalloc(1, sizeof *id);
    int rc;
    id->ask = ask;
    id->user = user;
    if ((rc = load_certificate(id, crt_path, err)) < 0 ||
        (rc = identity_is_url(key_path) ? load_token_key(id, key_path, err)
                                        : load_key(id, key_path, err)) < 0 ||
        (rc = check_pair(id, crt_path, key_path, err)) < 0)
        return rc;
    id->ask = NULL;
    *ret = TAKE_PTR(id);
    return 0;
}

/* One algorithm for each kind of key, so that nobody else chooses it. */
static gnutls_sign_algorithm_t algorithm_for(int pk)
{
    if (pk == GNUTLS_PK_ECDSA)
        return GNUTLS_SIGN_ECDSA_SHA256;
    if (pk == GNUTLS_PK_EDDSA_ED25519)
        return GNUTLS_SIGN_EDDSA_ED25519;
    return pk == GNUTLS_PK_RSA ? GNUTLS_SIGN_RSA_SHA256 : GNUTLS_SIGN_UNKNOWN;
}

static int signed_bytes(const char *domain, const json_t *doc, struct buf *ret, struct err *err)
{
    buf_add(ret, domain, strlen(domain) + 1);
    return canon_append(doc, ret, err);
}

int signature_make(const struct identity *id, const char *domain, const json_t *doc, char **ret,
                   struct err *err)
{
    _cleanup_(buf_done) struct buf bytes = {0};
    _cleanup_(datum_done) gnutls_datum_t raw = {0};
    gnutls_sign_algorithm_t algorithm =
        algorithm_for(gnutls_privkey_get_pk_algorithm(id->key, NULL));
    if (algorithm == GNUTLS_SIGN_UNKNOWN)
        return err_set(err, ERR_UNSUPPORTED, "signing requires an ECDSA, Ed25519 or RSA key");
    int rc = signed_bytes(domain, doc, &bytes, err);
    if (rc < 0)
        return rc;
    gnutls_datum_t data = datum_of(bytes.data, bytes.len);
    if ((rc = gnutls_privkey_sign_data2(id->key, algorithm, 0, &data, &raw)) < 0)
        return tls_error(err, rc, "signing");
    *ret = base64_encode(raw.data, raw.size);
    return 0;
}

int signature_check(gnutls_x509_crt_t crt, const char *domain, const json_t *doc,
                    const char *signature, struct err *err)
{
    _cleanup_(buf_done) struct buf bytes = {0};
    _cleanup_(datum_done) gnutls_datum_t raw = {0};
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    gnutls_datum_t text = datum_text(signature);
    if (text.size == 0 || text.size > SIGNATURE_MAX || gnutls_base64_decode2(&text, &raw) < 0)
        return err_set(err, ERR_UNAUTHENTICATED, "signature is not base64");
    int rc;
    if ((rc = gnutls_pubkey_init(&key)) < 0 || (rc = gnutls_pubkey_import_x509(key, crt, 0)) < 0)
        return tls_error(err, rc, "cannot read the signer's public key");
    gnutls_sign_algorithm_t algorithm = algorithm_for(gnutls_pubkey_get_pk_algorithm(key, NULL));
    if (algorithm == GNUTLS_SIGN_UNKNOWN)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the signer's key type is not supported for signatures");
    if ((rc = signed_bytes(domain, doc, &bytes, err)) < 0)
        return rc;
    gnutls_datum_t data = datum_of(bytes.data, bytes.len);
    if (gnutls_pubkey_verify_data2(key, algorithm, 0, &data, &raw) < 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the signature does not match the signed data");
    return 0;
}
