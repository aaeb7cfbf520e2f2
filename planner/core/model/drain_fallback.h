/* drain_fallback.h - what each fallback of a drain does to a VM that cannot migrate. Pure.
 *
 *   wait, skip   nothing
 *   shutdown     shuts the VM down
 *   restart      does the same, and the leader starts the VM when the host is in service again
 *   suspend      saves the VM to disk */
#ifndef SKEIN_PLANNER_CORE_MODEL_DRAIN_FALLBACK_H
#define SKEIN_PLANNER_CORE_MODEL_DRAIN_FALLBACK_H

#include <stdbool.h>

/* Returns the type of the fallback's action, "shutdown" or "suspend", or NULL if it has none.
 * `fallback` may be NULL. */
const char *drain_fallback_get_action(const char *fallback);
bool drain_fallback_stops(const char *fallback);

#endif
