/* release.h - leaves the host's VMs to libvirt, after the agent has stopped for good. */
#ifndef SKEIN_AGENT_HOSTD_RELEASE_H
#define SKEIN_AGENT_HOSTD_RELEASE_H

#include <stdio.h>

#include "proto/base/err.h"

/* Restores the autostart flags that Skein has cleared, and names those VMs that are shut off.
 * Returns ERR_CONFLICT afterwards if an overlay remains, because nothing will merge it now.
 * `hypervisor` and `host_dir` are those of the configuration. */
int hostd_release_vms(const char *hypervisor, const char *host_dir, FILE *out, struct err *err);

#endif
