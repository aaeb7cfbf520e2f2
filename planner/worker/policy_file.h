/* policy_file.h - reads a policy and its modules from files. Not used inside a worker. */
#ifndef SKEIN_PLANNER_WORKER_POLICY_FILE_H
#define SKEIN_PLANNER_WORKER_POLICY_FILE_H

#include <stddef.h>

#include "proto/base/err.h"

/* Returns the policy as a bundle (planner/core/model/bundle.h) of at most max bytes, which the
 * caller frees. A module comes from the policy's directory, or else from the shipped modules. */
int policy_file_read(const char *path, size_t max, char **ret, size_t *ret_len, struct err *err);

#endif
