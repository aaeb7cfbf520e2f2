/* estimate_year.c - the saving of a year. Every yearly figure is scaled from a replay of days and
 * nights, because a host that is not needed stays in standby by day too. */
#include "agent/ctl/policy/estimate_parts.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/model/profile.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define WEEK_SAMPLES ((int)(7 * ESTIMATE_DAY_MS / PROFILE_EVERY))
#define WEEK_VMS_MAX 1000 /* the replay of a larger cluster would delay the command by minutes */
#define DAYS_IN_YEAR 365

/* Scales the present load of each VM to the cluster's usual load. Returns false if that is unknown
 * for any sample. */
static bool apply_usual_load(struct trace *t, const json_t *week, bool assumes_idle)
{
    struct profile profile;
    bool is_complete = true;
    milli present = 0;
    profile_init(&profile);
    profile_take(&profile, week);
    for (int v = 0; v < t->n_vms; v++)
        present = sat_add(present, known_or_zero(t->used[trace_cell(t, 0, v)]));
    for (int s = 0; s < t->n_samples; s++) {
        milli usual = profile_at(&profile, t->at[s]);
        if (usual == QUANTITY_UNKNOWN) {
            is_complete = false;
            usual = assumes_idle ? 0 : present;
        }
        for (int v = 0; v < t->n_vms && present > 0; v++) {
            milli *used = &t->used[trace_cell(t, s, v)];
            if (*used != QUANTITY_UNKNOWN)
                *used = sat_mul(*used, usual) / present;
        }
    }
    return is_complete;
}

int estimate_week(const json_t *snapshot, const struct estimate_request *request, json_t **ret,
                  struct err *err)
{
    size_t n_vms = json_array_size(json_at(snapshot, "vms"));
    if (n_vms > WEEK_VMS_MAX)
        return err_set(err, ERR_LIMIT, "for the saving of a year, run skein survey with a history");
    _cleanup_(trace_freep) struct trace *t = xcalloc(1, sizeof *t);
    t->base = json_deep_copy(snapshot);
    t->n_hosts = (int)json_array_size(json_at(snapshot, "hosts"));
    t->n_vms = (int)n_vms;
    estimate_make_baseline(t->base);
    msec midnight = time_at(snapshot, "taken_at") / ESTIMATE_DAY_MS * ESTIMATE_DAY_MS;
    trace_allocate_samples(t, MAX(midnight, ESTIMATE_DAY_MS), PROFILE_EVERY, WEEK_SAMPLES);
    t->is_gap = xcalloc((size_t)WEEK_SAMPLES, sizeof *t->is_gap);
    for (int v = 0; v < t->n_vms; v++)
        trace_hold_load(t, v);
    bool is_usual = apply_usual_load(t, json_at(snapshot, "history.week"), request->assumes_idle);
    if (estimate_history(t, request, ret, err) < 0)
        return -(int)err->code;
    json_put_integer(*ret, "days", 7);
    json_put_flag(*ret, "usual_load", is_usual);
    return 0;
}

double estimate_yearly_kwh(const json_t *history)
{
    double days = json_number_value(json_at(history, "days"));
    return days > 0 ? json_number_value(json_at(history, "kwh")) * DAYS_IN_YEAR / days : 0;
}

json_t *estimate_list_surplus_hosts(const json_t *history)
{
    json_t *names = json_array();
    JSON_EACH (host, json_at(history, "hosts"))
        if (json_path_is_true(host, "never_needed"))
            json_array_append(names, json_at(host, "host"));
    return names;
}
