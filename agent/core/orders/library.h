/* library.h - the policy versions that the voters store, identified by their source's digest. Part
 * of the replicated state: deterministic, and time comes from the log entries.
 *
 *   file on the leader ──put──► active   only once for each name; the file is then ignored
 *   user ──shadow──► shadow ──promote──► active   the old active version is kept
 *   active ──revert──► the previous version, or none (retired)
 *
 * A policy can also be switched off or to shadow mode, and all policies can be paused. Neither
 * changes any version, parameter or standing order.
 *
 * An active policy only proposes plans. A plan runs only after an approval that names the digest of
 * the plan or of the policy version. */
#ifndef SKEIN_AGENT_CORE_ORDERS_LIBRARY_H
#define SKEIN_AGENT_CORE_ORDERS_LIBRARY_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/core/orders/command.h"
#include "planner/core/model/policy_traits.h"
#include "proto/base/util.h"
#include "proto/skein.pb-c.h"

#define LIBRARY_POLICIES_MAX 64
#define LIBRARY_SOURCE_MAX (128u << 10) /* bytes of one policy that is replicated */
#define LIBRARY_BYTES_MAX (2u << 20)    /* of all of them */
#define LIBRARY_NAME_SIZE 65

/* A verified policy command: {"type", "policy", "digest", "source"?, "shadow"?, "reason"}.
 * policy-shadow needs "source". policy-promote needs "source" or the "digest" of a stored version.
 * policy-revert names the version to retire in "digest"; with "shadow", it drops the shadow
 * version. policy-switch has "policy" and "to"; with "digest", that version first becomes the
 * shadow version or the active one. policy-pause and policy-resume have no members. */
struct library_command {
    enum library_verb verb;
    char person[128], key[HASH_HEX_SIZE];
    unsigned roles;
    msec expires_at;
    char policy[LIBRARY_NAME_SIZE], digest[HASH_HEX_SIZE], reason[COMMAND_REASON_MAX];
    bool drop_shadow;
    char to[16];  /* policy-switch: "on", "manual", "off" or "shadow" */
    char *source; /* owned, or NULL */
    size_t source_len;
};

/* Reads what was verified: well formed, the digest that of the source, a role that may give it. */
int library_read(const struct trust_command *c, struct library_command *ret, struct err *err);
void library_command_done(struct library_command *c);
/* Gives the command a source that was sent beside its signature. It must have the signed digest. */
int library_attach_source(struct library_command *c, const void *source, size_t len,
                          struct err *err);

/* As plans and standing orders name a policy's text. */
void library_digest(const char *source, size_t len, char ret[HASH_HEX_SIZE]);

struct library; /* opaque */

struct library *library_new(void);
void library_free(struct library *l);

/* All policies, sorted by name; borrowed until the next change. */
size_t library_records(const struct library *l, Skein__PolicyRecord *const **ret);
size_t library_bytes(const struct library *l); /* that count against LIBRARY_BYTES_MAX */
const Skein__PolicyRecord *library_find(const struct library *l, const char *name);
/* Returns the signed command that paused the policies, or NULL. */
const Skein__Vote *library_get_policy_pause_command(const struct library *l);
/* Returns true if the policy was switched to `to`, which is "off" or "shadow". r may be NULL. */
bool library_policy_is_switched_to(const Skein__PolicyRecord *r, const char *to);
/* Returns true if the policy has an active version, and is neither off nor in shadow mode. */
bool library_is_on(const struct library *library, const char *name);
/* Returns 0 if a plan of this policy and class may run. Pausing policies does not stop drains. */
int library_check_policy_may_run_plan(const struct library *l, const char *policy,
                                      const char *class, struct err *err);
/* Changes with every change; for those who keep something about it. */
unsigned library_generation(const struct library *l);

/* 0, or refused and nothing changed. */
int library_put(struct library *l, const Skein__PolicyPut *put, msec at, struct err *err);
/* Records the hooks of the active or the previous version that has this digest. */
int library_record_hooks(struct library *l, const Skein__PolicyHooks *record, struct err *err);
/* Stores c.memory with the active version. It lasts until that version is replaced or switched off,
 * and does not change the generation. */
int library_record_memory(struct library *l, const Skein__PolicyMemory *record, struct err *err);
/* Searches the source if the version's hooks have not been recorded. */
struct policy_traits library_get_traits(const Skein__PolicyVersion *v);
int library_apply(struct library *l, const struct library_command *c,
                  const ProtobufCBinaryData *envelope, msec at, struct err *err);
/* Returns 0 if library_apply() will accept this policy-switch. */
int library_check_switch(const struct library *l, const struct library_command *c, struct err *err);
/* Remembers the limits of a standing order that has ended, or forgets them if command is NULL. */
void library_set_last_order(struct library *l, const char *policy,
                            const ProtobufCBinaryData *command);

void library_image(const struct library *l, Skein__StateImage *image);
int library_restore(struct library *l, const Skein__StateImage *image, struct err *err);

#endif
