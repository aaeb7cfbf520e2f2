/* unlocked_key.h - decrypts a private key once for all requests of a command.
 * A decryption takes a large part of a second on purpose, and libcurl would repeat it for every
 * connection. With GnuTLS, libcurl reads keys only from files, so the decrypted key is kept in an
 * anonymous memory file. Thread-safe. */
#ifndef SKEIN_AGENT_CTL_COMMON_UNLOCKED_KEY_H
#define SKEIN_AGENT_CTL_COMMON_UNLOCKED_KEY_H

#include <stdbool.h>

bool key_file_is_encrypted(const char *path);

/* Returns a path from which only this process can read the decrypted key, valid until it exits.
 * Returns NULL after any failure, such as a wrong passphrase or a system without /proc. The caller
 * then uses the encrypted file, and reports its error. */
const char *unlocked_key_path(const char *path, const char *passphrase);

#endif
