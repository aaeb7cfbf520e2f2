/* admission.h - whether approved work may start now, and if not, what is in its way.
 *
 * The start of a plan, each permit, each retry and every explanation of a wait use this decision.
 * An admitted action still needs a migration slot, the consent of the approval hooks and a
 * successful validation. The voters and the hosts check the users' restrictions again. */
#ifndef SKEIN_AGENT_CORE_ARBITER_ADMISSION_H
#define SKEIN_AGENT_CORE_ARBITER_ADMISSION_H

#include "agent/core/arbiter/arbiter.h"

enum admission_verdict {
    ADMISSION_GO,
    ADMISSION_WAIT,   /* the obstacle ends by itself, or when a user removes it */
    ADMISSION_CANCEL, /* the work can never start with this approval */
};

struct admission {
    enum admission_verdict verdict;
    const char *code;           /* a stable name of the obstacle; NULL if there is none */
    const struct plan *blocker; /* set if another plan is the obstacle */
    struct err why;
};

/* Returns 0 unless the plan's policy is off or paused, or its version has been withdrawn. */
int admission_check_policy(const struct state *state, const struct plan_body *body,
                           struct err *err);
void admission_decide_plan(const struct arbiter *a, const struct plan *p, struct admission *ret);
/* Decides for an action of a running plan. `of_plan` is the current decision for that plan. */
void admission_decide_action(const struct arbiter *a, const struct plan *p,
                             const struct admission *of_plan, const struct plan_item *item,
                             struct admission *ret);
/* Finds the obstacle of the plan, or else the first obstacle of an action in its current step. */
void admission_explain(const struct arbiter *a, const struct plan *p, struct admission *ret);

#endif
