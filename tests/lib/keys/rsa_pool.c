/* Shares RSA keys between the unit tests, because generating one takes about half a second.
 *
 * The linker redirects the calls of gnutls_x509_privkey_generate() to this file. The Nth key of a
 * test program is the Nth key of a pool in the build directory, so a program never gets the same
 * key twice. The first program that needs a key generates it. */
#include <gnutls/x509.h>
#include <stdatomic.h>
#include <sys/mman.h>

#include "proto/base/util.h"
#include "tls/pki/file.h"

__typeof__(gnutls_x509_privkey_generate) __real_gnutls_x509_privkey_generate,
    __wrap_gnutls_x509_privkey_generate;

static atomic_uint *keys_taken; /* shared with child processes */

__attribute__((constructor)) static void create_counter(void)
{
    keys_taken =
        mmap(NULL, sizeof *keys_taken, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    REQUIRE(keys_taken != MAP_FAILED);
}

static bool load_key(const char *path, gnutls_x509_privkey_t key)
{
    gnutls_datum_t pem;
    if (gnutls_load_file(path, &pem) < 0)
        return false;
    int rc = gnutls_x509_privkey_import(key, &pem, GNUTLS_X509_FMT_PEM);
    gnutls_free(pem.data);
    return rc == 0;
}

/* If the key cannot be saved, the next program generates its own. */
static void save_key(const char *path, gnutls_x509_privkey_t key)
{
    struct err ignored = {0};
    gnutls_datum_t pem;
    if (gnutls_x509_privkey_export2(key, GNUTLS_X509_FMT_PEM, &pem) < 0)
        return;
    if (file_make_directory(RSA_POOL_DIRECTORY, 0700, &ignored) == 0)
        file_write(path, pem.data, pem.size, FILE_KEY_MODE, FILE_ANY_GROUP, &ignored);
    gnutls_free(pem.data);
}

int __wrap_gnutls_x509_privkey_generate(gnutls_x509_privkey_t key, gnutls_pk_algorithm_t algorithm,
                                        unsigned bits, unsigned flags)
{
    if (algorithm != GNUTLS_PK_RSA || flags != 0)
        return __real_gnutls_x509_privkey_generate(key, algorithm, bits, flags);
    _cleanup_(freep) char *path =
        xasprintf("%s/%u-%u.key", RSA_POOL_DIRECTORY, bits, atomic_fetch_add(keys_taken, 1));
    if (load_key(path, key))
        return 0;
    int rc = __real_gnutls_x509_privkey_generate(key, algorithm, bits, flags);
    if (rc == 0)
        save_key(path, key);
    return rc;
}
