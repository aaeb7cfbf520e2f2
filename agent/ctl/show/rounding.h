/* rounding.h - shortens the temperatures and times in texts for display. */
#ifndef SKEIN_AGENT_CTL_SHOW_ROUNDING_H
#define SKEIN_AGENT_CTL_SHOW_ROUNDING_H

#include <stdbool.h>
#include <stdio.h>

/* Turns "hv1 at 99.7 °C (limit 90.0)" into "hv1 at 100 °C (limit 90)", and drops the milliseconds
 * of a time such as 2026-12-26T10:48:40.405Z. Only whole words change, so names stay as they are.
 * The caller frees the result. */
char *rounding_apply_to_text(const char *text);

/* Like fprintf(), but rounds the result unless it must be exact, as with -o wide. */
void rounding_print(FILE *to, bool exact, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
