#include "tls/signed/passkey.h"

#include <stdio.h>

#include "proto/base/base64.h"
#include "proto/canon.h"
#include "tls/pki/handles.h"

#define CLIENT_MAX                                                                                 \
    8192 /* bytes of clientDataJSON: a challenge, an origin, and what browsers add                 \
          */
#define AUTHENTICATOR_MIN 37
#define AUTHENTICATOR_MAX 4096
#define SIGNATURE_MAX 512
#define RSA_BITS_MIN 2048

/* Flags of the authenticator's data (WebAuthn, 6.1). */
enum { USER_PRESENT = 1 << 0, USER_VERIFIED = 1 << 2 };

/* Either alphabet of Base64, with or without padding: browsers' APIs and people's tools differ. */
static int decode(const char *text, size_t max, const char *what, struct buf *ret, struct err *err)
{
    _cleanup_(buf_done) struct buf plain = {0};
    size_t len = strlen(text);
    while (len > 0 && text[len - 1] == '=')
        len--;
    if (len == 0 || len > (max * 4 + 2) / 3)
        return err_set(err, ERR_INVALID, "passkey: %s is missing or longer than %zu bytes", what,
                       max);
    for (size_t i = 0; i < len; i++)
        buf_add(&plain, text[i] == '-' ? "+" : text[i] == '_' ? "/" : &text[i], 1);
    buf_add(&plain, "===", (4 - len % 4) % 4);
    if (len % 4 == 1 || !base64_decode(plain.data, ret))
        return err_set(err, ERR_INVALID, "passkey: %s is not base64", what);
    return 0;
}

static void to_base64url(const uint8_t *bytes, size_t len, struct buf *ret)
{
    _cleanup_(freep) char *text = base64_encode(bytes, len);
    for (const char *c = text; *c != '\0' && *c != '='; c++)
        buf_add(ret, *c == '+' ? "-" : *c == '/' ? "_" : c, 1);
}

/* ---- keys ---- */

static gnutls_sign_algorithm_t algorithm_of(gnutls_pubkey_t key)
{
    gnutls_ecc_curve_t curve = GNUTLS_ECC_CURVE_INVALID;
    unsigned bits = 0;
    int kind = gnutls_pubkey_get_pk_algorithm(key, &bits);
    if (kind == GNUTLS_PK_RSA && bits >= RSA_BITS_MIN) /* Windows Hello often has only RS256 */
        return GNUTLS_SIGN_RSA_SHA256;
    if (kind == GNUTLS_PK_EDDSA_ED25519)
        return GNUTLS_SIGN_EDDSA_ED25519;
    if (kind == GNUTLS_PK_ECDSA && gnutls_pubkey_export_ecc_raw2(key, &curve, NULL, NULL, 0) == 0 &&
        curve == GNUTLS_ECC_CURVE_SECP256R1)
        return GNUTLS_SIGN_ECDSA_SHA256;
    return GNUTLS_SIGN_UNKNOWN;
}

