/* holder_priv.h - within holder: what its two files share. Not for others. */
#ifndef SKEIN_AGENT_CORE_MANAGERS_HOLDER_PRIV_H
#define SKEIN_AGENT_CORE_MANAGERS_HOLDER_PRIV_H

#include "agent/core/managers/holder.h"
#include "agent/core/permits/budget.h"
#include "agent/core/permits/verify.h"

/* A host that is to be closed or opened. */
struct closing {
    char host[HV_NAME_MAX];
    char reason[MANAGER_TEXT_MAX]; /* of the latest request */
    uint64_t job;                  /* 0: none is under way */
    msec again_mono;               /* not before */
    struct err err;                /* of the last try */
};

struct holder {
    const struct state *state; /* borrowed */
    uint64_t term;

    Skein__ManagerFacts *facts; /* owned; NULL: the manager has not answered yet */
    uint64_t looking;           /* the job; 0: none */
    msec look_mono;             /* when the next look is due */
    msec began_mono;            /* of the newest look */
    msec eager_until;           /* something has changed: looks follow each other soon */
    unsigned failures;          /* of looks, in a row ... */
    struct err err;             /* ... and the last one's */

    struct closing *closings;
    size_t n_closings, cap_closings;

    struct carriage **carriages;
    size_t n, cap;
    struct budget *budget; /* owned */
    struct verify_refusals refusals;
};

/* holder.c */
uint64_t holder_call(struct step *s, const struct manager_call *call, msec begin_by_mono);
void holder_look_soon(struct holder *h, const struct step *s);

/* holder_moves.c */
void carriages_free(struct holder *h);
void carriages_tick(struct holder *h, struct step *s);
void carriages_hv(struct holder *h, struct step *s, const struct hv_result *result);
bool carriages_wait(const struct holder *h); /* one has not ended */

#endif
