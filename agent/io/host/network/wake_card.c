#include "agent/io/host/network/wake_card.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <sys/ioctl.h>

#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define DEPTH_MAX 8 /* the kernel's limit for stacked devices */

/* ---- the network ---- */

static bool has_address(const struct ifaddrs *entry, const char *address)
{
    struct in6_addr wanted;
    const struct sockaddr *own = entry->ifa_addr;
    if (own == NULL || inet_pton(own->sa_family, address, &wanted) != 1)
        return false;
    if (own->sa_family == AF_INET)
        return memcmp(&((const struct sockaddr_in *)own)->sin_addr, &wanted, 4) == 0;
    return memcmp(&((const struct sockaddr_in6 *)own)->sin6_addr, &wanted, sizeof wanted) == 0;
}

static bool can_broadcast(const struct ifaddrs *entry)
{
    return entry->ifa_addr != NULL && entry->ifa_addr->sa_family == AF_INET &&
           (entry->ifa_flags & IFF_BROADCAST) != 0;
}

static void describe_lan(const struct ifaddrs *entry, struct lan *ret)
{
    struct in_addr mask = ((const struct sockaddr_in *)entry->ifa_netmask)->sin_addr;
    char network[INET_ADDRSTRLEN];
    ret->address = ((const struct sockaddr_in *)entry->ifa_addr)->sin_addr;
    inet_ntop(AF_INET, &(struct in_addr){ret->address.s_addr & mask.s_addr}, network,
              sizeof network);
    snprintf(ret->network, sizeof ret->network, "%s/%d", network, __builtin_popcount(mask.s_addr));
    /* An address can have a label such as "eth0:1". */
    snprintf(ret->device, sizeof ret->device, "%.*s", (int)strcspn(entry->ifa_name, ":"),
             entry->ifa_name);
}

static int search_addresses(const struct ifaddrs *list, const char *address, struct lan *ret,
                            struct err *err)
{
    const struct ifaddrs *own = list;
    while (own != NULL && !has_address(own, address))
        own = own->ifa_next;
    if (own == NULL)
        return err_set(err, ERR_NOT_FOUND, "no network device has the mesh address %s", address);
    if (can_broadcast(own)) {
        describe_lan(own, ret);
        return 0;
    }
    /* The packets are IPv4 broadcasts, also if the mesh uses IPv6. */
    for (const struct ifaddrs *other = list; other != NULL; other = other->ifa_next) {
        if (strcmp(other->ifa_name, own->ifa_name) == 0 && can_broadcast(other)) {
            describe_lan(other, ret);
            return 0;
        }
    }
    return err_set(err, ERR_UNSUPPORTED, "the mesh uses %s, which has no IPv4 broadcasts",
                   own->ifa_name);
}

int lan_find(const char *mesh, struct lan *ret, struct err *err)
{
    bool is_bracketed = mesh[0] == '[';
    const char *start = mesh + is_bracketed;
    _cleanup_(freep) char *address =
        xasprintf("%.*s", (int)strcspn(start, is_bracketed ? "]" : ":"), start);
    struct ifaddrs *list;
    if (getifaddrs(&list) < 0)
        return err_set(err, ERR_IO, "cannot list the host's addresses: %m");
    int rc = search_addresses(list, address, ret, err);
    freeifaddrs(list);
    return rc;
}

/* ---- the choice of the card ---- */

/* A host that is a system container has a veth device in place of a card. */
static bool is_card(const struct link *link)
{
    static const char *const kinds[] = {"", "dsa", "veth"};
    return !link->loopback && !link->is_guest &&
           texts_contain_n(kinds, ARRAY_SIZE(kinds), link->kind);
}

static bool is_same_address(const unsigned char *a, const unsigned char *b)
{
    return memcmp(a, b, LINK_ADDRESS_SIZE) == 0;
}

static bool has_mac(const struct link *link, const unsigned char *mac)
{
    return is_same_address(link->address, mac) || is_same_address(link->permanent_address, mac);
}

static char *format_mac(const unsigned char *mac)
{
    return xasprintf("%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3], mac[4],
                     mac[5]);
}

/* Returns true if `link` is `upper`, or carries its frames through bridges, bonds and VLANs. */
static bool is_below(const struct wake_card_search *s, const struct link *link,
                     const struct link *upper, int depth)
{
    if (link == upper)
        return true;
    for (const struct link *l = s->links; depth < DEPTH_MAX && l < s->links + s->n_links; l++) {
        bool is_lower = l->master == upper->index || l->index == upper->parent;
        /* The kernel lists all ports of Open vSwitch, including its bridges, under one device. */
        if (strcmp(upper->kind, "openvswitch") == 0 && upper->master != 0)
            is_lower = l->master == upper->master && strcmp(l->kind, "openvswitch") != 0;
        if (is_lower && is_below(s, link, l, depth + 1))
            return true;
    }
    return false;
}

static const struct link *find_lan_device(const struct wake_card_search *s)
{
    return s->lan != NULL ? FIND_BY_TEXT(s->links, s->n_links, name, s->lan->device) : NULL;
}

static int check_card(const struct wake_card_search *s, const struct link *card, struct err *err)
{
    enum wake_support support = s->query(card);
    if (support == WAKE_SUPPORT_NONE)
        return err_set(err, ERR_UNSUPPORTED,
                       "the card %s does not support wake-on-LAN; enable it in the firmware, or "
                       "use another card",
                       card->name);
    /* With power.mac, an admin states that the card wakes the host, as a virtual one may. */
    if (support == WAKE_SUPPORT_UNKNOWN && s->mac == NULL)
        return err_set(err, ERR_UNSUPPORTED, "the driver of the card %s has no wake-on-LAN",
                       card->name);
    /* A card that only serves to wake the host can be down while the host runs. */
    if (!card->has_carrier && (card->is_enabled || s->mac == NULL))
        return err_set(err, ERR_UNAVAILABLE, "the card %s has no link; check its cable",
                       card->name);
    return 0;
}

