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
/* The circuit breaker ignores earlier failures. Operators may change this setting too. */
#define BREAKER_RESET_KEY "breaker.reset_at"
#define SETTINGS_VERB "config-set"
#define SETTINGS_TAG_PREFIX "tag."    /* operators may set these keys; all others need an admin */
#define SETTINGS_KEYS_MAX 4096        /* without tags */
#define SETTINGS_BYTES_MAX (8u << 20) /* of the signed commands that are still in use */
#define SETTINGS_TAGS_MAX 250000
#define SETTINGS_TAG_BYTES_MAX (96u << 20) /* of the tags and their signed commands */
#define SETTINGS_PACKED_MAX (120u << 20)   /* of the whole store as a message */
#define SETTINGS_BUCKETS 256
#define SETTINGS_REVOKED_MAX 16384 /* later ones are not recorded; nothing evicts earlier ones */
#define SETTINGS_KEY_MAX 255       /* bytes */
#define SETTINGS_VALUE_MAX 2048    /* bytes */

struct settings; /* opaque */

struct settings_entry {
    Skein__Setting *value;
    Skein__SettingsCommand *command; /* that set the value */
};

/* Tags and other settings have separate limits, so that tags cannot lock out a setting. */
struct settings_usage {
    size_t settings, setting_bytes;
    size_t tags, tag_bytes;
    size_t envelope_bytes; /* of all commands */
};

struct settings *settings_new(void);
void settings_free(struct settings *s); /* NULL is fine */
DEFINE_CLEANUP(struct settings, settings_free)

/* The results are borrowed until the next change. s may be NULL, which is an empty store. */
const char *settings_get(const struct settings *s, const char *key); /* NULL if it is not set */
/* Maps each key to its text, without the tags. Do not modify the result, which may be NULL. */
json_t *settings_values(const struct settings *s);
const Skein__Vote *settings_vote(const struct settings *s, const char *key); /* or NULL */
/* The time of the last change, which grows with every change; 0 if there has been none. */
msec settings_changed_at(const struct settings *s);
const Skein__Settings *settings_message(const struct settings *s); /* s must not be NULL */
struct settings_usage settings_get_usage(const struct settings *s);
size_t settings_count(const struct settings *s); /* including the tags */
/* Lists the keys that start with the prefix, which must contain a slash, in sorted order. */
size_t settings_list_prefix(const struct settings *s, const char *prefix,
                            const struct settings_entry **ret);
/* Lists one of the SETTINGS_BUCKETS parts of the store. A key never changes its bucket. */
size_t settings_list_bucket(const struct settings *s, size_t bucket,
                            const struct settings_entry **ret);

/* Returns a new object whose keys were set or removed after this version, the latest change last.
 * Returns NULL if the store no longer knows that. */
json_t *settings_changed_keys(const struct settings *s, msec since);
/* Returns the same changes as a new message for settings_restore() or settings_learn(), or NULL. */
Skein__Settings *settings_changes(const struct settings *s, msec since);
/* Returns a store on which changes of these keys, the members of an object, succeed or fail as they
 * would on s. It has the usage of s, but may lack the other keys. */
struct settings *settings_copy_for_keys(const struct settings *s, const json_t *keys);

/* Checks the syntax of a verified command and the signer's role. */
int settings_check(const struct trust_command *c, struct err *err);
/* The "values" of a command; borrowed. */
json_t *settings_command_values(const struct trust_command *c);
/* Refuses a command that exceeds the limits of version 0.4.0, which tags share with settings. */
int settings_check_shared_limits(const struct settings *s, const struct trust_command *c,
                                 size_t envelope_len, struct err *err);
/* Checks and applies a command. Nothing changes on failure. */
int settings_apply(struct settings *s, const struct trust_command *c,
                   const ProtobufCBinaryData *envelope, msec at, struct err *err);

/* The store also lists the revoked standing orders that never expire, so that a host refuses them
 * whatever the voters say later. A revocation only forbids, so it needs no signature. A host never
 * forgets one: the two functions after these add to the list. digest: of the order's envelope. */
void settings_revoke(struct settings *s, const char *digest, msec at);
bool settings_is_revoked(const struct settings *s, const char *digest);
bool settings_has_revocations(const struct settings *s);

/* Replaces the content by that of a trusted message; NULL is an empty one.
 * This and the next function also accept a result of settings_changes(), and fail with ERR_STALE
 * if s has missed earlier changes. */
int settings_restore(struct settings *s, const Skein__Settings *m, struct err *err);

/* Replaces the content by what the leader has sent. A value is accepted if its signature is valid,
 * or if s already holds it from the same command, whose signer may have left since. If a value is
 * rejected, its key keeps its old value, the time of the last change stays, and err says why. */
int settings_learn(struct settings *s, const Skein__Settings *offered, const struct trust *trust,
                   const char *cluster_uuid, msec wall, struct err *err);

#endif
