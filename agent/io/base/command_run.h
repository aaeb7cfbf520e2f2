/* command_run.h - a program that is run and waited for, but not for longer than it may take: the
 * firewall's, people's hooks. Blocks: for worker threads. */
#ifndef SKEIN_AGENT_IO_BASE_COMMAND_RUN_H
#define SKEIN_AGENT_IO_BASE_COMMAND_RUN_H

#include <stddef.h>

#include "proto/base/err.h"
#include "proto/base/units.h"

/* argv[0] is a path, or is looked for in PATH. input (NULL: none) becomes its standard input;
 * said (size bytes; NULL: nobody cares) gets the beginning of what it prints on either output. 0
 * with its exit status, ERR_TIMEOUT when it was killed with all that it started, ERR_NOT_FOUND when
 * there is no such program, ERR_IO when a signal ended it. */
int command_run(const char *const *argv, const char *input, msec patience, char *said, size_t size,
                int *ret_status, struct err *err);
/* The same with additional environment variables, a list of "NAME=VALUE" that ends with NULL. */
int command_run_with(const char *const *argv, const char *const *variables, const char *input,
                     msec patience, char *said, size_t size, int *ret_status, struct err *err);
/* Of an operator's program, or its folder: ERR_DENIED where others than root (or the agent's user)
 * decide what it does, or it cannot be run. */
int command_check_owner(const char *path, struct err *err);

#endif
