/* knock.h - starts a TLS handshake, to find out whether a server's process is running. */
#ifndef SKEIN_TLS_TRANSPORT_KNOCK_H
#define SKEIN_TLS_TRANSPORT_KNOCK_H

#include <stdbool.h>

/* Sends a ClientHello on a connected, non-blocking socket, and presents no certificate. Returns
 * true if the server's response is still to come. */
bool knock_send(int fd);

#endif
