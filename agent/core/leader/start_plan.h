/* start_plan.h - the plan that answers a user's request to start a VM. Pure.
 *
 * The user has chosen the host, normally with a placement. The leader checks that host again when
 * it makes the plan and before it permits the start, and reserves the capacity in between. */
#ifndef SKEIN_AGENT_CORE_LEADER_START_PLAN_H
#define SKEIN_AGENT_CORE_LEADER_START_PLAN_H

#include "agent/core/leader/leader_priv.h"

/* Stores a snapshot in q, with a new VM added as shut off on its host, and returns the plan's
 * body in ret->body. The caller frees the body. */
int leader_start_plan(struct leader *d, struct step *s, const struct view *view,
                      const struct state *state, const Skein__RequestRecord *request,
                      const char *reason, struct question *q, struct evaluated *ret,
                      struct err *err);

/* Can the host still take the VM of this start action? */
int leader_start_check(const struct drive *v, struct err *err);

#endif
