/* batch.h - sends a change that consists of several commands with one signature. */
#ifndef SKEIN_AGENT_CTL_COMMON_BATCH_H
#define SKEIN_AGENT_CTL_COMMON_BATCH_H

#include "agent/ctl/common/sign.h"

/* Returns true only if the cluster is known to be on version 0.7, which refuses a batch. */
bool cluster_is_upgrading(const struct cli *cli);

/* Appends {"route", "command"} to the steps, and returns that step. Takes command. For a longer
 * signature, add "needed_ms", which is as `needed` for sign_post_for(). "source" is the text
 * of the policy version that the command activates. */
json_t *batch_add(json_t *steps, const char *route, json_t *command);
/* Appends the commands that store these settings or tags. */
void batch_add_values(json_t *steps, const json_t *values);
/* Appends the removal of a standing order from GET /v1/orders. */
void batch_add_order_removal(json_t *steps, const json_t *order);

/* The voters apply all steps or none, unless they exceed proto/batch_limits.h. */
int batch_post(const struct cli *cli, const struct signer *signer, const json_t *steps,
               struct err *err);
/* The same for the steps that command_preview() finds to be changes. Returns 1 if there is one. */
int batch_post_changes(const struct cli *cli, const struct signer *signer, const json_t *steps,
                       struct err *err);
/* For a posted step that requests a plan. Adds {"plan", "request", "state"} as its "response". */
int batch_wait_for_plan(const struct cli *cli, json_t *step, struct err *err);

#endif
