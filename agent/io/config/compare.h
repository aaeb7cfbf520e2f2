/* compare.h - compares proposed settings with the stored ones, without revealing a secret. */
#ifndef SKEIN_AGENT_IO_CONFIG_COMPARE_H
#define SKEIN_AGENT_IO_CONFIG_COMPARE_H

#include "agent/io/config/effective.h"

/* Counts the wrong values for each secret, so that the comparison cannot be used to guess one. */
struct secret_guesses {
    json_t *counts; /* owned; may be NULL */
    msec since;     /* mono */
};

struct setting_comparison {
    const json_t *stored; /* key to text */
    const struct effective *before, *after;
    struct secret_guesses *guesses; /* NULL: the caller may not compare secrets */
    msec now;                       /* mono */
};

/* Returns {KEY: {"value", "changed", "reason"}}. "changed" is null for a secret that was not
 * compared, and "reason" then says why. */
json_t *settings_compare(const struct setting_comparison *c, const json_t *changes);

/* Returns the key among the changes that caused an error, or NULL if that is unknown. */
const char *settings_find_invalid_key(const struct config *file, const json_t *changes,
                                      const struct err *problem);

#endif
