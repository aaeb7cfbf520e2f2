/* site_forecast.c - builds the forecast and the report of a site drain. */
#include "agent/ctl/common/preview.h"
#include "agent/ctl/orders/site_drain.h"
#include "planner/core/site_waves.h"
#include "proto/canon.h"

/* The sums of the VMs that move, or have moved. key: "predicted" or "measured". */
static void put_totals(json_t *doc, const char *key)
{
    const json_t *waves = json_object_get(doc, "waves");
    int64_t vms = 0, mib = 0, ms = 0, downtime_ms = 0;
    JSON_EACH (wave, waves) {
        JSON_EACH (move, json_object_get(wave, "moves")) {
            const json_t *f = json_object_get(move, key);
            if (strcmp(text_or(move, "state", "SUCCEEDED"), "SUCCEEDED") != 0)
                continue;
            vms++;
            mib = sat_add(mib, MAX(number_at(f, "mib"), (int64_t)0));
            ms = sat_add(ms, MAX(number_at(f, "ms"), (int64_t)0));
            downtime_ms = MAX(downtime_ms, number_at(f, "downtime_ms"));
        }
    }
    json_object_set_new(doc, "vms", json_integer(vms));
    json_object_set_new(doc, key, site_wave_totals(mib, ms, downtime_ms));
}

/* ---- the forecast ---- */

int site_forecast(const struct cli *cli, json_t *order, bool with_shut_off, json_t **ret,
                  struct err *err)
{
    json_t *request = json_pack("{s:s, s:o, s:b}", "kind", "wave", "order", json_copy(order),
                                "shut_off", with_shut_off);
    if (preview_fetch_plan(cli, request, ret, err) < 0)
        return -(int)err->code;
    put_totals(*ret, "predicted");
    return 0;
}

/* ---- the report ---- */

static json_t *reported_figures(const json_t *o)
{
    return site_wave_totals(number_at(o, "transferred_mib"), number_at(o, "duration_ms"),
                            number_at(o, "downtime_ms"));
}

static int add_reported_wave(const struct cli *cli, const char *id, json_t *waves, struct err *err)
{
    _cleanup_json_ json_t *report = NULL;
    if (cli_http_get_json(cli, &report, err, "/v1/plans/%s/report", id) < 0)
        return -(int)err->code;
    const json_t *reported = json_object_get(report, "moves");
    json_t *moves = json_array();
    JSON_EACH (m, reported) {
        bool lost_approval = strcmp(text_or(m, "state", ""), "CANCELLED") == 0 &&
                             strcmp(text_or(m, "code", ""), err_name(ERR_EXPIRED)) == 0;
        const char *message =
            lost_approval ? "the drain was paused, or an approval expired" : text_at(m, "message");
        json_array_append_new(moves,
                              json_pack("{s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:o, s:o}", "vm",
                                        text_at(m, "vm"), "uuid", text_at(m, "uuid"), "from",
                                        text_at(m, "from"), "to", text_at(m, "to"), "state",
                                        text_at(m, "state"), "message", message, "predicted",
                                        reported_figures(json_object_get(m, "predicted")),
                                        "measured", reported_figures(m)));
    }
    json_array_append_new(waves, json_pack("{s:s, s:s?, s:s?, s:o}", "plan", id, "state",
                                           text_at(report, "state"), "starts_at",
                                           text_at(report, "started_at"), "moves", moves));
    return 0;
}

/* The UUIDs of the VMs whose migration has succeeded become keys of vms. */
static size_t add_moved_vms(const json_t *moves, json_t *vms)
{
    size_t migrations = 0;
    JSON_EACH (m, moves) {
        if (strcmp(text_or(m, "state", ""), "SUCCEEDED") != 0)
            continue;
        json_object_set_new(vms, text_or(m, "uuid", ""), json_true());
        migrations++;
    }
    return migrations;
}

/* A rollback is a plan of its own, and does not change the state of the wave. */
static int mark_rolled_back(const struct cli *cli, const json_t *plan, json_t *waves,
                            struct err *err)
{
    JSON_EACH (wave, waves) {
        const json_t *moves = json_object_get(wave, "moves");
        _cleanup_json_ json_t *report = NULL, *returned = json_object();
        if (!json_equal(json_object_get(plan, "rolls_back"), json_object_get(wave, "plan")))
            continue;
        if (cli_http_get_json(cli, &report, err, "/v1/plans/%s/report", text_of(plan, "id")) < 0)
            return -(int)err->code;
        add_moved_vms(json_object_get(report, "moves"), returned);
        JSON_EACH (move, moves)
            if (json_object_get(returned, text_or(move, "uuid", "")) != NULL)
                json_object_set(move, "rolled_back_by", json_object_get(plan, "id"));
    }
    return 0;
}

/* A VM that has returned to the old site can migrate in several waves. */
static void count_moved_vms(json_t *doc)
{
    const json_t *waves = json_object_get(doc, "waves");
    _cleanup_json_ json_t *vms = json_object();
    size_t migrations = 0;
    JSON_EACH (wave, waves)
        migrations += add_moved_vms(json_object_get(wave, "moves"), vms);
    json_object_set_new(doc, "vms", json_integer((json_int_t)json_object_size(vms)));
    json_object_set_new(doc, "migrations", json_integer((json_int_t)migrations));
}

int site_report(const struct cli *cli, const json_t *remaining, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *reason =
        xasprintf(SITE_DRAIN_REASON, text_at(remaining, "site"), text_at(remaining, "to_site"));
    _cleanup_json_ json_t *answer = NULL, *waves = json_array();
    if (cli_call(cli, "/v1/plans?limit=564", NULL, &answer, err) < 0) /* all that are stored */
        return -(int)err->code;
    const json_t *plans = json_object_get(answer, "plans");
    for (size_t i = json_array_size(plans); i-- > 0;) {
        const json_t *plan = json_array_get(plans, i);
        if (text_at(plan, "policy") == NULL && strcmp(text_or(plan, "reason", ""), reason) == 0 &&
            add_reported_wave(cli, text_or(plan, "id", ""), waves, err) < 0)
            return -(int)err->code;
        if (mark_rolled_back(cli, plan, waves, err) < 0)
            return -(int)err->code;
    }
    json_t *doc = json_deep_copy(remaining);
    json_object_set_new(doc, "kind", json_string("report"));
    json_object_set_new(doc, "vms_left",
                        json_integer(number_at(remaining, "vms") +
                                     (json_int_t)json_array_size(json_at(remaining, "blocked"))));
    json_object_del(doc, "ends_at");
    json_object_del(doc, "mappings");
    json_object_set(doc, "waves", waves);
    put_totals(doc, "predicted");
    put_totals(doc, "measured");
    count_moved_vms(doc);
    *ret = doc;
    return 0;
}
