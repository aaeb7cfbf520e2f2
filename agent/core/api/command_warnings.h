/* command_warnings.h - what a user should know before signing a command: what it replaces, and what
 * it does beyond the obvious. Pure. */
#ifndef SKEIN_AGENT_CORE_API_COMMAND_WARNINGS_H
#define SKEIN_AGENT_CORE_API_COMMAND_WARNINGS_H

#include "agent/core/api/api_priv.h"

/* Returns a new list (warnings.h) for a command that the leader has admitted. */
json_t *command_list_warnings(const struct api_context *c, const struct trust_command *t);

/* Appends the warnings that any request for a plan gets during a freeze. */
void api_warn_of_freezes(const struct api_context *c, json_t *warnings);

/* The warnings of one command, while they are collected. */
struct preview {
    const struct api_context *c;
    const struct trust_command *t;
    const json_t *command;
    msec now;
    json_t *warnings;
};

/* request_warnings.c: the commands that move VMs. */
void preview_check_migration(const struct preview *p);
void preview_check_rollback(const struct preview *p);
void preview_check_schedule(const struct preview *p);

#endif
