/* query_summary.c - what happened in the last night or another period, and what it saved. */
#include <math.h>

#include "agent/core/archive/saving.h"
#include "agent/core/base/health.h"
#include "agent/io/archive/alarms.h"
#include "agent/io/archive/queries.h"
#include "agent/io/http/query.h"
#include "proto/canon.h"
#include "proto/finding.h"
#include "proto/json_write.h"

#define ALARMS_MAX 100
#define ALARMS_RANKED_MAX 20000 /* bounds the work for a long period */
#define DAY_MS ((msec)86400000)

struct peak {
    enum archive_host_metric metric;
    char host[HV_NAME_MAX]; /* "": nothing was measured */
    milli value;
    int64_t index; /* of the slot */
};

struct standby_host {
    struct archive_cell standby, saved;
    json_t *periods;
    int64_t period_end; /* of the last period */
};

struct summary {
    struct archive_range range;
    int64_t until;
    struct archive_cell cluster[ARCHIVE_N_HOST_METRICS];
    struct peak hottest, busiest;
    json_t *indexes; /* into `hosts`, by name */
    struct standby_host *hosts;
    size_t n_hosts, cap_hosts;
};

/* ---- peaks ---- */

static void update_peak(void *arg, int64_t index, const struct archive_row *row)
{
    struct peak *peak = arg;
    milli value =
        archive_cell_max(archive_row_cell(row, peak->metric), &archive_host_metrics[peak->metric]);
    if (value == QUANTITY_UNKNOWN || (peak->host[0] != '\0' && value <= peak->value))
        return;
    snprintf(peak->host, sizeof peak->host, "%s", row->key);
    peak->value = value;
    peak->index = index;
}

static json_t *peak_json(struct archive *archive, const struct summary *s, const struct peak *peak,
                         const char *unit)
{
    if (peak->host[0] == '\0')
        return NULL;
    const struct archive_peak slot = {.shard = SHARD_HOSTS,
                                      .key = peak->host,
                                      .cell = peak->metric,
                                      .metric = &archive_host_metrics[peak->metric],
                                      .value = peak->value,
                                      .index = peak->index};
    int64_t at = archive_find_peak_time(archive, &s->range, slot);
    return json_pack("{s:s, s:o, s:o}", "host", peak->host, "at", archive_time_json(at), unit,
                     canon_milli(peak->value));
}

/* ---- standby ---- */

static struct standby_host *find_or_add_host(struct summary *s, const char *name)
{
    const json_t *index = json_object_get(s->indexes, name);
    if (index != NULL)
        return &s->hosts[json_integer_value(index)];
    json_put_integer(s->indexes, name, s->n_hosts);
    return ARRAY_APPEND(s->hosts, s->n_hosts, s->cap_hosts,
                        (struct standby_host){.periods = json_array(), .period_end = -1});
}

/* A slot has only the share of its time in standby. That time continues the previous period if
 * there is one, and otherwise lies at the end of the slot. */
static void add_standby_period(const struct summary *s, struct standby_host *host, int64_t index,
                               struct archive_cell standby)
{
    int64_t start = archive_range_time(&s->range, index);
    int64_t end = MIN(archive_range_time(&s->range, index + 1), s->until);
    milli share = archive_cell_mean(standby, &archive_host_metrics[ARCHIVE_STANDBY]);
    int64_t seconds = (end - start) * MIN(share, 1000) / 1000;
    if (host->period_end != start) {
        start = end - seconds;
        json_array_append_new(host->periods, json_pack("{s:o}", "from", archive_time_json(start)));
    }
    host->period_end = start + seconds;
    json_object_set_new(json_array_get(host->periods, json_array_size(host->periods) - 1), "until",
                        archive_time_json(host->period_end));
}

static void add_host_row(void *arg, int64_t index, const struct archive_row *row)
{
    struct summary *s = arg;
    struct archive_cell standby = archive_row_cell(row, ARCHIVE_STANDBY);
    update_peak(&s->hottest, index, row);
    update_peak(&s->busiest, index, row);
    if (standby.sum <= 0)
        return;
    struct standby_host *host = find_or_add_host(s, row->key);
    archive_cell_add(&host->standby, standby);
    archive_cell_add(&host->saved, archive_row_cell(row, ARCHIVE_SAVED_WATTS));
    if (s->range.tier < TIER_DAY)
        add_standby_period(s, host, index, standby);
}

static milli hours_or_zero(struct archive_cell cell, enum archive_host_metric metric)
{
    return cell.seconds > 0 ? archive_cell_hours(cell, &archive_host_metrics[metric]) : 0;
}

static json_t *kwh_json(milli watt_hours)
{
    return canon_milli(llround((double)watt_hours / 1000));
}

