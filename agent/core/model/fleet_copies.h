/* fleet_copies.h - adds to the files of each VM whether they move by difference, and how much of
 * them the hosts' kept copies probably have. Pure.
 *
 * A VM's rate of change comes from its last return to a host, as the stored plans record it. */
#ifndef SKEIN_AGENT_CORE_MODEL_FLEET_COPIES_H
#define SKEIN_AGENT_CORE_MODEL_FLEET_COPIES_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"
#include "planner/core/model/fleet_model.h"

/* Call this after fleet_add_files(). state may be NULL. */
void fleet_add_kept_copies(struct fleet_model *fleet, const struct view *view,
                           const struct state *state, const struct step *s);

#endif
