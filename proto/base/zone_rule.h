/* zone_rule.h - a time zone's offset from UTC and its yearly clock changes, as in the POSIX TZ
 * variable and the last line of a TZif file (RFC 8536, section 3.3). Pure. */
#ifndef SKEIN_PROTO_BASE_ZONE_RULE_H
#define SKEIN_PROTO_BASE_ZONE_RULE_H

#include <stdbool.h>
#include <stdint.h>

struct zone_change {
    int32_t month;   /* 1 to 12; 0 if week is the day of the year, from 1, without 29 February */
    int32_t week;    /* 1 to 5, where 5 is the last */
    int32_t weekday; /* 0 is Sunday */
    int32_t seconds; /* since midnight, in the local time that ends */
};

/* All zeros is UTC. */
struct zone_rule {
    int32_t standard, summer;      /* seconds east of UTC; equal if the clocks never change */
    struct zone_change start, end; /* of summer time */
};

/* Reads a rule such as "CET-1CEST,M3.5.0,M10.5.0/3". Returns the text after it, or NULL. */
const char *zone_rule_parse(const char *text, struct zone_rule *ret);

/* Reads "+HH:MM" or "+HHMM", which must be the whole text. */
bool zone_rule_parse_offset(const char *text, struct zone_rule *ret);

/* Returns the seconds to add to UTC at a time, which is in seconds since 1970. */
int64_t zone_rule_offset(const struct zone_rule *rule, int64_t at);

#endif
