/* prepare.h - divides the state directory between root and the agent's user.
 *
 * Root owns the state directory, because skein-hostd trusts the files in it. The agent owns one
 * subdirectory, into which the files of an earlier single-process agent are moved. This runs before
 * each agent start, so it also fixes the owner of files that `skein recover` wrote. */
#ifndef SKEIN_AGENT_HOSTD_PREPARE_H
#define SKEIN_AGENT_HOSTD_PREPARE_H

#include "agent/io/config/config.h"

struct passwd;

/* Moves the agent's files into separate directories that the agent's user owns. The agent must not
 * be running, because it could replace a file while root is changing the file's owner. */
int hostd_prepare_directories(const struct config *config, const struct passwd *user,
                              struct err *err);

/* Takes the access of other users away from the configured files that contain a secret. The agent
 * does not need it, because skein-hostd opens these files. */
void hostd_protect_secrets(const struct config *config, const char *config_path);

#endif
