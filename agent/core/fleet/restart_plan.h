/* restart_plan.h - chooses the hosts on which interrupted VMs restart. Pure.
 *
 * The search runs in the agent, so a failing policy cannot block a restart. It keeps capacity and
 * must rules, gives up N+1, and places the VMs by priority (planner/core/recovery.h). It avoids the
 * hosts that policies refuse only if that leaves no further VM without a host. */
#ifndef SKEIN_AGENT_CORE_FLEET_RESTART_PLAN_H
#define SKEIN_AGENT_CORE_FLEET_RESTART_PLAN_H

#include <jansson.h>

#include "agent/core/base/step.h"

/* The key of the tag rules among the policies' answers, whose other keys are UUIDs. */
#define RESTART_TAG_RULES "tag_rules"

struct restart_vm {
    const Skein__VmRecord *record;
    Skein__VmDefinition *definition;
    /* Before the search: the host that takes its own VM back, or NULL. The search takes that host
     * away only if this lets a more important VM run, or more VMs. After the search: the host on
     * which the VM can start now, or NULL. Owned. */
    char *host;
    bool must_fit;    /* its own host may have been filled since, so that host is only preferred */
    bool planned;     /* an earlier plan starts it on host */
    bool postponed;   /* it takes no part in this search */
    bool expected;    /* it may soon be due, so less important VMs leave capacity for it */
    bool awaits_room; /* it can start when other VMs have been migrated */
    bool chosen;      /* the search has chosen host */
    const json_t *unwanted; /* {host: reason}, by the policies; or NULL */
    json_t *excluded;       /* {host: reason}; owned, or NULL */
    struct err why;         /* set if no host can take it */
};

/* Adds the VMs to the snapshot, in place of any copies that it has. */
void restart_plan_prepare(json_t *snapshot, const struct restart_vm *vms, size_t n);

/* Each member may be NULL. */
struct restart_terms {
    const json_t
        *tag_rules; /* further should rules (planner/worker/evaluate/restart_tag_rules.h) */
    const json_t *unwakeable; /* {host: true} */
    const json_t *immobile;   /* {UUID: true}: not migrated to make room; NULL: no VM is */
};

/* What has to happen before the remaining VMs can start. Both members are owned. */
struct restart_needs {
    json_t *wake; /* [host] */
    json_t *room; /* the body of a plan that migrates other VMs, or NULL */
};

void restart_needs_done(struct restart_needs *needs);

/* Chooses hosts on the prepared snapshot's text. *ret begins as zeros. */
int restart_plan_place(const char *snapshot, size_t len, struct restart_vm *vms, size_t n,
                       const struct restart_terms *terms, struct restart_needs *ret,
                       struct err *err);

/* Does the VM boot with the CPU of whichever host starts it? */
bool restart_takes_host_cpu(const Skein__VmDefinition *d);

/* Runs the plan checker on the chosen hosts. A VM whose start is rejected loses its host, and gets
 * the reason. digest: of the snapshot. */
void restart_plan_check(const char *snapshot, size_t len, const char *digest,
                        struct restart_vm *vms, size_t n);

#endif
