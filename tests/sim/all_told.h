/* all_told.h - invariant T for the progress that users are told (agent/core/progress). */
#ifndef SKEIN_TESTS_SIM_ALL_TOLD_H
#define SKEIN_TESTS_SIM_ALL_TOLD_H

#include "agent/core/progress/progress.h"
#include "tests/sim/all.h"

/* What a user waits for. */
struct told_work {
    const char *kind;
    int host;                /* of a drain or a restore; otherwise -1 */
    const struct plan *plan; /* the work itself, or the plan that its progress names; or NULL */
};

/* Returns true if the machines and the users' commands bear out the cause (all_told_causes.c). */
bool all_is_true_cause(const struct sim *s, const struct told_work *work,
                       const struct progress *progress);
bool all_may_be_held(const struct sim *s, int vm);
/* Returns true if the host still follows an action whose other host is away. */
bool all_has_unconcluded_action(const struct sim *s, const char *host);

/* ---- all_told_roll.c ---- */

/* Returns true unless the open rolling update could clearly go on with one of its hosts. */
bool all_roll_is_hindered(const struct sim *s);
/* Judges the reason of a rolling update that has just stopped. `hindered_at` is the last time at
 * which all_roll_is_hindered() was true. */
bool all_is_true_roll_stop(const struct sim *s, msec hindered_at);

#endif
