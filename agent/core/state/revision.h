/* revision.h - identifies the state of what a command changes. Pure.
 *
 * A command with the member "expected" is applied only while that state has this revision, so it
 * cannot overwrite a change that its signer has not seen. A revision is derived from the signatures
 * in the state, and so reveals no value. */
#ifndef SKEIN_AGENT_CORE_STATE_REVISION_H
#define SKEIN_AGENT_CORE_STATE_REVISION_H

#include "agent/core/state/state.h"

/* Returns a new string, or null if the command or the cluster version has no revisions. */
json_t *revision_of_subject(const struct state *st, const json_t *command, msec wall);
json_t *revision_of_policy(const struct state *st, const char *policy, msec wall);

/* Returns ERR_STALE if the command expects another revision than the current one. */
int revision_check(const struct state *st, const json_t *command, msec wall, struct err *err);

#endif
