/* parking.h - this host's part in a shutdown and start of the whole cluster (state/cluster.h).
 * Pure. The host acts only on a command whose signature it has verified itself. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_PARKING_H
#define SKEIN_AGENT_CORE_EXECUTION_PARKING_H

#include "agent/core/fleet/reporter.h"

/* Begins as zeros. */
struct parking {
    uint64_t index;       /* of the command that is being followed; 0: none */
    bool is_signed;       /* the command is valid for this host */
    bool powers_off;      /* the command asks for the power-off, which has not been ordered yet */
    msec power_off_mono;  /* 0: the cluster is not down yet */
    uint64_t job;         /* 0: none is running */
    struct hv_move vm;    /* of that job */
    json_t *next_attempt; /* owned: UUID to mono */
};

void parking_done(struct parking *p);
void parking_tick(struct parking *p, struct step *s, const struct reporter *reporter);
bool parking_hv(struct parking *p, struct step *s, const struct hv_result *result); /* its job? */

#endif
