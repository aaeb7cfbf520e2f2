#include "agent/core/planning/exported.h"

#include "agent/core/model/fleet.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/shipped.h"
#include "planner/core/plan_request.h"
#include "proto/json_write.h"

#define NEW_POLICY "*" /* no policy can have this name */

/* The tools have the shipped sources, so those need not be sent. */
static json_t *describe_version(const char *name, const char *source, size_t len)
{
    json_t *params = NULL;
    settings_read(source, len, &params, NULL, &(struct err){0});
    json_t *entry = json_pack("{s:s, s:o*}", "name", name, "params", params);
    if (!shipped_is_unchanged(name, source, len))
        json_object_set_new(entry, "source", json_stringn(source, len));
    return entry;
}

static void add_policy(const struct planning *planning, const struct state *state,
                       const Skein__PolicyRecord *record, json_t *active, json_t *inactive)
{
    char digest[HASH_HEX_SIZE];
    size_t len;
    /* The previous version runs if the active one is broken. */
    const struct evaluator *e = planning_find_evaluator(planning, record->name, false);
    const char *source = e != NULL ? planning_get_source(planning, e, state, &len, digest) : NULL;
    if (source != NULL && library_is_on(state_library(state), record->name)) {
        json_array_append_new(active, describe_version(record->name, source, len));
        return;
    }
    const Skein__PolicyVersion *v = record->shadow != NULL ? record->shadow : record->active;
    if (v != NULL)
        json_array_append_new(
            inactive, describe_version(record->name, (const char *)v->source.data, v->source.len));
}

static void add_policies(const struct planning *planning, const struct state *state, json_t *terms)
{
    json_t *decision_state = json_put_object(terms, "decision_state");
    json_t *active = json_put_array(decision_state, "active");
    json_t *inactive = json_put_array(decision_state, "inactive");
    Skein__PolicyRecord *const *records = NULL;
    size_t n = library_records(state_library(state), &records);
    json_array_clear(active);
    for (size_t i = 0; i < n; i++)
        add_policy(planning, state, records[i], active, inactive);
}

struct fleet_model *planning_export_fleet(const struct planning *planning, struct step *s,
                                          const struct view *view, const struct state *state,
                                          const char *policy)
{
    const struct arbiter a = planning_get_arbiter(planning, s, view, state);
    const char *name = policy != NULL ? policy : NEW_POLICY;
    const struct purpose purpose = {.policy = name,
                                    .drains = planning_is_drain_policy(planning, name),
                                    .terms = proposal_get_first_terms(&a, name)};
    uint64_t seed = purpose.drains ? PLAN_REQUEST_SEED : step_random(s);
    /* Only a purpose with a request can fail. */
    struct fleet_model *fleet =
        planning_build_fleet(planning, s, view, state, &purpose, seed, &(struct err){0});
    if (policy == NULL)
        fleet_add_alerts(fleet, state, NULL, &s->now);
    add_policies(planning, state, fleet->terms);
    return fleet;
}
