#include "agent/ctl/common/unlocked_key.h"

#include <pthread.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "proto/base/fd.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"

#define KEY_FILE_MAX 65536
#define FD_PATH_SIZE 32

/* Keys are found by their content, because a command may replace a key's file. */
struct unlocked_key {
    char *encrypted, *passphrase;
    char path[FD_PATH_SIZE];
    struct unlocked_key *next;
};

static struct unlocked_key *keys;
static pthread_mutex_t keys_lock = PTHREAD_MUTEX_INITIALIZER;

bool key_file_is_encrypted(const char *path)
{
    char line[256];
    bool found = false;
    _cleanup_(fclosep) FILE *f = fopen(path, "re");
    while (f != NULL && !found && fgets(line, sizeof line, f) != NULL)
        found = strstr(line, "ENCRYPTED") != NULL;
    return found;
}

static bool decrypt_into(int fd, const char *encrypted, const char *passphrase)
{
    _cleanup_(key_freep) gnutls_x509_privkey_t key = NULL;
    _cleanup_(datum_done) gnutls_datum_t plain = {0};
    const gnutls_datum_t in = datum_text(encrypted);
    if (gnutls_x509_privkey_init(&key) < 0)
        return false;
    if (gnutls_x509_privkey_import2(key, &in, GNUTLS_X509_FMT_PEM, passphrase, 0) < 0)
        return false;
    if (gnutls_x509_privkey_export2_pkcs8(key, GNUTLS_X509_FMT_PEM, NULL, GNUTLS_PKCS_PLAIN,
                                          &plain) < 0)
        return false;
    bool is_written = write(fd, plain.data, plain.size) == (ssize_t)plain.size;
    gnutls_memset(plain.data, 0, plain.size);
    return is_written;
}

static struct unlocked_key *unlock(const char *encrypted, const char *passphrase)
{
    char path[FD_PATH_SIZE];
    /* Other processes of the same user could otherwise open the file below /proc. */
    if (prctl(PR_SET_DUMPABLE, 0) < 0)
        return NULL;
    _cleanup_(closep) int fd = memfd_create("key", MFD_CLOEXEC);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (fd < 0 || access(path, R_OK) < 0)
        return NULL;
    if (!decrypt_into(fd, encrypted, passphrase))
        return NULL;
    fd = -1; /* stays open until the process exits */
    struct unlocked_key *key = xmalloc(sizeof *key);
    *key = (struct unlocked_key){
        .encrypted = xstrdup(encrypted), .passphrase = xstrdup(passphrase), .next = keys};
    memcpy(key->path, path, sizeof path);
    keys = key;
    return key;
}

static struct unlocked_key *find(const char *encrypted, const char *passphrase)
{
    for (struct unlocked_key *key = keys; key != NULL; key = key->next)
        if (strcmp(key->encrypted, encrypted) == 0 && strcmp(key->passphrase, passphrase) == 0)
            return key;
    return NULL;
}

const char *unlocked_key_path(const char *path, const char *passphrase)
{
    _cleanup_(freep) char *encrypted = NULL;
    struct err ignored;
    if (!args_is_regular_file(path) ||
        file_read(path, KEY_FILE_MAX, &encrypted, NULL, &ignored) < 0)
        return NULL;
    pthread_mutex_lock(&keys_lock);
    const struct unlocked_key *key = find(encrypted, passphrase);
    if (key == NULL)
        key = unlock(encrypted, passphrase);
    pthread_mutex_unlock(&keys_lock);
    return key != NULL ? key->path : NULL;
}
