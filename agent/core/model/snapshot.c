#include "agent/core/model/snapshot.h"

#include "planner/core/model/fleet_json.h"

json_t *snapshot_json(const struct fleet_model *fleet, const struct view *view, struct moment now)
{
    json_t *snapshot = fleet_to_json(fleet);
    json_object_set_new(snapshot, "history", view_history(view, now));
    return snapshot;
}

int snapshot_text(const struct fleet_model *fleet, const struct view *view, struct moment now,
                  char **ret, size_t *ret_len, struct err *err)
{
    _cleanup_(buf_done) struct buf history = {0}, text = {0};
    view_write_history(view, now, &history);
    int rc = fleet_write_text(fleet, history.data, &text, err);
    if (rc < 0)
        return rc;
    *ret_len = text.len;
    *ret = buf_take(&text);
    return 0;
}

json_t *snapshot_make(const struct view *view, const struct state *state, const struct step *s,
                      uint64_t seed)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_build(view, state, s, seed);
    return snapshot_json(fleet, view, s->now);
}

json_t *snapshot_vms(const struct view *view, const struct state *state, const struct moment *now,
                     const char *only)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    fleet_add_vms(fleet, view, state, now, only);
    return fleet_vms_to_json(fleet);
}
