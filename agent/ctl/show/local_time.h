/* local_time.h - shows the times in the agent's messages in this machine's time zone. */
#ifndef SKEIN_AGENT_CTL_SHOW_LOCAL_TIME_H
#define SKEIN_AGENT_CTL_SHOW_LOCAL_TIME_H

#include <stdarg.h>
#include <stdio.h>

#include "proto/base/units.h"

/* Formats whole seconds as in RFC 3339, such as 2026-12-01T10:12:40+01:00, or with Z in UTC. */
const char *local_time_format(msec wall, char ret[TIME_TEXT_SIZE]);
#define LOCAL_TIMESTAMP(wall) local_time_format(wall, (char[TIME_TEXT_SIZE]){""})

/* Returns a copy of the text in which each UTC timestamp is local. In UTC, nothing changes. */
char *local_time_convert(const char *text);
/* Like fprintf() and vfprintf(), with that conversion. */
void local_time_printf(FILE *to, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void local_time_vprintf(FILE *to, const char *fmt, va_list args)
    __attribute__((format(printf, 2, 0)));

#endif
