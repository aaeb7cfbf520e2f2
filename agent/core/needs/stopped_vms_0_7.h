/* stopped_vms_0_7.h - the leader's duty for the table of stopped VMs, until the cluster has been
 * upgraded completely (state/records_0_7.h). Pure. */
#ifndef SKEIN_AGENT_CORE_NEEDS_STOPPED_VMS_0_7_H
#define SKEIN_AGENT_CORE_NEEDS_STOPPED_VMS_0_7_H

#include "agent/core/needs/needs.h"

/* Removes the rows of the VMs that run again or no longer exist. */
void needs_0_7_forget_stopped_vms(struct needs_pass *pass);

#endif
