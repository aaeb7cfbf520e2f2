#include "planner/core/plan/transfer_notes.h"

#include "planner/core/model/defects.h"
#include "planner/core/model/handover_time.h"
#include "planner/core/model/rekey.h"
#include "planner/core/plan/predict.h"
#include "planner/core/plan/speed_limit.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

/* Of each kind, so that a plan of a thousand migrations stays readable. */
#define NOTES_MAX 4
#define DISK_THREAD_MIB_S 1200 /* as add_storage() in predict.c assumes */

/* Each of these functions returns a new JSON string, or NULL if there is nothing to say. */
typedef json_t *describe_action(const struct model *m, const struct planner_action *a);

static bool is_live_migration(const struct model *m, const struct planner_action *a)
{
    return a->type == PLAN_MIGRATE && a->how.mode != MIGRATE_OFFLINE && !m->vms[a->vm].carried;
}

static json_t *describe_replaced_settings(const struct model *m, const struct planner_action *a)
{
    if (!is_live_migration(m, a))
        return NULL;
    const struct defect_host *destination = DEFECT_HOST(&m->hosts[a->to]);
    if (m->vms[a->vm].postcopy_allowed == TRI_YES &&
        defect_may_affect(LIBVIRT_POSTCOPY_RECOVERY, destination)) {
        _cleanup_(freep) char *effect = defect_describe(LIBVIRT_POSTCOPY_RECOVERY, destination);
        return json_sprintf("migrations to %s do not use post-copy: %s", m->hosts[a->to].name,
                            effect);
    }
    if (!predict_replaces_single_connection(m, a))
        return NULL;
    return json_sprintf("%s migrates on parallel connections, without post-copy or xbzrle, "
                        "because " REKEY_REASON,
                        vm_label(&m->vms[a->vm]));
}

static json_t *describe_long_handover(const struct model *m, const struct planner_action *a)
{
    if (!is_live_migration(m, a) || a->how.mode != MIGRATE_PRECOPY)
        return NULL;
    const struct model_vm *vm = &m->vms[a->vm];
    if (!handover_time_exceeds(vm, vm->max_downtime_ms))
        return NULL;
    return json_sprintf("warning: %s may exceed its downtime limit of %lld ms, because its "
                        "handover without disk locks adds about %lld ms",
                        vm_label(vm), (long long)vm->max_downtime_ms,
                        (long long)handover_time_ms(vm));
}

static json_t *describe_likely_abort(const struct model *m, const struct planner_action *a)
{
    if (!is_live_migration(m, a))
        return NULL;
    const struct model_vm *vm = &m->vms[a->vm];
    if (!a->how.auto_converge && vm->dirty_mib_s > 0 && !predict_converges(m, a, 1))
        return json_sprintf(
            "warning: %s writes memory too fast for a downtime of %u ms, so its "
            "migration will probably be aborted; allow auto-converge or a longer downtime",
            vm_label(vm), a->how.downtime_ms);
    if (a->how.deadline_s > 0 && a->estimate.ms / 1000 > a->how.deadline_s)
        return json_sprintf("warning: the migration of %s needs about %lld s, and will be aborted "
                            "at its deadline of %u s",
                            vm_label(vm), (long long)(a->estimate.ms / 1000), a->how.deadline_s);
    return NULL;
}

static json_t *describe_disk_speed(const struct model *m, const struct planner_action *a)
{
    if (!is_live_migration(m, a) || a->how.storage == MIGRATE_STORAGE_NONE ||
        predict_link_mib_s(m, a) <= DISK_THREAD_MIB_S)
        return NULL;
    return json_sprintf("disks are copied at up to %d MiB/s, because QEMU uses one thread for them",
                        DISK_THREAD_MIB_S);
}

static json_t *describe_speed(const struct model *m, const struct planner_action *a)
{
    if (!is_live_migration(m, a))
        return NULL;
    const struct model_host *source = &m->hosts[a->from];
    long long link_mbps = speed_link_mbps(m, a->from, a->to);
    switch (speed_find_bound(m, a)) {
    case SPEED_BOUND_LINK:
        if (predict_action_assumes_link_speed(m, a))
            return NULL; /* "assumed_link_mbps" says so */
        return json_sprintf("the speed is limited by the link of %lld Mbit/s", link_mbps);
    case SPEED_BOUND_SITES:
        return json_sprintf("the speed is limited by the budget of %u Mbit/s between the sites",
                            a->how.link_mbps);
    case SPEED_BOUND_HOST:
        return json_sprintf("the speed is limited to %lld MiB/s by migration.bandwidth_mib_s on %s",
                            (long long)source->migration_limit_mib_s, source->name);
    case SPEED_BOUND_OPTIONAL:
        return json_sprintf("the speed is limited to %d %% of the link of %lld Mbit/s, which "
                            "leaves the rest for guests and storage",
                            SPEED_OPTIONAL_PERCENT, link_mbps);
    case SPEED_BOUND_SETTING:
        return json_sprintf("the speed is limited to %u MiB/s by %s", a->how.bandwidth_mib_s,
                            predict_describe_bandwidth_setting(m, a));
    }
    return NULL;
}

static bool has_note(const json_t *notes, const json_t *note)
{
    JSON_EACH (other, notes)
        if (json_equal(other, note))
            return true;
    return false;
}

static void add_notes(const struct model *m, const struct planner_result *r,
                      describe_action *describe, json_t *notes)
{
    size_t limit = json_array_size(notes) + NOTES_MAX;
    for (int i = 0; i < r->n_actions && json_array_size(notes) < limit; i++) {
        json_t *note = describe(m, &r->actions[i]);
        if (note != NULL && !has_note(notes, note))
            json_array_append(notes, note);
        json_decref(note);
    }
}

void transfer_notes_write(const struct model *m, const struct planner_result *r, json_t *forecast)
{
    for (int i = 0; i < r->n_actions; i++) {
        if (!predict_action_assumes_link_speed(m, &r->actions[i]))
            continue;
        json_object_set_new(forecast, "assumed_link_mbps", json_integer(SPEED_ASSUMED_LINK_MBPS));
        break;
    }
    json_t *notes = json_array();
    add_notes(m, r, describe_long_handover, notes);
    add_notes(m, r, describe_likely_abort, notes);
    add_notes(m, r, describe_replaced_settings, notes);
    add_notes(m, r, describe_speed, notes);
    add_notes(m, r, describe_disk_speed, notes);
    if (json_array_size(notes) > 0)
        json_object_set(forecast, "transfer_notes", notes);
    json_decref(notes);
}
