/* estimate_history.c - the saving over a fleet's history, in total and for each night. */
#include <math.h>

#include "agent/ctl/policy/estimate_parts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* A leader makes one small plan after another. The replay evaluates less often, so its plans grow
 * with a large fleet. */
#define LARGE_FLEET_VMS 200
#define VMS_PER_MOVE 5

static json_t *rounded(double value)
{
    return canon_milli(llround(value * 1000));
}

static json_t *kwh(double joules)
{
    return rounded(joules / ENERGY_JOULES_PER_KWH);
}

static json_t *describe_totals(const struct replay *r)
{
    const struct replay_totals *sum = replay_totals(r);
    double unmet = sum->asked > 0 ? (sum->unmet + sum->unmet_moving) / sum->asked : 0;
    return json_pack("{s:o, s:o, s:o}", "kwh", kwh(sum->joules), "unmet_pct", rounded(100 * unmet),
                     "overloaded_minutes", rounded(sum->overloaded_s / 60));
}

static msec find_end(const struct replay *r, const struct replay_standby *standby)
{
    return standby->until != 0 ? standby->until : replay_now(r);
}

/* Returns true if the host entered standby once, early in the replay, and never woke. */
static bool is_never_needed(const struct replay *r, const struct trace *t, const json_t *periods)
{
    const json_t *period = json_array_get(periods, 0);
    if (json_array_size(periods) != 1 || time_at(period, "until") < replay_now(r) / 1000 * 1000)
        return false;
    msec before = time_at(period, "from") - t->at[0];
    msec asleep = replay_now(r) - time_at(period, "from");
    return asleep >= 2 * ESTIMATE_DAY_MS && asleep > before;
}

static json_t *list_hosts(const struct replay *r, const struct trace *t)
{
    int n;
    const struct replay_standby *standbys = replay_standbys(r, &n);
    json_t *list = json_array();
    JSON_EACH_AT (h, doc, json_at(t->base, "hosts")) {
        json_t *periods = json_array();
        msec total = 0;
        for (int i = 0; i < n; i++) {
            if (standbys[i].host != (int)h)
                continue;
            msec from = standbys[i].from, until = find_end(r, &standbys[i]);
            total += until - from;
            json_array_append_new(periods, json_pack("{s:s, s:s}", "from", TIME_TEXT(from), "until",
                                                     TIME_TEXT(until)));
        }
        json_array_append_new(
            list, json_pack("{s:b, s:s*, s:s, s:b, s:o, s:o, s:o}", "never_needed",
                            is_never_needed(r, t, periods), "stays_awake",
                            text_at(doc, "power.stays_awake"), "host", text_of(doc, "name"),
                            "voter", json_path_is_true(doc, "voter"), "idle_watts",
                            rounded(energy_model_from_host(doc).watts[0]), "standby_hours",
                            rounded((double)total / ESTIMATE_HOUR_MS), "periods", periods));
        struct replay_host host;
        replay_host(r, (int)h, &host);
        json_object_set_new(json_array_get(list, h), "gib_written",
                            rounded(host.written_mib / 1024));
    }
    return list;
}

/* A night, and the time from its end to the next night. */
struct night {
    double joules, day_joules;
    int migrations, day_migrations, most_hosts;
    msec until;
};

/* Returns the local day, counted from 1970, on which the last night began. */
static int64_t find_night_number(const struct estimator *e, msec at)
{
    return (estimator_to_local_time(e, at) - (msec)e->night.from * 60000) / ESTIMATE_DAY_MS;
}

static int count_hosts_in_standby(const struct replay *r, msec at)
{
    int n, count = 0;
    const struct replay_standby *standbys = replay_standbys(r, &n);
    for (int i = 0; i < n && standbys[i].from <= at; i++)
        count += at < find_end(r, &standbys[i]);
    return count;
}

