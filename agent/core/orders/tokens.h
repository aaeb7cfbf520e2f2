/* tokens.h - the tokens by which hosts may join (proto/token.h).
 * Part of the replicated state: deterministic, time comes from the entries. An admin's signed
 * command says which host may join, as what, under which names others reach it, and how long: as
 * long as the signature counts. A token is used once, for good, before a certificate is made. */
#ifndef SKEIN_AGENT_CORE_ORDERS_TOKENS_H
#define SKEIN_AGENT_CORE_ORDERS_TOKENS_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/core/orders/command.h"
#include "proto/skein.pb-c.h"
#include "proto/token.h"

#define TOKENS_MAX 256                          /* that are remembered */
#define TOKENS_KEEP_MS (7 * 86400 * (msec)1000) /* after their end, while there is room */
#define TOKENS_NAMES_MAX 16                     /* DNS names, and as many addresses */
#define TOKENS_NAME_SIZE 65                     /* of a host, as certificates have it */
#define TOKENS_APPROVALS_MAX 63                 /* 64 admins at most, minus the token's creator */
#define TOKENS_ID_SIZE 13                       /* the first digits of its hash */

const char *tokens_event(enum tokens_verb v); /* the audit event's name */

/* A verified token command: {"type": "token-create", "host": NAME, "role", "hash": HEX, "dns":
 * [NAME], "addresses": [IP], "replace": BOOL, "reason"} or {"type": "token-revoke", "token": ID,
 * "reason"}. The role is "host" (agent, libvirt and QEMU) or "agent" (no libvirt). "replace" allows
 * an existing host's name. "token-approve" repeats the members of its "token-create". */
struct tokens_command {
    enum tokens_verb verb;
    char person[128], key[HASH_HEX_SIZE];
    unsigned roles;
    msec expires_at;
    char reason[COMMAND_REASON_MAX];
    char hash[HASH_HEX_SIZE]; /* CREATE ... */
    char id[TOKENS_ID_SIZE];
    char host[TOKENS_NAME_SIZE];
    char role[16];
    bool replace;
};

bool tokens_host_is_valid(const char *name);
bool tokens_role_is_valid(const char *role);
int tokens_read(const struct trust_command *c, struct tokens_command *ret, struct err *err);
/* The names that a token-create gives its host: key is "dns" or "addresses"; borrowed from command.
 * ERR_INVALID: not a list of at most TOKENS_NAMES_MAX names, or addresses, as certificates have
 * them. */
int tokens_names(const json_t *command, const char *key, const char *ret[TOKENS_NAMES_MAX],
                 size_t *ret_n, struct err *err);

/* Checks that as many admins as the roster requires have signed this "token-create". Expired
 * approvals do not count. The ERR_DENIED message shows the command that adds an approval. */
int tokens_check_approvals(const struct trust *trust, const char *cluster_uuid,
                           const struct trust_command *create, const json_t *approvals, msec wall,
                           struct err *err);
json_t *tokens_approvals_to_json(const Skein__Token *token); /* a new list of signed approvals */

struct tokens; /* opaque */

struct tokens *tokens_new(void);
void tokens_free(struct tokens *t);
DEFINE_CLEANUP(struct tokens, tokens_free)

/* All that are remembered, sorted by hash; borrowed until the next change. */
size_t tokens_all(const struct tokens *t, Skein__Token *const **ret);
const Skein__Token *tokens_find(const struct tokens *t, const char *id); /* or NULL */
/* "open", "used", "revoked" or "expired" */
const char *tokens_status(const Skein__Token *token, msec wall);

/* Could whoever asks so join at wall? ERR_NOT_FOUND, ERR_DENIED (revoked; for another host or
 * role), ERR_CONFLICT (used), ERR_EXPIRED. */
int tokens_judge(const struct tokens *t, const Skein__TokenUse *use, msec wall,
                 const Skein__Token **ret, struct err *err);

/* 0, or refused and nothing changed. */
int tokens_apply(struct tokens *t, const struct tokens_command *c,
                 const ProtobufCBinaryData *envelope, msec at, struct err *err);
int tokens_use(struct tokens *t, const Skein__TokenUse *use, msec at, const Skein__Token **ret,
               struct err *err);

/* Revokes the open tokens that are no longer valid. */
void tokens_revoke_invalid(struct tokens *t, vote_is_valid_fn *is_valid, void *arg, msec at);

void tokens_image(const struct tokens *t, Skein__StateImage *image);
int tokens_restore(struct tokens *t, const Skein__StateImage *image, struct err *err);

#endif
