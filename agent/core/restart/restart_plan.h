/* restart_plan.h - chooses the hosts on which interrupted VMs restart. Pure.
 *
 * The search runs in the agent, so a failing policy cannot block a restart. The search respects
 * capacity and must rules, ignores N+1, and places the VMs by priority (planner/core/recovery.h).
 * Hosts that policies refuse are avoided unless a VM would then be left without a host. */
#ifndef SKEIN_AGENT_CORE_RESTART_RESTART_PLAN_H
#define SKEIN_AGENT_CORE_RESTART_RESTART_PLAN_H

#include <jansson.h>

#include "agent/core/base/step.h"

/* The key of the tag rules among the policies' answers, whose other keys are UUIDs. */
#define RESTART_TAG_RULES "tag_rules"

struct fleet_model;

struct restart_vm {
    const Skein__VmRecord *record;
    Skein__VmDefinition *definition;
    /* On input, the VM's own host if that host can restart the VM, or NULL. The search chooses
     * another host only if that lets a higher-priority VM, or more VMs, run. On output, the host on
     * which the VM can start now, or NULL. The struct owns the string. */
    char *host;
    bool must_fit;    /* `host` is only a preference, because that host may be full by now */
    bool planned;     /* an earlier plan already starts the VM on `host` */
    bool postponed;   /* the VM is excluded from this search */
    bool expected;    /* the VM may soon need a restart; lower-priority VMs leave room for it */
    bool awaits_room; /* the VM can start once other VMs have been migrated */
    bool chosen;      /* the search has chosen host */
    const json_t *unwanted; /* {host: reason}, by the policies; or NULL */
    json_t *excluded;       /* {host: reason}; owned, or NULL */
    struct err why;         /* set if no host can take it */
};

/* Ends the reason of an action that the hooks might have refused. */
#define RESTART_UNJUDGED "the policies had not judged this host"

/* Returns which policies' hooks object to this host and why, or "". verdict may be NULL. */
const char *restart_verdict_get_objection(const json_t *verdict, const char *host);

/* Returns true if a tag lets the VM restart on a host that confines it less. Here and below,
 * `settings` may be NULL. */
bool restart_accepts_weaker_confinement(const struct settings *settings,
                                        const Skein__VmDefinition *d);

/* Returns the VM as it would restart, in the snapshot's format but without a host or a state. */
json_t *restart_describe_vm(const struct settings *settings, const Skein__VmRecord *record,
                            const Skein__VmDefinition *definition);

/* Adds the VMs to the fleet, in place of any copies that it has. */
void restart_plan_prepare(struct fleet_model *fleet, const struct settings *settings,
                          const struct restart_vm *vms, size_t n);

/* Additional inputs of the search. Each member may be NULL. */
struct restart_terms {
    const json_t *tag_rules;  /* should rules from tags (worker/evaluate/restart_tag_rules.h) */
    const json_t *unwakeable; /* {host: true}: standby hosts that cannot be woken */
    const json_t *immobile;   /* {UUID: true}: VMs not to migrate; NULL: migrate no VM at all */
    /* {UUID: verdict} of the hooks (worker/evaluate/restart_verdicts.h); NULL: no policy has any.
     */
    const json_t *verdicts;
};

/* The preparations that the remaining VMs need before they can start. Both members are owned. */
struct restart_needs {
    json_t *wake; /* [host] */
    json_t *room; /* the body of a plan that migrates other VMs, or NULL */
};

void restart_needs_done(struct restart_needs *needs);

/* Chooses a host for each VM of the prepared fleet. digest: of its snapshot. *ret must be zeroed.
 */
int restart_plan_place(const struct fleet_model *fleet, const char *digest, struct restart_vm *vms,
                       size_t n, const struct restart_terms *terms, struct restart_needs *ret,
                       struct err *err);

/* Returns true if the VM's CPU model is derived from the host that starts the VM. */
bool restart_vm_uses_host_cpu_model(const Skein__VmDefinition *d);

/* Runs the plan checker on the chosen hosts. A VM whose start is rejected loses its host, and gets
 * the reason. digest: of the snapshot. */
void restart_plan_check(const char *snapshot, size_t len, const char *digest,
                        struct restart_vm *vms, size_t n);

#endif
