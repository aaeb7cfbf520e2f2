/* undo_check.h - refuses to undo the setup of hosts that other hosts or VMs depend on. */
#ifndef SKEIN_AGENT_CTL_SETUP_UNDO_CHECK_H
#define SKEIN_AGENT_CTL_SETUP_UNDO_CHECK_H

#include "agent/ctl/common/cli.h"

/* The hosts that a workstation undoes together with this one, separated by commas. */
#define UNDO_HOSTS_VARIABLE "SKEIN_UNDO_HOSTS"

/* Refuses while a VM of the answering host needs its agent. `vms` is the response of /v1/vms. Both
 * responses may be NULL. */
int undo_check_vms(const json_t *status, const json_t *vms, struct err *err);

/* Asks this host's agent. An agent that does not answer neither votes nor wakes a host, so it
 * prevents nothing. */
int undo_check_this_host(const struct cli *cli, struct err *err);

#endif
