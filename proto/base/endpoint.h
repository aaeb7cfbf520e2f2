/* endpoint.h - parses network addresses and ports, without DNS lookups. Pure. */
#ifndef SKEIN_PROTO_BASE_ENDPOINT_H
#define SKEIN_PROTO_BASE_ENDPOINT_H

#include <netinet/in.h>
#include <stdbool.h>

union endpoint {
    struct sockaddr any;
    struct sockaddr_in four;
    struct sockaddr_in6 six;
};

/* Reads "192.0.2.7:22" or "[2001:db8::7]:22". Returns the length of *ret, or 0 for other text. */
socklen_t endpoint_read(const char *text, union endpoint *ret);
bool endpoint_is_valid(const char *text);

/* Returns true for an IPv4 or IPv6 address without brackets or a port. */
bool address_is_ip(const char *text);
/* Returns true for an IP address or a DNS name. */
bool address_is_ip_or_dns_name(const char *text);
/* Like endpoint_is_valid(), but also accepts "NAME:PORT". */
bool address_is_host_port(const char *text);
/* Returns true for a port range such as "49152-49215". */
bool port_range_is_valid(const char *text);

#endif
