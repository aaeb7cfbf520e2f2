/* windows.h - turns time windows as users type them into the text that is signed
 * (proto/base/window.h). A zone's name gets its current rule from this machine's tzdata. */
#ifndef SKEIN_AGENT_CTL_COMMON_WINDOWS_H
#define SKEIN_AGENT_CTL_COMMON_WINDOWS_H

#include <jansson.h>

#include "proto/base/err.h"

/* Rewrites each string of the list in place. list may be NULL. */
int windows_resolve(json_t *list, struct err *err);

/* Sets command["windows"] from a list such as the value of --windows. text may be NULL. */
int windows_from_option(const char *text, json_t *command, struct err *err);

#endif
