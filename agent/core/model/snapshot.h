/* snapshot.h - the fleet and its history as skein.snapshot/1, for files, the API and workers. Pure.
 * An unknown fact is absent. The same view, state, time and seed give the same text. */
#ifndef SKEIN_AGENT_CORE_MODEL_SNAPSHOT_H
#define SKEIN_AGENT_CORE_MODEL_SNAPSHOT_H

#include <jansson.h>

#include "agent/core/base/step.h"
#include "agent/core/fleet/view.h"
#include "agent/core/model/fleet.h"

struct moment;
struct plan;
struct plan_item;
struct state;

#define SNAPSHOT_HUMAN_MS                                                                          \
    3600000 /* of the world: where a person moved a VM, policies that only improve leave it */

/* Writes the canonical text, which the caller frees. */
int snapshot_text(const struct fleet_model *fleet, const struct view *view, struct moment now,
                  char **ret, size_t *ret_len, struct err *err);

/* Returns a new reference. Hosts and VMs keep the fleet's order. */
json_t *snapshot_json(const struct fleet_model *fleet, const struct view *view, struct moment now);

/* Returns snapshot_json() of fleet_build(). */
json_t *snapshot_make(const struct view *view, const struct state *state, const struct step *s,
                      uint64_t seed);

/* Does this action count among the hour's moves: has it moved a VM in the last one, or is it to? */
bool snapshot_counts_move(const struct plan *p, const struct plan_item *item,
                          const struct moment *now);

/* Returns a name such as "up", or NULL for a state that only a newer agent knows. */
const char *snapshot_host_state_name(Skein__HostState state);
/* Every VM once, with what the shared state tells of its moves; a new reference. only: the host
 * whose VMs are wanted; NULL: all. */
json_t *snapshot_vms(const struct view *view, const struct state *state, const struct moment *now,
                     const char *only);
json_t *snapshot_alert(const Skein__Alert *alert, const struct moment *now); /* a new reference */

#endif
