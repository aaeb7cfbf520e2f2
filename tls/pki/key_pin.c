#include "tls/pki/key_pin.h"

#include "proto/base/base64.h"
#include "proto/base/hash.h"
#include "tls/pki/handles.h"

char *key_pin_from_certificate(const char *certificate)
{
    const gnutls_datum_t text = datum_text(certificate);
    _cleanup_(datum_done) gnutls_datum_t der = {0}, key_der = {0};
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    if (gnutls_base64_decode2(&text, &der) < 0 || gnutls_pubkey_init(&key) < 0 ||
        gnutls_pubkey_import_x509_raw(key, &der, GNUTLS_X509_FMT_DER, 0) < 0 ||
        gnutls_pubkey_export2(key, GNUTLS_X509_FMT_DER, &key_der) < 0)
        return NULL;
    uint8_t digest[HASH_SIZE];
    hash_sha256(key_der.data, key_der.size, digest);
    _cleanup_(freep) char *encoded = base64_encode(digest, sizeof digest);
    return xasprintf("sha256//%s", encoded);
}
