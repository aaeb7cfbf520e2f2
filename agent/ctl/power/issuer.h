/* issuer.h - moves the certificate issuer off the host that should sleep. */
#ifndef SKEIN_AGENT_CTL_POWER_ISSUER_H
#define SKEIN_AGENT_CTL_POWER_ISSUER_H

#include "agent/ctl/power/steps.h"
#include "agent/survey/installed.h"

/* The names are borrowed from the model, and are NULL if the issuer stays where it is. */
struct power_issuer_move {
    const char *from, *to;
};

/* Plans a move if no host could sleep without it, or if the issuer has the tag standby=prefer. It
 * then changes the model as the move will. `reachable` is from fleet_list_ssh_hosts(). */
struct power_issuer_move power_issuer_plan(struct model *m, const struct installation *how,
                                           const json_t *reachable);

/* Makes the move over SSH, and waits until the leader knows of it. */
int power_issuer_hand_over(const struct steps *s, struct power_issuer_move move, struct err *err);

/* Returns the identity directory of the context, or "". */
const char *power_issuer_get_directory(const struct cli *cli);

#endif
