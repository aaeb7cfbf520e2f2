/* bulk_commands.h - the members with which one signature covers several VMs, alarms or files.
 * Pure. */
#ifndef SKEIN_AGENT_CORE_STATE_BULK_COMMANDS_H
#define SKEIN_AGENT_CORE_STATE_BULK_COMMANDS_H

#include "agent/core/state/state.h"

/* Refuses a command that has such a member while voters of 0.7.0 may exist. */
int bulk_command_check_version(const struct state *st, const json_t *command, struct err *err);

#endif
