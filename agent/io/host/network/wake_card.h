/* wake_card.h - finds the network card that wakes this host, and arms it. Needs CAP_NET_ADMIN. */
#ifndef SKEIN_AGENT_IO_HOST_NETWORK_WAKE_CARD_H
#define SKEIN_AGENT_IO_HOST_NETWORK_WAKE_CARD_H

#include <netinet/in.h>

#include "agent/io/host/network/links.h"
#include "proto/codec.h"

/* The IPv4 network in which this host sends and receives wake-on-LAN packets. */
struct lan {
    char device[IF_NAMESIZE];
    struct in_addr address;
    char network[INET_ADDRSTRLEN + 4]; /* such as "192.0.2.0/24" */
};

/* Finds the network of the device that has the mesh's ADDRESS:PORT. Needs no privileges. */
int lan_find(const char *mesh, struct lan *ret, struct err *err);

enum wake_support {
    WAKE_SUPPORT_NONE,    /* the card does not wake on a magic packet */
    WAKE_SUPPORT_UNKNOWN, /* its driver has no setting for it */
    WAKE_SUPPORT_MAGIC,
};

struct wake_card_search {
    const struct link *links;
    size_t n_links;
    const struct lan *lan;    /* NULL if the host has none */
    const unsigned char *mac; /* power.mac, or NULL to choose a card below the LAN's device */
    enum wake_support (*query)(const struct link *card);
};

/* Returns a new message with the card, or with the reason why no card wakes the host. Pure. */
Skein__WakeCard *wake_card_choose(const struct wake_card_search *search);
/* The same for this host. mac may be NULL. */
Skein__WakeCard *wake_card_find(const char *mesh, const unsigned char *mac);

/* Enables magic packets on the cards with this address, which drivers reset at each boot. */
int wake_card_arm(const unsigned char mac[LINK_ADDRESS_SIZE], struct err *err);

#endif
