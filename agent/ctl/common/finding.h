/* finding.h - health findings as warnings of the command that caused them. */
#ifndef SKEIN_AGENT_CTL_COMMON_FINDING_H
#define SKEIN_AGENT_CTL_COMMON_FINDING_H

#include "agent/ctl/common/cli.h"

/* Prints the cluster's findings with this code to stderr. about: only those with this subject, or
 * NULL. Prints nothing if the status is not available. */
void finding_warn(const struct cli *cli, const char *code, const char *about);

/* Warns that a requested plan will wait, if this response of GET /v1/status has a freeze. */
void finding_warn_of_freeze(const json_t *status);
/* Warns if a freeze prevents the start of VMs. */
void finding_warn_if_freeze_blocks_ha(const struct cli *cli);

#endif
