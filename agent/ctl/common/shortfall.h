/* shortfall.h - checks whether a change would leave protected VMs without a host to restart on. */
#ifndef SKEIN_AGENT_CTL_COMMON_SHORTFALL_H
#define SKEIN_AGENT_CTL_COMMON_SHORTFALL_H

#include "agent/ctl/common/cli.h"

/* Returns a new list of warnings for the first few restart failures that a preview predicts. The
 * texts are not escaped for a terminal. change is a phrase such as "after this drain". */
json_t *ha_risk_list_warnings(const json_t *outcome, const char *change);

/* Prints the warnings of ha_risk_list_warnings(). */
void ha_risk_print_warnings(FILE *to, const json_t *outcome, const char *change);

/* Asks the leader to preview HA restarts after a change. member is "rule" or "placed", and value
 * describes the change. Returns a new reference, or NULL if the leader cannot answer. */
json_t *ha_risk_fetch_preview(const struct cli *cli, const char *member, const json_t *value);

/* Prints the warnings, and fails with the advice to add --force. */
int ha_risk_refuse(const json_t *outcome, const char *change, struct err *err);

/* Fails if a proposed rule would prevent HA restarts, or only warns if that is accepted. */
int ha_risk_check_rule(const struct cli *cli, const json_t *rule, bool is_accepted,
                       struct err *err);

#endif
