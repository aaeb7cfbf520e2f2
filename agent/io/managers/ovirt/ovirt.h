/* ovirt.h - the manager driver for oVirt and Oracle Linux Virtualization Manager (API version 4).
 */
#ifndef SKEIN_AGENT_IO_MANAGERS_OVIRT_OVIRT_H
#define SKEIN_AGENT_IO_MANAGERS_OVIRT_OVIRT_H

#include "agent/io/managers/ovirt/session.h"

extern const struct manager_ops manager_ovirt_ops;

/* Like manager_ovirt_ops.open, with the given network and clock. */
int ovirt_open(const struct manager_conf *conf, const struct ovirt_io *io,
               struct manager_driver **ret, struct err *err);

#endif
