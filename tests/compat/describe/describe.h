/* describe.h - opens one cluster of a stored set with the product's own readers, and describes what
 * they find as JSON. Each function returns a new reference, and exits if a reader fails.
 *
 * Nothing here reads the clock: certificates and signatures are checked as of the recording. */
#ifndef SKEIN_TESTS_COMPAT_DESCRIBE_H
#define SKEIN_TESTS_COMPAT_DESCRIBE_H

#include "agent/core/state/state.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/store/store.h"

struct stored_host {
    const char *name;
    char *directory;       /* hosts/NAME */
    char *agent_directory; /* contains the databases */
    struct trust_store *trust;
    msec recorded_at; /* wall */
};

/* ---- common.c ---- */

/* Exits with the error if rc is negative. */
void require_success(int rc, const char *what, const struct err *err);
struct store *open_store(const char *path, enum store_kind kind);
void close_store(struct store *store);
json_t *describe_bytes(const void *data, size_t len);
/* Lists every field under the key NAME#NUMBER, and an absent field as null.
 * Unless trust is NULL, the function also verifies the signed commands in the message. */
json_t *describe_message(const ProtobufCMessage *message, const struct trust *trust);

/* ---- voter.c ---- */

/* Restores the snapshot of a consensus database, and replays the entries after it. */
json_t *describe_consensus(const struct stored_host *host, const char *path);
json_t *describe_backup(const struct stored_host *host, const char *path);

/* ---- host.c ---- */

json_t *describe_host_database(const struct stored_host *host);
json_t *describe_archive(const struct stored_host *host);
json_t *describe_ledger(const struct stored_host *host);
/* Verifies a signed checkpoint of a host, and that host's audit log against it. */
json_t *describe_checkpoint(const struct stored_host *host, const void *document, size_t len);
char *find_agent_directory(const char *host);

#endif
