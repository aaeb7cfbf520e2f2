/* upgrade_status.h - what the status says about an upgrade that is incomplete. Pure. */
#ifndef SKEIN_AGENT_CORE_API_UPGRADE_STATUS_H
#define SKEIN_AGENT_CORE_API_UPGRADE_STATUS_H

#include "agent/core/api/api.h"

/* Sets the status's member "cluster_version", and appends findings to the array `health`. */
void api_put_upgrade(const struct api_context *c, json_t *status, json_t *health);

/* Extends the leader's answer NOT_FOUND with the likely cause, if that leader is not upgraded. */
void api_explain_older_leader(const struct api_context *c, json_t *body);

#endif
