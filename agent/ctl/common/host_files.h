/* host_files.h - selects and deletes the files that GET /v1/leftovers lists. */
#ifndef SKEIN_AGENT_CTL_COMMON_HOST_FILES_H
#define SKEIN_AGENT_CTL_COMMON_HOST_FILES_H

#include "agent/ctl/common/declare.h"

/* NULL selects any. */
struct file_selection {
    const char *site, *host, *vm;
};

/* A misspelt name must not look like a site, host or VM without files. */
int host_files_check_selection(const struct cli *cli, const struct file_selection *s,
                               struct err *err);

/* Fetches the document, and reduces its member `list` to the selected files. A misspelt name is an
 * error. */
int host_files_fetch(const struct cli *cli, const char *list, const struct file_selection *s,
                     json_t **ret, struct err *err);

/* Has the leader check all files, asks the user, and signs once. Each host then deletes its files.
 * Prints the results, and records them in each file's "deleted" and "error". A dry run adds the
 * previews to `doc`, and prints that with -o json. */
int host_files_delete(const struct cli *cli, const struct sign_args *sign, json_t *files,
                      json_t *doc, struct err *err);

#endif
