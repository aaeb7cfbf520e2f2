/* awake.h - why a running host is not in standby: one code, message and remedy. Pure.
 *
 * This file knows the facts of a host and its VMs. The worker adds what a policy has decided
 * (planner/worker/evaluate/awake_hosts.h), and the leader adds the state of its plans
 * (agent/core/planning/awake_hosts.h). docs/reference/decision-codes.md describes the codes. */
#ifndef SKEIN_PLANNER_CORE_AWAKE_H
#define SKEIN_PLANNER_CORE_AWAKE_H

#include <jansson.h>

#include "planner/core/constraints/fit.h"

/* The "stays_awake" of the certificate issuer, if that is its only duty. */
#define AWAKE_ISSUER_DUTY "it issues the hosts' certificates"

/* The later the code, the nearer the host is to standby. */
#define AWAKE_CODES(X)                                                                             \
    /* These obstacles apply at any hour. */                                                       \
    X(VOTER)                                                                                       \
    X(NO_DRIVER)                                                                                   \
    X(FORBIDDEN)                                                                                   \
    X(OUT_OF_SERVICE)                                                                              \
    X(UNTESTED)                                                                                    \
    X(NO_WAKE_PATH)                                                                                \
    X(DUTY)                                                                                        \
    X(PINNED_VM)                                                                                   \
    /* No policy is trying to save power. */                                                       \
    X(NO_POLICY)                                                                                   \
    X(PAUSED)                                                                                      \
    X(FROZEN)                                                                                      \
    X(NOT_EVALUATED)                                                                               \
    X(OUTSIDE_SCHEDULE)                                                                            \
    /* A policy has considered the host. */                                                        \
    X(KEPT_AWAKE)                                                                                  \
    X(CAPACITY)                                                                                    \
    X(DECLINED)                                                                                    \
    X(NO_DATA)                                                                                     \
    X(HOT_AIR)                                                                                     \
    X(NEEDED)                                                                                      \
    X(WRITE_BUDGET)                                                                                \
    X(VM_REFUSED)                                                                                  \
    X(VM_HELD)                                                                                     \
    X(VM_COOLDOWN)                                                                                 \
    X(RECENTLY_WOKEN)                                                                              \
    X(HOURLY_LIMIT)                                                                                \
    /* A plan would put the host into standby. */                                                  \
    X(POSTPONED)                                                                                   \
    X(AWAITING_APPROVAL)                                                                           \
    X(PLAN_APPROVED)

enum awake_code {

#define X(code) AWAKE_##code,
    AWAKE_CODES(X)
#undef X
        AWAKE_N_CODES
};

/* Each function below that returns JSON returns a new reference to a reason, which is {"code",
 * "message", "remedy", "command", "until"}. The message is a clause such as "it is a voter". The
 * last three members can be null. */

json_t *awake_reason_new(enum awake_code code, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Sets the remedy to "ADVICE: COMMAND", or to one of them if the other is NULL. Returns reason. */
json_t *awake_reason_advise(json_t *reason, const char *advice, const char *command);
/* Makes a reason from the refusal of a migration. vm is NULL if it concerns no single VM. */
json_t *awake_reason_from_refusal(enum awake_code code, const struct model_vm *vm,
                                  const struct fit_refusal *why);
/* Returns AWAKE_NOT_EVALUATED for NULL or an unknown code. */
enum awake_code awake_reason_code(const json_t *reason);

/* Returns what keeps the host awake at any hour and load, or NULL. The spare voter must be marked.
 */
json_t *awake_find_obstacle(const struct model *m, int host);
/* Returns a reason if the VMs and a reserve for n_plus failures need the host, or NULL. */
json_t *awake_find_lack_of_capacity(const struct model *m, int host, int64_t n_plus);
/* Returns what delays the host's standby, or NULL. Of several timers, it names the last to end. */
json_t *awake_find_delay(const struct model *m, int host, msec now, msec cooldown_ms);

#endif
