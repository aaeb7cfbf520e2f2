/* stored_policies.h - the policies of a cluster, as its snapshot lists them. All commands that
 * evaluate a policy resolve its name here, so they run the version and parameters that the leader
 * runs. */
#ifndef SKEIN_AGENT_CTL_COMMON_STORED_POLICIES_H
#define SKEIN_AGENT_CTL_COMMON_STORED_POLICIES_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"

/* *ret is a new list [{"name", "is_active", "source"}]. A source includes its parameters, and is
 * absent if the snapshot lacks it. */
int stored_policies_list(const json_t *snapshot, json_t **ret, struct err *err);
/* Likewise for the text of a snapshot, of which no tree is built. */
int stored_policies_parse(const char *snapshot, size_t len, json_t **ret, struct err *err);

/* Returns true if an operand is a file, and not the name of a stored or shipped policy. */
bool stored_policies_is_file(const char *operand);

/* Reads the policy that an operand means: a file, or else the stored policy of that name, or else
 * the shipped one. `stored` may be NULL. The caller frees *ret. */
int stored_policies_read_source(const json_t *stored, const char *operand, char **ret,
                                size_t *ret_len, struct err *err);

#endif
