/* bandwidth.h - divides a host's bandwidth limit and a link's budget among its migrations. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_BANDWIDTH_H
#define SKEIN_AGENT_CORE_EXECUTION_BANDWIDTH_H

#include "agent/core/execution/action.h"

void bandwidth_choose_initial(const struct exec *e, struct action *a, const struct step *s);
/* Sets a->move.bandwidth_mib_s. Returns true if the share has changed. */
bool bandwidth_update_share(const struct exec *e, struct action *a, const struct step *s);
/* Call this before `now` replaces a->progress. */
bool bandwidth_must_be_set_again(const struct action *a, const struct step *s,
                                 const struct hv_progress *now);

#endif
