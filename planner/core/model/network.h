/* network.h - how a network connects the guests of one host. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_NETWORK_H
#define SKEIN_PLANNER_CORE_MODEL_NETWORK_H

#include "planner/core/model/model.h"

/* The cluster setting that lists the host-local and OVN networks whose VMs Skein may move. */
#define NETWORK_MOVABLE_KEY "network.movable"
#define NETWORK_MOVABLE_ALL "all"
/* The cluster setting that lists the networks which a libvirt hook creates for an arriving VM. */
#define NETWORK_ON_DEMAND_KEY "network.on_demand"

/* The values are ordered so that a bridge or bond has the highest state of any of its ports. */
enum network_uplink {
    UPLINK_NONE,    /* only guests are attached */
    UPLINK_DOWN,    /* no port that leaves the host has a carrier */
    UPLINK_UNKNOWN, /* for example with a VPN; never causes a refusal */
    UPLINK_UP
};

enum network_forward { FORWARD_BRIDGE, FORWARD_NAT, FORWARD_ROUTE, FORWARD_ISOLATED, FORWARD_OVN };

/* The names in messages and snapshots. Both lists end with NULL. */
extern const char *const network_uplink_names[];
extern const char *const network_forward_names[];

/* NULL and unknown names give UPLINK_UNKNOWN and FORWARD_BRIDGE. */
enum network_uplink network_parse_uplink(const char *name);
enum network_forward network_parse_forward(const char *name);

struct model_network {
    const char *name;
    enum network_uplink uplink;
    const char *port; /* the device that is down, or NULL */
    enum network_forward forward;
    struct model_strings gateways;
    const char *silent_guest; /* a VM that has not answered since it arrived here, or NULL */
    int64_t blocked_s;        /* for how long spanning tree blocks a new port; not positive: none */
};

/* The shortest time that spanning tree allows, which libvirt's own networks have. */
#define NETWORK_BLOCKED_TOLERATED_S 4

/* Returns NULL if the host reports nothing about the network. name must belong to the model. */
const struct model_network *network_find(const struct model_host *host, const char *name);

/* An admin can join the bridges of a libvirt network on several hosts, for example with VXLAN. */
static inline bool network_ends_at_host(enum network_forward forward, enum network_uplink uplink)
{
    return forward != FORWARD_BRIDGE && forward != FORWARD_OVN && uplink != UPLINK_UP;
}

/* Like network_find(), but only for a network that ends at the host. */
const struct model_network *network_find_local(const struct model_host *host, const char *name);

/* Returns true if network.movable includes the network. */
bool network_is_movable(const struct model *m, const char *name);

/* Returns true if the host lacks the network now, but its hooks create it. */
bool network_is_on_demand(const struct model_host *host, const char *name);

/* Returns "NAT", "routed", "isolated", "OVN" or "bridged". */
const char *network_describe_kind(enum network_forward forward);
/* Returns a clause that says what a migration changes for the guest. */
const char *network_describe_change(enum network_forward forward);

int network_validate_movable_setting(const char *key, const char *text, struct err *err);
int network_validate_on_demand_setting(const char *key, const char *text, struct err *err);

#endif
