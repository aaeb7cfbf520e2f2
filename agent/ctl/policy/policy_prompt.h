/* policy_prompt.h - evaluates Lua expressions for skein policy eval. */
#ifndef SKEIN_AGENT_CTL_POLICY_POLICY_PROMPT_H
#define SKEIN_AGENT_CTL_POLICY_POLICY_PROMPT_H

#include "agent/ctl/common/plan_args.h"

/* Evaluates the NULL-terminated expressions, or the lines of standard input if there are none.
 * Returns the exit status. */
int policy_prompt_run(const struct plan_args *a, const char *snapshot, size_t len,
                      const char *const *expressions);

/* Reads the snapshot from a file. If path is NULL, gets the snapshot that the leader gives to the
 * named policy; for a file or NULL, that is the one which it gives to a new policy. */
int policy_read_snapshot(const struct cli *cli, const char *path, const char *policy, char **ret,
                         size_t *ret_len, struct err *err);

#endif
