#include "agent/ctl/survey/history.h"

#include <math.h>

#include "agent/ctl/common/duration.h"
#include "agent/ctl/survey/survey_text.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/profile.h"
#include "planner/worker/fork_server.h"
#include "proto/base/clock.h"
#include "proto/json_write.h"

#define DAY_SECONDS ((int64_t)86400)
#define AGE_MAX (20 * (365 * DAY_SECONDS))
#define STEPS_MAX 200000
#define STEP_MAX 3600
#define STANDBY_WATTS_MAX 1000
#define USUAL_PERIOD (30 * DAY_SECONDS)
#define USUAL_STEP "5m"
#define USUAL_PRICE "0.25 EUR"

bool history_is_requested(const struct history_args *a)
{
    return a->access.url != NULL || a->trace != NULL;
}

void history_options_done(struct history_options *o)
{
    json_decref(o->params);
    free(o->local_zone);
    fork_server_free(o->request.stem);
}

static const char *find_misuse(const struct history_args *a)
{
    const char *const for_prometheus[] = {
        a->since,           a->until,          a->step,
        a->load.match,      a->load.cpu_query, a->load.memory_query,
        a->load.power_query};
    for (size_t i = 0; i < ARRAY_SIZE(for_prometheus); i++)
        if (for_prometheus[i] != NULL && a->access.url == NULL)
            return "--since, --until, --step, --match and the queries require --prometheus";
    if (a->access.url != NULL && a->trace != NULL)
        return "give either --prometheus or --trace";
    if (a->trace == NULL && load_files_has_column_options(&a->csv))
        return "the options for CSV require --trace; the night's time zone is --zone";
    if (a->csv.load_unit != NULL && a->trace == NULL && a->load.cpu_query == NULL)
        return "--load-unit requires --trace or --query";
    if (a->trace == NULL && csv_is_unit_of_tables_only(a->csv.load_unit))
        return "this --load-unit requires --trace; scale the --query to cores or percent instead";
    if (a->price != NULL && !history_is_requested(a))
        return "--price requires --prometheus or --trace";
    if (a->voters != NULL && !consists_of(a->voters, "357", 1))
        return "--voters must be the number 3, 5 or 7";
    return NULL;
}

static int read_period(struct history_args *a, struct err *err)
{
    msec now = clock_wall() / 1000 * 1000;
    int64_t until_age = 0;
    if (a->until != NULL && !text_is(a->until, "now") &&
        duration_parse_since_option("--until", a->until, now, AGE_MAX, &until_age, err) < 0)
        return -(int)err->code;
    int64_t since_age = until_age + USUAL_PERIOD;
    if (a->since != NULL &&
        duration_parse_since_option("--since", a->since, now, AGE_MAX, &since_age, err) < 0)
        return -(int)err->code;
    if (duration_parse("--step", a->step != NULL ? a->step : USUAL_STEP, STEP_MAX, &a->load.step,
                       err) < 0)
        return -(int)err->code;
    if (since_age - until_age < a->load.step)
        return err_set(err, ERR_INVALID, "--since must be at least one --step before --until");
    if ((since_age - until_age) / a->load.step >= STEPS_MAX)
        return err_set(err, ERR_LIMIT,
                       "the period has too many steps; use a later --since or a longer --step");
    /* The age of a date includes the present second. */
    a->load.from = now / 1000 + 1 - since_age;
    a->load.until = now / 1000 + 1 - until_age;
    return 0;
}

static bool parse_watts(const char *text, double *ret)
{
    char *end;
    *ret = strtod(text, &end);
    return end != text && end[strspn(end, " Ww")] == '\0' && *ret >= 0 && *ret <= STANDBY_WATTS_MAX;
}

int history_read_options(const struct cli *cli, struct history_args *a, struct history_options *o)
{
    struct err err = {0};
    double standby_watts = ENERGY_STANDBY_WATTS;
    if (find_misuse(a) != NULL)
        return cli_usage(cli, "%s", find_misuse(a));
    if (read_period(a, &err) < 0 || load_files_prepare_options(&a->csv, &err) < 0)
        return cli_usage(cli, "%s", err.msg);
    if (!energy_parse_price(a->price != NULL ? a->price : USUAL_PRICE, &o->price))
        return cli_usage(cli, "--price must be the price of one kWh, such as \"0.30 EUR\"");
    if (a->standby_watts != NULL && !parse_watts(a->standby_watts, &standby_watts))
        return cli_usage(cli, "--standby-watts must be a number from 0 to %d", STANDBY_WATTS_MAX);
    for (const char *const *text = a->params; *text != NULL; text++)
        if (cli_param(cli, *text, &o->params) != 0)
            return 2;
    a->load.is_percent = a->csv.load_unit != NULL && strcasecmp(a->csv.load_unit, "cores") != 0;
    o->args = a;
    o->local_zone = estimate_find_local_zone();
    o->installation =
        (struct installation){.voters = a->voters != NULL ? a->voters[0] - '0' : 0,
                              .adds_bmcs = true,
                              .reserve_sleeps = sleeping_reserve_is_requested(o->params),
                              .adds_witness = true};
    o->request = (struct estimate_request){.policies = a->policies[0] != NULL ? a->policies : NULL,
                                           .params = o->params,
                                           .typed_params = a->params,
                                           .zone = a->zone != NULL ? a->zone : o->local_zone,
                                           .standby_watts = standby_watts,
                                           .stage = "Replaying the history",
                                           .stem = fork_server_new()};
    /* Grafana and spreadsheets write local times, so the table and the night share one zone. */
    if (a->csv.time_zone == NULL &&
        estimate_is_known_zone(text_or(o->params, "zone", o->request.zone)))
        a->csv.time_zone = text_or(o->params, "zone", o->request.zone);
    return 0;
}

