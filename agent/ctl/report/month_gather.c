#include "agent/ctl/report/month_gather.h"

#include <dirent.h>
#include <errno.h>

#include "agent/ctl/common/saving.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/report/month_hosts.h"
#include "agent/ctl/report/month_plans.h"
#include "planner/trace/ring.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define READINGS "hosts.jsonl"
#define FILE_MAX ((size_t)1 << 30)
#define PLANS_REMEMBERED 500       /* STATE_ENDED_MAX of the voters */
#define RECORDED_EVERY (5 * 60000) /* a snapshot is large: not each of them is parsed */

/* ---- the agent ---- */

static int ask_plans(const struct cli *cli, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *some = NULL;
    int rc = cli_call(cli, "/v1/plans", NULL, &some, err);
    if (rc < 0)
        return rc;
    int64_t total = number_at(some, "total");
    if (total <= (int64_t)json_array_size(json_object_get(some, "plans"))) {
        *ret = TAKE_PTR(some);
        return 0;
    }
    return cli_http_get_json(cli, ret, err, "/v1/plans?limit=%lld", (long long)total);
}

/* *ret stays NULL where the plan was forgotten since it was listed. */
static int ask_report(const struct cli *cli, const json_t *plan, json_t **ret, struct err *err)
{
    int rc = cli_http_get_json(cli, ret, err, "/v1/plans/%s/report", text_at(plan, "id"));
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

/* ---- gathering ---- */

struct gathering {
    const struct month *month;
    struct month_hosts *hosts;
    json_t *reports;  /* of the month's plans */
    json_t *taken;    /* ids of all plans that were looked at */
    msec oldest;      /* of these */
    msec files_until; /* in files, later readings and later plans that never ran are ignored */
};

static void take_plan(struct gathering *g, const json_t *plan, json_t *report)
{
    msec made = time_at(plan, "made_at");
    json_object_set_new(g->taken, text_or(plan, "id", ""), json_true());
    if (made >= 0)
        g->oldest = MIN(g->oldest, made);
    month_hosts_plan(g->hosts, report);
    if (report != NULL && month_has(g->month, made))
        json_array_append(g->reports, report);
}

/* Nothing else becomes part of a path. */
static bool has_id(const json_t *plan)
{
    return consists_of(text_of(plan, "id"), DIGITS "abcdef", SIZE_MAX);
}

static int take_remembered(const struct cli *cli, struct gathering *g, const json_t *plans,
                           struct err *err)
{
    JSON_EACH (plan, plans) {
        _cleanup_json_ json_t *report = NULL;
        /* One of another month may have begun or ended a host's sleep. */
        bool wanted =
            month_has(g->month, time_at(plan, "made_at")) || number_at(plan, "succeeded") > 0;
        if (!has_id(plan))
            continue;
        if (wanted && ask_report(cli, plan, &report, err) < 0)
            return -(int)err->code;
        take_plan(g, plan, report);
    }
    return 0;
}

static void left_out(const char *path, const char *why)
{
    fprintf(stderr, "warning: skipping %s: %s\n", path, why);
}

/* Each file of the folder whose name ends so, in the order of names. */
static void each_file(struct gathering *g, const char *folder, const char *ending,
                      void (*take)(struct gathering *g, const char *path))
{
    struct dirent **files;
    int n = scandir(folder, &files, NULL, alphasort);
    if (n < 0) {
        if (errno != ENOENT)
            left_out(folder, strerror(errno));
        return;
    }
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", folder, files[i]->d_name);
        if (ends_with(files[i]->d_name, ending))
            take(g, path);
        free(files[i]);
    }
    free(files);
}

static void take_kept_plan(struct gathering *g, const char *path)
{
    json_error_t error;
    _cleanup_json_ json_t *report = json_load_file(path, 0, &error);
    if (report == NULL || !has_id(report))
        left_out(path, report == NULL ? error.text : "the file is not a plan report");
    else if (json_object_get(g->taken, text_at(report, "id")) == NULL &&
             (time_at(report, "made_at") < g->files_until || text_at(report, "started_at") != NULL))
        take_plan(g, report, report);
}

