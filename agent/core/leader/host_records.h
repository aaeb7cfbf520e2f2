/* host_records.h - keeps the hosts' replicated records (state/hosts.h) and the view in step. Pure.
 */
#ifndef SKEIN_AGENT_CORE_LEADER_HOST_RECORDS_H
#define SKEIN_AGENT_CORE_LEADER_HOST_RECORDS_H

#include "agent/core/leader/leader.h"

/* Proposes a correction for each record that the reports contradict. A quiet cluster adds nothing
 * to the log. */
void host_records_correct(struct leader *d, struct step *s, const struct view *view,
                          const struct state *state);

/* Adds the silent members to a voter's view, and drops the removed hosts from it. */
void host_records_update_view(const struct state *state, const char *own_host, struct view *view);

#endif
