/* show_sensors.h - prints this host's sensors for `skein sensors`, without a running agent. */
#ifndef SKEIN_AGENT_IO_SHOW_SENSORS_H
#define SKEIN_AGENT_IO_SHOW_SENSORS_H

#include "agent/io/config/devices.h"

/* Prints this host's sensors as one JSON document, for `skein sensors`. config may be NULL. */
int show_sensors(const struct config *config, struct err *err);

#endif
