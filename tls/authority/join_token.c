#include "tls/authority/join_token.h"

#include <stdio.h>

#include "tls/pki/handles.h"

#define MARK "ed25519000000001"         /* hexadecimal digits, like the rest of the secret */
#define HALF_DIGITS (HASH_HEX_SIZE - 1) /* a signature consists of two 32-byte values */

void join_token_mark(char secret[HASH_HEX_SIZE])
{
    memcpy(secret, MARK, sizeof MARK - 1);
}

static int malformed_secret(struct err *err)
{
    return err_set(err, ERR_INVALID, "the token's secret must be 64 hexadecimal digits");
}

/* Wraps the secret in PKCS #8 (RFC 8410), from which GnuTLS derives the public key. */
static int load_key(const char *secret, gnutls_privkey_t *key, struct err *err)
{
    uint8_t der[16 + HASH_SIZE] = {0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06,
                                   0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20};
    const gnutls_datum_t in = datum_of(der, sizeof der);
    if (!hash_from_hex(secret, der + sizeof der - HASH_SIZE))
        return malformed_secret(err);
    int rc = gnutls_privkey_init(key);
    if (rc >= 0)
        rc =
            gnutls_privkey_import_x509_raw(*key, &in, GNUTLS_X509_FMT_DER, NULL, GNUTLS_PKCS_PLAIN);
    explicit_bzero(der, sizeof der);
    return rc < 0 ? tls_error(err, rc, "cannot read the token's key") : 0;
}

int join_token_derive_proof(const char *secret, char ret[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_(privkey_freep) gnutls_privkey_t key = NULL;
    _cleanup_(pubkey_freep) gnutls_pubkey_t public = NULL;
    _cleanup_(datum_done) gnutls_datum_t point = {0};
    int rc = load_key(secret, &key, err);
    if (rc < 0)
        return rc;
    if ((rc = gnutls_pubkey_init(&public)) < 0 ||
        (rc = gnutls_pubkey_import_privkey(public, key, 0, 0)) < 0 ||
        (rc = gnutls_pubkey_export_ecc_raw(public, NULL, &point, NULL)) < 0)
        return tls_error(err, rc, "cannot derive the token's public key");
    REQUIRE(point.size == HASH_SIZE);
    hash_hex(point.data, ret);
    return 0;
}

int join_token_sign(const char *secret, const char *text, char ret[JOIN_SIGNATURE_SIZE],
                    struct err *err)
{
    _cleanup_(privkey_freep) gnutls_privkey_t key = NULL;
    _cleanup_(datum_done) gnutls_datum_t signature = {0};
    const gnutls_datum_t data = datum_text(text);
    int rc = load_key(secret, &key, err);
    if (rc < 0)
        return rc;
    rc = gnutls_privkey_sign_data2(key, GNUTLS_SIGN_EDDSA_ED25519, 0, &data, &signature);
    if (rc < 0)
        return tls_error(err, rc, "cannot sign with the token");
    REQUIRE(signature.size == 2 * HASH_SIZE);
    hash_hex(signature.data, ret);
    hash_hex(signature.data + HASH_SIZE, ret + HALF_DIGITS);
    return 0;
}

static bool decode_signature(const char *hex, uint8_t ret[2 * HASH_SIZE])
{
    char first[HASH_HEX_SIZE];
    snprintf(first, sizeof first, "%s", hex);
    return hash_from_hex(first, ret) && hash_from_hex(hex + HALF_DIGITS, ret + HASH_SIZE);
}

int join_token_verify(const char *proof, const char *text, const char *signature, struct err *err)
{
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    uint8_t point[HASH_SIZE] = {0}, bytes[2 * HASH_SIZE] = {0};
    const gnutls_datum_t x = datum_of(point, sizeof point), data = datum_text(text);
    const gnutls_datum_t decoded = datum_of(bytes, sizeof bytes);
    if (!hash_from_hex(proof, point) || !decode_signature(signature, bytes) ||
        gnutls_pubkey_init(&key) < 0 ||
        gnutls_pubkey_import_ecc_raw(key, GNUTLS_ECC_CURVE_ED25519, &x, NULL) < 0 ||
        gnutls_pubkey_verify_data2(key, GNUTLS_SIGN_EDDSA_ED25519, 0, &data, &decoded) < 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the request is not signed by its join token");
    return 0;
}
