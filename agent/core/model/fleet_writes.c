#include "agent/core/model/fleet_writes.h"

#include "planner/core/model/write_budget.h"
#include "proto/codec.h"
#include "proto/json_write.h"

/* The transferred data includes the memory, so it counts only if the disks' size is unknown. */
static uint64_t get_written_mib(const Skein__ActionReport *report, const Skein__VmDetail *vm)
{
    if (vm == NULL || vm->local_disk_mib == 0)
        return report->transferred_mib;
    return vm->local_disk_mib - MIN(report->saved_mib, vm->local_disk_mib);
}

void fleet_charge_report(Skein__ActionReport *report, const struct plan_body *body,
                         const struct plan_move *move, const Skein__VmDetail *vm,
                         const struct step *s, Skein__WriteCharge *storage)
{
    report->charge = NULL;
    if (s->cluster_version < CLUSTER_VERSION_0_8 || !body->saves_power)
        return;
    if (move->type != PLAN_MIGRATE || move->how.storage == MIGRATE_STORAGE_NONE ||
        report->state != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        return;
    skein__write_charge__init(storage);
    CODEC_SET(storage, mib, get_written_mib(report, vm));
    CODEC_SET(storage, at_ms, (uint64_t)moment_world(&s->now));
    report->charge = storage;
}

void fleet_add_writes(struct fleet_model *fleet, const struct state *state,
                      const struct moment *now)
{
    int64_t budget_gib =
        write_budget_parse_setting(settings_get(state_settings(state), WRITE_BUDGET_KEY));
    if (budget_gib != WRITE_BUDGET_DEFAULT_GIB)
        json_object_set_new(json_put_object(fleet->terms, "limits"), "write_budget_gib",
                            json_integer(budget_gib));
    FOR_EACH_FLEET_HOST (h, fleet) {
        const Skein__HostPower *record = state_power(state, h->name);
        if (record == NULL || record->charge == NULL)
            continue;
        const struct write_charge charge = {sat_signed(record->charge->mib),
                                            sat_signed(record->charge->at_ms)};
        int64_t mib = write_budget_get_unpaid_mib(charge, budget_gib, moment_world(now));
        if (mib > 0)
            h->written_mib = mib;
    }
}
