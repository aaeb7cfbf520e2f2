/* leader/rule_watch.c - checks whether the placement rules are satisfied, for skein rule list and
 * the status. The result does not depend on any policy. */
#include "agent/core/fleet/snapshot.h"
#include "agent/core/leader/leader_priv.h"
#include "planner/check/rule_states.h"

#define RULES_MS 2000     /* minimum interval between checks; hosts sample VMs every 3 s */
#define RULES_MS_PER_VM 3 /* a check reads every VM, so a large cluster is checked less often */

const json_t *leader_get_rule_state(const struct leader *d, const char *rule)
{
    return json_object_get(d->rule_states, rule);
}

void leader_update_rule_states(struct leader *d, struct step *s, const struct view *view,
                               const struct state *state)
{
    Skein__Rule *const *rules;
    size_t n_fresh, n_all;
    if (s->now.mono < d->rules_at || rulebook_rules(state_rulebook(state), &rules) == 0 ||
        !leader_data_fresh(d, s, view, state, &n_fresh, &n_all))
        return;
    _cleanup_json_ json_t *snapshot = snapshot_build_for_placement_rules(view, state, s);
    msec n_vms = (msec)json_array_size(json_object_get(snapshot, "vms"));
    json_decref(d->rule_states);
    d->rule_states = rule_states_compute(snapshot);
    d->rules_at = s->now.mono + RULES_MS + RULES_MS_PER_VM * n_vms;
}