static int open_key(const char *text, gnutls_pubkey_t *ret, gnutls_sign_algorithm_t *algorithm,
                    char digest[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_(buf_done) struct buf der = {0};
    int rc = decode(text, PASSKEY_KEY_MAX, "key", &der, err);
    if (rc < 0)
        return rc;
    gnutls_datum_t in = datum_of(der.data, der.len);
    if ((rc = gnutls_pubkey_init(ret)) < 0 ||
        (rc = gnutls_pubkey_import(*ret, &in, GNUTLS_X509_FMT_DER)) < 0)
        return err_set(err, ERR_INVALID, "passkey: key is not a valid public key: %s",
                       gnutls_strerror(rc));
    *algorithm = algorithm_of(*ret);
    if (*algorithm == GNUTLS_SIGN_UNKNOWN)
        return err_set(err, ERR_INVALID,
                       "passkey: expected an ES256 or EdDSA (Ed25519) key, or an RS256 key of at "
                       "least 2048 bits");
    hash_sha256_hex(der.data, der.len, digest);
    return 0;
}

void passkey_done(struct passkey *p)
{
    free(p->id);
    free(p->key);
    *p = (struct passkey){0};
}

static bool is_domain(const char *s)
{
    size_t len = strlen(s);
    return len > 0 && len < PASSKEY_RP_SIZE && s[0] != '.' && s[0] != '-' && s[len - 1] != '.' &&
           strspn(s, "abcdefghijklmnopqrstuvwxyz0123456789.-") == len && strstr(s, "..") == NULL;
}

int passkey_read(const json_t *doc, struct passkey *ret, struct err *err)
{
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    gnutls_sign_algorithm_t algorithm;
    struct passkey p = {0};
    const char *person, *id, *text, *rp;
    if (json_unpack((json_t *)(uintptr_t)doc, "{s:s, s:s, s:s, s:s !}", "person", &person, "id",
                    &id, "key", &text, "rp", &rp) < 0)
        return err_set(err, ERR_INVALID,
                       "passkey: expected only the fields person, id, key and rp");
    int rc = name_check("person", person, err);
    if (rc < 0)
        return rc;
    if (!consists_of(id, LETTERS DIGITS "-_", PASSKEY_ID_MAX))
        return err_set(err, ERR_INVALID,
                       "passkey: id must be base64url that encodes at most 1023 bytes");
    if (!is_domain(rp))
        return err_set(err, ERR_INVALID,
                       "passkey: rp (relying party) \"%.60s\" is not a lower-case domain name", rp);
    if ((rc = open_key(text, &key, &algorithm, p.digest, err)) < 0)
        return rc;
    snprintf(p.person, sizeof p.person, "%s", person);
    snprintf(p.rp, sizeof p.rp, "%s", rp);
    p.id = xstrdup(id);
    p.key = xstrdup(text);
    *ret = p;
    return 0;
}

json_t *passkey_json(const struct passkey *p)
{
    return json_pack("{s:s, s:s, s:s, s:s}", "person", p->person, "id", p->id, "key", p->key, "rp",
                     p->rp);
}

/* ---- assertions ---- */

void assertion_done(struct assertion *a)
{
    buf_done(&a->authenticator);
    buf_done(&a->client);
    buf_done(&a->signature);
}

int assertion_read(const json_t *doc, struct assertion *ret, struct err *err)
{
    const char *authenticator, *client, *signature;
    if (json_unpack((json_t *)(uintptr_t)doc, "{s:s, s:s, s:s, s:s !}", "id", &ret->id,
                    "authenticator", &authenticator, "client", &client, "signature",
                    &signature) < 0)
        return err_set(err, ERR_INVALID,
                       "passkey: expected only the fields id, authenticator, client and signature");
    int rc;
    if ((rc = decode(authenticator, AUTHENTICATOR_MAX, "authenticator", &ret->authenticator, err)) <
            0 ||
        (rc = decode(client, CLIENT_MAX, "client", &ret->client, err)) < 0)
        return rc;
    return decode(signature, SIGNATURE_MAX, "signature", &ret->signature, err);
}

static int refuse(struct err *err, const char *why)
{
    return err_set(err, ERR_UNAUTHENTICATED, "passkey: %s", why);
}

bool passkey_origin_fits(const char *origin, const char *rp)
{
    static const char secure[] = "https://", plain[] = "http://";
    bool tls = strncmp(origin, secure, sizeof secure - 1) == 0;
    if (!tls && strncmp(origin, plain, sizeof plain - 1) != 0)
        return false;
    const char *host = origin + (tls ? sizeof secure : sizeof plain) - 1;
    size_t len = strcspn(host, ":"), rp_len = strlen(rp);
    if (host[len] == ':' &&
        (host[len + 1] == '\0' || strspn(host + len + 1, "0123456789") != strlen(host + len + 1)))
        return false;
    if (strcspn(host, "/?#@\\") < len)
        return false;
    if (len < rp_len || strncmp(host + len - rp_len, rp, rp_len) != 0)
        return false;
    if (!tls) /* browsers take this one host for secure without TLS */
        return len == rp_len && strcmp(rp, "localhost") == 0;
    return len == rp_len || host[len - rp_len - 1] == '.';
}

/* What the browser saw (5.8.1): members that we do not know may follow. */
static int check_client(const struct passkey *p, const struct buf *client,
                        const uint8_t challenge[HASH_SIZE], struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(buf_done) struct buf wanted = {0};
    const char *type, *said, *origin;
    int cross = 0;
    if (canon_parse(client->data, client->len, "client", &doc, err) < 0 ||
        json_unpack(doc, "{s:s, s:s, s:s, s?b}", "type", &type, "challenge", &said, "origin",
                    &origin, "crossOrigin", &cross) < 0)
        return refuse(err, "cannot parse the browser's client data");
    if (strcmp(type, "webauthn.get") != 0)
        return refuse(err, "the client data is not a WebAuthn assertion");
    to_base64url(challenge, HASH_SIZE, &wanted);
    if (strlen(said) != wanted.len || memcmp(said, wanted.data, wanted.len) != 0)
        return refuse(err, "the signed challenge does not match the command");
    if (cross != 0 || !passkey_origin_fits(origin, p->rp))
        return err_set(err, ERR_UNAUTHENTICATED,
                       "passkey: signed at origin %.200s, which does not belong to %s", origin,
                       p->rp);
    return 0;
}

static int check_authenticator(const struct passkey *p, const struct buf *data, struct err *err)
{
    uint8_t rp[HASH_SIZE];
    if (data->len < AUTHENTICATOR_MIN)
        return refuse(err, "the authenticator data is truncated");
    hash_sha256(p->rp, strlen(p->rp), rp);
    if (memcmp(data->data, rp, HASH_SIZE) != 0)
        return refuse(err, "the signature was made for another relying party");
    unsigned flags = (uint8_t)data->data[HASH_SIZE];
    if ((flags & USER_PRESENT) == 0)
        return refuse(err, "the authenticator did not confirm user presence");
    if ((flags & USER_VERIFIED) == 0)
        return refuse(err, "the authenticator did not verify the user (PIN, fingerprint or face)");
    return 0;
}

int passkey_verify(const struct passkey *p, const struct assertion *a,
                   const uint8_t challenge[HASH_SIZE], struct err *err)
{
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    _cleanup_(buf_done) struct buf signed_bytes = {0};
    gnutls_sign_algorithm_t algorithm;
    char digest[HASH_HEX_SIZE];
    uint8_t client[HASH_SIZE];
    int rc;
    if (strcmp(a->id, p->id) != 0)
        return refuse(err, "the assertion is for another credential");
    if ((rc = check_client(p, &a->client, challenge, err)) < 0 ||
        (rc = check_authenticator(p, &a->authenticator, err)) < 0 ||
        (rc = open_key(p->key, &key, &algorithm, digest, err)) < 0)
        return rc;
    hash_sha256(a->client.data, a->client.len, client);
    buf_add(&signed_bytes, a->authenticator.data, a->authenticator.len);
    buf_add(&signed_bytes, client, sizeof client);
    gnutls_datum_t data = datum_of(signed_bytes.data, signed_bytes.len),
                   signature = datum_of(a->signature.data, a->signature.len);
    if (gnutls_pubkey_verify_data2(key, algorithm, 0, &data, &signature) < 0)
        return refuse(err, "the signature does not match the signed data");
    return 0;
}
