/* tunnel.h - the socket of an agent on another host, brought here by the user's own ssh. The key
 * that signs stays on this machine. One a process; it is made again when it
 * breaks, and ends with the process. */
#ifndef SKEIN_AGENT_CTL_CONSOLE_TUNNEL_H
#define SKEIN_AGENT_CTL_CONSOLE_TUNNEL_H

#include "proto/base/err.h"

/* host: "hv1", "anna@hv1:2222". *socket: its path there, replaced by the one here (static). Both
 * are borrowed for good. Waits for ssh, which may ask for a password. */
int tunnel_open(const char *host, const char **socket, struct err *err);

#endif
