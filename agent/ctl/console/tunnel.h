/* tunnel.h - reaches the agent of another host through ssh. */
#ifndef SKEIN_AGENT_CTL_CONSOLE_TUNNEL_H
#define SKEIN_AGENT_CTL_CONSOLE_TUNNEL_H

#include "proto/base/err.h"

/* Forwards the socket of the agent on `host` ("hv1", "anna@hv1:2222") through the user's ssh, so
 * the signing key stays on this machine. Waits for ssh, which may ask for a password. Replaces the
 * remote path in *socket with the local one. The process has one tunnel, which reconnects if it
 * breaks, and borrows both strings until the process ends. */
int tunnel_open(const char *host, const char **socket, struct err *err);

#endif
