/* query_series.c - measurements over time, for charts, reports and policies. */
#include "agent/core/api/api.h"
#include "agent/core/api/timeline.h"
#include "agent/core/orders/admin.h"
#include "agent/io/archive/queries.h"
#include "proto/base/failure_domain.h"
#include "proto/base/quantity.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define DAY_SECONDS ((int64_t)86400)
#define DAYS_PER_REQUEST 31
#define HOURS_MAX ((int64_t)24 * 366)
#define HOST_LINES_MAX 8 /* hosts that a chart can distinguish by colour */
#define POLICY_SLOTS 48

json_t *archive_time_json(int64_t seconds)
{
    return json_string(TIME_TEXT(MIN(seconds * 1000, TIME_MAX)));
}

static int read_time(const char *query, const char *key, int64_t *ret, struct err *err)
{
    _cleanup_(freep) char *text = api_query_text(query, key);
    msec time = 0;
    if (text == NULL || quantity_parse_count(text, 0, TIME_MAX / 1000, ret))
        return 0;
    if (quantity_parse_time(text, (struct time_rules){0}, &time, err) < 0 || time < 0)
        return err_set(err, ERR_INVALID,
                       "%s: expected a time such as 2026-12-24T22:00:00Z, or seconds since 1970",
                       key);
    *ret = time / 1000;
    return 0;
}

int archive_read_period(const struct archive_request *request, struct archive_period *ret,
                        struct err *err)
{
    int64_t seconds = DAY_SECONDS, until = request->now + 1;
    if (api_query_number(request->query, "seconds", INT32_MAX, &seconds, err) < 0 ||
        read_time(request->query, "until", &until, err) < 0)
        return -ERR_INVALID;
    int64_t from = until - MIN(seconds, until);
    if (read_time(request->query, "from", &from, err) < 0)
        return -ERR_INVALID;
    if (from >= until)
        return err_set(err, ERR_INVALID, "the period must start before it ends");
    *ret = (struct archive_period){from, until};
    return 0;
}

/* Sets one item of the list under `key`. A new list has `count` nulls. */
static void set_point(json_t *lists, const char *key, int64_t count, int64_t index, milli value)
{
    if (value == QUANTITY_UNKNOWN)
        return;
    json_t *list = json_put_array(lists, key);
    for (int64_t i = (int64_t)json_array_size(list); i < count; i++)
        json_array_append_new(list, json_null());
    json_array_set_new(list, (size_t)index, canon_milli(value));
}

static milli host_mean(const struct archive_row *row, enum archive_host_metric metric)
{
    return archive_cell_mean(archive_row_cell(row, metric), &archive_host_metrics[metric]);
}

static milli host_max(const struct archive_row *row, enum archive_host_metric metric)
{
    return archive_cell_max(archive_row_cell(row, metric), &archive_host_metrics[metric]);
}

static milli host_hours(const struct archive_row *row, enum archive_host_metric metric)
{
    return archive_cell_hours(archive_row_cell(row, metric), &archive_host_metrics[metric]);
}

/* ---- one subject ---- */

/* The caller frees *ret_key. Without a parameter, the subject is the cluster. */
static int read_subject(const char *query, unsigned *ret_shard, char **ret_key, struct err *err)
{
    _cleanup_(freep) char *host = api_query_text(query, "host");
    _cleanup_(freep) char *vm = api_query_text(query, "vm");
    _cleanup_(freep) char *zone = api_query_text(query, "zone");
    if ((host != NULL) + (vm != NULL) + (zone != NULL) > 1)
        return err_set(err, ERR_INVALID, "specify only one of host, vm and zone");
    if (host != NULL && !admin_is_host_name(host))
        return err_set(err, ERR_INVALID, "host: expected the name of a host");
    if (vm != NULL && !uuid_is_valid(vm))
        return err_set(err, ERR_INVALID, "vm: expected a UUID in lower case; try /v1/vms");
    if (vm != NULL) {
        *ret_key = xmalloc(ARCHIVE_VM_KEY_SIZE);
        *ret_shard = archive_locate_vm(vm, *ret_key);
    } else if (host != NULL) {
        *ret_key = TAKE_PTR(host);
        *ret_shard = SHARD_HOSTS;
    } else {
        *ret_key = failure_domain_normalize(or_empty(zone));
        *ret_shard = SHARD_ZONES;
    }
    return 0;
}

