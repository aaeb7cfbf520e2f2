/* proposal.h - whether a policy's proposal becomes a plan beside the open plans.
 *
 * Only its answer shows how urgent a policy's work is. A policy therefore first plans as if it had
 * the first priority. If its proposal is less urgent than an open plan that the snapshot ignored,
 * the policy plans again, around the claims of that plan. */
#ifndef SKEIN_AGENT_CORE_ARBITER_PROPOSAL_H
#define SKEIN_AGENT_CORE_ARBITER_PROPOSAL_H

#include "agent/core/arbiter/arbiter.h"

/* The assumptions of a snapshot. Each term changes in only one direction, so the attempts end. */
struct planning_terms {
    unsigned priority;  /* the claims against this priority apply; 0: it is not for a new plan */
    bool without_wakes; /* no host in standby can be used */
    bool without_moved_vms; /* VMs stay if an action on them has ended within the last minute */
};

enum proposal_verdict {
    PROPOSAL_ACCEPT,
    PROPOSAL_REPLAN,   /* at once, with the changed terms */
    PROPOSAL_POSTPONE, /* until the policy's next evaluation */
};

struct planning_terms proposal_get_first_terms(const struct arbiter *a, const char *policy);
/* Judges a proposal that was planned with *terms. Sets *why unless the proposal is accepted. */
enum proposal_verdict proposal_judge(const struct arbiter *a, const struct plan_body *body,
                                     struct planning_terms *terms, struct err *why);
/* Returns true if the plan is below the rule's min_actions only because of claimed VMs. The rule
 * then applies to it (GATE_BY_SIZE). Ignores the rule's tags. */
bool proposal_reaches_size_with_claims(const struct arbiter *a, const struct plan_body *body,
                                       const struct gate_rule *rule);
/* Returns ERR_CONFLICT for such a plan in a cluster of version 0.7, whose voters cannot do that. */
int proposal_check_size_rules(const struct arbiter *a, const struct plan_body *body,
                              struct err *err);
/* Returns ERR_CONFLICT if a plan that awaits approval has to give way to another plan. */
int proposal_check_waiting(const struct arbiter *a, const struct plan *p, struct err *err);
/* Returns ERR_CONFLICT if another plan has begun to act on one of its VMs or hosts. */
int proposal_check_overtaken(const struct arbiter *a, const struct plan *p, struct err *err);

#endif
