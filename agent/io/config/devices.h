/* devices.h - opens the configured hypervisor, sensors, firewall and power driver. */
#ifndef SKEIN_AGENT_IO_CONFIG_DEVICES_H
#define SKEIN_AGENT_IO_CONFIG_DEVICES_H

#include "agent/io/config/config.h"
#include "agent/io/hypervisor/hypervisor.h"

struct sensors_conf sensors_conf_of(const struct config *config); /* borrows */

/* Opens the hypervisor driver. Takes ownership of `manager` (may be NULL), even on failure. */
int config_open_hypervisor(const struct config *config, struct manager_driver *manager,
                           struct hypervisor **ret, struct err *err);

#endif
