#include "agent/io/host/network/links.h"

#include <linux/ethtool.h>
#include <linux/if_link.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "agent/io/host/network/ovs.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/interfaces.h"
#include "proto/json_read.h"

#define ANSWER_MAX (64u << 10)
#define PATIENCE_S 2
#define DEPTH_MAX 8 /* the kernel's limit for stacked devices */
/* IFLA_PERM_ADDRESS, which headers before Linux 5.6 lack */
#define ATTRIBUTE_PERMANENT_ADDRESS 54

/* A list of netlink attributes, or the payload of one. An absent attribute has the length 0. */
struct payload {
    const char *data;
    size_t len;
};

static struct payload find_attribute(struct payload list, unsigned type)
{
    for (size_t at = 0; at + sizeof(struct rtattr) <= list.len;) {
        const struct rtattr *a = (const void *)(list.data + at);
        if (a->rta_len < sizeof *a || a->rta_len > list.len - at)
            break;
        if ((a->rta_type & (unsigned)NLA_TYPE_MASK) == type)
            return (struct payload){RTA_DATA(a), RTA_PAYLOAD(a)};
        at += RTA_ALIGN(a->rta_len);
    }
    return (struct payload){"", 0};
}

/* Copies as much of an attribute as fits. The rest of *ret keeps its value. */
static void copy_attribute(struct payload list, unsigned type, void *ret, size_t size)
{
    struct payload value = find_attribute(list, type);
    memcpy(ret, value.data, MIN(value.len, size));
}

/* A tap or veth device can also be an uplink, for example to a VPN or to another bridge. */
static bool belongs_to_guest(const struct link *l, struct payload attributes)
{
    uint8_t first_octet = 0; /* libvirt marks the MAC addresses of its tap devices */
    copy_attribute(attributes, IFLA_ADDRESS, &first_octet, sizeof first_octet);
    if (strcmp(l->kind, "tun") == 0)
        return first_octet == 0xfe || starts_with(l->name, "vnet");
    return strcmp(l->kind, "veth") == 0 && find_attribute(attributes, IFLA_LINK_NETNSID).len > 0 &&
           (starts_with(l->name, "veth") || starts_with(l->name, "vnet") ||
            starts_with(l->name, "vb-"));
}

/* A new port listens for one forward delay, and learns for another. A daemon that runs rapid
 * spanning tree instead of the kernel has no fixed delay. */
static uint32_t read_blocked_seconds(struct payload bridge)
{
    enum { KERNEL_STP = 1, TICKS_PER_SECOND = 100 };

    uint32_t state = 0, delay = 0;
    copy_attribute(bridge, IFLA_BR_STP_STATE, &state, sizeof state);
    copy_attribute(bridge, IFLA_BR_FORWARD_DELAY, &delay, sizeof delay);
    return state == KERNEL_STP ? (2 * delay + TICKS_PER_SECOND / 2) / TICKS_PER_SECOND : 0;
}

static void read_link(const struct nlmsghdr *h, struct link *ret)
{
    const struct ifinfomsg *m = NLMSG_DATA(h);
    const struct payload list = {(const char *)IFLA_RTA(m), IFLA_PAYLOAD(h)};
    *ret = (struct link){.index = (uint32_t)m->ifi_index,
                         .loopback = (m->ifi_flags & IFF_LOOPBACK) != 0};
    copy_attribute(list, IFLA_IFNAME, ret->name, sizeof ret->name - 1);
    copy_attribute(list, IFLA_ADDRESS, ret->address, sizeof ret->address);
    copy_attribute(list, ATTRIBUTE_PERMANENT_ADDRESS, ret->permanent_address,
                   sizeof ret->permanent_address);
    copy_attribute(list, IFLA_MTU, &ret->mtu, sizeof ret->mtu);
    copy_attribute(list, IFLA_MASTER, &ret->master, sizeof ret->master);
    copy_attribute(find_attribute(list, IFLA_LINKINFO), IFLA_INFO_KIND, ret->kind,
                   sizeof ret->kind - 1);
    if (strcmp(ret->kind, "bridge") == 0)
        ret->blocked_s = read_blocked_seconds(
            find_attribute(find_attribute(list, IFLA_LINKINFO), IFLA_INFO_DATA));
    uint8_t carrier = 1;
    copy_attribute(list, IFLA_CARRIER, &carrier, sizeof carrier);
    ret->is_enabled = (m->ifi_flags & IFF_UP) != 0;
    ret->has_carrier = ret->is_enabled && carrier != 0;
    ret->is_guest = belongs_to_guest(ret, list);
    struct rtnl_link_stats64 stats = {0};
    copy_attribute(list, IFLA_STATS64, &stats, sizeof stats);
    ret->bytes = (int64_t)((stats.rx_bytes + stats.tx_bytes) & INT64_MAX);
    bool is_stacked = strcmp(ret->kind, "vlan") == 0 || strcmp(ret->kind, "macvlan") == 0;
    if (is_stacked && find_attribute(list, IFLA_LINK_NETNSID).len == 0)
        copy_attribute(list, IFLA_LINK, &ret->parent, sizeof ret->parent);
}

