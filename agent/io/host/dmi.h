/* dmi.h - this machine's identity, from its firmware's SMBIOS tables. Only root can read it.
 * libvirt's host UUID is no substitute, because it can be configured or random. */
#ifndef SKEIN_AGENT_IO_HOST_DMI_H
#define SKEIN_AGENT_IO_HOST_DMI_H

#include "proto/machine.h"

/* Returns a new message, or NULL if the identity is unknown. */
Skein__Machine *dmi_read_machine(void);

#endif
