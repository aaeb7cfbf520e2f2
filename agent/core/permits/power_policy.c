#include "agent/core/permits/power_policy.h"

#include "agent/core/orders/tags.h"

/* A signed tag replaces the tag in the VM's metadata. */
static const char *power_policy_of(const struct settings *settings, const Skein__VmDetail *vm)
{
    const char *value = tags_get(settings, TAG_VM, vm->uuid, TAG_POWER_POLICY);
    for (size_t i = 0; value == NULL && i < vm->n_tags; i++)
        if (vm->tags[i]->key != NULL && strcmp(vm->tags[i]->key, TAG_POWER_POLICY) == 0)
            value = vm->tags[i]->value;
    return value;
}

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
    const char *allowed = power_policy_of(settings, vm);
    if (allowed == NULL || strcmp(allowed, body->policy) != 0)
        return err_set(err, ERR_DENIED, "policy %s may not %s VM %s: the VM lacks the tag %s=%s",
                       body->policy, move->type == PLAN_START ? "start" : "shut down", move->vm,
                       TAG_POWER_POLICY, body->policy);
    return 0;
}
