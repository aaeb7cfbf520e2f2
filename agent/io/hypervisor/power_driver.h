/* power_driver.h - how this host goes to sleep and how it wakes others: by what the configuration
 * names. "bmc": an orderly shutdown, and a power-on through the host's BMC; "suspend": the system's
 * own suspend, and wake-on-LAN; "command": a program of the operator's, run as COMMAND standby
 * HOST, COMMAND wake HOST MAC. With "bmc" and "suspend" the program, if there is one, does only the
 * first. Both drivers send wake-on-LAN packets, and "bmc" also suspends if the job names a card.
 * Calls block, for minutes at most, and run in workers; an object may be used by several at
 * once. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_POWER_DRIVER_H
#define SKEIN_AGENT_IO_HYPERVISOR_POWER_DRIVER_H

#include "proto/codec.h"

struct power_driver_conf {
    const char *driver;    /* "off", "bmc", "suspend", "command" */
    const char *command;   /* absolute path; may be "" unless the driver is "command" */
    const char *mac;       /* of the card that wakes this host; NULL or "": it is searched for */
    const char *broadcast; /* where wake-on-LAN is sent, an IPv4 address */
    const char *mesh;      /* ADDRESS:PORT of this host: 255.255.255.255 is on its network */
    const char *devices;   /* fence.directory, which has the BMCs; NULL: none */
};

#define POWER_DRIVER_PACKET (6 + 16 * 6)

struct power_driver; /* opaque */

struct power_driver *
power_driver_new(const struct power_driver_conf *conf); /* strings are copied */
void power_driver_free(struct power_driver *p);         /* NULL is fine */

/* The directory with the BMCs through which this driver wakes hosts, or NULL. */
const char *power_driver_get_device_directory(const struct power_driver *p);

/* Returns the card that can wake this host, or NULL if the driver does not use wake-on-LAN. */
Skein__WakeCard *power_driver_find_card(const struct power_driver *p);
/* Returns the network in which this host sends wake-on-LAN packets, or NULL. To be freed. */
char *power_driver_find_broadcast_network(const struct power_driver *p);

/* 0: it was ordered, or is over. What the command says on its standard error is the message.
 * Unless mac is "", the host arms that card, and suspends. */
int power_driver_standby(const struct power_driver *p, const char *host, const char *mac,
                         bool owns_machine, struct err *err);
/* Powers off the host. The driver "command" runs COMMAND off HOST. Any other driver asks systemd to
 * power off, but only if owns_machine is true. */
int power_driver_power_off(const struct power_driver *p, const char *host, bool owns_machine,
                           struct err *err);
/* With a MAC address, "bmc" and "suspend" send a packet; otherwise, they use the BMC. ERR_EXISTS:
 * the power was not off. */
int power_driver_wake(const struct power_driver *p, const char *host, const char *mac,
                      struct err *err);

/* "52:54:00:12:34:56": six pairs of hex digits. ret may be NULL. */
int power_driver_mac(const char *text, unsigned char ret[6], struct err *err);
/* The packet that wakes this card (AMD, Magic Packet Technology, 1995). */
void power_driver_packet(const unsigned char mac[6], unsigned char ret[POWER_DRIVER_PACKET]);

#endif
