/* key_roles.h - the settings and tags that need other roles than the rest. An admin may change any
 * setting, and an operator any tag. docs/reference/roles.md is generated from these tables. */
#ifndef SKEIN_AGENT_CORE_ORDERS_KEY_ROLES_H
#define SKEIN_AGENT_CORE_ORDERS_KEY_ROLES_H

#include "agent/core/base/trust.h"
#include "planner/core/model/tag_key.h"

/* Settings that an operator may change too. */
#define OPERATOR_SETTINGS(X) X(BREAKER_RESET_KEY)

/* Tags that need an admin. The columns are the subject ("host", or "any" for hosts and VMs), the
 * key, and a word for the restricted values with its test, or "" and NULL for every change. */
#define ADMIN_TAGS(X)                                                                              \
    X("host", TAG_FAILURE_DOMAIN, "", NULL)                                                        \
    X("any", STORAGE_UNLOCKED_KEY, "allow", storage_unlocked_setting_is_allow)

/* `value` is NULL if the tag is removed. */
bool key_is_admin_tag(enum tag_kind kind, const char *key, const char *value);

/* Refuses a request that sets a malformed tag, or an admin's tag without that role. The voters skip
 * this check, because all versions must apply a command identically. Readers of an admin's tag
 * therefore check its signer again. */
int key_check_tag_request(const struct trust_command *c, struct err *err);

#endif
