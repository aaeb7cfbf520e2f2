/* decision.h - the codes that state what a policy has decided, and the purposes of policies. Pure.
 *
 * Code outside a policy selects policies by their purpose, and branches on these codes. It never
 * uses a policy's name or its texts for that. docs/reference/decision-codes.md describes both. */
#ifndef SKEIN_PLANNER_CORE_PLAN_DECISION_H
#define SKEIN_PLANNER_CORE_PLAN_DECISION_H

#include <jansson.h>
#include <stdbool.h>

/* X(code, whether a trigger may return it) */
#define DECISION_CODES(X)                                                                          \
    /* The worker derives these from one evaluation (planner/worker/evaluate/decision.h). */       \
    X(PROPOSED, false)                                                                             \
    X(NOT_NEEDED, true)                                                                            \
    X(OUTSIDE_SCHEDULE, true)                                                                      \
    X(NO_DATA, true)                                                                               \
    X(POSTPONED, true)                                                                             \
    X(DECLINED, false)                                                                             \
    X(HOURLY_LIMIT, false)                                                                         \
    X(COOLDOWN, false)                                                                             \
    X(NO_GAIN, false)                                                                              \
    X(BLOCKED, true)                                                                               \
    /* The leader adds these from the cluster's state (agent/core/api/decisions.h). */             \
    X(NOT_EVALUATED, false)                                                                        \
    X(FAILED, false)                                                                               \
    X(PAUSED, false)                                                                               \
    X(AWAITING_APPROVAL, false)                                                                    \
    X(PLAN_APPROVED, false)

enum decision_code {
    DECISION_UNKNOWN, /* none was given, or it is from a newer release */

#define X(code, may_be_returned) DECISION_##code,
    DECISION_CODES(X)
#undef X
};

const char *decision_code_to_string(enum decision_code code);
/* text may be NULL. */
enum decision_code decision_parse_code(const char *text);
bool decision_may_come_from_trigger(enum decision_code code);

#define PURPOSE_HEAT "heat"   /* it relieves hot hosts */
#define PURPOSE_POWER "power" /* it puts hosts into standby */
#define PURPOSE_RULES "rules" /* it repairs placement rules */

/* Returns the purpose that follows from a policy's manifest, or NULL. */
const char *decision_find_purpose(const json_t *manifest);

#endif
