/* command_check.h - POST /v1/commands/check: the leader checks an unsigned command, and reports
 * whether it would change anything. Nothing is stored or recorded. */
#ifndef SKEIN_AGENT_CORE_API_COMMAND_CHECK_H
#define SKEIN_AGENT_CORE_API_COMMAND_CHECK_H

#include "agent/core/api/api_priv.h"

api_post api_check_command;

/* command.c: runs the checks that precede the proposal of a signed command. */
int api_admit_without_proposal(const struct api_context *c, const struct trust_command *t,
                               enum command_family family, struct err *err);

#endif
