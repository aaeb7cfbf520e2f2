/* drains.h - what the drain policy's last answer means for each VM of a drained host. Pure.
 *
 * An answer without a plan refuses exactly the VMs that the policy could see when it was asked. It
 * says nothing about a VM that has appeared since, or about a drain that was ordered since. */
#ifndef SKEIN_AGENT_CORE_NEEDS_DRAINS_H
#define SKEIN_AGENT_CORE_NEEDS_DRAINS_H

#include "agent/core/needs/needs.h"

/* Returns true if a host with this VM is not empty. */
bool needs_drain_must_move(const Skein__VmDetail *vm);
/* Returns true for an open plan of the drain policy that serves the host's drain. The hosts of one
 * drain command share their plans. */
bool needs_drain_waits_for_plan(const struct needs *needs, const struct state *state,
                                const char *host, const struct plan *p);

/* Call this when the drain policy is asked. */
void needs_drain_note_question(struct needs *needs, const struct step *s, const struct view *view,
                               const struct state *state);
/* Call this with its answer. `nothing` is the reason why it has no plan, or NULL. */
void needs_drain_note_answer(struct needs *needs, const struct question *q, const char *nothing);
void needs_drain_forget(struct needs *needs);

/* Returns the refusal {"code", "message"} of a VM under this order, or NULL if there is none. */
const json_t *needs_drain_find_refusal(const struct needs *needs, const Skein__HostAdmin *order,
                                       const Skein__VmDetail *vm);

/* The policy does not see the drain of a host that does not report. If that is why it has nothing
 * to do, this returns a better outcome than its own, and otherwise NULL. The caller frees it. */
char *needs_drain_explain_unseen(const struct needs *needs, const struct step *s,
                                 const struct view *view, const struct state *state);

#endif
