/* api_history.h - for GET /v1/history (history_calls.h): load, heat, watts and sleeping hosts of
 * the fleet over time. It is read from the snapshots that this agent recorded while it planned
 * (effects/recorder.h) when somebody asks: nothing is kept for it. */
#ifndef SKEIN_AGENT_IO_HTTP_API_HISTORY_H
#define SKEIN_AGENT_IO_HTTP_API_HISTORY_H

#include <jansson.h>

#include "proto/base/units.h"

/* {"points": [{"at", "cpu_percent", "busiest_percent", "cpu_celsius", "inlet_celsius", "watts",
 * "asleep"}...]}, the oldest first, a new reference. Temperatures are the highest of any host; null
 * is what no host said. Files that cannot be read leave a gap. In a small cluster, each point also
 * has "hosts", with the CPU usage and temperature of each host. With host (NULL: all), only that
 * host counts, and each point names it in "host". */
json_t *api_history_read(const char *directory, msec from, msec until, const char *host);

#endif
