/* roll_options.c - what a rolling update adds to the planning of its drains. */
#include "agent/core/planning/planning.h"
#include "planner/core/round.h"
#include "proto/json_read.h"

json_t *planning_list_hosts_awaiting_update(const Skein__Roll *roll)
{
    json_t *names = json_array();
    for (size_t i = 0; i < roll->n_hosts; i++)
        if (roll->hosts[i]->stage == ROLL_STAGE(WAITS))
            json_array_append_new(names, json_string(roll->hosts[i]->host));
    return names;
}

json_t *planning_get_rolling_update_drain_options(const struct state *state)
{
    const Skein__Roll *roll = state_roll(state);
    if (roll_count(roll, ROLL_STAGE(DRAINS)) + roll_count(roll, ROLL_STAGE(WORKS)) == 0)
        return NULL;
    return json_pack("{s:o, s:I}", "waiting", planning_list_hosts_awaiting_update(roll), "n_plus",
                     (json_int_t)state_roll_terms(state)->n_plus);
}

void planning_roll_prefer(const struct state *state, struct fleet_model *fleet)
{
    _cleanup_json_ json_t *terms = planning_get_rolling_update_drain_options(state);
    if (terms != NULL)
        round_prefer(fleet, json_object_get(terms, "waiting"), state_roll_terms(state)->n_plus);
}
