/* issuer.h - moves the certificate issuer off the host that should sleep. */
#ifndef SKEIN_AGENT_CTL_POWER_ISSUER_H
#define SKEIN_AGENT_CTL_POWER_ISSUER_H

#include "agent/ctl/power/steps.h"

/* Makes the move over SSH, and waits until the leader knows of it. With to == NULL, does nothing.
 */
int power_issuer_hand_over(const struct steps *s, const char *from, const char *to,
                           struct err *err);

/* Returns the identity directory of the context, or "". */
const char *power_issuer_get_directory(const struct cli *cli);

#endif
