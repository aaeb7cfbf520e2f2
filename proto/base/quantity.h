/* quantity.h - parses durations, sizes and times as users type them. Pure.
 * Flags, agent.conf, cluster settings, VM metadata and policies all use these functions.
 * Letter case and surrounding blanks are ignored. Signed documents use the strict time_parse(). */
#ifndef SKEIN_PROTO_BASE_QUANTITY_H
#define SKEIN_PROTO_BASE_QUANTITY_H

#include "proto/base/units.h"

enum quantity_unit { UNIT_MILLISECONDS, UNIT_SECONDS, UNIT_DAYS, UNIT_MIB, UNIT_MBPS };

/* Reads a duration ("90min", "1h30m", "1.5 h"), a size ("8G", "512 MiB") or a network speed ("10
 * Gbit/s"), and converts it to `unit`. A number without a suffix is taken to be in `unit`. */
int quantity_parse(const char *text, enum quantity_unit unit, double *ret, struct err *err);

/* Like quantity_parse(), but the result must be a whole number from min to max. */
int quantity_parse_whole(const char *text, enum quantity_unit unit, int64_t min, int64_t max,
                         int64_t *ret, struct err *err);

/* Reads a whole number without a unit. Returns false unless it is from min to max. */
bool quantity_parse_count(const char *text, int64_t min, int64_t max, int64_t *ret);

struct time_rules {
    bool date_means_end; /* a date alone means 23:59:59 instead of 00:00:00 */
    /* Gives a named zone's offset from UTC at a time, in seconds. NULL: names are refused. */
    bool (*zone_offset)(const char *zone, int64_t at, int64_t *ret);
};

/* Reads "2026-12-24[ 22:00[:00]][ ZONE]" or RFC 3339. ZONE is Z, UTC, +01, +0100, +01:00 or a name.
 * The default is UTC. A local time that a clock change skips or repeats is refused. */
int quantity_parse_time(const char *text, struct time_rules rules, msec *ret, struct err *err);

#endif
