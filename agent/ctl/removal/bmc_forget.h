/* bmc_forget.h - deletes the BMC credentials that a host's removal makes unnecessary. */
#ifndef SKEIN_AGENT_CTL_REMOVAL_BMC_FORGET_H
#define SKEIN_AGENT_CTL_REMOVAL_BMC_FORGET_H

#include "agent/ctl/common/cli.h"

/* Takes the stored records as {HOLDER: {HOST: RECORD}}, and returns the new jobs that remove the
 * leaving host's record everywhere, and the records on it of which another host has a copy. */
json_t *bmc_forget_plan(const json_t *stored, const char *leaving);

/* Runs those jobs over SSH, and prints what remains. A failure is only a warning. */
void bmc_forget_host(const struct cli *cli, const char *leaving);

#endif
