/* approved_files.h - the local files that an action's plan has shown to its approvers. The action
 * copies no other file, and deletes only those that the plan has announced.
 *
 * The list is a text with one line for each file, so that a job can own it. NULL is an empty list.
 */
#ifndef SKEIN_AGENT_CORE_BASE_APPROVED_FILES_H
#define SKEIN_AGENT_CORE_BASE_APPROVED_FILES_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

/* Converts the "files" of a plan's action. The caller frees the result. */
char *approved_files_read(const json_t *files);

bool approved_files_may_delete(const char *files, const char *path);

/* Returns ERR_CONFLICT, with the cause for a plan that is out of date, unless the path is listed.
 */
int approved_files_check(const char *files, const char *vm, const char *path, struct err *err);

/* Returns the next path after *cursor, which starts as the list, or NULL. The caller frees it. */
char *approved_files_next(const char **cursor);

#endif
