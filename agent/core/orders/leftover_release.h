/* leftover_release.h - the signed command that deletes one kept source disk. Pure.
 *
 *   {"type": "leftover-release", "host", "path", "uuid", "since_ms", "runs_on"}
 *
 * The command goes directly to the host, which verifies it. since_ms identifies the host's record
 * of the file, so the command cannot delete a later file at the same path. */
#ifndef SKEIN_AGENT_CORE_ORDERS_LEFTOVER_RELEASE_H
#define SKEIN_AGENT_CORE_ORDERS_LEFTOVER_RELEASE_H

#include "agent/core/base/hv.h"
#include "agent/core/orders/command.h"

#define LEFTOVER_RELEASE_PATH "/v1/leftovers/release"
/* The reason that a host reports for a source disk that Skein neither deletes nor overwrites. */
#define LEFTOVER_MODIFIED "the source disk was modified after the migration"

struct leftover_release {
    char path[HV_PATH_MAX], uuid[UUID_SIZE];
    char runs_on[HV_NAME_MAX]; /* the host that has the VM and the copy */
    msec since;
    char person[128], digest[HASH_HEX_SIZE], reason[COMMAND_REASON_MAX];
};

/* Checks the signer's role, and that the command is for this host. */
int leftover_release_read(const struct trust_command *c, const char *host,
                          struct leftover_release *ret, struct err *err);

#endif