/* Reads a root qdisc, or a root class of htb. The kernel reports rates in bytes per second. */
static void read_shaper(const struct nlmsghdr *h, struct link *links, size_t n)
{
    const struct tcmsg *m = NLMSG_DATA(h);
    const struct payload list = {(const char *)TCA_RTA(m), TCA_PAYLOAD(h)};
    const struct payload options = find_attribute(list, TCA_OPTIONS);
    char kind[16] = "";
    struct tc_tbf_qopt tbf = {0};
    struct tc_htb_glob htb = {0};
    struct tc_htb_opt htb_class = {0};
    uint64_t cake_rate = 0;
    copy_attribute(list, TCA_KIND, kind, sizeof kind - 1);
    if (strcmp(kind, "tbf") == 0) {
        copy_attribute(options, TCA_TBF_PARMS, &tbf, sizeof tbf);
    } else if (strcmp(kind, "cake") == 0) {
        copy_attribute(options, TCA_CAKE_BASE_RATE64, &cake_rate, sizeof cake_rate);
    } else if (strcmp(kind, "htb") == 0) {
        copy_attribute(options, TCA_HTB_INIT, &htb, sizeof htb);
        copy_attribute(options, TCA_HTB_PARMS, &htb_class, sizeof htb_class);
    }
    uint64_t rate = cake_rate + tbf.rate.rate + htb_class.ceil.rate; /* only one is set */
    for (struct link *l = links; l < links + n; l++)
        if (l->index == (uint32_t)m->tcm_ifindex && m->tcm_parent == TC_H_ROOT) {
            l->shaped_mbps = MAX(l->shaped_mbps, (uint32_t)((rate + 124999) / 125000));
            l->has_default_class |= htb.defcls != 0;
        }
}

bool links_parse(const void *bytes, size_t len, struct link **ret, size_t *ret_n)
{
    size_t left = len;
    for (const struct nlmsghdr *h = bytes; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left)) {
        if (h->nlmsg_type == NLMSG_DONE || h->nlmsg_type == NLMSG_ERROR)
            return false;
        if ((h->nlmsg_type == RTM_NEWQDISC || h->nlmsg_type == RTM_NEWTCLASS) &&
            h->nlmsg_len >= NLMSG_LENGTH(sizeof(struct tcmsg)))
            read_shaper(h, *ret, *ret_n);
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

/* Requests all links, all qdiscs, or the classes of one device, and adds the answers to *links. */
static bool dump(uint16_t type, uint32_t index, struct link **links, size_t *n)
{
    size_t size = type == RTM_GETLINK ? sizeof(struct ifinfomsg) : sizeof(struct tcmsg);

    const struct {
        struct nlmsghdr h;
        struct tcmsg m; /* with index 0, its bytes are also an empty ifinfomsg */
    } request = {.h = {.nlmsg_len = (uint32_t)NLMSG_LENGTH(size),
                       .nlmsg_type = type,
                       .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
                 .m = {.tcm_ifindex = (int)index}};

    const struct timeval patience = {.tv_sec = PATIENCE_S};
    _cleanup_(closep) int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    _cleanup_(freep) char *answer = xmalloc(ANSWER_MAX);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) < 0)
        return false;
    ssize_t got = send(fd, &request, request.h.nlmsg_len, 0);
    for (bool more = got > 0; more;) {
        got = recv(fd, answer, ANSWER_MAX, 0);
        more = got > 0 && links_parse(answer, (size_t)got, links, n);
    }
    return got > 0;
}

struct link *links_read(size_t *ret_n)
{
    _cleanup_(freep) struct link *links = xcalloc(1, sizeof *links);
    *ret_n = 0;
    if (dump(RTM_GETLINK, 0, &links, ret_n))
        return TAKE_PTR(links);
    *ret_n = 0;
    return NULL;
}

static uint32_t reported_mbps(const struct link *l)
{
    struct ethtool_cmd settings = {.cmd = ETHTOOL_GSET};
    struct ifreq request = {.ifr_data = (void *)&settings};
    _cleanup_(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    memcpy(request.ifr_name, l->name, sizeof l->name);
    if (strcmp(l->kind, "tun") == 0 || ioctl(fd, SIOCETHTOOL, &request) < 0)
        return 0; /* tun and tap devices report an arbitrary speed */
    uint32_t mbps = ethtool_cmd_speed(&settings);
    return mbps == (uint32_t)SPEED_UNKNOWN ? 0 : mbps;
}

/* The kernel's own speed of a bridge includes the guests' ports, and that of a bond is the sum of
 * its ports, although a connection uses only one. So this function takes the fastest uplink. */
static uint32_t device_mbps(struct link *l, struct link *all, size_t n, int depth)
{
    bool is_stacked =
        l->parent != 0 || strcmp(l->kind, "bridge") == 0 || strcmp(l->kind, "bond") == 0;
    uint32_t mbps = is_stacked ? 0 : reported_mbps(l);
    if (l->is_switched)
        mbps = l->uplink.mbps;
    for (struct link *below = all; is_stacked && depth < DEPTH_MAX && below < all + n; below++) {
        bool is_guest = strcmp(below->kind, "tun") == 0 || strcmp(below->kind, "veth") == 0;
        if (below->index == l->parent || (below->master == l->index && !is_guest))
            mbps = MAX(mbps, device_mbps(below, all, n, depth + 1));
    }
    if (l->has_default_class)
        dump(RTM_GETTCLASS, l->index, &all, &n);
    return mbps == 0 || l->shaped_mbps == 0 ? MAX(mbps, l->shaped_mbps) : MIN(mbps, l->shaped_mbps);
}

uint32_t links_mbps(const char *address)
{
    size_t n;
    _cleanup_json_ json_t *interfaces = interfaces_by_address();
    _cleanup_(freep) struct link *links = links_read(&n);
    ovs_read_uplinks(links, n);
    for (size_t i = 0; i < n; i++)
        if (strcmp(json_string_by_key(interfaces, address), links[i].name) == 0 &&
            dump(RTM_GETQDISC, 0, &links, &n))
            return device_mbps(&links[i], links, n, 0);
    return 0;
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
