/* run.h - other programs, with what they read and what they say; several may run at a time. */
#ifndef SKEIN_AGENT_CTL_COMMON_RUN_H
#define SKEIN_AGENT_CTL_COMMON_RUN_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "proto/base/err.h"

struct run {
    pid_t pid;
    int out, errors;
};

/* input NULL: nothing to read. ERR_IO: it cannot be started. */
int run_start(const char *const argv[], const char *input, size_t len, struct run *ret,
              struct err *err);
/* Its exit status (127: there is no such program; more than 128: a signal). *ret_out (may be NULL)
 * is what it wrote, *ret_errors what it complained of; to be freed. */
int run_end(struct run *run, char **ret_out, char **ret_errors);

/* The same for what is no text. */
int run_end_bytes(struct run *run, char **ret_out, size_t *ret_len);

/* Both at once. ERR_IO with the program's last words, unless it ends with 0. */
int run_program(const char *const argv[], const char *input, char **ret_out, struct err *err);
/* Returns the output whatever the exit status, or NULL. The caller frees it. */
char *run_read_output(const char *const argv[]);
/* Does it end with 0? */
bool run_succeeds(const char *const argv[]);

#endif
