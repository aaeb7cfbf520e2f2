/* syntax.h - prepares the text of agent.conf for libconfig, which rejects or misreads some forms
 * that users type. Line numbers do not change. Pure. */
#ifndef SKEIN_AGENT_IO_CONFIG_SYNTAX_H
#define SKEIN_AGENT_IO_CONFIG_SYNTAX_H

#include "proto/base/err.h"

/* Quotes values with a unit (8G), marks integers beyond 32 bits so that they do not wrap, and drops
 * no-break spaces and trailing commas. Names the cause of common mistakes. *ret is to be freed. */
int config_prepare_text(const char *text, const char *path, char **ret, struct err *err);

#endif
