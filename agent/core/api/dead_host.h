/* dead_host.h - tells the operator how to get the VMs of an unreachable host back. Pure. */
#ifndef SKEIN_AGENT_CORE_API_DEAD_HOST_H
#define SKEIN_AGENT_CORE_API_DEAD_HOST_H

#include <jansson.h>

#include "agent/core/ha/ha.h"

/* Extends the remedies of the findings about each unreachable host by the steps for its VMs. Each
 * of these findings can be the only one in a notification, so each gets the steps that it lacks. */
void dead_host_add_remedies(const struct ha *ha, json_t *health);
/* Replaces the remedy of SKEIN_VMS_DOWN, which says to start the VMs. That is impossible without
 * their host. The finding may be NULL. */
void dead_host_advise_for_down_vms(const struct ha *ha, json_t *finding, const char *host);

/* Returns a new {"code", "message", "remedy"} that says how this VM of an unreachable host can run
 * again. Returns NULL if the VM is protected, was shut off, or belongs to a manager. */
json_t *dead_host_describe_way_back(const Skein__VmRecord *vm);

#endif
