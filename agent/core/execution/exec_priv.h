/* exec_priv.h - the collection of a host's actions, for exec.c and exec_start.c. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_EXEC_PRIV_H
#define SKEIN_AGENT_CORE_EXECUTION_EXEC_PRIV_H

#include "agent/core/execution/action.h"

/* Returns NULL if this host does not know the action. */
struct action *exec_find_action(const struct exec *e, const char *plan, const char *action);
/* Takes the record. */
struct action *exec_add_action(struct exec *e, Skein__JournalRecord *record);
void exec_take_parameters(const struct exec *e, struct action *a, const struct plan_body *body,
                          const struct plan_move *m);
void exec_cancel_plan(struct exec *e, struct step *s, const char *plan, const char *reason);

#endif
