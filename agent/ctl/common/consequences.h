/* consequences.h - tells the user what a hold, a keep rule, a cordon, a pause or a freeze stops. */
#ifndef SKEIN_AGENT_CTL_COMMON_CONSEQUENCES_H
#define SKEIN_AGENT_CTL_COMMON_CONSEQUENCES_H

#include "agent/ctl/common/cli.h"
#include "proto/restrictions.h"

/* Prints to stderr, which scripts do not capture, and prints nothing with -o json. */
void consequences_print(const struct cli *cli, enum restriction restriction);

#endif
