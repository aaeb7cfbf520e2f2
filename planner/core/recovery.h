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
    const bool *may_wake;    /* [n_hosts] NULL: no host */
    const bool *may_migrate; /* [n_vms] to make room; NULL: no VM */
    bool is_forecast; /* faster mode: accept any host that fits, and wake all hosts at once */
    /* As in struct planner_problem. Scores count only if `ranks` is set. */
    void (*judge)(void *ctx, int vm, int host, struct planner_verdict *ret);
    void *judge_ctx;
    bool ranks;
};

/* What a restart waits for. */
enum recovery_delay { RECOVERY_AT_ONCE, RECOVERY_AFTER_WAKE, RECOVERY_AFTER_MIGRATIONS };

struct recovery {
    int *to;                    /* [n_vms] MODEL_NONE: the VM stays down, or has not failed */
    enum recovery_delay *delay; /* [n_vms] */
    bool *wake;                 /* [n_hosts] */
    /* The migrations that make room. NULL if there are none, or if they need a host in standby. */
    struct planner_result *room;
    int64_t *missing; /* the priorities of the VMs that stay down, the highest first */
    int n_missing;
    struct planner_result *explained; /* the search result that holds the refusals */
};

/* *ret must be zeroed. Call recovery_done() on it even after a failure. */
int recovery_run(const struct recovery_problem *p, struct recovery *ret, struct err *err);
void recovery_done(struct recovery *r);

/* Positive if a is better than b (it leaves lower-priority or fewer VMs down); 0 if equal. */
int recovery_compare(const struct recovery *a, const struct recovery *b);

/* Why a VM stays down. The code is that of the host which comes closest to taking the VM. */
void recovery_explain(const struct recovery *r, int vm, struct fit_refusal *ret);

#endif