static void take_kept_readings(struct gathering *g, const char *path)
{
    _cleanup_(freep) char *line = NULL;
    size_t size = 0, damaged = 0;
    FILE *f = fopen(path, "re");
    if (f == NULL) {
        left_out(path, strerror(errno));
        return;
    }
    while (getline(&line, &size, f) > 0) {
        _cleanup_json_ json_t *reading = json_loads(line, 0, NULL);
        if (time_at(reading, "at") >= g->files_until)
            continue;
        int64_t bound = number_at(reading, "standby_bound");
        if (bound >= 0 && bound <= INT32_MAX)
            month_record_max_standby_hosts(g->hosts, time_at(reading, "at"), (int)bound);
        if (time_at(reading, "at") >= 0)
            month_hosts_reading(g->hosts, time_at(reading, "at"), json_at(reading, "hosts"));
        else
            damaged += line[strspn(line, " \t\r\n")] != '\0';
    }
    fclose(f);
    if (damaged > 0)
        fprintf(stderr, "warning: %s: skipped %zu damaged lines\n", path, damaged);
}

static void take_kept(struct gathering *g, const char *folder)
{
    const struct month months[] = {*g->month, month_of(g->month->begin - 1),
                                   month_of(g->month->end)};
    for (size_t i = 0; i < ARRAY_SIZE(months); i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", folder, months[i].name);
        each_file(g, path, ".json", take_kept_plan);
        if (i == 0)
            each_file(g, path, ".jsonl", take_kept_readings);
    }
}

static void take_recorded(struct gathering *g, const char *path)
{
    _cleanup_(freep) char *data = NULL;
    _cleanup_(ring_reader_done) struct ring_reader r = {0};
    struct err err;
    msec due = g->month->begin;
    int rc = file_read(path, FILE_MAX, &data, &r.len, &err);
    r.data = data;
    while (rc >= 0 && (rc = ring_next(&r, &err)) > 0 && r.at < MIN(g->month->end, g->files_until)) {
        if (r.at < due)
            continue;
        _cleanup_json_ json_t *snapshot = json_loadb(r.text, r.text_len, 0, NULL);
        month_hosts_reading(g->hosts, r.at, json_object_get(snapshot, "hosts"));
        _cleanup_(model_freep) struct model *m = NULL;
        if (model_parse(r.text, r.text_len, &m, &(struct err){0}) == 0)
            month_record_max_standby_hosts(g->hosts, r.at,
                                           standby_compute_max_standby_hosts(m, QUANTITY_UNKNOWN));
        due = r.at + RECORDED_EVERY;
    }
    if (rc < 0)
        fprintf(stderr, "warning: %s: %s; skipping the rest of the file\n", path, err.msg);
}

static int take_archived_plans(const struct cli *cli, struct gathering *g, struct err *err)
{
    for (msec until = g->month->end; until > g->month->begin;) {
        _cleanup_json_ json_t *page = NULL;
        if (cli_http_get_json(cli, &page, err, "/v1/reports?from=%lld&until=%lld",
                              (long long)g->month->begin / 1000, (long long)until / 1000) < 0)
            return -(int)err->code;
        JSON_EACH (report, json_object_get(page, "reports"))
            if (has_id(report) && json_object_get(g->taken, text_at(report, "id")) == NULL)
                take_plan(g, report, report);
        until = MIN(time_at(page, "next_until"), until - 1000); /* unknown on the last page */
    }
    return 0;
}

/* *ret_days stays NULL if the agents are too old to have an archive. */
static int take_archive(const struct cli *cli, struct gathering *g, json_t **ret_days,
                        struct err *err)
{
    int rc = cli_http_get_json(cli, ret_days, err, "/v1/measurements/days?from=%lld&until=%lld",
                               (long long)g->month->begin / 1000, (long long)g->month->end / 1000);
    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    JSON_EACH (day, json_object_get(*ret_days, "days"))
        month_hosts_add_archived_day(g->hosts, day);
    return take_archived_plans(cli, g, err);
}

