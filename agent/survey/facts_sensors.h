/* facts_sensors.h - parses the sensors of a surveyed host.
 * The host's hwmon is read as an agent reads it: agent/core/sensors decides which sensor counts. */
#ifndef SKEIN_AGENT_SURVEY_FACTS_SENSORS_H
#define SKEIN_AGENT_SURVEY_FACTS_SENSORS_H

#include "agent/survey/facts.h"

void facts_add_sensors(const char *answer, Skein__HostSummary *to);

#endif
