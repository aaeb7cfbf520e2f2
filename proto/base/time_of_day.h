/* time_of_day.h - times of day as users type them. Pure. */
#ifndef SKEIN_PROTO_BASE_TIME_OF_DAY_H
#define SKEIN_PROTO_BASE_TIME_OF_DAY_H

#include "proto/base/units.h"

/* Returns a trimmed copy in which each time such as "10pm" or "11:30 PM" is HH:MM. To be freed. */
char *time_of_day_to_24h(const char *text);

/* Like time_parse(), but a space can replace the "T". For snapshots, never for signed documents. */
int time_parse_spaced(const char *text, msec *ret, struct err *err);

#endif
