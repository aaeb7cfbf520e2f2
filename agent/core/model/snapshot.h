/* snapshot.h - the view and the shared state frozen into skein.snapshot/1.
 * Pure. Only what is known is there; the rest is absent, never 0. The same view, state, time and
 * seed give the same canonical bytes: hosts are sorted by name, VMs by UUID, tags are objects. */
#ifndef SKEIN_AGENT_CORE_MODEL_SNAPSHOT_H
#define SKEIN_AGENT_CORE_MODEL_SNAPSHOT_H

#include <jansson.h>

#include "agent/core/base/step.h"
#include "agent/core/fleet/view.h"

struct moment;
struct plan;
struct plan_item;
struct state;

#define SNAPSHOT_HUMAN_MS                                                                          \
    3600000 /* of the world: where a person moved a VM, policies that only improve leave it */
#define SNAPSHOT_SCHEMA "skein.snapshot/1"

/* A new reference. Hosts that were silent for longer than conf's stale_after (and those of which
 * only the name is known) are "offline"; a VM seen on two hosts appears once, where it runs;
 * domains that are being received appear as in_flight only. in_flight: the actions of ongoing plans
 * that hold a permit or run, {vm, uuid, from, to, plan, action, state}. */
json_t *snapshot_make(const struct view *view, const struct state *state, const struct step *s,
                      uint64_t seed);

/* Returns a new snapshot with only the hosts, the VMs and the active user-defined rules. */
json_t *snapshot_build_for_placement_rules(const struct view *view, const struct state *state,
                                           const struct step *s);

/* Does this action count among the hour's moves: has it moved a VM in the last one, or is it to? */
bool snapshot_counts_move(const struct plan *p, const struct plan_item *item,
                          const struct moment *now);

/* Does it sleep, by its own last word, or (where nobody here has heard it) by what was agreed on?
 */
bool snapshot_sleeps(const struct view_host *host, const struct state *state, const struct step *s);
/* Returns a name such as "up", or NULL for a state that only a newer agent knows. */
const char *snapshot_host_state_name(Skein__HostState state);
/* One host as the snapshot shows it; a new reference. */
json_t *snapshot_host(const struct view_host *host, const struct state *state,
                      const struct step *s);
/* Every VM once, with what the shared state tells of its moves; a new reference. only: the host
 * whose VMs are wanted; NULL: all. */
json_t *snapshot_vms(const struct view *view, const struct state *state, const struct moment *now,
                     const char *only);
/* Into its hosts: the alerts that this policy may see; NULL: any policy. */
void snapshot_put_alerts(json_t *snapshot, const struct state *state, const char *policy,
                         const struct moment *now);
json_t *snapshot_alert(const Skein__Alert *alert, const struct moment *now); /* a new reference */

#endif
