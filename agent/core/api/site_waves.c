#include "agent/core/api/site_waves.h"

#include "planner/core/site_report.h"
#include "planner/core/site_waves.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static json_t *get_report(const struct api_context *c, const struct plan *plan)
{
    json_t *report = NULL;
    api_show_plan_report(c, &(struct api_request){.id = plan->body->id}, &report, &(struct err){0});
    return report;
}

static int64_t get_figure(const json_t *doc, const char *key)
{
    return json_is_number(json_at(doc, key)) ? (int64_t)json_number_value(json_at(doc, key))
                                             : QUANTITY_UNKNOWN;
}

static json_t *get_figures(const json_t *doc)
{
    return site_wave_totals(get_figure(doc, "transferred_mib"), get_figure(doc, "duration_ms"),
                            get_figure(doc, "downtime_ms"));
}

static json_t *describe_move(const json_t *m)
{
    bool lost_approval = json_path_equals(m, "state", "CANCELLED") &&
                         json_path_equals(m, "code", err_name(ERR_EXPIRED));
    const char *message =
        lost_approval ? "the drain was paused, or an approval expired" : text_at(m, "message");
    return json_pack("{s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:o, s:o}", "vm", text_at(m, "vm"),
                     "uuid", text_at(m, "uuid"), "from", text_at(m, "from"), "to", text_at(m, "to"),
                     "state", text_at(m, "state"), "message", message, "predicted",
                     get_figures(json_at(m, "predicted")), "measured", get_figures(m));
}

static json_t *describe_wave(const struct api_context *c, const struct plan *plan)
{
    _cleanup_json_ json_t *report = get_report(c, plan);
    json_t *moves = json_array();
    JSON_EACH (m, json_at(report, "moves"))
        json_array_append_new(moves, describe_move(m));
    return json_pack("{s:s, s:s?, s:s?, s:o}", "plan", plan->body->id, "state",
                     text_at(report, "state"), "starts_at", text_at(report, "started_at"), "moves",
                     moves);
}

/* A rollback is a plan of its own, and does not change the state of the wave. */
static void mark_rolled_back(const struct api_context *c, const json_t *summary, json_t *waves)
{
    const json_t *wave = json_find_object_by_string(waves, "plan", text_of(summary, "rolls_back"));
    if (wave == NULL)
        return;
    _cleanup_json_ json_t *report = get_report(c, state_plan(c->state, text_of(summary, "id")));
    JSON_EACH (returned, json_at(report, "moves")) {
        json_t *move =
            json_find_object_by_string(json_at(wave, "moves"), "uuid", text_of(returned, "uuid"));
        if (move != NULL && json_path_equals(returned, "state", "SUCCEEDED"))
            json_put_string(move, "rolled_back_by", text_of(summary, "id"));
    }
}

/* A VM that has returned to the old site can migrate in several waves. */
static void count_vms_once(json_t *doc)
{
    _cleanup_json_ json_t *vms = json_object();
    JSON_EACH (wave, json_at(doc, "waves"))
        JSON_EACH (move, json_at(wave, "moves"))
            if (json_path_equals(move, "state", "SUCCEEDED"))
                json_put_flag(vms, text_of(move, "uuid"), true);
    json_object_set(doc, "migrations", json_at(doc, "vms"));
    json_put_integer(doc, "vms", (json_int_t)json_object_size(vms));
}

int api_show_site_waves(const struct api_context *c, const struct api_request *r, json_t **ret,
                        struct err *err)
{
    _cleanup_(freep) char *site = api_query_text(r->query, "site");
    _cleanup_(freep) char *to_site = api_query_text(r->query, "to_site");
    if (site == NULL || to_site == NULL)
        return err_set(err, ERR_INVALID, "the parameters \"site\" and \"to_site\" are required");
    _cleanup_(freep) char *reason = xasprintf(SITE_DRAIN_REASON, site, to_site);
    json_t *waves = json_array();
    FOR_EACH_PLAN (plan, c->state) {
        _cleanup_json_ json_t *summary = plan_summary(plan);
        if (text_at(summary, "policy") == NULL && json_path_equals(summary, "reason", reason))
            json_array_append_new(waves, describe_wave(c, plan));
        mark_rolled_back(c, summary, waves);
    }
    *ret = json_pack("{s:o}", "waves", waves);
    site_report_add_totals(*ret, "predicted");
    site_report_add_totals(*ret, "measured");
    count_vms_once(*ret);
    return 0;
}
