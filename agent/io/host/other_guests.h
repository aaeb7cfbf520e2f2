/* other_guests.h - detects guests that libvirt's system daemon does not run, such as those of
 * qemu:///session, Incus and VirtualBox. A standby would end them unnoticed. Blocks. */
#ifndef SKEIN_AGENT_IO_HOST_OTHER_GUESTS_H
#define SKEIN_AGENT_IO_HOST_OTHER_GUESTS_H

#include "proto/base/err.h"

/* Returns ERR_CONFLICT with the first such VM or system container. root precedes the paths below
 * /proc and /run, and is normally "". */
int other_guests_check(const char *root, struct err *err);

#endif
