#include "agent/io/host/network/uplink.h"

#include "proto/base/texts.h"

#define DEPTH_MAX 8 /* the kernel's limit for stacked devices */

static bool has_kind(const struct link *link, const char *kind)
{
    return strcmp(link->kind, kind) == 0;
}

static enum network_uplink state_of_leaf(const struct link *link)
{
    if (link->is_guest || has_kind(link, "dummy"))
        return UPLINK_NONE;
    if (link_is_bridge(link)) /* Open vSwitch's database has not been read */
        return UPLINK_UNKNOWN;
    if (has_kind(link, "tun")) /* a VPN, or a guest that libvirt does not manage */
        return link->has_carrier ? UPLINK_UNKNOWN : UPLINK_NONE;
    return UPLINK_UP;
}

/* The carrier of an upper device is not enough. Any guest gives its bridge a carrier, and a bond
 * without link monitoring always has one. */
static struct uplink follow(const struct link *link, const struct link *all, size_t n, int depth)
{
    struct uplink best = {.state = UPLINK_NONE};
    bool is_bridge = has_kind(link, "bridge");
    if (link->is_switched)
        return (struct uplink){link->uplink.state, null_if_empty(link->uplink.port)};
    if (depth > DEPTH_MAX)
        return (struct uplink){.state = UPLINK_UNKNOWN};
    if (is_bridge || has_kind(link, "bond") || has_kind(link, "team") || link->parent != 0) {
        for (size_t i = 0; i < n && best.state != UPLINK_UP; i++) {
            if (all[i].master != link->index && all[i].index != link->parent)
                continue;
            struct uplink lower = follow(&all[i], all, n, depth + 1);
            if (lower.state > best.state)
                best = lower;
        }
    } else {
        best.state = state_of_leaf(link);
    }
    bool works = is_bridge ? link->is_enabled : link->has_carrier;
    if (best.state == UPLINK_UP && !works)
        return (struct uplink){UPLINK_DOWN, link->name};
    return best;
}

struct uplink uplink_of(const struct link *link, const struct link *all, size_t n)
{
    /* libvirt enables an interface when it attaches a macvtap guest, and a carrier may follow. */
    if (link_is_card(link) && !link->is_enabled)
        return (struct uplink){.state = UPLINK_UNKNOWN};
    return follow(link, all, n, 0);
}
