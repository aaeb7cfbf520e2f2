/* setting_values.h - prepares and compares the values of the signed command "config-set". */
#ifndef SKEIN_AGENT_CTL_COMMON_SETTING_VALUES_H
#define SKEIN_AGENT_CTL_COMMON_SETTING_VALUES_H

#include "agent/ctl/common/cli.h"

/* Converts a link's limits to a form that all agent versions can parse, because an agent ignores
 * values that it cannot parse. Time zone names are expanded to their rules, as for --windows. */
int setting_normalise(const char *key, char **value, struct err *err);

/* Has the agent validate the values and compare them with `settings`, the response of GET
 * /v1/config. For an invalid value, the call fails and *ret has "problem.key". */
int setting_compare(const struct cli *cli, const json_t *settings, json_t *values, json_t **ret,
                    struct err *err);

#endif
