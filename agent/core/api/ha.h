/* api/ha.h - the VM inventory and high availability, as the API shows them. */
#ifndef SKEIN_AGENT_CORE_API_HA_H
#define SKEIN_AGENT_CORE_API_HA_H

#include "agent/core/api/api_priv.h"

/* ---- api/ha.c ---- */

api_show api_show_ha, api_show_definition;
/* Adds "availability" to those VMs of GET /v1/vms that are down or on an unreachable host. */
void api_mark_vms(const struct api_context *c, json_t *vms);
/* Returns the VM's item of GET /v1/ha, or NULL if the inventory lacks the VM. */
json_t *api_describe_vm_protection(const struct api_context *c, const char *uuid);
/* The "consent" of GET /v1/ha; JSON null if high availability is disabled. */
json_t *api_ha_consent_json(const struct api_context *c);
/* What only the leader can check before it proposes the command. */
int api_check_ha(const struct api_context *c, const struct ha_command *command, struct err *err);

/* ---- api/ha_waits.c ---- */

/* Returns true if the protected VM is down and its restart is blocked. *ret_why is the reason. */
bool api_ha_restart_is_blocked(const struct api_context *c, const Skein__VmRecord *vm,
                               struct err *ret_why);

/* ---- api/ha_protection.c ---- */

void api_add_ha_restart_forecast(const struct api_context *c, json_t *ha); /* for GET /v1/ha */
/* Adds "at_risk" to the HA summary of the status, and adds the related findings to health. */
void api_add_ha_risk_findings(const struct api_context *c, json_t *summary, json_t *health);
void api_write_ha_risk_metrics(const struct api_context *c, struct buf *b);

/* ---- api/ha_health.c ---- */

/* Adds "ha" and the findings. Call it after the hosts' findings have been added. */
void api_put_ha(const struct api_context *c, json_t *status, json_t *health);
void api_ha_metrics(const struct api_context *c, struct buf *b);

/* Refuses if the host's BMC reports "on". `since` is the request's arrival on the monotonic clock.
 * Fails with ERR_STALE for as long as the request should wait for the BMC. */
int api_check_host_is_not_on(const struct api_context *c, const char *host, msec since,
                             struct err *err);
/* [{"host", "fencers"}]: the fencers that can fence each host now. only: one host, or NULL. */
json_t *api_fencing_json(const struct api_context *c, const char *only);

/* Returns "running", "stopped", "down", "unknown", "panicked" or "io-error". */
const char *api_ha_availability(const struct api_context *c, const Skein__VmRecord *vm);

#endif
