/* rulebook.h - the rules that people gave the whole cluster: which VMs go together, apart, where.
 * Part of the replicated state: deterministic, time comes from the entries. Every rule carries the
 * signed command it stands for, and enters each snapshot that the planner freezes. VMs are named
 * by UUID or selected by tags: a name may become another's, and then no plan could be made. */
#ifndef SKEIN_AGENT_CORE_ORDERS_RULEBOOK_H
#define SKEIN_AGENT_CORE_ORDERS_RULEBOOK_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/core/orders/command.h"
#include "proto/base/util.h"
#include "proto/skein.pb-c.h"

#define RULEBOOK_RULES_MAX 500
#define RULEBOOK_RULE_MAX 8192 /* bytes of one, in canonical form */
#define RULEBOOK_NAME_SIZE 65
#define RULEBOOK_SUSPEND_MAX_S (365 * 86400)

/* A verified rule command: {"type": "rule-add", "rule": {...}, "reason"} (a rule as in snapshots)
 * or {"type": "rule-remove", "rule": NAME, "reason"}. "rule-set" replaces or suspends a rule. */
struct rulebook_command {
    enum rulebook_verb verb;
    char person[128], key[HASH_HEX_SIZE];
    unsigned roles;
    msec expires_at;
    char name[RULEBOOK_NAME_SIZE], reason[COMMAND_REASON_MAX];
    char *rule; /* canonical JSON, owned; NULL: removed */
    size_t rule_len;
    char suspend[16]; /* "off" or "should"; "": the rule applies as written */
    msec until;       /* wall time at which the suspension ends; 0: no end */
};

/* Reads what was verified: well formed, VMs by UUID, a role that may give it. All versions read
 * alike; what the rule means is looked at by rulebook_check. */
int rulebook_read(const struct trust_command *c, struct rulebook_command *ret, struct err *err);
void rulebook_command_done(struct rulebook_command *c);
/* Does this version's planner understand the rule? For those who are about to propose it. */
int rulebook_check(const struct rulebook_command *c, struct err *err);

struct rulebook; /* opaque */

struct rulebook *rulebook_new(void);
void rulebook_free(struct rulebook *b);

/* All rules, sorted by name; borrowed until the next change. */
size_t rulebook_rules(const struct rulebook *b, Skein__Rule *const **ret);

const Skein__Rule *rulebook_find_rule(const struct rulebook *b, const char *name); /* or NULL */
/* Returns "off" or "should" while the rule is suspended, and otherwise NULL. */
const char *rulebook_get_rule_suspension_mode(const Skein__Rule *r, msec wall);
/* Returns the rule with any suspension applied (a new reference), or NULL if the rule is off. */
json_t *rulebook_get_effective_rule(const Skein__Rule *r, msec wall);

/* 0, or refused and nothing changed. */
int rulebook_apply(struct rulebook *b, const struct rulebook_command *c,
                   const ProtobufCBinaryData *envelope, msec at, struct err *err);

void rulebook_image(const struct rulebook *b, Skein__StateImage *image);
int rulebook_restore(struct rulebook *b, const Skein__StateImage *image, struct err *err);

#endif