struct chart {
    struct archive_range range;
    const struct archive_metric *metrics;
    size_t n_metrics;
    json_t *series;
    struct archive_cell totals[ARCHIVE_CELLS_MAX];
    int64_t peak_indexes[ARCHIVE_CELLS_MAX];
};

static void add_to_chart(void *arg, int64_t index, const struct archive_row *row)
{
    struct chart *chart = arg;
    for (size_t i = 0; i < chart->n_metrics; i++) {
        const struct archive_metric *metric = &chart->metrics[i];
        struct archive_cell cell = archive_row_cell(row, i);
        if (cell.seconds == 0)
            continue;
        json_t *series = json_put_object(chart->series, metric->name);
        set_point(series, "mean", chart->range.count, index, archive_cell_mean(cell, metric));
        set_point(series, "max", chart->range.count, index, archive_cell_max(cell, metric));
        if (chart->totals[i].seconds == 0 || cell.max > chart->totals[i].max)
            chart->peak_indexes[i] = index;
        archive_cell_add(&chart->totals[i], cell);
    }
}

static void raise_peak(void *arg, int64_t index, const struct archive_row *row)
{
    struct archive_peak *peak = arg;
    milli value = archive_cell_max(archive_row_cell(row, peak->cell), peak->metric);
    if (value == QUANTITY_UNKNOWN || value <= peak->value)
        return;
    peak->value = value;
    peak->index = index;
}

int64_t archive_find_peak_time(struct archive *archive, const struct archive_range *range,
                               struct archive_peak peak)
{
    int64_t at = archive_range_time(range, peak.index);
    for (unsigned tier = range->tier; tier > TIER_MINUTE; tier--) {
        const struct archive_range finer =
            archive_range_in_tier(tier - 1, at, at + archive_step_seconds(tier));
        struct archive_peak found = peak;
        found.value = INT64_MIN;
        archive_scan(archive, &finer, peak.shard, peak.key, raise_peak, &found);
        if (found.value < peak.value)
            break;
        at = archive_range_time(&finer, found.index);
    }
    return at;
}

static void add_overall_values(struct archive *archive, unsigned shard, const char *key,
                               const struct chart *chart)
{
    for (size_t i = 0; i < chart->n_metrics; i++) {
        const struct archive_metric *metric = &chart->metrics[i];
        struct archive_cell total = chart->totals[i];
        if (total.seconds == 0)
            continue;
        const struct archive_peak peak = {.shard = shard,
                                          .key = key,
                                          .cell = i,
                                          .metric = metric,
                                          .value = archive_cell_max(total, metric),
                                          .index = chart->peak_indexes[i]};
        int64_t peak_at = archive_find_peak_time(archive, &chart->range, peak);
        json_object_set_new(
            json_object_get(chart->series, metric->name), "overall",
            json_pack("{s:o, s:o, s:o, s:I}", "mean", json_milli(archive_cell_mean(total, metric)),
                      "max", json_milli(archive_cell_max(total, metric)), "max_at",
                      archive_time_json(peak_at), "seconds", (json_int_t)total.seconds));
    }
}

int archive_query_measurements(struct archive *archive, const struct archive_request *request,
                               json_t **ret, struct err *err)
{
    _cleanup_(freep) char *key = NULL;
    struct archive_period period = {0};
    unsigned shard = 0;
    if (archive_read_period(request, &period, err) < 0 ||
        read_subject(request->query, &shard, &key, err) < 0)
        return -ERR_INVALID;
    struct chart chart = {
        .range = archive_select_range(shard, period.from, period.until, request->now),
        .metrics = archive_host_metrics,
        .n_metrics = ARCHIVE_N_HOST_METRICS,
        .series = json_object(),
    };
    if (shard >= SHARD_VMS) {
        chart.metrics = archive_vm_metrics;
        chart.n_metrics = ARCHIVE_N_VM_METRICS;
    }
    archive_scan(archive, &chart.range, shard, key, add_to_chart, &chart);
    add_overall_values(archive, shard, key, &chart);
    *ret = json_pack("{s:o, s:o, s:I, s:o}", "from",
                     archive_time_json(archive_range_time(&chart.range, 0)), "until",
                     archive_time_json(period.until), "step_seconds",
                     (json_int_t)archive_step_seconds(chart.range.tier), "series", chart.series);
    return 0;
}

