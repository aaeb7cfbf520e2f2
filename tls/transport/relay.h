/* relay.h - carries a connection of libvirt's client on which files are streamed to another host.
 *
 * libvirt verifies a server by the name or address to which it connects, and has no option for
 * another name, which a migration address needs. The relay therefore makes the TLS connection
 * itself, with the same files and checks, and offers it on a Unix socket that only this process can
 * use.
 *
 * libvirtd 9.2 to 12.7 deadlocks if a connection ends while it still has data of a stream to
 * process (libvirt's commit 9eb741a439). A child process, the holder, therefore keeps the
 * connection open and idle for two seconds after the relay, even if this process is killed. */
#ifndef SKEIN_TLS_TRANSPORT_RELAY_H
#define SKEIN_TLS_TRANSPORT_RELAY_H

#include "proto/base/err.h"

/* Verifies that the server on the connected socket `fd` is `host`, and starts a thread that serves
 * one connection. `pki` is the directory with libvirt's files, usually /etc/pki. Takes `fd`, also
 * after a failure. *ret_socket is for the parameter `socket` of a libvirt URI, and the caller frees
 * it. The thread ends when either side closes, or if libvirt does not connect within seconds. */
int relay_start(int fd, const char *host, const char *pki, char **ret_socket, struct err *err);

#endif
