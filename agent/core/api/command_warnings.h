/* command_warnings.h - what a user should know before signing a command: what it replaces, and what
 * it does beyond the obvious. Pure. */
#ifndef SKEIN_AGENT_CORE_API_COMMAND_WARNINGS_H
#define SKEIN_AGENT_CORE_API_COMMAND_WARNINGS_H

#include "agent/core/api/api_priv.h"

/* Returns a new list (warnings.h) for a command that the leader has admitted. */
json_t *command_list_warnings(const struct api_context *c, const struct trust_command *t);

#endif
