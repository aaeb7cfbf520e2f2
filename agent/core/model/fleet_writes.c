#include "agent/core/model/fleet_writes.h"

#include "agent/core/model/reported.h"
#include "planner/core/model/write_budget.h"
#include "proto/json_write.h"

static bool has_copied_disks(const struct plan_item *item)
{
    return item->move->type == PLAN_MIGRATE && item->move->how.storage != MIGRATE_STORAGE_NONE &&
           plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
}

/* The transferred data includes the memory, so it counts only for a VM that is gone. */
static int64_t get_written_mib(const struct fleet_model *fleet, const struct plan_item *item)
{
    const struct model_vm *vm = fleet_find_vm(fleet, item->move->uuid);
    if (vm == NULL || vm->local_disk_mib <= 0)
        return sat_signed(item->report->transferred_mib);
    return MAX(vm->local_disk_mib - sat_signed(item->report->saved_mib), (int64_t)0);
}

void fleet_add_writes(struct fleet_model *fleet, const struct state *state,
                      const struct moment *now)
{
    int64_t budget_gib =
        write_budget_parse_setting(settings_get(state_settings(state), WRITE_BUDGET_KEY));
    if (budget_gib != WRITE_BUDGET_DEFAULT_GIB)
        json_object_set_new(json_put_object(fleet->terms, "limits"), "write_budget_gib",
                            json_integer(budget_gib));
    _cleanup_(freep) struct write_charge *charges = xcalloc(fleet->n_hosts + 1, sizeof *charges);
    FOR_EACH_PLAN (p, state)
        for (size_t i = 0; p->body->saves_power && i < p->body->n_moves; i++) {
            const struct plan_item *item = &p->items[i];
            const struct model_host *host = fleet_find_host(fleet, item->move->to);
            if (host == NULL || !has_copied_disks(item))
                continue;
            write_budget_charge(&charges[host - fleet->hosts], budget_gib,
                                get_written_mib(fleet, item),
                                sat_signed(in_world(now, item->report->ended_at_ms)));
        }
    for (size_t h = 0; h < fleet->n_hosts; h++) {
        int64_t mib = write_budget_get_unpaid_mib(charges[h], budget_gib, moment_world(now));
        if (mib > 0)
            fleet->hosts[h].written_mib = mib;
    }
}
