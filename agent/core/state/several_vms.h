/* several_vms.h - the members with which one signature covers several VMs. Pure. */
#ifndef SKEIN_AGENT_CORE_STATE_SEVERAL_VMS_H
#define SKEIN_AGENT_CORE_STATE_SEVERAL_VMS_H

#include "agent/core/state/state.h"

/* Refuses a hold, a release or a start of several VMs while voters of 0.7.0 may exist. */
int several_vms_check_version(const struct state *st, const json_t *command, struct err *err);

#endif
