/* cmd_cert.h - the commands that work on the authority's directory, some with no agent. argv[0] is
 * the command's own name. They return the exit status: 0 done, 1 refused or failed, 2 wrong usage.
 */
#ifndef SKEIN_AGENT_CTL_CERTIFICATES_CMD_CERT_H
#define SKEIN_AGENT_CTL_CERTIFICATES_CMD_CERT_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/sign.h"
#include "proto/base/texts.h"
#include "tls/authority/authority.h"

/* Looks up a word in the calling file's table `verbs`. The word must be in the table. */
#define FIND_VERB(word) FIND_BY_TEXT(verbs, ARRAY_SIZE(verbs), name, word)

/* How the roots' keys are opened: the passphrase from the file that SKEIN_ROOT_PASSPHRASE_FILE
 * names, else asked at the terminal. */
struct pki_keys args_root_keys(void);

/* Runs skein user add, set or remove on behalf of the console. `request` is {"verb", "name",
 * "roles"}, and *ret is the document that the command prints with -o json. */
int user_add_set_or_remove(const struct cli *cli, const struct sign_args *sign,
                           const char *directory, const json_t *request, json_t **ret,
                           struct err *err);

int cmd_init(int argc, char **argv);
int cmd_cert(int argc, char **argv);
int cmd_cert_rotate_root(int argc, char **argv); /* these two need an agent as well */
int cmd_cert_publish(int argc, char **argv);
int cmd_roster(int argc, char **argv);
int cmd_join(int argc, char **argv); /* asks an issuer, and no agent of this host's */

#endif
