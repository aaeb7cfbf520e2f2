/* witness.h - what differs when skein setup sets up a witness: a host that votes and fences, but
 * has no libvirt. */
#ifndef SKEIN_AGENT_CTL_SETUP_WITNESS_H
#define SKEIN_AGENT_CTL_SETUP_WITNESS_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

bool witness_is_configured(void); /* in this host's agent.conf */
/* Does the order (host.h) describe a witness, or is this host one already? */
bool witness_is_ordered(const json_t *order);
/* Refuses to turn a hypervisor of the cluster into a witness. */
int witness_check(const json_t *order, struct err *err);

#endif