/* ---- the points of GET /v1/history ---- */

struct points {
    struct archive_range range;
    const char *host; /* NULL: the cluster */
    json_t *list;
    json_t *by_index[ARCHIVE_POINTS_MAX]; /* borrowed from the list */
};

static void add_point(void *arg, int64_t index, const struct archive_row *row)
{
    struct points *p = arg;
    milli asleep = host_max(row, ARCHIVE_STANDBY);
    p->by_index[index] =
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:I, s:s*}", "at",
                  archive_time_json(archive_range_time(&p->range, index)), "cpu_percent",
                  json_milli(host_mean(row, ARCHIVE_CPU)), "busiest_percent",
                  json_milli(host_max(row, p->host != NULL ? ARCHIVE_CPU : ARCHIVE_BUSIEST)),
                  "cpu_celsius", json_milli(host_max(row, ARCHIVE_CPU_CELSIUS)), "inlet_celsius",
                  json_milli(host_max(row, ARCHIVE_INLET_CELSIUS)), "watts",
                  json_milli(host_mean(row, ARCHIVE_WATTS)), "asleep",
                  (json_int_t)MAX(asleep, 0) / 1000, "host", p->host);
    json_array_append_new(p->list, p->by_index[index]);
}

static void add_host_to_point(void *arg, int64_t index, const struct archive_row *row)
{
    struct points *p = arg;
    if (p->by_index[index] == NULL || host_mean(row, ARCHIVE_CPU) == QUANTITY_UNKNOWN)
        return;
    json_t *hosts = json_put_object(p->by_index[index], "hosts");
    json_object_set_new(hosts, row->key,
                        json_pack("{s:o, s:o}", "cpu_percent",
                                  json_milli(host_mean(row, ARCHIVE_CPU)), "cpu_celsius",
                                  json_milli(host_max(row, ARCHIVE_CPU_CELSIUS))));
    if (json_object_size(hosts) > HOST_LINES_MAX)
        json_object_del(TAKE_PTR(p->by_index[index]), "hosts");
}

int archive_query_points(struct archive *archive, const struct archive_request *request,
                         json_t **ret, struct err *err)
{
    _cleanup_(freep) char *host = api_query_text(request->query, "host");
    int64_t hours = 24, now = request->now;
    if (api_query_number(request->query, "hours", HOURS_MAX, &hours, err) < 0)
        return -ERR_INVALID;
    if (host != NULL && !admin_is_host_name(host))
        return err_set(err, ERR_INVALID, "host: expected the name of a host");
    struct points p = {
        .range = archive_select_range(SHARD_HOSTS, now - MIN(hours * 3600, now), now + 1, now),
        .host = host,
        .list = json_array(),
    };
    if (host != NULL) {
        archive_scan(archive, &p.range, SHARD_HOSTS, host, add_point, &p);
    } else {
        archive_scan(archive, &p.range, SHARD_ZONES, "", add_point, &p);
        archive_scan(archive, &p.range, SHARD_HOSTS, NULL, add_host_to_point, &p);
    }
    *ret = json_pack("{s:o, s:[]}", "points", p.list, "missing");
    return 0;
}

/* ---- the days of all hosts ---- */

struct days {
    struct archive_range range;
    json_t *list;
    struct archive_cell bound;
};

static bool reached_limit(const struct archive_row *row, enum archive_host_metric sensor,
                          enum archive_host_metric limit)
{
    return host_mean(row, limit) > 0 && host_max(row, sensor) >= host_mean(row, limit);
}

