/* zone.h - local time for schedules, independent of the machine's own time zone. */
#ifndef SKEIN_PLANNER_WORKER_API_ZONE_H
#define SKEIN_PLANNER_WORKER_API_ZONE_H

#include <stdbool.h>
#include <stdint.h>

/* Seconds to add to UTC at that moment (seconds since 1970). zone is "UTC", "Z", "+HH:MM", or a
 * name in the system's database (tzdata.h), such as "Europe/Berlin".
 * false: no such zone. */
bool zone_offset(const char *zone, int64_t at, int64_t *ret_seconds);

#endif
