/* recovery.h - the log entry that `skein recover` appends to the surviving log. Pure.
 *
 * That log may lack committed entries, such as those of the last migrations. The entry therefore
 * makes the voters distrust the VM inventory, as they do after a restore (ha/whole.h).
 *
 * It is a voter group without a number, because the new voters are appointed and not agreed on.
 * Voters before 0.7.0 refuse such a group and change nothing. Newer voters do the same unless all
 * voters are known to run 0.7.0, so that their states stay equal. */
#ifndef SKEIN_AGENT_CORE_STATE_RECOVERY_H
#define SKEIN_AGENT_CORE_STATE_RECOVERY_H

#include "agent/core/state/state.h"

/* Returns the packed entry, to be freed. n_voters counts the new voters, including this host. */
uint8_t *recovery_pack_entry(size_t n_voters, msec wall, size_t *ret_len);

bool recovery_is_marked_by(const Skein__VoterGroup *group);
int state_apply_recovery(struct state *st, struct err *err);

#endif
