/* unrest.h - decides whether the policies of a replay at a constant load have settled. Pure. */
#ifndef SKEIN_PLANNER_TRACE_UNREST_H
#define SKEIN_PLANNER_TRACE_UNREST_H

#include "planner/trace/replay.h"

/* Returns a new list of sentences, which is empty if they have. The replay must have ended, and
 * must have lasted at most a day. */
json_t *unrest_find(const struct replay *r);

#endif
