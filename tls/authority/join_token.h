/* join_token.h - proves possession of a join token (proto/token.h) without revealing it.
 *
 * The secret of a protected token is an Ed25519 private key (RFC 8032), and its proof is the public
 * key. The admin signs the proof's hash as for any token, so the voters see no difference. A
 * joining host sends the proof and signs its request, so the issuer's agent cannot substitute its
 * own keys. The secret itself shows that it is protected, so an issuer cannot ask for less. Pure.
 */
#ifndef SKEIN_TLS_AUTHORITY_JOIN_TOKEN_H
#define SKEIN_TLS_AUTHORITY_JOIN_TOKEN_H

#include "proto/token.h"

#define JOIN_SIGNATURE_SIZE (4 * HASH_SIZE + 1) /* hexadecimal digits and a NUL */

/* Turns a random secret into that of a protected token. 192 random bits remain. */
void join_token_protect(char secret[HASH_HEX_SIZE]);
bool join_token_is_protected(const char *secret);
/* Marks the secret of a token for an issuer before 0.5.0, which has to see the secret. Later
 * issuers refuse such a token, so their agents gain nothing by claiming to be older. */
void join_token_restrict_to_old_issuers(char secret[HASH_HEX_SIZE]);
bool join_token_is_for_old_issuers(const char *secret);
/* Derives the proof of any kind of token. */
int join_token_derive_proof(const char *secret, char ret[HASH_HEX_SIZE], struct err *err);

int join_token_sign(const char *secret, const char *text, char ret[JOIN_SIGNATURE_SIZE],
                    struct err *err);
/* Returns ERR_UNAUTHENTICATED unless the token with this proof has signed the text. */
int join_token_verify(const char *proof, const char *text, const char *signature, struct err *err);

#endif
