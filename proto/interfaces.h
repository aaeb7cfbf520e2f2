/* interfaces.h - the IP addresses of this host's network interfaces. */
#ifndef SKEIN_PROTO_INTERFACES_H
#define SKEIN_PROTO_INTERFACES_H

#include "proto/canon.h"

/* Returns a new object that maps each numeric address to the name of its interface. IPv6 link-local
 * addresses are omitted. The object is empty if the kernel does not answer. */
json_t *interfaces_by_address(void);

#endif
