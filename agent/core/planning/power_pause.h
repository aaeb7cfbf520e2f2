/* power_pause.h - the pause of power saving, which keeps all hosts awake until a given time. Pure.
 *
 * The pause is a cluster setting, so it needs no command to end. It does not apply to wake tests,
 * or to hosts that a cooling emergency powers off. */
#ifndef SKEIN_AGENT_CORE_PLANNING_POWER_PAUSE_H
#define SKEIN_AGENT_CORE_PLANNING_POWER_PAUSE_H

#include "agent/core/state/state.h"
#include "planner/core/model/fleet_model.h"

int power_pause_validate_setting(const char *key, const char *text, struct err *err);

/* Fails during a pause, with a clause that says why hosts stay awake. */
int power_pause_check(const struct state *state, msec wall, struct err *err);

/* Forbids the standby of the fleet's running hosts during a pause. */
void power_pause_mark_fleet(const struct state *state, msec wall, struct fleet_model *fleet);

/* Returns true for a host of a marked fleet that only the pause keeps awake. */
bool power_pause_has_marked(const struct state *state, msec wall, const struct model_host *h);
/* Returns the end of the present pause, or 0. */
msec power_pause_get_end(const struct state *state, msec wall);

#endif
