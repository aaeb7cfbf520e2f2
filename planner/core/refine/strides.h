/* strides.h - the smallest safe steps from where a state stands: one unit moves, or a few that a
 * must rule ties to one another. Pure; internal to refine/. */
#ifndef SKEIN_PLANNER_CORE_REFINE_STRIDES_H
#define SKEIN_PLANNER_CORE_REFINE_STRIDES_H

#include "planner/core/plan/sequence_step.h"
#include "planner/core/refine/job.h"

/* VMs that move together for a rule that ties them, at most. */
#define STRIDE_MAX 6

struct stride {
    struct unit *unit[STRIDE_MAX];
    int to[STRIDE_MAX], n;
};

struct strides {
    struct job *j;
    struct step step;  /* of the state, whose rules are to hold as they do now */
    const int *target; /* [vm] units go there, and nowhere else; NULL: wherever they may */
    void (*found)(void *ctx, const struct stride *stride);
    void *ctx;
};

/* Those that begin with this unit. */
void strides_find(struct strides *x, struct unit *u);

#endif
