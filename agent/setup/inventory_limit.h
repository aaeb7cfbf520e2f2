/* inventory_limit.h - selects hosts as Ansible's --limit does. Pure.
 *
 * Commas or colons separate the parts of a pattern. A part is a name or wildcard for groups and
 * hosts, or a regular expression after "~". A part after "!" excludes hosts, and a part after "&"
 * intersects. A pattern whose meaning could differ from Ansible's is refused. */
#ifndef SKEIN_AGENT_SETUP_INVENTORY_LIMIT_H
#define SKEIN_AGENT_SETUP_INVENTORY_LIMIT_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

struct inventory_limit;

/* A NULL pattern selects every host. */
int inventory_limit_new(const char *pattern, struct inventory_limit **ret, struct err *err);
void inventory_limit_freep(struct inventory_limit **limit);

/* The keys of groups are the groups that contain the host. Records which parts have matched. */
bool inventory_limit_admits(struct inventory_limit *limit, const char *host, const json_t *groups);

/* Call this after all hosts. Fails if a part is a subscript of a group, or if any_selected is true
 * and a part matches nothing, because a mistyped exclusion would select an unwanted host. */
int inventory_limit_check(const struct inventory_limit *limit, json_t *groups, bool any_selected,
                          struct err *err);

#endif
