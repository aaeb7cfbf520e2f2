/* output.h - the files that options such as --save and --page name. "-" means standard output. */
#ifndef SKEIN_AGENT_CTL_COMMON_OUTPUT_H
#define SKEIN_AGENT_CTL_COMMON_OUTPUT_H

#include <stdio.h>

#include "agent/ctl/common/cli.h"

/* Checks n options, whose value is NULL if they are absent. Refuses "-" for a directory or a named
 * file, and refuses to overwrite a key or a backup. If an output file is "-", reserves standard
 * output for it and redirects other output to standard error. Returns CLI_GO or the exit status. */
int output_check_options(const struct cli *cli, const char *const *names, const char *const *values,
                         size_t n);

/* Like fopen() for writing. */
FILE *output_open(const char *path);
/* Fails if the file is NULL, or was not written completely. */
int output_close(FILE *file, const char *path, struct err *err);

/* Replaces a regular file atomically. Writes directly to a pipe, device or symbolic link. */
int output_write(const char *path, const char *text, size_t len, struct err *err);

/* Call this before printing a secret. If the shell has redirected standard output to a file, that
 * file becomes private. */
void output_make_private(void);

#endif
