/* file_params.h - the key policies.params of agent.conf, during an upgrade from 0.7.0. Pure.
 *
 * From CLUSTER_VERSION_0_8 on, a policy has only the parameters that are stored with its version.
 * Until then the leader's file applies too. The cluster version does not rise while a running
 * policy takes a value from that file, so the upgrade changes no policy's values. It also does not
 * rise while another host's file has other parameters, because that host may have been the leader
 * before its upgrade. */
#ifndef SKEIN_AGENT_CORE_MODEL_FILE_PARAMS_H
#define SKEIN_AGENT_CORE_MODEL_FILE_PARAMS_H

#include "agent/core/base/step.h"
#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* Returns [{"name": POLICY, "params": {NAME: value}}], or NULL if the file does not apply. */
const json_t *file_params_get_all(const struct node_conf *conf, const struct state *state);
/* Returns the "params" of one policy from that list, or NULL. */
json_t *file_params_get(const struct node_conf *conf, const struct state *state,
                        const char *policy);

/* Returns a new object with the file's parameters that the policy's active version does not set,
 * whether or not the file applies. */
json_t *file_params_list_unstored(const struct node_conf *conf, const struct state *state,
                                  const char *policy);

bool file_params_policy_runs(const struct state *state, const char *policy);
/* Returns true if the host reports parameters in its file, and they are not those of this host. */
bool file_params_differ_on(const struct node_conf *conf, const struct view *view,
                           const struct view_host *host);
bool file_params_delay_upgrade(const struct node_conf *conf, const struct view *view,
                               const struct state *state);

#endif
