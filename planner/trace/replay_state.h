/* replay_state.h - what the leader keeps for policies between evaluations, in a replay. Pure. */
#ifndef SKEIN_PLANNER_TRACE_REPLAY_STATE_H
#define SKEIN_PLANNER_TRACE_REPLAY_STATE_H

#include "planner/trace/replay.h"

/* Puts the memory of a policy version into later snapshots. NULL removes it. */
void replay_set_memory(struct replay *r, const char *digest, json_t *memory);

/* Adds the present sample to the day of coarse history in later snapshots. Call this once before
 * each replay_advance(). */
void replay_extend_day(struct replay *r);

#endif
