/* Decrypts each private key only once, because the key derivation is deliberately slow.
 *
 * The linker redirects the calls of gnutls_x509_privkey_import2() to this file. A result is reused
 * only for the same ciphertext and passphrase, so a wrong passphrase still fails in GnuTLS. The
 * cache is not thread-safe. */
#include <gnutls/x509.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/util.h"

__typeof__(gnutls_x509_privkey_import2) __real_gnutls_x509_privkey_import2,
    __wrap_gnutls_x509_privkey_import2;

static struct decrypted_key {
    char *pem, *passphrase;
    gnutls_x509_privkey_t key;
    struct decrypted_key *next;
} * cache;

int __wrap_gnutls_x509_privkey_import2(gnutls_x509_privkey_t key, const gnutls_datum_t *data,
                                       gnutls_x509_crt_fmt_t format, const char *passphrase,
                                       unsigned flags)
{
    if (passphrase == NULL || format != GNUTLS_X509_FMT_PEM || flags != 0)
        return __real_gnutls_x509_privkey_import2(key, data, format, passphrase, flags);
    _cleanup_(freep) char *pem = xasprintf("%.*s", (int)data->size, data->data);
    for (const struct decrypted_key *entry = cache; entry != NULL; entry = entry->next) {
        if (strcmp(entry->pem, pem) == 0 && strcmp(entry->passphrase, passphrase) == 0)
            return gnutls_x509_privkey_cpy(key, entry->key);
    }
    int rc = __real_gnutls_x509_privkey_import2(key, data, format, passphrase, flags);
    if (rc < 0)
        return rc;
    struct decrypted_key *entry = xmalloc(sizeof *entry);
    *entry = (struct decrypted_key){
        .pem = TAKE_PTR(pem), .passphrase = xstrdup(passphrase), .next = cache};
    cache = entry;
    REQUIRE(gnutls_x509_privkey_init(&entry->key) == 0);
    REQUIRE(gnutls_x509_privkey_cpy(entry->key, key) == 0);
    return 0;
}
