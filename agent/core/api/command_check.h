/* command_check.h - POST /v1/commands/check: the leader checks an unsigned command, and reports its
 * effects and warnings, and the revision of its subject. Nothing is stored or recorded. */
#ifndef SKEIN_AGENT_CORE_API_COMMAND_CHECK_H
#define SKEIN_AGENT_CORE_API_COMMAND_CHECK_H

#include "agent/core/api/api_priv.h"

api_post api_check_command;
/* GET /v1/commands: the route and the roles of each type of command. */
api_get api_list_commands;

/* Refuses a settings command with a URL that no host could use. */
int api_check_setting_urls(const struct trust_command *t, struct err *err);

/* command.c: runs the checks that precede the proposal of a signed command. Reads call->caller, and
 * may set call->must_wait. */
int api_admit_without_proposal(const struct api_context *c, const struct trust_command *t,
                               enum command_family family, struct call *call, struct err *err);

#endif
