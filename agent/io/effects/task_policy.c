#include "agent/io/effects/task_policy.h"

#define DISTRUST_MS 15000 /* long enough to repeat the lost work */
#define TIMEOUT_BASE_MS 10000
#define TIMEOUT_MS_PER_VM 20

bool task_policy_should_fork(const struct task_policy *policy, enum task_kind kind, size_t n_vms,
                             msec now)
{
    bool fits_in_turn = n_vms < TASK_TURN_VMS;
    /* The next child may be lost too, and a long turn is better than VMs that stay down. */
    if (now < policy->distrust_until)
        return !fits_in_turn && kind != TASK_VITAL;
    /* Nothing can change during work on the main loop, so its result is always usable. */
    if (kind == TASK_PERISHABLE)
        return !fits_in_turn;
    return policy->always_forks || n_vms >= TASK_MIN_VMS;
}

void task_policy_note_loss(struct task_policy *policy, msec now)
{
    policy->distrust_until = now + DISTRUST_MS;
}

msec task_policy_get_timeout(size_t n_vms)
{
    return MIN(TIMEOUT_BASE_MS + (msec)n_vms * TIMEOUT_MS_PER_VM, (msec)TASK_TIMEOUT_MAX_MS);
}
