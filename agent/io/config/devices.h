/* devices.h - opens the hypervisor, sensors, firewall and power driver of a configuration. */
#ifndef SKEIN_AGENT_IO_CONFIG_DEVICES_H
#define SKEIN_AGENT_IO_CONFIG_DEVICES_H

#include "agent/io/config/config.h"
#include "agent/io/hypervisor/hypervisor.h"

struct sensors_conf sensors_conf_of(const struct config *config); /* borrows */

/* Takes manager, which may be NULL, also on failure. */
int config_open_hypervisor(const struct config *config, struct manager_driver *manager,
                           struct hypervisor **ret, struct err *err);

#endif
