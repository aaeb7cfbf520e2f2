/* stopped_vms.h - reports the VMs that Skein has stopped. Leader only. */
#ifndef SKEIN_AGENT_CORE_API_STOPPED_VMS_H
#define SKEIN_AGENT_CORE_API_STOPPED_VMS_H

#include "agent/core/api/api_priv.h"

/* Adds a finding for the VMs that should run again, but do not. */
void api_add_stopped_vm_findings(const struct api_context *c, json_t *health);

#endif
