/* policy_memory.h - keeps each policy's c.memory between evaluations and across leaders. Pure.
 *
 * The leader uses the memory of a version's last answer, and gives each change to the voters. A new
 * leader continues from their copy. A version in shadow mode has a memory only on the leader. */
#ifndef SKEIN_AGENT_CORE_PLANNING_POLICY_MEMORY_H
#define SKEIN_AGENT_CORE_PLANNING_POLICY_MEMORY_H

#include "agent/core/planning/planning.h"

/* Takes the memory of an answer, which may be NULL. */
void policy_memory_take(struct evaluator *e, const json_t *memory);

/* Proposes each memory that differs from the voters' copy. */
void policy_memory_store(struct planning *planning, struct step *s, const struct state *state);

#endif
