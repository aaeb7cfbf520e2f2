/* hash_gmac.h - AES-256-GMAC (NIST SP 800-38D) with a nonce of zeros, as a keyed hash.
 * The tags reveal the key's hash function, so they must stay as secret as the key. */
#ifndef SKEIN_PROTO_BASE_HASH_GMAC_H
#define SKEIN_PROTO_BASE_HASH_GMAC_H

#include "proto/base/hash.h"
#include "proto/base/util.h"

#define HASH_GMAC_SIZE 16

struct hash_gmac; /* opaque; not thread-safe */

struct hash_gmac *hash_gmac_new(const uint8_t key[HASH_SIZE]);
void hash_gmac_free(struct hash_gmac *g); /* NULL is fine */
DEFINE_CLEANUP(struct hash_gmac, hash_gmac_free)

void hash_gmac_compute(struct hash_gmac *g, const void *data, size_t length,
                       uint8_t ret[HASH_GMAC_SIZE]);

#endif