static json_t *standby_json(struct summary *s)
{
    json_t *list = json_array();
    JSON_EACH_MEMBER (name, index, s->indexes) {
        const struct standby_host *host = &s->hosts[json_integer_value(index)];
        json_array_append_new(
            list, json_pack("{s:s, s:o, s:o, s:O}", "host", name, "hours",
                            canon_milli(hours_or_zero(host->standby, ARCHIVE_STANDBY)), "kwh",
                            kwh_json(hours_or_zero(host->saved, ARCHIVE_SAVED_WATTS)), "periods",
                            host->periods));
    }
    return list;
}

/* ---- the saving ---- */

static void add_cluster_row(void *arg, int64_t index _unused_, const struct archive_row *row)
{
    struct summary *s = arg;
    for (size_t i = 0; i < ARCHIVE_N_HOST_METRICS; i++)
        archive_cell_add(&s->cluster[i], archive_row_cell(row, i));
}

static milli cluster_hours(const struct summary *s, enum archive_host_metric metric)
{
    return hours_or_zero(s->cluster[metric], metric);
}

/* Returns NULL if no host was in standby. */
static const char *power_source(const struct summary *s)
{
    if (s->n_hosts == 0)
        return NULL;
    if (s->cluster[ARCHIVE_SAVED_WATTS].sum == 0 && s->cluster[ARCHIVE_SAVED_WATTS].max == 0)
        return "unknown";
    if (s->cluster[ARCHIVE_UNRATED].sum > 0)
        return "assumed";
    return s->cluster[ARCHIVE_ESTIMATED].sum > 0 ? "estimated" : "measured";
}

static json_t *saving_json(const struct summary *s, const struct summary_settings *settings)
{
    milli saved_wh = s->n_hosts > 0 ? cluster_hours(s, ARCHIVE_SAVED_WATTS) : 0;
    milli used_wh = cluster_hours(s, ARCHIVE_WATTS);
    bool is_known = !text_is(power_source(s), "unknown");
    json_t *money = NULL;
    if (is_known && settings->price > 0)
        money = json_real(round((double)saved_wh / 1e6 * settings->price * 100) / 100);
    return json_pack("{s:o?, s:o?, s:s?, s:o?, s:s?, s:s, s:o, s:o}", "kwh",
                     is_known ? kwh_json(saved_wh) : NULL, "money", money, "currency",
                     null_if_empty(settings->currency), "used_kwh",
                     used_wh > 0 ? kwh_json(used_wh) : NULL, "power", power_source(s), "baseline",
                     SAVING_BASELINE, "host_hours", canon_milli(cluster_hours(s, ARCHIVE_STANDBY)),
                     "hours_without_power", canon_milli(cluster_hours(s, ARCHIVE_UNRATED)));
}

/* ---- alarms and automatic plans ---- */

static json_t *list_worst_alarms(struct archive *archive, struct archive_event_filter filter)
{
    json_t *alarms = archive_list_alarms(archive, filter, ALARMS_RANKED_MAX);
    finding_rank_all(alarms);
    while (json_array_size(alarms) > ALARMS_MAX)
        json_array_remove(alarms, json_array_size(alarms) - 1);
    return alarms;
}

static void count_action(json_t *counts, const json_t *action)
{
    if (text_at(action, "failure.kind") != NULL)
        json_count_up(counts, "failures");
    if (!json_path_equals(action, "state", "SUCCEEDED"))
        return;
    if (json_path_equals(action, "type", "migrate"))
        json_count_up(counts, "migrations");
    else if (json_path_equals(action, "type", "standby"))
        json_count_up(counts, "standbys");
    else if (json_path_equals(action, "type", "wake"))
        json_count_up(counts, "wake_ups");
    else if (json_path_equals(action, "type", "shutdown") ||
             json_path_equals(action, "type", "suspend"))
        json_count_up(counts, "stops");
    else if (json_path_equals(action, "type", "start"))
        json_count_up(counts, "starts");
}

static bool count_automatic_plan(void *policies, const struct archive_event *event)
{
    const json_t *report = event->document;
    const char *policy = text_or(report, "policy", text_of(report, "class"));
    if (json_find_object_by_string(json_at(report, "approvals"), "verdict", "order") == NULL)
        return true;
    json_t *counts = json_find_object_by_string(policies, "policy", policy);
    if (counts == NULL) {
        counts = json_pack("{s:s, s:i, s:i, s:i, s:i, s:i, s:i}", "policy", policy, "migrations", 0,
                           "stops", 0, "starts", 0, "standbys", 0, "wake_ups", 0, "failures", 0);
        json_array_append_new(policies, counts);
    }
    json_count_up(counts, "plans");
    JSON_EACH (action, json_at(report, "moves"))
        count_action(counts, action);
    return true;
}

