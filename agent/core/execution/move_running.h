/* move_running.h - follows a migration job in the states RUNNING and ADOPTED. It polls the
 * progress, tunes the job, and aborts it or switches it to post-copy. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_MOVE_RUNNING_H
#define SKEIN_AGENT_CORE_EXECUTION_MOVE_RUNNING_H

#include "agent/core/execution/action.h"

void move_tick_running(struct exec *e, struct action *a, struct step *s);
void move_tick_adopted(const struct exec *e, struct action *a, struct step *s);
/* The agent is about to stop. Aborts the job if it could crash the VM while nothing watches it. */
void move_abort_unless_safe_alone(const struct exec *e, struct action *a, struct step *s);
/* Returns true if the result is that of this action's migration, progress or abort call. */
bool move_running_hv(struct exec *e, struct action *a, struct step *s,
                     const struct hv_result *result);

#endif
