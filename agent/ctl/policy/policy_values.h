/* policy_values.h - the parameter values with which the active version of a policy runs. */
#ifndef SKEIN_AGENT_CTL_POLICY_POLICY_VALUES_H
#define SKEIN_AGENT_CTL_POLICY_POLICY_VALUES_H

#include <jansson.h>

#include "agent/ctl/common/cli.h"

/* Adds "values" to each policy of GET /v1/policies: the declared defaults, overridden by the
 * "configured_params" of an unfinished upgrade, overridden by the parameters stored with the
 * version. A policy whose source cannot be fetched or loaded gets no "values". Also adds the
 * declared "goal" and "purpose".
 */
void policy_values_add(const struct cli *cli, json_t *policies);

/* Returns true if the policy has the goal consolidate. Call policy_values_add() first. */
bool policy_consolidates(const json_t *policy);

/* Prints one line with these values. */
void policy_values_print(const json_t *policy);

#endif