/* Covers a whole day, so that the morning summaries also include the plans of the daytime. */
static json_t *count_automatic_plans(struct archive *archive, int64_t until)
{
    const struct archive_event_filter filter = {.first_kind = ARCHIVED_REPORT,
                                                .last_kind = ARCHIVED_REPORT,
                                                .by_world = true,
                                                .from = until * 1000 - DAY_MS,
                                                .until = until * 1000};
    json_t *policies = json_array();
    archive_db_visit_events(archive->db, &filter, count_automatic_plan, policies);
    return policies;
}

/* ---- the whole ---- */

static json_t *summarize(struct archive *archive, const struct archive_request *request,
                         struct archive_period period)
{
    struct summary s = {
        .range = archive_select_range(SHARD_HOSTS, period.from, period.until, request->now),
        .hottest = {.metric = ARCHIVE_CPU_CELSIUS},
        .busiest = {.metric = ARCHIVE_CPU},
        .indexes = json_object(),
    };
    /* Measurements exist only for whole slots, so all other numbers use the same period. */
    period.from = archive_range_time(&s.range, 0);
    period.until = s.until = MIN(archive_range_time(&s.range, s.range.count), request->now + 1);
    archive_scan(archive, &s.range, SHARD_ZONES, "", add_cluster_row, &s);
    archive_scan(archive, &s.range, SHARD_HOSTS, NULL, add_host_row, &s);
    const struct archive_event_filter alarms = {.from = period.from * 1000,
                                                .until = period.until * 1000};
    /* Only the leader records the saving, so it can have gaps that the other values do not. */
    int64_t recorded = s.cluster[ARCHIVE_SAVED_WATTS].seconds;
    if (recorded == 0)
        recorded = s.cluster[ARCHIVE_STANDBY].seconds;
    json_t *summary = json_pack(
        "{s:o, s:o, s:I, s:o, s:o, s:o, s:o?, s:o?, s:o}", "from", archive_time_json(period.from),
        "until", archive_time_json(period.until), "recorded_seconds", (json_int_t)recorded,
        "saving", saving_json(&s, &request->settings), "standby", standby_json(&s), "migrations",
        archive_count_migrations(archive, period), "hottest",
        peak_json(archive, &s, &s.hottest, "celsius"), "busiest",
        peak_json(archive, &s, &s.busiest, "percent"), "alarms",
        list_worst_alarms(archive, alarms));
    for (size_t i = 0; i < s.n_hosts; i++)
        json_decref(s.hosts[i].periods);
    free(s.hosts);
    json_decref(s.indexes);
    return summary;
}

/* The alarm of the previous night lasts into this one, so only a new alarm counts. */
static const char *find_cause_of_missed_night(const json_t *summary)
{
    JSON_EACH (alarm, json_at(summary, "alarms"))
        if (json_path_equals(alarm, "code", health_check(CHECK_NOTHING_SAVED)->code) &&
            time_at(alarm, "from") >= time_at(summary, "from"))
            return text_at(alarm, "message");
    return NULL;
}

static void compare_with_estimate(json_t *summary, const struct summary_settings *settings)
{
    json_t *saving = json_at(summary, "saving");
    json_put_text(saving, "missed", find_cause_of_missed_night(summary));
    if (settings->estimate_kwh > 0)
        json_object_set_new(saving, "estimate_kwh", json_real(settings->estimate_kwh));
}

int archive_query_summary(struct archive *archive, const struct archive_request *request,
                          json_t **ret, struct err *err)
{
    const char *query = request->query, *name = "custom";
    struct archive_period period = {0};
    if (query_find(query, "seconds") == NULL && query_find(query, "from") == NULL &&
        query_find(query, "until") == NULL) {
        summary_find_night(&request->settings.night, request->now, &period.from, &period.until);
        name = period.until > request->now ? "tonight" : "last night";
    } else if (archive_read_period(request, &period, err) < 0) {
        return -ERR_INVALID;
    }
    if (period.from > request->now)
        return err_set(err, ERR_INVALID, "the period starts in the future");
    period.until = MIN(period.until, request->now + 1);
    *ret = summarize(archive, request, period);
    json_put_string(*ret, "period", name);
    if (!text_is(name, "custom") || query_number(query, "night", 0) != 0)
        compare_with_estimate(*ret, &request->settings);
    if (query_number(query, "plans", 0) != 0)
        json_object_set_new(*ret, "automatic_plans", count_automatic_plans(archive, period.until));
    return 0;
}
