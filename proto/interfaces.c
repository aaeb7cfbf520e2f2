#include "proto/interfaces.h"

#include <ifaddrs.h>
#include <netdb.h>

#include "proto/base/texts.h"

json_t *interfaces_by_address(void)
{
    struct ifaddrs *list = NULL;
    json_t *found = json_object();
    char text[NI_MAXHOST];
    if (getifaddrs(&list) < 0)
        return found;
    for (const struct ifaddrs *i = list; i != NULL; i = i->ifa_next)
        if (i->ifa_addr != NULL &&
            getnameinfo(i->ifa_addr, sizeof(struct sockaddr_in6), text, sizeof text, NULL, 0,
                        NI_NUMERICHOST) == 0 &&
            !starts_with(text, "fe80:")) /* "eth0:1" is an alias of eth0 */
            json_object_set_new(found, text, json_stringn(i->ifa_name, strcspn(i->ifa_name, ":")));
    freeifaddrs(list);
    return found;
}