static int read_source(const struct history_args *a, struct import *im, struct err *err)
{
    _cleanup_(prometheus_freep) struct prometheus *p = NULL;
    if (a->trace != NULL)
        return load_files_import(im, a->trace, &a->csv, err);
    if (prometheus_new(&a->access, &p, err) < 0)
        return -(int)err->code;
    return prometheus_load_import(p, &a->load, im, err);
}

/* A cluster that knows the weekly pattern packs more cautiously than a new one. Without earlier
 * data, the period's own first week supplies the pattern. Returns its source, or NULL. */
static const char *learn_usual_load(struct trace *t)
{
    struct profile profile;
    int n_samples = (int)MIN(7 * DAY_SECONDS * 1000 / t->last, t->n_samples);
    if (json_at(t->base, "history.week") != NULL)
        return "the week before the period";
    if (n_samples * t->last < 6 * DAY_SECONDS * 1000)
        return NULL;
    profile_init(&profile);
    for (int s = 0; s < n_samples; s++) {
        milli sum = 0;
        for (int v = 0; v < t->n_vms; v++)
            sum += MAX(t->used[trace_cell(t, s, v)], 0);
        if (!t->is_gap[s])
            profile_add(&profile, sum, t->at[s]);
    }
    json_object_set_new(json_put_object(t->base, "history"), "week", profile_json(&profile));
    return "the period's first week";
}

/* A snapshot that was written by hand may omit the ratio, which a plan would then take for 1. */
static void assume_cpu_overcommit(struct import *im)
{
    JSON_EACH (host, json_at(im->trace->base, "hosts")) {
        if (json_at(host, "cpu") == NULL || json_at(host, "cpu.overcommit") != NULL)
            continue;
        json_put_integer(json_at(host, "cpu"), "overcommit", INSTALLED_CPU_OVERCOMMIT);
        import_add_note(im,
                        "Hosts without cpu.overcommit allow %d vCPUs for each core, as agents do "
                        "by default.",
                        INSTALLED_CPU_OVERCOMMIT);
    }
}

static void add_context(const struct history_options *o, const struct trace *t, json_t *report,
                        json_t *history)
{
    int64_t seconds = t->n_samples * t->last / 1000 - number_at(report, "gap_seconds");
    double money = round(history_number(history, "kwh") * o->price.per_kwh * 100) / 100;
    json_object_update_new(
        history, json_pack("{s:O, s:f, s:f, s:f, s:s, s:b, s:b}", "import", report, "days",
                           (double)seconds / DAY_SECONDS, "money", money, "price", o->price.per_kwh,
                           "currency", o->price.currency, "price_assumed", o->args->price == NULL,
                           "memory_replayed", t->memory_mib != NULL));
    json_t *assumptions = json_put_array(history, "assumptions");
    history_say_assumptions(history, assumptions);
    if (o->installation.copies_disks)
        json_array_append_new(assumptions, json_string(SURVEY_COPIES_DISKS));
    for (const char *const *text = o->args->params; *text != NULL; text++)
        json_array_append_new(assumptions, json_sprintf("The parameter %s applies.", *text));
}

/* The voters depend on the reserve, so they are chosen again. */
static json_t *assume_other_reserve(const struct history_options *o, const struct model *m,
                                    const json_t *base)
{
    struct installation how = o->installation;
    json_t *other = json_deep_copy(base);
    how.reserve_sleeps = !how.reserve_sleeps;
    estimate_assume_installed(other, m, &how);
    estimate_make_baseline(other);
    json_object_set(other, "history", json_at(base, "history")); /* the usual load */
    return other;
}

int history_replay(const struct history_options *o, const struct survey_input *in,
                   const json_t *stuck, json_t **ret, struct err *err)
{
    _cleanup_(import_done) struct import im = {0};
    _cleanup_(trace_freep) struct trace *t = NULL;
    _cleanup_json_ json_t *report = NULL, *history = NULL;
    if (import_init(&im, in->text, in->len, err) < 0)
        return -(int)err->code;
    estimate_assume_installed(im.trace->base, in->model, &o->installation);
    estimate_make_baseline(im.trace->base);
    if (read_source(o->args, &im, err) < 0)
        return -(int)err->code;
    assume_cpu_overcommit(&im);
    if (import_finish(&im, &t, &report, err) < 0)
        return -(int)err->code;
    const char *usual_load = learn_usual_load(t);
    _cleanup_json_ json_t *other_base = assume_other_reserve(o, in->model, t->base);
    if (estimate_history(t, &o->request, &history, err) < 0 ||
        history_try_alternatives(t, &o->request, stuck, other_base, history, err) < 0)
        return -(int)err->code;
    json_put_text(history, "usual_load_from", usual_load);
    add_context(o, t, report, history);
    *ret = TAKE_PTR(history);
    return 0;
}
