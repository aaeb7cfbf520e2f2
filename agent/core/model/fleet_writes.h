/* fleet_writes.h - the write budget (write_budget.h) and each host's charge. Pure.
 *
 * The leader adds a charge to the report of a copy, and the voters add it to the host's record. */
#ifndef SKEIN_AGENT_CORE_MODEL_FLEET_WRITES_H
#define SKEIN_AGENT_CORE_MODEL_FLEET_WRITES_H

#include "agent/core/state/state.h"
#include "planner/core/model/fleet_model.h"

/* Sets report->charge to `storage` if power saving has copied disks, and otherwise to NULL. vm is
 * NULL if no host reports the VM. */
void fleet_charge_report(Skein__ActionReport *report, const struct plan_body *body,
                         const struct plan_move *move, const Skein__VmDetail *vm,
                         const struct step *s, Skein__WriteCharge *storage);

/* Sets `written_mib` of the hosts, and the limit if it is not the default. */
void fleet_add_writes(struct fleet_model *fleet, const struct state *state,
                      const struct moment *now);

#endif
