/* command.h - what a person signed, verified and opened: the beginning of every signed command.
 * What it orders is read by gate.h (plans) or admin.h (hosts, freezes, holds). Pure. */
#ifndef SKEIN_AGENT_CORE_ORDERS_COMMAND_H
#define SKEIN_AGENT_CORE_ORDERS_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/core/orders/command_types.h"
#include "proto/base/err.h"
#include "proto/base/units.h"
#include "proto/skein.pb-c.h"

#define COMMAND_ENVELOPE_MAX (16u << 10) /* bytes of one signed command ... */
#define COMMAND_POLICY_MAX (192u << 10)  /* ... and of one that carries a policy's source */
#define COMMAND_REASON_MAX 512

/* Verifies one envelope as of wall; an expired one or one for another cluster is refused. End *ret
 * with trust_command_done. */
int command_open(const struct trust *trust, const char *cluster_uuid, const uint8_t *envelope,
                 size_t len, msec wall, struct trust_command *ret, struct err *err);
/* "type" of the command, or NULL. */
const char *command_type(const struct trust_command *c);

/* Describes one type of signed command (a row of command_types.h). */
struct command_row {
    int verb; /* a constant of the family's enum */
    const char *type, *route;
    unsigned roles;
    const struct command_member *members; /* see command_schema.h */
};

/* Returns the family's table, which is indexed by verb and ends with a row whose type is NULL. */
const struct command_row *command_get_verb_table(enum command_family family);
/* Returns the row for the command type, or NULL if there is none. ret_family may be NULL. */
const struct command_row *command_find_definition_by_type(const char *type,
                                                          enum command_family *ret_family);

/* Every command parser calls this first. Checks the command against its row in the family's table,
 * and copies the reason. Returns the verb, or ERR_DENIED if the signer lacks the role. */
int command_validate(const struct trust_command *c, enum command_family family,
                     char ret_reason[COMMAND_REASON_MAX], struct err *err);
/* Sets ERR_DENIED with the roles that are required. action is a verb, such as "approve". */
int command_set_role_error(const char *person, const char *action, unsigned roles, struct err *err);
/* Sets ERR_UNSUPPORTED for a type that the caller cannot handle. */
int command_set_unsupported_error(const char *type, struct err *err);

/* Refuses any member that the table does not list for this command type. Ignoring a signed member,
 * such as a misspelt limit, could authorize more than the user intended. */
int command_members(const json_t *command, const char *type, struct err *err);
/* Like command_members(), for the object under `key`. */
int command_part(const json_t *command, const char *type, const char *key, struct err *err);
/* The same for an item of the list under `key`. */
int command_item(const json_t *item, const char *type, const char *key, struct err *err);

/* A text of the command that fits into ret whole, without control characters; "" when absent. */
int command_text(const json_t *command, const char *key, bool required, char *ret, size_t size,
                 struct err *err);
/* A whole number up to max; 0 when absent. */
int command_number(const json_t *command, const char *key, int64_t max, int64_t *ret,
                   struct err *err);

/* Neither true nor false is an error; absent is false. */
int command_flag(const json_t *command, const char *key, bool *ret, struct err *err);

/* Who gave a signed command and why, as the structs of all of them have it. */
struct command_by {
    const char *person, *key, *reason;
    unsigned roles;
    msec expires_at;
};

#define COMMAND_BY(c)                                                                              \
    (&(struct command_by){(c)->person, (c)->key, (c)->reason, (c)->roles, (c)->expires_at})

/* Decides whether the signer of a stored command still has the authority for it. */
typedef bool vote_is_valid_fn(void *arg, const Skein__Vote *vote);

/* What the state keeps of it, with the command's own word. Borrows everything. */
Skein__Vote command_vote(const char *verdict, const struct command_by *by,
                         const ProtobufCBinaryData *envelope, msec at);

#endif
