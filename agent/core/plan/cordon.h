/* cordon.h - the starts that a cordon lets through. It blocks only the arrival of a VM. */
#ifndef SKEIN_AGENT_CORE_PLAN_CORDON_H
#define SKEIN_AGENT_CORE_PLAN_CORDON_H

#include "agent/core/plan/plan.h"

/* Returns true if the action starts a VM from the definition that its host already has. */
static inline bool plan_move_starts_defined_vm(const struct plan_move *m)
{
    return m->type == PLAN_START && m->definition == NULL && m->definition_digest == NULL;
}

#endif
