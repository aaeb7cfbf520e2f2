/* join_token.h - proves possession of a join token (proto/token.h) without revealing it.
 *
 * The secret of a token is an Ed25519 private key (RFC 8032), and its proof is the public
 * key. The admin signs the proof's hash. A joining host sends the proof and signs its request, so
 * the issuer's agent cannot substitute its own keys. Pure. */
#ifndef SKEIN_TLS_AUTHORITY_JOIN_TOKEN_H
#define SKEIN_TLS_AUTHORITY_JOIN_TOKEN_H

#include "proto/token.h"

#define JOIN_SIGNATURE_SIZE (4 * HASH_SIZE + 1) /* hexadecimal digits and a NUL */

/* Writes the fixed start of every secret into a random one. 192 random bits remain. */
void join_token_mark(char secret[HASH_HEX_SIZE]);
int join_token_derive_proof(const char *secret, char ret[HASH_HEX_SIZE], struct err *err);

int join_token_sign(const char *secret, const char *text, char ret[JOIN_SIGNATURE_SIZE],
                    struct err *err);
/* Returns ERR_UNAUTHENTICATED unless the token with this proof has signed the text. */
int join_token_verify(const char *proof, const char *text, const char *signature, struct err *err);

#endif
