/* action_settings.h - describes the parameters of a migration. */
#ifndef SKEIN_AGENT_CTL_PLAN_ACTION_SETTINGS_H
#define SKEIN_AGENT_CTL_PLAN_ACTION_SETTINGS_H

#include <jansson.h>

/* Lists every parameter of an action with its value. The caller frees the text. */
char *action_settings_list_all(const json_t *action);

/* Describes the parameters that change what happens to the VM, such as post-copy, and any unknown
 * parameter. Omits the tuning, and what the action's own line shows: the deadline, the lack of TLS
 * and accepted losses. Returns "" if nothing remains. The caller frees the text. */
char *action_settings_describe(const json_t *action);

#endif
