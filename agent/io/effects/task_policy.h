/* task_policy.h - whether a task runs on the main loop or in a child process. */
#ifndef SKEIN_AGENT_IO_EFFECTS_TASK_POLICY_H
#define SKEIN_AGENT_IO_EFFECTS_TASK_POLICY_H

#include "agent/core/base/task.h"

/* With fewer VMs, even checking a plan takes only some tens of milliseconds. */
#define TASK_MIN_VMS 500
#define TASK_TURN_VMS 5000         /* reading more VMs on the main loop could cause an election */
#define TASK_TIMEOUT_MAX_MS 120000 /* the longest tasks take seconds, also in a large fleet */

struct task_policy {
    bool always_forks;   /* lets a small test cluster behave like a large one */
    msec distrust_until; /* monotonic; a child process has died or hung shortly before */
};

bool task_policy_should_fork(const struct task_policy *policy, enum task_kind kind, size_t n_vms,
                             msec now);
void task_policy_note_loss(struct task_policy *policy, msec now);
/* Returns the time after which a child process counts as hung. */
msec task_policy_get_timeout(size_t n_vms);

#endif