static void add_day(void *arg, int64_t index, const struct archive_row *row)
{
    const struct days *days = arg;
    bool at_limit = reached_limit(row, ARCHIVE_CPU_CELSIUS, ARCHIVE_CPU_LIMIT) ||
                    reached_limit(row, ARCHIVE_INLET_CELSIUS, ARCHIVE_INLET_LIMIT);
    json_array_append_new(
        days->list,
        json_pack("{s:s, s:o, s:o, s:o, s:b, s:o, s:o, s:o}", "host", row->key, "at",
                  archive_time_json(archive_range_time(&days->range, index)), "cpu_celsius",
                  json_milli(host_max(row, ARCHIVE_CPU_CELSIUS)), "inlet_celsius",
                  json_milli(host_max(row, ARCHIVE_INLET_CELSIUS)), "at_limit", at_limit,
                  "standby_hours", json_milli(host_hours(row, ARCHIVE_STANDBY)), "saved_wh",
                  json_milli(host_hours(row, ARCHIVE_SAVED_WATTS)), "idle_watts",
                  json_milli(host_mean(row, ARCHIVE_IDLE_WATTS))));
}

static void add_bound(void *arg, int64_t index _unused_, const struct archive_row *row)
{
    struct days *days = arg;
    archive_cell_add(&days->bound, archive_row_cell(row, ARCHIVE_STANDBY_BOUND));
}

int archive_query_days(struct archive *archive, const struct archive_request *request, json_t **ret,
                       struct err *err)
{
    struct archive_period period = {0};
    if (archive_read_period(request, &period, err) < 0)
        return -ERR_INVALID;
    if (period.until - period.from > DAYS_PER_REQUEST * DAY_SECONDS)
        return err_set(err, ERR_INVALID, "the period must not exceed %d days", DAYS_PER_REQUEST);
    struct days days = {.range = archive_range_in_tier(TIER_DAY, period.from, period.until),
                        .list = json_array()};
    archive_scan(archive, &days.range, SHARD_HOSTS, NULL, add_day, &days);
    archive_scan(archive, &days.range, SHARD_ZONES, "", add_bound, &days);
    milli bound = archive_cell_hours(days.bound, &archive_host_metrics[ARCHIVE_STANDBY_BOUND]);
    *ret = json_pack("{s:o, s:o, s:o}", "days", days.list, "bound_host_hours", json_milli(bound),
                     "bound_covers_hours", canon_milli(days.bound.seconds * 1000 / 3600));
    return 0;
}

/* ---- the day that policies see ---- */

static json_t *series_of(json_t *day, const char *host)
{
    if (host[0] == '\0')
        return json_object_get(day, "cluster");
    return json_put_object(json_object_get(day, "hosts"), host);
}

static void add_policy_metrics(void *day, int64_t index, const struct archive_row *row)
{
    json_t *series = series_of(day, row->key);
    for (enum archive_host_metric i = 0; i < ARCHIVE_N_HOST_METRICS; i++) {
        const char *name = archive_host_metrics[i].lua_name;
        if (name != NULL)
            set_point(series, name, POLICY_SLOTS, index, host_mean(row, i));
    }
}

static void add_external_value(void *day, int64_t index, const struct archive_row *row)
{
    const char *slash = strchr(row->key, '/');
    if (slash == NULL)
        return;
    _cleanup_(freep) char *host = xasprintf("%.*s", (int)(slash - row->key), row->key);
    _cleanup_(freep) char *name = xasprintf("external.%s", slash + 1);
    set_point(series_of(day, host), name, POLICY_SLOTS, index,
              archive_cell_mean(archive_row_cell(row, 0), &archive_external_metric));
}

int archive_query_policy_day(struct archive *archive, const struct archive_request *request,
                             json_t **ret, struct err *err)
{
    int64_t step = archive_step_seconds(TIER_HALF_HOUR);
    const struct archive_range range = {TIER_HALF_HOUR, request->now / step - POLICY_SLOTS + 1,
                                        POLICY_SLOTS};
    _cleanup_json_ json_t *day =
        json_pack("{s:I, s:o, s:{}, s:{}}", "every_s", (json_int_t)step, "until",
                  archive_time_json(request->now), "cluster", "hosts");
    _cleanup_(buf_done) struct buf canonical = {0};
    archive_scan(archive, &range, SHARD_ZONES, "", add_policy_metrics, day);
    archive_scan(archive, &range, SHARD_HOSTS, NULL, add_policy_metrics, day);
    archive_scan(archive, &range, SHARD_EXTERNAL, NULL, add_external_value, day);
    /* An absurd value from another host must not make every snapshot invalid. */
    if (canon_append(day, &canonical, err) < 0)
        return -ERR_INVALID;
    *ret = TAKE_PTR(day);
    return 0;
}
