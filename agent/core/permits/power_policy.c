/* power_policy.c - checks that a policy may shut down or start a VM. */

#include "agent/core/orders/tags.h"
#include "agent/core/permits/verify.h"
#include "planner/core/model/power_policies.h"

int power_policy_check(const struct settings *settings, const struct plan_body *body,
                       const struct plan_move *move, const Skein__VmDetail *vm, struct err *err)
{
    if (!plan_move_is_policy_power(body, move))
        return 0;
    if (move->definition != NULL || move->definition_digest != NULL)
        return err_set(err, ERR_DENIED, "policy %s may not define VM %s", body->policy, move->vm);
    if (vm == NULL)
        return err_set(err, ERR_UNAVAILABLE, "cannot read the tags of VM %s on %s", move->vm,
                       move->to);
    const char *allowed = tags_get_for_vm(settings, vm, TAG_POWER_POLICY);
    if (!power_policies_allow(allowed, body->policy))
        return err_set(err, ERR_DENIED, "policy %s may not %s VM %s: the VM lacks the tag %s=%s",
                       body->policy, move->type == PLAN_START ? "start" : "shut down", move->vm,
                       TAG_POWER_POLICY, body->policy);
    return 0;
}
