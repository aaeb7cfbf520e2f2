/* finding.h - health findings as warnings of the command that caused them. */
#ifndef SKEIN_AGENT_CTL_COMMON_FINDING_H
#define SKEIN_AGENT_CTL_COMMON_FINDING_H

#include "agent/ctl/common/cli.h"

/* Prints the cluster's findings with this code to stderr. about: only those with this subject, or
 * NULL. Prints nothing if the status is not available. */
void finding_warn(const struct cli *cli, const char *code, const char *about);

#endif
