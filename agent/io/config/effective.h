/* effective.h - the configuration that is in effect: agent.conf with the cluster settings on top.
 *
 * A cluster setting replaces the file's value, but receivers are added to those of the file.
 * An admin of the cluster need not be root on its hosts, so no cluster setting names a program or
 * a file. No error message contains a secret. */
#ifndef SKEIN_AGENT_IO_CONFIG_EFFECTIVE_H
#define SKEIN_AGENT_IO_CONFIG_EFFECTIVE_H

#include "agent/io/config/config.h"
#include "proto/base/util.h"

struct effective; /* opaque */

/* file is borrowed. values: key to text, or NULL. Invalid values are ignored, and problem (ERR_OK
 * otherwise) describes the first one. Keys of other features and versions are ignored silently. */
struct effective *effective_new(const struct config *file, json_t *values, struct err *problem);
void effective_free(struct effective *e); /* NULL is fine */
DEFINE_CLEANUP(struct effective, effective_free)

/* The results are borrowed from e. */
const struct config *effective_config(const struct effective *e);
/* [{"key", "value", "source", "secret"}], with the secrets hidden. */
json_t *effective_shown(const struct effective *e);
/* Key to text, without secrets, of the settings that should be equal on all hosts. */
json_t *effective_compared(const struct effective *e);

/* Is every key one that a cluster setting can have, and is its value (or null) valid? */
int effective_check(const struct config *file, json_t *changes, struct err *err);

#endif
