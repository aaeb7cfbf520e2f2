/* tzdata.h - an in-memory copy of the system's time zone database.
 * A policy can name any zone after its sandbox has closed, so all zones are loaded in advance.
 * Not thread-safe. */
#ifndef SKEIN_PLANNER_WORKER_API_TZDATA_H
#define SKEIN_PLANNER_WORKER_API_TZDATA_H

#include <stddef.h>
#include <stdint.h>

struct tz_transition {
    int64_t at;     /* seconds since 1970 */
    int32_t offset; /* seconds east of UTC from then on */
};

struct tz_zone {
    char *name;
    char *rule;                        /* POSIX TZ, for the time after the last transition */
    struct tz_transition *transitions; /* ascending; the first also covers all earlier times */
    size_t n_transitions;
};

/* Loads the database, unless the loaded copy is current. Call this outside the sandbox. */
void tzdata_refresh(void);

/* Ignores letter case. Returns NULL if there is no such zone. Valid until the next refresh. */
const struct tz_zone *tzdata_find(const char *name);

/* The database's version, such as "2026c", or NULL if tzdata_find() has not returned a zone. */
const char *tzdata_version_used(void);
/* Call this between two evaluations in one process. */
void tzdata_forget_use(void);

#endif
