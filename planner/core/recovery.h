/* recovery.h - chooses hosts for the VMs of failed hosts, and makes room if needed. Pure.
 *
 * Real restarts and the HA capacity check both use this search, so their results agree. The search
 * tries the running hosts, then also the hosts in standby, and then also the migration of running
 * VMs. It never stops a VM. If not all VMs fit, their priorities decide. */
#ifndef SKEIN_PLANNER_CORE_RECOVERY_H
#define SKEIN_PLANNER_CORE_RECOVERY_H

#include "planner/core/planner.h"

struct recovery_problem {
    const struct model *model;
    const int *sources; /* the failed hosts; each VM that runs on one of them restarts */
    int n_sources;
    const bool *may_wake;    /* [n_hosts] the host may be woken; NULL: none may */
    const bool *may_migrate; /* [n_vms] the VM may be migrated to make room; NULL: none may */
    bool is_forecast; /* faster mode: accept any host that fits, and wake all hosts at once */
    bool is_greedy;   /* a forecast gives up on the VMs that its first pass cannot place */
    /* The policy's filter, as in planner_problem. Its scores count only if `ranks` is set. */
    void (*judge)(void *ctx, int vm, int host, struct planner_verdict *ret);
    void *judge_ctx;
    bool ranks;
    /* Replaces planner_run() unless it is NULL. */
    int (*search)(void *ctx, const struct planner_problem *problem, struct planner_result **ret,
                  struct err *err);
    void *search_ctx;
};

/* The event that must happen before a VM can restart. */
enum recovery_delay { RECOVERY_AT_ONCE, RECOVERY_AFTER_WAKE, RECOVERY_AFTER_MIGRATIONS };

struct recovery {
    int *to; /* [n_vms] each VM's new host; MODEL_NONE if it stays down or has not failed */
    enum recovery_delay *delay; /* [n_vms] */
    bool *wake;                 /* [n_hosts] */
    /* The migrations that make room. NULL if there are none, or if they need a host in standby. */
    struct planner_result *room;
    int64_t *missing; /* the priorities of the VMs that stay down, the highest first */
    int n_missing;
    struct planner_result *explained; /* the search result that holds the refusals */
};

/* Runs the search. *ret must be zeroed, and needs recovery_done() even after a failure. */
int recovery_plan_restarts(const struct recovery_problem *p, struct recovery *ret, struct err *err);
void recovery_done(struct recovery *r);

/* Compares the VMs that two results leave down. Returns > 0 if result a leaves fewer or less
 * important VMs down than result b, 0 if they are equal, and < 0 otherwise. */
int recovery_compare_results(const struct recovery *a, const struct recovery *b);

/* Explains why a VM stays down, with the refusal of the host that comes closest to accepting it. */
void recovery_explain_why_vm_stays_down(const struct recovery *r, int vm, struct fit_refusal *ret);

#endif