/* The card that has given the device its address is most likely its uplink. Some cards in a bond
 * return to their permanent address during a suspension, so it is best if both are the same. */
static int rank_card(const struct link *card, const struct link *device)
{
    return 2 * is_same_address(card->address, device->address) +
           is_same_address(card->address, card->permanent_address);
}

static const struct link *choose_below_lan(const struct wake_card_search *s, struct err *err)
{
    const struct link *device = find_lan_device(s), *best = NULL;
    if (device == NULL) {
        err_set(err, ERR_NOT_FOUND, "the network device of the mesh is unknown");
        return NULL;
    }
    err_set(err, ERR_NOT_FOUND, "the mesh uses %s, which has no physical card", device->name);
    for (const struct link *l = s->links; l < s->links + s->n_links; l++) {
        if (!is_card(l) || !is_below(s, l, device, 0) || check_card(s, l, err) < 0)
            continue;
        if (best == NULL || rank_card(l, device) > rank_card(best, device))
            best = l;
    }
    return best;
}

static const struct link *find_configured(const struct wake_card_search *s, struct err *err)
{
    _cleanup_(freep) char *mac = format_mac(s->mac);
    err_set(err, ERR_NOT_FOUND,
            "no network card has the address %s of power.mac; remove that key from agent.conf, and "
            "Skein finds the card",
            mac);
    for (const struct link *l = s->links; l < s->links + s->n_links; l++)
        if (is_card(l) && has_mac(l, s->mac) && check_card(s, l, err) == 0)
            return l;
    return NULL;
}

static Skein__WakeCard *describe_obstacle(const struct err *why)
{
    Skein__WakeCard *result = codec_new_message(&skein__wake_card__descriptor);
    result->obstacle = text_label(why->msg, CODEC_NAME_MAX);
    return result;
}

Skein__WakeCard *wake_card_choose(const struct wake_card_search *search)
{
    struct err why;
    const struct link *card =
        search->mac != NULL ? find_configured(search, &why) : choose_below_lan(search, &why);
    if (card == NULL)
        return describe_obstacle(&why);
    Skein__WakeCard *result = codec_new_message(&skein__wake_card__descriptor);
    const struct link *device = find_lan_device(search);
    result->name = text_label(card->name, CODEC_NAME_MAX);
    result->mac = format_mac(search->mac != NULL ? search->mac : card->address);
    if (device != NULL && is_below(search, card, device, 0))
        result->network = xstrdup(search->lan->network);
    return result;
}

/* ---- the driver ---- */

static int call_driver(const struct link *card, struct ethtool_wolinfo *settings)
{
    struct ifreq request = {.ifr_data = (void *)settings};
    _cleanup_(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    memcpy(request.ifr_name, card->name, sizeof card->name);
    return ioctl(fd, SIOCETHTOOL, &request);
}

static enum wake_support query_driver(const struct link *card)
{
    struct ethtool_wolinfo settings = {.cmd = ETHTOOL_GWOL};
    if (call_driver(card, &settings) < 0)
        return WAKE_SUPPORT_UNKNOWN;
    return (settings.supported & WAKE_MAGIC) != 0 ? WAKE_SUPPORT_MAGIC : WAKE_SUPPORT_NONE;
}

Skein__WakeCard *wake_card_find(const char *mesh, const unsigned char *mac)
{
    struct lan lan;
    struct err why;
    struct wake_card_search search = {.mac = mac, .query = query_driver};
    if (lan_find(mesh, &lan, &why) == 0)
        search.lan = &lan;
    else if (mac == NULL)
        return describe_obstacle(&why);
    _cleanup_(freep) struct link *links = links_read(&search.n_links);
    search.links = links;
    return wake_card_choose(&search);
}

/* Keeps the card's other reasons to wake. Some drivers accept a setting without applying it. */
static int arm_card(const struct link *card, struct err *err)
{
    struct ethtool_wolinfo settings = {.cmd = ETHTOOL_GWOL};
    if (call_driver(card, &settings) < 0)
        return err_set(err, ERR_IO, "cannot read the wake-on-LAN setting of %s: %m", card->name);
    /* Even a setting that is already on is written, which also enables the device's wake-up. */
    settings.cmd = ETHTOOL_SWOL;
    settings.wolopts |= WAKE_MAGIC;
    if (call_driver(card, &settings) < 0)
        return err_set(err, ERR_IO, "cannot enable wake-on-LAN on %s: %m", card->name);
    settings = (struct ethtool_wolinfo){.cmd = ETHTOOL_GWOL};
    if (call_driver(card, &settings) < 0 || (settings.wolopts & WAKE_MAGIC) == 0)
        return err_set(err, ERR_UNSUPPORTED,
                       "the card %s does not keep wake-on-LAN enabled; check the firmware",
                       card->name);
    return 0;
}

int wake_card_arm(const unsigned char mac[LINK_ADDRESS_SIZE], struct err *err)
{
    size_t n;
    _cleanup_(freep) struct link *links = links_read(&n);
    /* The cards of a bond share an address, and the packet can arrive on any of them. */
    for (const struct link *l = links; l < links + n; l++) {
        if (!is_card(l) || !has_mac(l, mac) || query_driver(l) != WAKE_SUPPORT_MAGIC)
            continue;
        if (arm_card(l, err) < 0)
            return -(int)err->code;
    }
    return 0;
}
