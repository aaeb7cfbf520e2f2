/* selinux.h - checks whether the host's SELinux policy lets virtlockd open the disks of VMs. */
#ifndef SKEIN_AGENT_CTL_SETUP_SELINUX_H
#define SKEIN_AGENT_CTL_SETUP_SELINUX_H

#include "proto/base/err.h"

/* Returns ERR_UNSUPPORTED if SELinux is enforcing and none of the modules in deploy/selinux is
 * installed. `root` is prefixed to all paths, and is normally "". */
int selinux_check_virtlockd_module_installed(const char *root, struct err *err);

#endif
