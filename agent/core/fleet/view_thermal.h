/* view_thermal.h - where the view keeps each host's thermal state. model/fleet_thermal.h computes
 * it. The records are a cache, so they can change in a const view. A subset shares them. */
#ifndef SKEIN_AGENT_CORE_FLEET_VIEW_THERMAL_H
#define SKEIN_AGENT_CORE_FLEET_VIEW_THERMAL_H

#include "agent/core/fleet/view.h"
#include "planner/core/model/thermal_assess.h"

struct view_thermal {
    struct thermal verdict; /* its reason points to `reason` */
    struct thermal_air air;
    enum thermal_presence presence;
    milli kept_baseline;
    struct thermal_memory memory;
    milli evacuation_minutes; /* of all hot zones together */
    msec hot_since;           /* wall; when this agent saw the air become hot, or 0 */
    char *reason, *zone;      /* owned */
};

/* Without `create`, returns NULL if the host's state is ok and it was not lost in hot air. */
struct view_thermal *view_thermal_of(const struct view_host *host, bool create);
void view_thermal_clear(const struct view_host *host);

/* Returns true if the records are due for an update, which the caller must then perform. */
bool view_thermal_begin_update(const struct view *view, msec mono);

/* Reads one series of the host's history, such as "temp.inlet". */
void view_read_series(const struct view *view, const char *host, const char *name,
                      struct moment now, struct thermal_series *ret);

#endif
