/* devices.h - opens the configured hypervisor, sensors, firewall and power driver, and finds the
 * addresses that migrations use. */
#ifndef SKEIN_AGENT_IO_CONFIG_DEVICES_H
#define SKEIN_AGENT_IO_CONFIG_DEVICES_H

#include "agent/io/config/config.h"
#include "agent/io/hypervisor/hypervisor.h"

struct sensors_conf sensors_conf_of(const struct config *config); /* borrows */

/* Returns migration.address, or else libvirt's migration_host, or else "". The caller frees it. */
char *config_migration_address(const struct config *config);
/* Returns the numeric migration address, if any, and then the mesh address, separated by a space.
 * The routes decide which of them a migration leaves from. The caller frees the text. */
char *config_source_addresses(const struct config *config);

/* Opens the hypervisor driver. Takes ownership of `manager` (may be NULL), even on failure. */
int config_open_hypervisor(const struct config *config, const struct hypervisor_program *program,
                           struct manager_driver *manager, struct hypervisor **ret,
                           struct err *err);

#endif
