/* passkey.h - a person's passkey (WebAuthn Level 2) as a signer: its assertion over a challenge
 * that we choose stands for a signature. What a browser or an authenticator says is input: verified
 * here, byte by byte, whoever served the page. Pure. */
#ifndef SKEIN_TLS_SIGNED_PASSKEY_H
#define SKEIN_TLS_SIGNED_PASSKEY_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/util.h"
#include "tls/pki/names.h"

#define PASSKEY_ID_MAX 1364 /* characters: 1023 bytes, what WebAuthn allows */
#define PASSKEY_KEY_MAX 640
#define PASSKEY_RP_SIZE 254 /* a domain name, with its NUL */

/* One that the roster names: {"person": NAME, "id": TEXT, "key": BASE64, "rp": DOMAIN}. */
struct passkey {
    char person[NAME_SIZE];
    char *id;  /* of the credential, base64url without padding; owned */
    char *key; /* its SubjectPublicKeyInfo, base64; owned. P-256 or Ed25519 */
    char
        rp[PASSKEY_RP_SIZE]; /* relying party: "localhost", or the domain of the pages' addresses */
    char digest[HASH_HEX_SIZE]; /* SHA-256 of the key: tells distinct signers apart */
};

void passkey_done(struct passkey *p);
/* ERR_INVALID: not of this form, or a key of another kind. Strict: unknown members are errors. */
int passkey_read(const json_t *doc, struct passkey *ret, struct err *err);
json_t *passkey_json(const struct passkey *p);

/* What an authenticator answered, each base64url or base64:
 *   {"id": TEXT, "authenticator": BYTES, "client": BYTES, "signature": BYTES} */
struct assertion {
    const char *id; /* borrowed from the document */
    struct buf authenticator, client, signature;
};

void assertion_done(struct assertion *a);
int assertion_read(const json_t *doc, struct assertion *ret, struct err *err);

/* Does the assertion sign exactly this challenge, by this key, on a page of its relying party, with
 * the person present and verified (touch and PIN or finger)? ERR_UNAUTHENTICATED says what is
 * wrong. The counter is not looked at: passkeys that are synchronised have none. */
int passkey_verify(const struct passkey *p, const struct assertion *a,
                   const uint8_t challenge[HASH_SIZE], struct err *err);

/* "https://hv1.example.org:7443" is a page of "example.org"; so is "http://localhost:8080" one of
 * "localhost", and of nothing else by http. */
bool passkey_origin_fits(const char *origin, const char *rp);

#endif
