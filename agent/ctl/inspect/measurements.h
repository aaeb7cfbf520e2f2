/* measurements.h - the past load of a host or VM, and the option --since. */
#ifndef SKEIN_AGENT_CTL_INSPECT_MEASUREMENTS_H
#define SKEIN_AGENT_CTL_INSPECT_MEASUREMENTS_H

#include "agent/ctl/common/cli.h"

#define LOCAL_TIME_SIZE 48
#define LOCAL_TIME_TEXT(wall) measurements_format_time(wall, (char[LOCAL_TIME_SIZE]){""})

/* Formats a time in the user's time zone, as "2026-12-24 22:00". */
const char *measurements_format_time(msec wall, char ret[LOCAL_TIME_SIZE]);
/* Prints "FROM to UNTIL ZONE" for a response that has these members. */
void measurements_print_period(const json_t *response);

/* Converts an option's time in the past to seconds before now. If text is NULL, the result is 0. */
int measurements_parse_time(const char *option, const char *text, int64_t *ret, struct err *err);

/* Sets subject["measurements"], unless seconds is 0. kind is "host" or "vm". */
int measurements_attach(const struct cli *cli, json_t *subject, const char *kind, const char *id,
                        int64_t seconds, struct err *err);
/* Prints what measurements_attach() has added, if anything. */
void measurements_print(const json_t *subject);

#endif
