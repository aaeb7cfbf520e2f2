/* restrictions.h - what each way of stopping Skein stops, and what it leaves working. Pure.
 *
 * The commands print their column of this table, and docs/how-to/stop-skein.md shows all of it.
 * No decision reads the table: tests/sim/all_restrictions.c plays each cell in a whole cluster. */
#ifndef SKEIN_PROTO_RESTRICTIONS_H
#define SKEIN_PROTO_RESTRICTIONS_H

#include <stdbool.h>

enum restriction {
    RESTRICTION_HOLD,
    RESTRICTION_KEEP,
    RESTRICTION_RUN_ON, /* with the VM's own host as the only one */
    RESTRICTION_CORDON,
    RESTRICTION_POLICY_PAUSE,
    RESTRICTION_POWER_PAUSE,
    RESTRICTION_FREEZE_KEEP_HA,
    RESTRICTION_FREEZE,
    RESTRICTION_COUNT
};

enum activity {
    ACTIVITY_BALANCE,
    ACTIVITY_EVACUATION,
    ACTIVITY_STANDBY,
    ACTIVITY_DRAIN,
    ACTIVITY_SPREAD,
    ACTIVITY_MIGRATE,
    ACTIVITY_RESTART_ELSEWHERE,
    ACTIVITY_RESTART_IN_PLACE,
    ACTIVITY_WAKE_FOR_LOAD,
    ACTIVITY_WAKE_BY_USER,
    ACTIVITY_COUNT
};

/* A hold and a rule stop the activity for their VM. A cordon stops it if the cordoned host is
 * the destination, or the host that would sleep or wake. */
bool restriction_stops(enum restriction restriction, enum activity activity);

const char *restriction_get_title(enum restriction restriction);
const char *activity_get_title(enum activity activity);

/* Returns the lines that a command prints. The caller frees the text. */
char *restriction_describe(enum restriction restriction);
/* Returns the table in Markdown. The caller frees the text. */
char *restriction_format_table(void);

#endif
