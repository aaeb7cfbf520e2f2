/* trust_digest.h - identifies a roster together with a revocation list. Hosts report this digest,
 * so that a publication is confirmed by its content, and not by its version numbers. */
#ifndef SKEIN_PROTO_TRUST_DIGEST_H
#define SKEIN_PROTO_TRUST_DIGEST_H

#include <inttypes.h>
#include <string.h>

#include "proto/base/hash.h"

#define TRUST_DIGEST_FORMAT "%016" PRIx64 /* in the API */

/* Returns the first 64 bits of a SHA-256 digest of both texts. */
static inline uint64_t trust_digest(const char *roster, const char *crl)
{
    uint8_t hash[HASH_SIZE];
    uint64_t digest = 0;
    struct hash_run *run = hash_begin("skein.trust/1");
    hash_more(run, roster, strlen(roster) + 1);
    hash_more(run, crl, strlen(crl));
    hash_done(run, hash);
    for (size_t i = 0; i < sizeof digest; i++)
        digest = digest << 8 | hash[i];
    return digest;
}

#endif
