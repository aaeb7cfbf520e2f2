#include "proto/base/endpoint.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/names.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"

static bool read_port(const char *text, in_port_t *ret)
{
    size_t digits = strspn(text, "0123456789");
    unsigned long port = strtoul(text, NULL, 10);
    *ret = htons((uint16_t)port);
    return digits > 0 && digits <= 5 && text[digits] == '\0' && port > 0 && port <= 65535;
}

socklen_t endpoint_read(const char *text, union endpoint *ret)
{
    char host[INET6_ADDRSTRLEN];
    const char *colon = strrchr(text, ':');
    bool six = text[0] == '[';
    size_t len = colon != NULL ? (size_t)(colon - text) : 0;
    in_port_t port;
    *ret = (union endpoint){0};
    if (len == 0 || !read_port(colon + 1, &port) || (six && (len < 3 || text[len - 1] != ']')))
        return 0;
    text += six ? 1 : 0;
    len -= six ? 2 : 0;
    if (len >= sizeof host)
        return 0;
    memcpy(host, text, len);
    host[len] = '\0';
    ret->any.sa_family = six ? AF_INET6 : AF_INET;
    if (six)
        ret->six.sin6_port = port;
    else
        ret->four.sin_port = port;
    void *at = six ? (void *)&ret->six.sin6_addr : (void *)&ret->four.sin_addr;
    if (inet_pton(ret->any.sa_family, host, at) != 1)
        return 0;
    return six ? sizeof ret->six : sizeof ret->four;
}

bool endpoint_is_valid(const char *text)
{
    union endpoint a;
    return endpoint_read(text, &a) > 0;
}

bool address_is_ip(const char *text)
{
    struct in6_addr binary;
    return inet_pton(AF_INET, text, &binary) == 1 || inet_pton(AF_INET6, text, &binary) == 1;
}

bool address_is_ip_or_dns_name(const char *text)
{
    size_t n = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._");
    if (text[strspn(text, "0123456789.")] == '\0' || text[n] != '\0')
        return address_is_ip(text);
    return n <= 253 && text[0] != '-' && text[0] != '.' && strstr(text, "..") == NULL;
}

bool address_is_host_port(const char *text)
{
    const char *colon = strchr(text, ':');
    in_port_t port;
    if (colon == NULL || text[0] == '[')
        return endpoint_is_valid(text);
    _cleanup_(freep) char *host = xasprintf("%.*s", (int)(colon - text), text);
    return address_is_ip_or_dns_name(host) && read_port(colon + 1, &port);
}

bool port_range_is_valid(const char *text)
{
    const char *dash = strchr(text, '-');
    in_port_t first, last;
    if (dash == NULL)
        return false;
    _cleanup_(freep) char *left = xasprintf("%.*s", (int)(dash - text), text);
    return read_port(left, &first) && read_port(dash + 1, &last) && ntohs(first) <= ntohs(last);
}

char *address_extract_host(const char *text)
{
    _cleanup_(freep) char *copy = text_trim(xstrdup(text));
    char *host = strstr(copy, "://");
    if (host != NULL) {
        host += strlen("://");
        host[strcspn(host, "/?#")] = '\0';
    } else {
        host = copy;
    }
    if (host[0] == '[')
        return xasprintf("%.*s", (int)strcspn(host + 1, "]"), host + 1);
    char *colon = strchr(host, ':');
    if (colon != NULL && strchr(colon + 1, ':') == NULL) /* IPv6 addresses have several colons */
        *colon = '\0';
    return xstrdup(host);
}
