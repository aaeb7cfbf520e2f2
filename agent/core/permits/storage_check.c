/* storage_check.c - applies the storage settings to a permitted migration. */

#include "agent/core/orders/storage.h"
#include "agent/core/permits/verify.h"
#include "agent/core/plan/guest_return.h"

/* Returns true if a user signed a request for the plan: a migration, rollback or site drain. */
static bool is_requested(const struct plan_body *body, const struct plan_move *move)
{
    if (body->policy[0] != '\0')
        return false;
    return strcmp(body->class, "user") == 0 || strcmp(body->class, "rollback") == 0 ||
           (strcmp(body->class, "drain") == 0 && move->how.between_sites);
}

int storage_check_settings_allow_migration(const struct step *s, const struct admin *orders,
                                           const struct plan_body *body,
                                           const struct plan_move *move, const Skein__VmDetail *vm,
                                           struct err *err)
{
    if (move->type == PLAN_PREPARE_COPY && vm != NULL)
        return storage_check_keeps_copies(s->conf->settings, vm, err);
    if (move->type != PLAN_MIGRATE)
        return 0;
    bool is_start_plan = work_kind_of(body) == WORK_START;
    bool starts_vm = move->how.mode == MIGRATE_OFFLINE && (is_start_plan || body->vm_power);
    bool has_tag = storage_vm_has_local_disk_tag(s->conf->settings, vm);
    const struct storage_job job = {.class = plan_is_guest_return(body) ? "restore" : body->class,
                                    .is_urgent = body->urgent,
                                    .asks_to_copy = !is_start_plan,
                                    .policy_copies = body->policy_copies && !has_tag,
                                    .starts_vm = starts_vm,
                                    .saves_power = body->saves_power};
    enum storage_local rule = storage_get_local_disk_rule(s->conf->settings, vm);
    if (move->how.storage != MIGRATE_STORAGE_NONE && !is_requested(body, move) &&
        !storage_local_allows_copy(rule, &job))
        return err_set_cause(err, ERR_DENIED, "LOCAL_DISK",
                             "LOCAL_DISK: a plan of the class %s may not copy the disks of VM %s, "
                             "because " STORAGE_LOCAL_KEY " is %s",
                             body->class, move->vm, storage_local_disk_rule_to_string(rule));
    if (vm != NULL && vm->unlocked && strcmp(move->to, s->conf->host) == 0 &&
        !storage_allows_migration_without_locks(s->conf->settings, orders, vm, s->now.wall))
        return err_set_cause(err, ERR_DENIED, "NO_DISK_LOCK",
                             "NO_DISK_LOCK: no lock guards the disks of VM %s, and %s does not "
                             "allow that; try: " STORAGE_COMMAND_UNLOCKED,
                             move->vm, s->conf->host);
    return 0;
}
