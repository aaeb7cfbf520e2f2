#include "agent/io/host/links.h"

#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define ANSWER_MAX (64u << 10)
#define PATIENCE_S 2

static bool is_whole(const struct rtattr *a, size_t left)
{
    return left >= sizeof *a && a->rta_len >= sizeof *a && a->rta_len <= left;
}

static const struct rtattr *next_of(const struct rtattr *a, size_t *left)
{
    size_t n = MIN((size_t)RTA_ALIGN(a->rta_len), *left);
    *left -= n;
    return (const struct rtattr *)(const void *)((const char *)a + n);
}

/* An attribute's text, cut to size. */
static void copy_text(const struct rtattr *a, char *ret, size_t size)
{
    size_t n = MIN((size_t)RTA_PAYLOAD(a), size - 1);
    memcpy(ret, RTA_DATA(a), n);
    ret[n] = '\0';
}

static uint32_t number_of(const struct rtattr *a)
{
    uint32_t value = 0;
    if (RTA_PAYLOAD(a) >= sizeof value)
        memcpy(&value, RTA_DATA(a), sizeof value);
    return value;
}

static void read_kind(const struct rtattr *info, struct link *ret)
{
    size_t left = RTA_PAYLOAD(info);
    for (const struct rtattr *a = RTA_DATA(info); is_whole(a, left); a = next_of(a, &left))
        if (a->rta_type == IFLA_INFO_KIND)
            copy_text(a, ret->kind, sizeof ret->kind);
}

static void read_link(const struct nlmsghdr *h, struct link *ret)
{
    const struct ifinfomsg *m = NLMSG_DATA(h);
    size_t left = IFLA_PAYLOAD(h);
    *ret = (struct link){.index = (uint32_t)m->ifi_index,
                         .loopback = (m->ifi_flags & IFF_LOOPBACK) != 0};
    for (const struct rtattr *a = IFLA_RTA(m); is_whole(a, left); a = next_of(a, &left))
        switch (a->rta_type & NLA_TYPE_MASK) {
        case IFLA_IFNAME:
            copy_text(a, ret->name, sizeof ret->name);
            break;
        case IFLA_MTU:
            ret->mtu = number_of(a);
            break;
        case IFLA_MASTER:
            ret->master = number_of(a);
            break;
        case IFLA_LINKINFO:
            read_kind(a, ret);
            break;
        default:
            break;
        }
}

bool links_parse(const void *bytes, size_t len, struct link **ret, size_t *ret_n)
{
    size_t left = len;
    for (const struct nlmsghdr *h = bytes; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left)) {
        if (h->nlmsg_type == NLMSG_DONE || h->nlmsg_type == NLMSG_ERROR)
            return false;
        if (h->nlmsg_type != RTM_NEWLINK || h->nlmsg_len < NLMSG_LENGTH(sizeof(struct ifinfomsg)))
            continue;
        if (*ret_n == LINKS_MAX)
            return false;
        *ret = xrealloc(*ret, *ret_n + 1, sizeof **ret);
        read_link(h, &(*ret)[*ret_n]);
        *ret_n += (*ret)[*ret_n].name[0] != '\0';
    }
    return true;
}

static bool ask(int fd)
{
    const struct {
        struct nlmsghdr h;
        struct ifinfomsg m;
    } request = {.h = {.nlmsg_len = sizeof request,
                       .nlmsg_type = RTM_GETLINK,
                       .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
                 .m = {.ifi_family = AF_UNSPEC}};

    const struct timeval patience = {.tv_sec = PATIENCE_S};
    return setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) == 0 &&
           send(fd, &request, sizeof request, 0) == (ssize_t)sizeof request;
}

struct link *links_read(size_t *ret_n)
{
    struct link *links = xcalloc(1, sizeof *links);
    *ret_n = 0;
    _cleanup_(closep) int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    _cleanup_(freep) char *answer = xmalloc(ANSWER_MAX);
    ssize_t got = fd >= 0 && ask(fd) ? 1 : -1;
    for (bool more = got > 0; more;) {
        got = recv(fd, answer, ANSWER_MAX, 0);
        more = got > 0 && links_parse(answer, (size_t)got, &links, ret_n);
    }
    if (got > 0)
        return links;
    free(links);
    *ret_n = 0;
    return NULL;
}

/* Open vSwitch in user space (DPDK) shows a bridge as a tap device; it has a socket for each. */
static bool is_switched_in_user_space(const struct link *l)
{
    char path[64];
    snprintf(path, sizeof path, "/run/openvswitch/%s.mgmt", l->name);
    return strcmp(l->kind, "tun") == 0 && access(path, F_OK) == 0;
}

bool link_takes_any_mtu(const struct link *l, const struct link *all, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (all[i].master == l->index && strcmp(all[i].kind, "tun") != 0)
            return false;
    return strcmp(l->kind, "bridge") == 0;
}

bool link_is_bridge(const struct link *l)
{
    return strcmp(l->kind, "bridge") == 0 || is_switched_in_user_space(l) ||
           (strcmp(l->kind, "openvswitch") == 0 && strcmp(l->name, "ovs-system") != 0);
}

bool link_is_card(const struct link *l)
{
    static const char *const others[] = {"bridge", "openvswitch", "tun",    "macvtap",
                                         "ipvtap", "ipvlan",      "macvlan"};
    if (texts_contain_n(others, ARRAY_SIZE(others), l->kind))
        return false;
    return !l->loopback && l->master == 0; /* one that is down, libvirt brings up */
}
