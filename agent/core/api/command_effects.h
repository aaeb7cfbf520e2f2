/* command_effects.h - what a command would do, in imperative sentences. Pure.
 * The command line and the console only display them (docs/reference/previews.md). */
#ifndef SKEIN_AGENT_CORE_API_COMMAND_EFFECTS_H
#define SKEIN_AGENT_CORE_API_COMMAND_EFFECTS_H

#include "agent/core/api/api_priv.h"

/* Returns a new list of {"code", "message"} for a command that the leader has admitted. `source` is
 * the text of the policy version that the command names, or NULL. */
json_t *command_list_effects(const struct api_context *c, const json_t *command,
                             const json_t *source);

/* The effects of one command, while they are collected. */
struct command_effects {
    const struct api_context *c;
    const json_t *command, *source;
    json_t *items;
};

void command_effects_add(const struct command_effects *e, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Appends a value for users. `key` selects how: VMs get their names, and durations their unit. */
void command_effects_append_value(const struct command_effects *e, const char *key,
                                  const json_t *value, struct buf *text);

/* state_effects.c: the sentences that depend on the state, such as the value that is replaced. */
typedef void command_effects_function(const struct command_effects *e);
command_effects_function command_effects_of_settings, command_effects_of_rule,
    command_effects_of_version, command_effects_of_limits, command_effects_of_order_removal,
    command_effects_of_emptying, command_effects_of_restore, command_effects_of_unfreeze,
    command_effects_of_confirmation, command_effects_of_forgetting, command_effects_of_moves,
    command_effects_of_policy_stop;

#endif
