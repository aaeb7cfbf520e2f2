/* command_check.h - asks the leader about a command before it is signed. */
#ifndef SKEIN_AGENT_CTL_COMMON_COMMAND_CHECK_H
#define SKEIN_AGENT_CTL_COMMON_COMMAND_CHECK_H

#include "agent/ctl/common/sign.h"

/* Returns the signer's entry in the roster, with "name" and "roles". */
int command_check_find_user(const struct cli *cli, const struct signer *signer, json_t **ret,
                            struct err *err);
/* Fails if the leader would refuse the command from this user, or from an admin if user is NULL. If
 * `batch` is set, the leader judges the restarts of protected VMs with these commands instead. */
int command_check(const struct cli *cli, json_t *user, json_t *command, json_t *batch, json_t **ret,
                  struct err *err);

/* Returns the previews of commands that are signed together, each with its "command", or fails with
 * the first refusal. `signer` and `source` may be NULL. */
int command_list_previews(const struct cli *cli, const struct signer *signer, json_t *commands,
                          json_t *source, json_t **ret, struct err *err);
/* Prints their effects, unless `to` is NULL, and their warnings. */
void command_print_previews(FILE *to, const json_t *previews);
/* Shows the preview of a command or a list of commands, and asks the question, unless --yes was
 * given. Returns 0 to continue, or the exit status. */
int command_confirm(const struct cli *cli, const struct sign_args *args, json_t *commands,
                    const char *question);

/* Returns true if the signer may send the command, and it would change nothing. After any doubt or
 * error the result is false, so that the caller sends the command and gets the usual response. */
bool command_is_unchanged(const struct cli *cli, const struct signer *signer, json_t *command);
/* Prints those of the agent's warnings that this process has not printed. Returns true if any. */
bool command_print_warnings(const json_t *warnings);
/* Prints the warnings of the leader's preview, asks a user at a terminal about them, and makes the
 * command expect the previewed state. Returns 1 if the command should be sent, 0 if it would change
 * nothing, or ERR_CANCELLED. */
int command_preview(const struct cli *cli, const struct signer *signer, json_t *command,
                    struct err *err);
/* Prints the warnings that an admin would get, or fails with the refusal. */
int command_preview_unsigned(const struct cli *cli, json_t *command, struct err *err);
/* Returns a new response with "changed": false, in place of that of an unchanged command. */
json_t *command_unchanged_response(const struct signer *signer, const json_t *command);
/* Like sign_post(), but after command_preview(). See "changed" in *ret. */
int command_post_if_changed(const struct cli *cli, const struct signer *signer, json_t *command,
                            const char *path, json_t **ret, struct err *err);
/* The same, and sends the source of the policy version that the command names. It may be NULL. */
int command_post_with_source(const struct cli *cli, const struct signer *signer, json_t *command,
                             json_t *source, const char *path, json_t **ret, struct err *err);

#endif
