/* reach.h - who accepts connections, and what keeps them off? Blocks: for workers.
 * Connections are begun and not finished: the program that listens does not hear of them (unless
 * this host stands still for 200 ms just then), which matters where that is a QEMU that waits for
 * one migration. */
#ifndef SKEIN_AGENT_IO_HOST_NETWORK_REACH_H
#define SKEIN_AGENT_IO_HOST_NETWORK_REACH_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/units.h"

#define REACH_MAX 8 /* addresses at once */

enum reach {
    REACH_SILENT,  /* nothing came back: what was sent is dropped, or nobody is there */
    REACH_BARRED,  /* somebody on the way, a firewall mostly, says that it may not or cannot pass */
    REACH_REFUSED, /* that host itself says that nobody listens */
    REACH_ACCEPTED, /* somebody does */
};

/* Tries all of them (endpoint.h) at once over TCP. ret[i]: what came of the i-th within patience
 * ms. Those beyond REACH_MAX are not asked: silent. */
void reach_ask(char *const *addresses, size_t n, msec patience, enum reach *ret);

/* Returns true if any of the n probed ports with the IP address of `address` accepted or refused
 * the connection. Either proves that the network works. */
bool reach_host_responds(const char *address, char *const *probed, const enum reach *results,
                         size_t n);

#endif