int month_gather(const struct cli *cli, const struct month *month,
                 const struct month_folders *folders, msec now, json_t **ret, struct err *err)
{
    static const char *const bound_keys[] = {"bound_host_hours", "bound_covers_hours"};
    _cleanup_json_ json_t *list = NULL, *present = NULL, *days = NULL;
    _cleanup_json_ json_t *reports = json_array(), *taken = json_object();
    _cleanup_(month_hosts_freep) struct month_hosts *hosts = month_hosts_new(month);
    struct gathering g = {month, hosts, reports, taken, INT64_MAX, INT64_MAX};
    struct err unheard; /* the plans are worth a report without it */
    if (ask_plans(cli, &list, err) < 0 ||
        take_remembered(cli, &g, json_object_get(list, "plans"), err) < 0 ||
        take_archive(cli, &g, &days, err) < 0)
        return -(int)err->code;
    const json_t *first_day = json_array_get(json_object_get(days, "days"), 0);
    msec archived_from = first_day != NULL ? time_at(first_day, "at") : INT64_MAX;
    if (first_day == NULL && cli_call(cli, "/v1/hosts", NULL, &present, &unheard) == 0)
        month_hosts_reading(hosts, now, json_object_get(present, "hosts"));
    g.files_until = folders->kept_is_default ? archived_from : INT64_MAX;
    if (folders->kept != NULL)
        take_kept(&g, folders->kept);
    g.files_until = folders->recorded_is_default ? archived_from : INT64_MAX;
    for (size_t i = 0; folders->recorded[i] != NULL; i++)
        each_file(&g, folders->recorded[i], RING_ENDING, take_recorded);
    bool forgotten = number_at(list, "total") >= PLANS_REMEMBERED && g.oldest > month->begin &&
                     g.oldest != INT64_MAX && archived_from > month->begin;
    *ret = month_plans(month->name, reports);
    json_object_set_new(*ret, "forgotten_before", canon_time(forgotten ? (uint64_t)g.oldest : 0));
    month_hosts_sum(hosts, now, *ret);
    if (milli_at(*ret, "saved.bound_host_hours") == QUANTITY_UNKNOWN)
        JSON_COPY_MEMBERS(json_object_get(*ret, "saved"), days, bound_keys);
    return 0;
}

/* ---- keeping ---- */

/* The path of a file of that time's month, whose folder is made; to be freed. */
static char *place_for(const char *folder, msec at, const char *name, struct err *err)
{
    _cleanup_(freep) char *month = xasprintf("%s/%s", folder, month_of(at).name);
    return file_make_directory(month, 0750, err) < 0 ? NULL : xasprintf("%s/%s", month, name);
}

static int keep_reading(const struct cli *cli, const char *folder, msec now, struct err *err)
{
    _cleanup_json_ json_t *present = NULL, *reading = NULL;
    _cleanup_(freep) char *path = NULL;
    if (cli_call(cli, "/v1/hosts", NULL, &present, err) < 0 ||
        (path = place_for(folder, now, READINGS, err)) == NULL)
        return -(int)err->code;
    reading = json_pack("{s:o, s:o}", "at", canon_time((uint64_t)now), "hosts",
                        month_hosts_essence(json_object_get(present, "hosts")));
    _cleanup_(model_freep) struct model *m = standby_fetch_cluster_snapshot(cli);
    if (m != NULL)
        json_object_set_new(reading, "standby_bound",
                            json_integer(standby_compute_max_standby_hosts(m, QUANTITY_UNKNOWN)));
    _cleanup_(freep) char *text = json_dumps(reading, JSON_COMPACT | JSON_REAL_PRECISION(9));
    FILE *f = fopen(path, "a+e");
    if (f == NULL)
        return err_set(err, ERR_IO, "%s: %m", path);
    bool cut_off = fseek(f, -1, SEEK_END) == 0 && fgetc(f) != '\n'; /* by a full disk, a crash */
    fseek(f, 0, SEEK_END);
    bool written = fprintf(f, "%s%s\n", cut_off ? "\n" : "", text) > 0;
    return fclose(f) == 0 && written ? 0 : err_set(err, ERR_IO, "%s: %m", path);
}

static int keep_plan(const struct cli *cli, const char *folder, const json_t *plan, struct err *err)
{
    _cleanup_json_ json_t *report = NULL;
    _cleanup_(freep) char *name = xasprintf("%s.json", text_at(plan, "id"));
    _cleanup_(freep) char *path = place_for(folder, time_at(plan, "made_at"), name, err);
    if (path == NULL)
        return -(int)err->code;
    _cleanup_json_ json_t *kept = json_load_file(path, 0, NULL);
    if (kept != NULL && time_at(kept, "changed_at") == time_at(plan, "changed_at") &&
        number_at(kept, "totals.needs_operator") == number_at(plan, "needs_operator"))
        return 0;
    int rc = ask_report(cli, plan, &report, err);
    if (rc < 0 || report == NULL)
        return rc;
    _cleanup_(freep) char *text = json_dumps(report, JSON_COMPACT);
    return file_write(path, text, strlen(text), 0640, FILE_ANY_GROUP, err);
}

int month_keep(const struct cli *cli, const char *folder, msec now, struct err *err)
{
    _cleanup_json_ json_t *list = NULL;
    if (keep_reading(cli, folder, now, err) < 0 || ask_plans(cli, &list, err) < 0)
        return -(int)err->code;
    JSON_EACH (plan, json_object_get(list, "plans"))
        if (has_id(plan) && time_at(plan, "made_at") >= 0 &&
            plan_has_ended(text_or(plan, "state", "")) && keep_plan(cli, folder, plan, err) < 0)
            return -(int)err->code;
    return 0;
}
