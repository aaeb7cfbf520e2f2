/* shortfall.h - warns that a change would leave protected VMs without a host to restart on. */
#ifndef SKEIN_AGENT_CTL_COMMON_SHORTFALL_H
#define SKEIN_AGENT_CTL_COMMON_SHORTFALL_H

#include "agent/ctl/common/cli.h"

/* One sentence for each of the first shortfalls of a preview, as a new list. The texts are not
 * escaped for a terminal. change: such as "after this drain". */
json_t *shortfall_warnings(const json_t *outcome, const char *change);

/* Prints these sentences as warnings. */
void shortfall_print(FILE *to, const json_t *outcome, const char *change);

/* The leader's preview of restarts after a change, which is the request's member "rule" or
 * "placed". Returns a new reference, or NULL if the leader cannot answer. */
json_t *shortfall_ask(const struct cli *cli, const char *member, const json_t *value);

/* Prints the warnings about a placement rule that is not in force yet to stderr. */
void shortfall_warn_of_rule(const struct cli *cli, const json_t *rule);

#endif
