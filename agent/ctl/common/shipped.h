/* shipped.h - the policies that come with Skein, compiled in so that they work without an install.
 */
#ifndef SKEIN_AGENT_CTL_COMMON_SHIPPED_H
#define SKEIN_AGENT_CTL_COMMON_SHIPPED_H

#include <stddef.h>

#include "proto/base/err.h"

/* The Lua source of "balance" or "balance.lua", without a final NUL; NULL if there is none. */
const char *shipped_policy(const char *name, size_t *ret_len);

/* Read a policy's file; *ret is to be freed. A name that is not a file means a shipped policy. */
int policy_source_read(const char *path, char **ret, size_t *ret_len, struct err *err);

#endif
