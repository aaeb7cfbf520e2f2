/* show_sensors.h - this host's sensors as a document, without an agent that runs: what `skein
 * sensors` prints. */
#ifndef SKEIN_AGENT_IO_SHOW_SENSORS_H
#define SKEIN_AGENT_IO_SHOW_SENSORS_H

#include <stdio.h>

#include "agent/io/config/devices.h"

/* One JSON document on to. config NULL: as without a configuration. */
int show_sensors(const struct config *config, FILE *to, struct err *err);

#endif
