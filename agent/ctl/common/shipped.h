/* shipped.h - read a policy from a file, or a shipped policy by its name. */
#ifndef SKEIN_AGENT_CTL_COMMON_SHIPPED_H
#define SKEIN_AGENT_CTL_COMMON_SHIPPED_H

#include <stddef.h>

#include "planner/core/model/shipped.h"
#include "proto/base/err.h"

/* Read a policy's file; *ret is to be freed. A name that is not a file means a shipped policy. */
int policy_source_read(const char *path, char **ret, size_t *ret_len, struct err *err);

#endif
