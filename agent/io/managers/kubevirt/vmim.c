#include "agent/io/managers/kubevirt/vmim.h"

#include <stdio.h>

#include "agent/io/managers/kubevirt/instance.h"
#include "agent/io/managers/kubevirt/placement.h"
#include "planner/core/model/blocker.h"
#include "proto/base/format.h"
#include "proto/base/shell.h"

/* KubeVirt waits five minutes for room on a node; the plan's node has it now or has not. */
#define UNSCHEDULABLE_SECONDS "30"

static bool is_final(const json_t *migration)
{
    return json_path_equals(migration, "status.phase", "Succeeded") ||
           json_path_equals(migration, "status.phase", "Failed");
}

bool vmim_is_open(const json_t *migration)
{
    return json_list_contains(json_at(migration, "metadata.finalizers"),
                              "kubevirt.io/migrationJobFinalize") ||
           (json_at(migration, "spec") != NULL && !is_final(migration));
}

static int check_instance(const struct manager_move *move, const json_t *vmi, bool queued,
                          struct err *err)
{
    const char *uuid = instance_uuid(vmi), *busy = instance_busy(vmi, queued);
    _cleanup_(freep) char *blocker = instance_blocker(vmi);
    struct blocker b;
    if (uuid == NULL || strcmp(uuid, move->uuid) != 0)
        return err_set(err, ERR_CONFLICT, "a different VM now has this name in KubeVirt");
    if (!json_path_equals(vmi, "status.nodeName", move->from))
        return err_set(err, ERR_CONFLICT, "KubeVirt reports the VM on node \"%s\", not on %s",
                       text_of(vmi, "status.nodeName"), move->from);
    if (busy != NULL)
        return err_set(err, ERR_CONFLICT, "KubeVirt is busy with the VM: %s", busy);
    if (blocker == NULL)
        return 0;
    blocker_read(blocker, "", &b);
    return err_set(err, ERR_INCOMPATIBLE, "%s: %s", b.said, b.remedy);
}

int vmim_check(const struct manager_move *move, const json_t *vmi, bool queued, const json_t *from,
               const json_t *to, struct err *err)
{
    int rc = check_instance(move, vmi, queued, err);
    if (rc < 0)
        return rc;
    if (placement_closed(to) != NULL)
        return err_set(err, ERR_CONFLICT, "KubeVirt does not schedule VMs on %s: %s", move->to,
                       placement_closed(to));
    /* This also catches a VM's own selector for a hostname, which would replace the migration's. */
    json_auto_t *demands = placement_demands(vmi, from);
    _cleanup_(freep) char *unmet = placement_unmet(demands, to);
    if (unmet != NULL)
        return err_set(err, ERR_INCOMPATIBLE,
                       "KubeVirt cannot schedule the VM on %s because of this constraint: %s",
                       move->to, unmet);
    return 0;
}

json_t *vmim_new(const struct manager_move *move, const char *vmi, const char *hostname)
{
    return json_pack("{s:s, s:s, s:{s:s+, s:{s:s}, s:{s:s}}, s:{s:s, s:{s:s}}}", "apiVersion",
                     "kubevirt.io/v1", "kind", "VirtualMachineInstanceMigration", "metadata",
                     "name", VMIM_PREFIX, move->key, "labels", "app.kubernetes.io/managed-by",
                     "skein", "annotations", "kubevirt.io/migrationUnschedulablePodTimeoutSeconds",
                     UNSCHEDULABLE_SECONDS, "spec", "vmiName", vmi, "addedNodeSelector",
                     KUBE_HOSTNAME, hostname);
}

bool vmim_is_aimed(const json_t *migration)
{
    return json_object_get(json_at(migration, "spec.addedNodeSelector"), KUBE_HOSTNAME) != NULL;
}

/* While it runs only the instance has its state; the migration gets a copy at the end. */
static const json_t *state_of(const json_t *migration, const json_t *vmi)
{
    const json_t *state = json_at(vmi, "status.migrationState");
    bool ours = json_equal(json_at(state, "migrationUid"), json_at(migration, "metadata.uid"));
    return ours ? state : json_at(migration, "status.migrationState");
}

