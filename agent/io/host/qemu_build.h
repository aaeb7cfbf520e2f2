/* qemu_build.h - finds the optional migration features with which this host's QEMU was built.
 *
 * libvirt does not report them, a monitor command would taint a VM, and the sandbox of skein-hostd
 * cannot run QEMU. Each feature needs a library, so the program's list of libraries shows it. */
#ifndef SKEIN_AGENT_IO_HOST_QEMU_BUILD_H
#define SKEIN_AGENT_IO_HOST_QEMU_BUILD_H

#include "proto/skein.pb-c.h"

/* Adds the QEMU_OFFER_* lines of planner/core/model/defects.h to the host's offers. Adds none if
 * `program` is not a dynamically linked QEMU, for example if it is a wrapper script. */
void qemu_build_offer_features(const char *program, Skein__HostCapability *cap);

#endif
