/* finding.h - health findings as warnings of the command that caused them. */
#ifndef SKEIN_AGENT_CTL_COMMON_FINDING_H
#define SKEIN_AGENT_CTL_COMMON_FINDING_H

#include "agent/ctl/common/cli.h"
#include "tls/signed/roster.h"

/* Prints the cluster's findings with this code to stderr. about: only those with this subject, or
 * NULL. Prints nothing if the status is not available. */
void finding_warn(const struct cli *cli, const char *code, const char *about);

/* Warns that a requested plan will wait, if this response of GET /v1/status has a freeze. */
void finding_warn_of_freeze(const json_t *status);
/* Warns if a freeze prevents the start of VMs. */
void finding_warn_if_freeze_blocks_ha(const struct cli *cli);

/* Warns about the settings and tags whose signatures a new host cannot verify any more. kept: the
 * roles that the user's signing key still has. */
void finding_warn_signer(const struct cli *cli, const char *user, roles kept);

/* Warns if the user's key is the one that enabled high availability. Call this before that key
 * loses the admin role. On a terminal, the function also asks for confirmation, and fails if the
 * answer is no. If is_unattended is set, it fails without asking. */
int finding_warn_if_user_enabled_ha(const struct cli *cli, const char *user, bool is_unattended,
                                    struct err *err);

#endif
