/* cooling_forecast.h - could a rack or a room be evacuated if it lost its cooling? Pure. */
#ifndef SKEIN_PLANNER_CORE_COOLING_FORECAST_H
#define SKEIN_PLANNER_CORE_COOLING_FORECAST_H

#include <jansson.h>

#include "planner/core/model/model.h"

/* Lists the largest zones that do not contain all hosts, which are usually the rooms, or else the
 * only zone. Returns a new reference. */
json_t *cooling_list_zones(const struct model *m);

/* Plans the evacuation of a zone, or returns ERR_NOT_FOUND. *ret is a new reference:
 *   {"zone", "hosts", "state", "inlet_celsius",   the worst state and the warmest air of its hosts
 *    "vms", "fits", "seconds", "wakes",           the time includes the wake-ups
 *    "has_quorum",                                most voters are in this zone
 *    "stays": [{"vm", "code", "message"}]} */
int cooling_forecast(const struct model *m, const char *zone, json_t **ret, struct err *err);

#endif