static json_t *describe_night(const struct night *night, int64_t number)
{
    return json_pack("{s:o, s:s, s:o, s:o, s:i, s:i, s:i}", "date",
                     json_sprintf("%.10s", TIME_TEXT(number * ESTIMATE_DAY_MS)), "until",
                     TIME_TEXT(night->until), "kwh", kwh(night->joules), "day_kwh",
                     kwh(night->day_joules), "migrations", night->migrations, "day_migrations",
                     night->day_migrations, "standby_hosts", night->most_hosts);
}

static json_t *list_nights(const struct estimator *e, const struct replay *baseline, msec step)
{
    int n, n_moves, next_move = 0;
    const struct replay_row *with = replay_rows(e->replay, &n),
                            *without = replay_rows(baseline, &n);
    const struct replay_move *moves = replay_moves(e->replay, &n_moves);
    struct night night = {0};
    double saved_before = 0;
    json_t *list = json_array();
    for (int i = 0; i < n; i++) {
        double saved = without[i].joules - with[i].joules - saved_before;
        int migrations = 0;
        saved_before += saved;
        night.until = with[i].at + step;
        for (; next_move < n_moves && moves[next_move].at <= night.until; next_move++)
            migrations++;
        if (estimator_is_night(e, with[i].at)) {
            night.joules += saved;
            night.migrations += migrations;
            night.most_hosts = MAX(night.most_hosts, count_hosts_in_standby(e->replay, with[i].at));
        } else {
            night.day_joules += saved;
            night.day_migrations += migrations;
        }
        int64_t number = find_night_number(e, with[i].at);
        if (i + 1 == n || find_night_number(e, night.until) > number) {
            json_array_append_new(list, describe_night(&night, number));
            night = (struct night){0};
        }
    }
    return list;
}

static json_t *describe(const struct estimator *e, const struct trace *t,
                        const struct replay *baseline)
{
    const struct replay_totals *sum = replay_totals(e->replay);
    json_t *result = json_pack(
        "{s:o, s:o, s:o, s:I, s:I, s:o, s:o, s:o, s:o, s:o, s:f, s:[], s:[]}", "kwh",
        kwh(replay_totals(baseline)->joules - sum->joules), "with", describe_totals(e->replay),
        "without", describe_totals(baseline), "migrations", (json_int_t)sum->migrations, "wake_ups",
        (json_int_t)sum->wakes, "standby_host_hours", rounded(sum->standby_s / 3600), "hosts",
        list_hosts(e->replay, t), "nights", list_nights(e, baseline, t->last), "window",
        estimator_describe_night(e), "power", estimate_count_power_sources(t->base),
        "standby_watts", e->request->standby_watts, "policies", "warnings");
    json_object_set_new(result, "gib_written", rounded(sum->written_mib / 1024));
    for (int i = 0; i < e->backtest.n_policies; i++) {
        const struct backtest_policy *p = &e->backtest.policies[i];
        json_array_append_new(json_at(result, "policies"), json_string(p->name));
        if (p != e->balancer)
            json_object_update(json_put_object(result, "params"), json_at(p->manifest, "params"));
        if (p->errors > 0)
            json_array_append_new(
                json_at(result, "warnings"),
                json_sprintf(
                    "Warning: the policy %s failed %d times, so the result is unreliable: %s",
                    p->name, p->errors, p->last_error));
    }
    return result;
}

int estimate_history(const struct trace *t, const struct estimate_request *request, json_t **ret,
                     struct err *err)
{
    _cleanup_(estimator_done) struct estimator e = {.request = request};
    _cleanup_(replay_freep) struct replay *baseline = NULL;
    int max_moves = t->n_vms > LARGE_FLEET_VMS ? t->n_vms / VMS_PER_MOVE : 0;
    if (estimator_load(&e, max_moves, err) < 0 || estimator_start(&e, t, err) < 0 ||
        estimator_run(&e, t, err) < 0 || replay_new(t, &baseline, err) < 0)
        return -(int)err->code;
    while (!replay_ended(baseline))
        replay_advance(baseline);
    *ret = describe(&e, t, baseline);
    return 0;
}
