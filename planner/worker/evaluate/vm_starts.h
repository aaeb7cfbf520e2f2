/* vm_starts.h - plans the starts of shut-off VMs, for a policy or for the leader. Inside the worker
 * only.
 *
 * A VM starts on its own host if that host is fit. Otherwise, the placement of skein vm start
 * chooses a host, and the definition moves there first. Local disks are copied only as a last
 * resort, and only if storage.local allows that. If a VM needs a host in standby, the plan
 * only wakes that host, because libvirt may then start the VM by itself. The next plan continues.
 *
 * A start may use the N+k reserve, because the VM only takes back the capacity that it had. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_VM_STARTS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_VM_STARTS_H

#include "planner/core/constraints/problem.h"
#include "planner/worker/evaluate/task.h"

#define VM_POWER_ACTIONS_MAX 100 /* in one plan; the next plan continues */

struct vm_starts {
    const struct worker_request *req; /* has the snapshot's text */
    const struct model *model;
    msec now;
    const int *vms; /* each has passed vm_power_check() */
    size_t n_vms;
    int actions_max;    /* of the whole result */
    const char *reason; /* of each start */
    bool asks_to_copy;  /* the policy copies disks if storage.local is not set */
    bool resumes;       /* a failure has stopped the VMs, so no user has approved that they move */
    bool awaits_wake;   /* an earlier plan is waking hosts, so the VMs that need a host wait */
};

/* Adds the actions and refusals to a result that has at most one step. */
int vm_starts_plan(const struct vm_starts *starts, struct planner_result *result, struct err *err);

/* Checks what every shutdown and every start requires. */
enum fit_code vm_power_check(const struct model *m, int vm, bool may_wake, struct fit_refusal *ret);

/* Refuses a VM that a user or a backup holds. The hold after a manual migration does not count. */
enum fit_code vm_power_check_hold(const struct model_vm *vm, msec now, struct fit_refusal *ret);
/* Checks only for a backup or a local hold. */
enum fit_code vm_power_check_backup(const struct model_vm *vm, struct fit_refusal *ret);

void vm_power_add_refusal(struct planner_result *r, int vm, const struct fit_refusal *why);
struct planner_action *vm_power_add_action(struct planner_result *r, struct planner_action action);

#endif
