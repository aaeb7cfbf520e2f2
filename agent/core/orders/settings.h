/* settings.h - the cluster's signed key-value store, which holds the settings of `skein config`
 * and the keys of other features under their own prefixes. Pure.
 *
 * The voters keep the store in the replicated state, and check only the syntax and the signer's
 * role, so that all versions apply a command identically. The reader of a key checks its value.
 * Each value stays with the command that set it, so any host can verify the signature.
 * Values can be secrets: never put one into an error, a log line or an API response. */
#ifndef SKEIN_AGENT_CORE_ORDERS_SETTINGS_H
#define SKEIN_AGENT_CORE_ORDERS_SETTINGS_H

#include "agent/core/orders/command.h"
#include "proto/base/util.h"

/* {"type": "config-set", "values": {KEY: TEXT or null}}; null removes the key. */
#define SETTINGS_VERB "config-set"
#define SETTINGS_TAG_PREFIX "tag." /* operators may set these keys; all others need an admin */
#define SETTINGS_KEYS_MAX 4096
#define SETTINGS_BYTES_MAX (8u << 20) /* of the signed commands that are still in use */
#define SETTINGS_REVOKED_MAX 16384    /* later ones are not recorded; nothing evicts earlier ones */
#define SETTINGS_KEY_MAX 255          /* bytes */
#define SETTINGS_VALUE_MAX 2048       /* bytes */

struct settings; /* opaque */

struct settings *settings_new(void);
void settings_free(struct settings *s); /* NULL is fine */
DEFINE_CLEANUP(struct settings, settings_free)

/* The results are borrowed until the next change. s may be NULL, which is an empty store. */
const char *settings_get(const struct settings *s, const char *key); /* NULL if it is not set */
json_t *settings_values(const struct settings *s); /* key to text; do not modify; may be NULL */
const Skein__Vote *settings_vote(const struct settings *s, const char *key); /* or NULL */
/* The time of the last change, which grows with every change; 0 if there has been none. */
msec settings_changed_at(const struct settings *s);
const Skein__Settings *settings_message(const struct settings *s); /* s must not be NULL */

/* Checks the syntax of a verified command and the signer's role. */
int settings_check(const struct trust_command *c, struct err *err);
/* The "values" of a command; borrowed. */
json_t *settings_command_values(const struct trust_command *c);
/* Checks and applies a command. Nothing changes on failure. */
int settings_apply(struct settings *s, const struct trust_command *c,
                   const ProtobufCBinaryData *envelope, msec at, struct err *err);

/* The store also lists the revoked standing orders that never expire, so that a host refuses them
 * whatever the voters say later. A revocation only forbids, so it needs no signature. A host never
 * forgets one: the two functions after these add to the list. digest: of the order's envelope. */
void settings_revoke(struct settings *s, const char *digest, msec at);
bool settings_is_revoked(const struct settings *s, const char *digest);
bool settings_has_revocations(const struct settings *s);

/* Replaces the content by that of a trusted message; NULL is an empty one. */
int settings_restore(struct settings *s, const Skein__Settings *m, struct err *err);

/* Replaces the content by what the leader has sent. A value is accepted if its signature is valid,
 * or if s already holds it from the same command, whose signer may have left since. If a value is
 * rejected, its key keeps its old value, the time of the last change stays, and err says why. */
int settings_learn(struct settings *s, const Skein__Settings *offered, const struct trust *trust,
                   const char *cluster_uuid, msec wall, struct err *err);

#endif
