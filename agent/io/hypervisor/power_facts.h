/* power_facts.h - adds the BMCs that this host knows, its wake-on-LAN card, its mounts, and
 * whatever keeps it up to its observations. They need many files to be read, so they are cached.
 * Thread-safe; calls block. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_POWER_FACTS_H
#define SKEIN_AGENT_IO_HYPERVISOR_POWER_FACTS_H

#include <stdbool.h>

#include "agent/io/hypervisor/power_driver.h"
#include "proto/codec.h"

struct power_facts; /* opaque */

/* device_directory is copied. With NULL, no BMCs are reported. They are monitored with every power
 * driver, because fencing also needs them, but "bmcs" lists them only if the driver wakes hosts
 * through them. driver is borrowed, and may be NULL. */
struct power_facts *power_facts_new(const char *device_directory, const struct power_driver *driver,
                                    const char *host, const char *state_dir, bool examines_machine);
void power_facts_free(struct power_facts *facts); /* NULL is fine */

/* Appends to the capability's "bmcs", "bmc_statuses" and "serves", and sets the other facts. Checks
 * the BMCs in `turns`, which may be NULL. */
void power_facts_add(struct power_facts *facts, const Skein__BmcTurns *turns,
                     Skein__HostCapability *capability);

#endif
