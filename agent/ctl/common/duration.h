/* duration.h - the value of a flag that takes a duration (proto/base/quantity.h). */
#ifndef SKEIN_AGENT_CTL_COMMON_DURATION_H
#define SKEIN_AGENT_CTL_COMMON_DURATION_H

#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/units.h"

/* Whole seconds from 1 to max; ERR_INVALID names what. */
int duration_parse(const char *what, const char *text, int64_t max, int64_t *ret, struct err *err);

/* Parses the start of a period that ends now: a duration with an optional "ago", a time of day, or
 * "today", "yesterday", a weekday or a date with an optional time. A weekday or a time of day means
 * its most recent occurrence. The default zone is the local zone, as in journalctl. *ret is the
 * length of the period in seconds, from 1 to max. */
int duration_parse_since_option(const char *what, const char *text, msec now, int64_t max,
                                int64_t *ret, struct err *err);
/* Parses such a point, but a weekday or a time of day means its next occurrence. */
int duration_parse_next_time(const char *text, msec now, msec *ret, struct err *err);
/* Sets *ret to the time until such a point, in whole minutes. False unless it is in the future. */
bool duration_until(const char *text, msec now, msec *ret);

#endif
