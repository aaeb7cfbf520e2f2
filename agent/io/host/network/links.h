/* links.h - the network devices of this host, as its kernel lists them (rtnetlink: sysfs shows
 * those of the namespace that mounted it). */
#ifndef SKEIN_AGENT_IO_HOST_NETWORK_LINKS_H
#define SKEIN_AGENT_IO_HOST_NETWORK_LINKS_H

#include <net/if.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "planner/core/model/network.h"

/* The best uplink of an Open vSwitch bridge (ovs.h). */
struct switch_uplink {
    enum network_uplink state;
    char port[IF_NAMESIZE]; /* UPLINK_DOWN: the device that is down */
    uint32_t mbps;          /* 0: unknown */
    bool is_ovn;            /* the bridge is OVN's integration bridge */
};

#define LINK_ADDRESS_SIZE 6

struct link {
    char name[IF_NAMESIZE];
    char kind[16]; /* "bridge", "openvswitch", "vlan", "tun"; "": a card */
    unsigned char address[LINK_ADDRESS_SIZE];
    unsigned char permanent_address[LINK_ADDRESS_SIZE]; /* zeros: unknown */
    uint32_t mtu;                                       /* 0: not said */
    uint32_t index;
    uint32_t master;    /* the index of the bridge or bond that it is a part of; 0: of none */
    uint32_t parent;    /* the index of the device below a VLAN or macvlan; otherwise 0 */
    int64_t bytes;      /* received and sent */
    uint32_t blocked_s; /* of a bridge: for how long spanning tree blocks a new port */
    bool loopback;
    bool is_enabled; /* administratively up */
    bool has_carrier;
    bool is_guest;          /* the host's end of an interface of a VM or container */
    bool has_default_class; /* its root qdisc is htb, and also shapes unclassified traffic */
    uint32_t shaped_mbps;   /* the rate of its root qdisc; 0: no limit, or not read */
    bool is_switched;       /* it is an internal port of Open vSwitch, and `uplink` is set */
    struct switch_uplink uplink;
};

#define LINKS_MAX 4096

/* Adds what is in one answer of the kernel's to *ret, an array of *ret_n. False: no more will come.
 */
bool links_parse(const void *bytes, size_t len, struct link **ret, size_t *ret_n);

/* The caller frees the array; NULL: the kernel does not say. */
struct link *links_read(size_t *ret_n);

/* Returns the speed in Mbit/s at which one connection can leave the device that has this numeric
 * address, or 0 if that is unknown, as with virtio. Needs no privileges. */
uint32_t links_mbps(const char *address);

/* Guests' tap devices can be put on it. One of a bridge is there whether up or not: so are Open
 * vSwitch's, where only the ports matter. */
bool link_is_bridge(const struct link *l);
/* A bridge of the kernel's with guests only takes the MTU of whoever is put on it. */
bool link_takes_any_mtu(const struct link *l, const struct link *all, size_t n);
/* A guest can have a macvtap on it. */
bool link_is_card(const struct link *l);

#endif
