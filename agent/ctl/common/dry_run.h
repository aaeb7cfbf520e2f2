/* dry_run.h - --dry-run, which shows the leader's preview of the commands instead of signing them.
 *
 * Most commands run their usual code up to the first signature, and then unwind as after an error.
 * They must change nothing before that point. */
#ifndef SKEIN_AGENT_CTL_COMMON_DRY_RUN_H
#define SKEIN_AGENT_CTL_COMMON_DRY_RUN_H

#include "agent/ctl/common/sign.h"

/* Prints the previews of these commands. Always fails: with the leader's refusal, or else with
 * ERR_CANCELLED. `source` is as for command_post_with_source(). */
int dry_run_end(const struct cli *cli, const struct signer *signer, json_t *commands,
                json_t *source, struct err *err);
/* Returns true, once, if the error is the end of a dry run that the leader has not refused. */
bool dry_run_take_success(const struct err *err);

/* For a dry run that has a forecast of its own: prints the previews of a command or a list of
 * commands, which it takes. With -o json, it adds them to the forecast, and prints that. */
int dry_run_report(const struct cli *cli, const struct sign_args *args, json_t *commands,
                   json_t *forecast, struct err *err);

#endif
