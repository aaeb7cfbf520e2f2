/* redfish.h - reads a BMC's sensors through Redfish, for skein-bmc. */
#ifndef SKEIN_AGENT_IO_BMC_REDFISH_H
#define SKEIN_AGENT_IO_BMC_REDFISH_H

#include "agent/setup/bmc_record.h"

/* Prints the sensors in the line format of main.c. */
int redfish_print_sensors(const struct bmc_record *bmc, struct err *err);

#endif
