/* reception.h - finds out whether this host can receive VMs. Reads files, so it can block. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_RECEPTION_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_RECEPTION_H

#include "proto/skein.pb-c.h"

/* Returns a new message. directory is libvirt's configuration directory. */
Skein__Reception *reception_read(const char *directory);

/* Returns why every migration to this host fails, as a new string, or NULL. */
char *reception_find_obstacle(const char *directory);

#endif
