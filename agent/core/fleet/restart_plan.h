/* restart_plan.h - chooses the hosts on which interrupted VMs restart. Pure.
 *
 * The search runs in the agent, so a failing policy cannot block a restart. It keeps capacity and
 * must rules, gives up N+1, and places the VMs by priority. It avoids the hosts that policies
 * refuse only if that leaves no further VM without a host. */
#ifndef SKEIN_AGENT_CORE_FLEET_RESTART_PLAN_H
#define SKEIN_AGENT_CORE_FLEET_RESTART_PLAN_H

#include <jansson.h>

#include "agent/core/base/step.h"

/* The key of the tag rules among the policies' answers, whose other keys are UUIDs. */
#define RESTART_TAG_RULES "tag_rules"

struct restart_vm {
    const Skein__VmRecord *record;
    Skein__VmDefinition *definition;
    /* NULL: a host is to be chosen, and is stored here if there is one. Otherwise the VM takes
     * capacity on that host. Owned. */
    char *host;
    bool planned;           /* an earlier plan starts it */
    bool chosen;            /* the search has chosen host */
    const json_t *unwanted; /* {host: reason}, by the policies; or NULL */
    json_t *excluded;       /* {host: reason}; owned, or NULL */
    struct err why;         /* set if no host can take it */
};

/* Adds the VMs to the snapshot, in place of any copies that it has. */
void restart_plan_prepare(json_t *snapshot, const struct restart_vm *vms, size_t n);

/* Chooses hosts on the prepared snapshot's text. tag_rules (may be NULL) lists further should rules
 * (planner/worker/evaluate/restart_tag_rules.h). Adds to wake the names of standby hosts that can
 * take the remaining VMs. The hosts in the object unwakeable are not considered for that. */
int restart_plan_place(const char *snapshot, size_t len, struct restart_vm *vms, size_t n,
                       const json_t *tag_rules, const json_t *unwakeable, json_t *wake,
                       struct err *err);

/* Runs the plan checker on the chosen hosts. A VM whose start is rejected loses its host, and gets
 * the reason. digest: of the snapshot. */
void restart_plan_check(const char *snapshot, size_t len, const char *digest,
                        struct restart_vm *vms, size_t n);

#endif
