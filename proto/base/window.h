/* window.h - times of the week: "mon-fri 22:00-06:00". A window that passes midnight belongs
 * to the day on which it begins. Pure.
 *
 * All agents must decide alike, although their time zone databases can differ. The signed text
 * therefore contains the zone's rule, and the zone's name is only a label. */
#ifndef SKEIN_PROTO_BASE_WINDOW_H
#define SKEIN_PROTO_BASE_WINDOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/units.h"
#include "proto/base/zone_rule.h"

#define WINDOW_TEXT_SIZE 160 /* seven days, the times, and the longest name and rule */

struct window {
    uint8_t days;      /* bit 0: Monday */
    uint16_t from, to; /* minutes of the day; from > to passes midnight; equal: all day */
    bool has_zone;
    struct zone_rule zone;
};

/* "[DAY[-DAY][,DAY...] ]HH:MM-HH:MM[ ZONE]"; without days: every day. ZONE is "+01:00" or
 * "Europe/Berlin (CET-1CEST,M3.5.0,M10.5.0/3)", and the default is UTC. */
int window_parse(const char *text, struct window *ret, struct err *err);
/* Spells out "weekdays", "weekends", "daily", "22-06", "10pm" and "UTC+1". To be freed. */
char *window_expand_shorthand(const char *text);
/* Rewrites a window as users type it ("Monday - Friday, sun 22:00 - 06:00 UTC") for window_parse().
 * Apply this before signing, because agents of all versions parse the signed text. To be freed. */
char *window_normalise(const char *text);
/* Returns the length of the first window in a list that commas or semicolons separate. */
size_t window_list_first_entry_length(const char *list);
/* Is one of them open? Without any: always. */
bool window_open(const struct window *windows, size_t n, msec wall);

#endif
