/* should_run.h - the one check for the VMs that should run and do not.
 *
 * A VM that has stopped without a shutdown is in its host's SKEIN_VMS_DOWN. A VM that Skein has
 * shut down and cannot start again is in a SKEIN_VM_NOT_STARTED. */
#ifndef SKEIN_AGENT_CORE_API_SHOULD_RUN_H
#define SKEIN_AGENT_CORE_API_SHOULD_RUN_H

#include "agent/core/api/api_priv.h"

void api_check_vms_that_should_run(const struct api_context *c, json_t *health);

#endif
