/* user_context.h - between the identity directory and client contexts. */
#ifndef SKEIN_AGENT_CTL_COMMON_USER_CONTEXT_H
#define SKEIN_AGENT_CTL_COMMON_USER_CONTEXT_H

#include "agent/ctl/common/cli_context.h"
#include "tls/authority/authority.h"

/* Describes the admin who signs the roster. Without passphrase_file, the user is prompted. */
struct admin_request user_make_admin_signer_args(const char *name, const char *key,
                                                 const char *certificate,
                                                 const char *passphrase_file);

/* Lets the context's key sign the roster, if by names no signer and the context's user is an admin
 * of this cluster. */
void user_context_signer(const struct cli *cli, const struct authority *a,
                         struct admin_request *by);

/* Adds the servers that the command's own connection and skein setup's host list provide. */
void user_context_servers(struct context *c, const struct cli *cli, const struct authority *a);

/* Saves c with the user's key and certificate from the identity directory's people/. */
int user_context_copy(struct context *c, const struct authority *a, struct err *err);
/* Replaces people/USER.key with a symbolic link to the context's key, so that scripts that name
 * that file keep working. A different key in people/ is kept under another name. */
int user_context_link_key(const struct context *c, const struct authority *a, struct err *err);

/* Copies the host root CA, and renewed certificates from people/, into this cluster's contexts. */
int user_context_refresh(const struct authority *a, struct err *err);

/* True if both PEM texts contain certificates for the same key. */
bool user_same_key(const char *a, const char *b);

#endif
