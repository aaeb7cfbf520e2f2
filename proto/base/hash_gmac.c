#include "proto/base/hash_gmac.h"

#include <gnutls/crypto.h>

#include "proto/base/err.h"

#define NONCE_BYTES 12

/* GMAC is GCM without a plaintext. GnuTLS computes it twice as fast as a cipher as it does as a
 * MAC. */
struct hash_gmac {
    gnutls_aead_cipher_hd_t cipher;
};

struct hash_gmac *hash_gmac_new(const uint8_t key[HASH_SIZE])
{
    struct hash_gmac *g = xmalloc(sizeof *g);
    const gnutls_datum_t bytes = {(unsigned char *)key, HASH_SIZE};
    int rc = gnutls_aead_cipher_init(&g->cipher, GNUTLS_CIPHER_AES_256_GCM, &bytes);
    REQUIRE(rc == 0);
    return g;
}

void hash_gmac_free(struct hash_gmac *g)
{
    if (g == NULL)
        return;
    gnutls_aead_cipher_deinit(g->cipher);
    free(g);
}

void hash_gmac_compute(struct hash_gmac *g, const void *data, size_t length,
                       uint8_t ret[HASH_GMAC_SIZE])
{
    static const uint8_t nonce[NONCE_BYTES];
    size_t size = HASH_GMAC_SIZE;
    int rc = gnutls_aead_cipher_encrypt(g->cipher, nonce, sizeof nonce, data, length,
                                        HASH_GMAC_SIZE, "", 0, ret, &size);
    REQUIRE(rc == 0 && size == HASH_GMAC_SIZE);
}
