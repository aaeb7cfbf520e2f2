/* approval_rules.h - the approval rules that apply to the actions of a drain or an emergency.
 *
 * The leader lists them in the snapshot's decision_state (agent/core/arbiter/approval_rules.h).
 * They only guide the planning. The voters and the hosts enforce the rules that the admins have
 * signed. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_APPROVAL_RULES_H
#define SKEIN_PLANNER_WORKER_EVALUATE_APPROVAL_RULES_H

#include <jansson.h>

#include "planner/core/planner.h"
#include "proto/gates.h"

typedef uint64_t rule_set; /* one bit for each rule */

struct approval_rule {
    const char *name;
    const char *opens_at; /* NULL unless its time window is closed */
    msec wait_ms;         /* until then */
    int min_actions;
};

struct approval_rules {
    json_t *doc; /* owns the texts */
    struct approval_rule rules[GATES_MAX];
    int n;
    rule_set by_size;       /* they have min_actions */
    rule_set by_vm_tags;    /* they select only some VMs */
    rule_set need_people;   /* a standing order does not satisfy them */
    rule_set closed;        /* their time window is closed */
    rule_set delaying;      /* they are closed, or have a canary or a notice period */
    rule_set *of_vm;        /* [n_vms] the VM has their tags */
    rule_set *of_host_tags; /* [n_hosts] the host has their host tags */
    rule_set *of_host_name; /* [n_hosts] their host patterns match */
};

/* A rule applies to a plan if any action has its tags, and any action uses a host that it names. */
struct rule_match {
    rule_set tagged, named;
    int n_actions;
};

/* Returns NULL if the snapshot has no rule for this class of plan. */
struct approval_rules *approval_rules_new(const struct model *m, const char *class);
void approval_rules_free(struct approval_rules *rules);

/* Returns the match of a plan after this action has been added. Start with {0}. */
struct rule_match approval_rules_add_action(const struct approval_rules *rules,
                                            struct rule_match match,
                                            const struct planner_action *action);
rule_set approval_rules_of_plan(const struct approval_rules *rules, struct rule_match match);
/* Returns the rules that select this action, except those for large plans. */
rule_set approval_rules_of_action(const struct approval_rules *rules,
                                  const struct planner_action *action);
/* Returns the longest wait for a time window of these rules. */
msec approval_rules_get_wait(const struct approval_rules *rules, rule_set set);

/* Adds should rules to the model, so that a VM avoids the hosts on which a rule would delay it.
 * Returns false if there is no such host. */
bool approval_rules_avoid_delays(const struct approval_rules *rules, struct model *m);

#endif