bool vmim_strays(const struct manager_move *move, const json_t *migration, const json_t *vmi)
{
    const char *target = text_of(state_of(migration, vmi), "targetNode");
    return !vmim_is_aimed(migration) || (target[0] != '\0' && strcmp(target, move->to) != 0);
}

__attribute__((format(printf, 3, 4))) static void say(struct manager_progress *ret,
                                                      Skein__CarryPhase phase, const char *fmt, ...)
{
    ret->phase = phase;
    FORMAT_ARGS(ret->text, sizeof ret->text, fmt);
}

/* An abort may come too late, and then leaves no record either. */
static void read_absent(const struct manager_move *move, const json_t *vmi, bool existed,
                        struct manager_progress *ret)
{
    const char *target = instance_target(vmi);
    if (json_path_equals(vmi, "status.nodeName", move->to) && target == NULL) {
        say(ret, SKEIN__CARRY_PHASE__CARRY_DONE, "Succeeded");
    } else if (!existed) {
        ret->phase = SKEIN__CARRY_PHASE__CARRY_NONE;
    } else if (target != NULL && strcmp(target, move->to) == 0) {
        say(ret, SKEIN__CARRY_PHASE__CARRY_RUNS, "aborting");
    } else {
        ret->cancelled = vmi != NULL;
        say(ret, SKEIN__CARRY_PHASE__CARRY_FAILED, "%s",
            vmi != NULL ? "the migration was aborted" : "the VM was stopped");
    }
}

static void read_ended(const struct manager_move *move, const json_t *migration,
                       const json_t *state, struct manager_progress *ret)
{
    const Skein__CarryPhase failed = SKEIN__CARRY_PHASE__CARRY_FAILED;
    const char *target = text_of(state, "targetNode"), *why = text_of(state, "failureReason");
    bool well = json_path_equals(migration, "status.phase", "Succeeded");
    ret->cancelled = !well && (json_at(migration, "metadata.deletionTimestamp") != NULL ||
                               json_is_true(json_at(state, "abortRequested")));
    if (well && target[0] != '\0' && strcmp(target, move->to) != 0)
        say(ret, failed, "the VM was migrated to %s instead of %s", target, move->to);
    else if (well)
        say(ret, SKEIN__CARRY_PHASE__CARRY_DONE, "Succeeded");
    else if (ret->cancelled)
        say(ret, failed, "the migration was aborted");
    else if (why[0] != '\0')
        say(ret, failed, "%s", why);
    else
        say(ret, failed, "the VM's new pod %s on %s: see %s",
            target[0] != '\0' ? "failed" : "could not be scheduled or did not start", move->to,
            SHELL("kubectl describe -n %s vmim %s", text_of(migration, "metadata.namespace"),
                  text_of(migration, "metadata.name")));
}

void vmim_progress(const struct manager_move *move, const json_t *migration, const json_t *vmi,
                   bool existed, struct manager_progress *ret)
{
    const char *phase = text_of(migration, "status.phase");
    bool final = is_final(migration);
    *ret = (struct manager_progress){0};
    if (migration == NULL || vmi == NULL) /* without its instance it keeps its last phase */
        read_absent(move, vmi, existed || migration != NULL, ret);
    else if (final && !vmim_is_open(migration))
        read_ended(move, migration, state_of(migration, vmi), ret);
    else if (final || strcmp(phase, "Running") == 0)
        say(ret, SKEIN__CARRY_PHASE__CARRY_RUNS, "Running");
    else if (kube_condition(migration, "migrationRejectedByResourceQuota") != NULL)
        say(ret, SKEIN__CARRY_PHASE__CARRY_WAITS,
            "Pending: the namespace's resource quota is exceeded");
    else
        say(ret, SKEIN__CARRY_PHASE__CARRY_WAITS, "%s", phase[0] != '\0' ? phase : "Pending");
}
