/* cli_context.h - how a command uses its context: defaults for the connection, the order in which
 * servers are tried, and the passphrase of the user's key. */
#ifndef SKEIN_AGENT_CTL_COMMON_CLI_CONTEXT_H
#define SKEIN_AGENT_CTL_COMMON_CLI_CONTEXT_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/context.h"

/* Fills in what options and variables have left open. A context that cannot be read is reported by
 * cli_context_check, so that commands that need no agent still work. */
void cli_context_apply(struct cli *cli);
int cli_context_check(struct err *err);

/* The servers to try, in order: [{"url", "host"}]. The socket has neither member. A new reference.
 */
json_t *cli_context_servers(const struct cli *cli);
/* Makes this server the first one, also for later commands. */
void cli_context_prefer(const struct cli *cli, const char *url);
/* True at most once per process, if the list of servers is due for a refresh. */
bool cli_context_should_learn(const struct cli *cli);
void cli_context_learn(const struct cli *cli, const json_t *hosts);

/* The file with the passphrase of this key if no option names one; NULL: prompt. */
const char *cli_passphrase_file(const struct cli *cli, const char *key);
/* *directory is the value of --directory, and defaults to the context's identity directory. 0, or
 * the exit status 2 after a message. */
int cli_identity_directory(const struct cli *cli, const char **directory);

#endif
