/* restart_risk.h - refuses a change that leaves a protected VM without a host for a restart. Pure.
 *
 * The worker simulates the hosts' failures with the change. If VMs then cannot restart, it repeats
 * that without the change, because only a new risk is a reason to refuse. A simulation that fails,
 * or that leaves hosts out, is a reason too. The voters do not repeat the check.
 *
 * A change is a JSON object that describes both simulations. The functions that describe a change
 * return a new one, or NULL if no protected VM can be affected, so that no worker is needed. */
#ifndef SKEIN_AGENT_CORE_API_RESTART_RISK_H
#define SKEIN_AGENT_CORE_API_RESTART_RISK_H

#include "agent/core/api/api_priv.h"

/* Describes the effect of valid commands that are applied together: their mandatory rules, their
 * changes of tags that a mandatory rule uses, or the removal of a host. Commands with "force" count
 * only if `with_forced`. */
json_t *restart_risk_describe_commands(const struct api_context *c, const json_t *commands,
                                       bool with_forced);
/* vms is a list in the snapshot's format, and each has a "name" and its "host". */
json_t *restart_risk_describe_placement(const struct api_context *c, json_t *vms);

/* Returns true for the last command of skein host remove. */
bool restart_risk_is_removal(const json_t *command);

struct restart_verdict {
    const json_t *warnings; /* a list of strings */
    struct err refusal;     /* ERR_OK if the change needs no force */
};

typedef void restart_verdict_handler(struct api *api, struct api_context *c,
                                     const struct caller *caller, json_t *context,
                                     const struct restart_verdict *verdict);

/* Takes change and context. Calls `done` once, and may do so before it returns. */
void restart_risk_judge(struct api *api, struct api_context *c, const struct caller *caller,
                        json_t *change, json_t *context, restart_verdict_handler *done);

#endif
