/* dry_run.h - ends a command with --dry-run where it would make its first signature.
 *
 * The command runs its usual code up to that point, and then unwinds as after an error. */
#ifndef SKEIN_AGENT_CTL_COMMON_DRY_RUN_H
#define SKEIN_AGENT_CTL_COMMON_DRY_RUN_H

#include "agent/ctl/common/sign.h"

/* Prints the leader's preview of these commands. Always fails: with the leader's refusal, or else
 * with ERR_CANCELLED. */
int dry_run_end(const struct cli *cli, const struct signer *signer, json_t *commands,
                struct err *err);

/* Returns true, once, if the error is the end of a dry run that the leader has not refused. */
bool dry_run_take_success(const struct err *err);

#endif
