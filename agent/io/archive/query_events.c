/* query_events.c - the timeline, the marks of charts, and the reports of past plans. */
#include "agent/core/api/api.h"
#include "agent/core/api/timeline.h"
#include "agent/io/archive/alarms.h"
#include "agent/io/archive/queries.h"
#include "proto/canon.h"

#define MARKS_MAX 200 /* of each kind; more would fill a chart */
#define INTERVALS_MAX 4000
#define ACTIONS_PER_PAGE 2000

struct listing {
    json_t *items; /* newest first */
    size_t limit;
};

/* ---- the timeline ---- */

static bool list_record(void *arg, const struct archive_event *event)
{
    const struct listing *listing = arg;
    json_array_append(listing->items, event->document);
    return json_array_size(listing->items) < listing->limit;
}

int archive_query_timeline(struct archive *archive, const struct archive_request *request,
                           json_t **ret, struct err *err)
{
    _cleanup_(timeline_filter_done) struct timeline_filter wanted = {0};
    if (timeline_filter_read(request->query, request->wall, &wanted, err) < 0)
        return -ERR_INVALID;
    const struct archive_event_filter filter = {.first_kind = ARCHIVED_RECORD,
                                                .last_kind = ARCHIVED_ALARM,
                                                .from = wanted.since,
                                                .until = wanted.until,
                                                .host = wanted.host,
                                                .vm = wanted.vm,
                                                .rule = wanted.rule,
                                                .user = wanted.user};
    const Skein__TimelineRecord empty = SKEIN__TIMELINE_RECORD__INIT;
    _cleanup_json_ json_t *null_members = timeline_record_json(NULL, &empty, NULL);
    _cleanup_json_ json_t *newest = json_array();
    json_t *records = json_array();
    archive_db_visit_events(archive->db, &filter, list_record,
                            &(struct listing){newest, (size_t)wanted.limit});
    for (size_t i = json_array_size(newest); i-- > 0;) {
        json_t *record = json_array_get(newest, i);
        const char *uuid = text_at(record, "uuid");
        /* A new VM gets its tags before any host reports its name. */
        if (uuid != NULL && text_at(record, "vm") == NULL)
            json_object_set_new(record, "vm", archive_db_find_vm_name(archive->db, uuid));
        json_object_update_missing(record, null_members);
        json_array_append(records, record);
    }
    *ret = json_pack("{s:o, s:I}", "records", records, "total",
                     (json_int_t)archive_db_count_events(archive->db, &filter));
    return 0;
}

/* ---- marks ---- */

static struct archive_event_filter filter_by_kind(enum archive_event_kind kind,
                                                  struct archive_period period)
{
    return (struct archive_event_filter){.first_kind = kind,
                                         .last_kind = kind,
                                         .by_world = true,
                                         .from = period.from * 1000,
                                         .until = period.until * 1000};
}

json_t *archive_count_migrations(struct archive *archive, struct archive_period period)
{
    const struct archive_event_filter succeeded = filter_by_kind(ARCHIVED_MIGRATION, period);
    const struct archive_event_filter failed = filter_by_kind(ARCHIVED_FAILED_MIGRATION, period);
    return json_pack("{s:I, s:I}", "succeeded",
                     (json_int_t)archive_db_count_events(archive->db, &succeeded), "failed",
                     (json_int_t)archive_db_count_events(archive->db, &failed));
}

/* Lists only the intervals that have migrations. They start at multiples of the step. */
static json_t *count_by_interval(struct archive *archive, struct archive_period period,
                                 int64_t step)
{
    json_t *list = json_array();
    for (int64_t at = period.from / step * step; at < period.until; at += step) {
        _cleanup_json_ json_t *counts =
            archive_count_migrations(archive, (struct archive_period){at, at + step});
        if (number_at(counts, "succeeded") + number_at(counts, "failed") == 0)
            continue;
        json_object_set_new(counts, "at", archive_time_json(at));
        json_array_append(list, counts);
    }
    return list;
}

static bool list_migration(void *arg, const struct archive_event *event)
{
    const struct listing *listing = arg;
    const json_t *r = event->document;
    json_array_append_new(listing->items,
                          json_pack("{s:o, s:s?, s:s?, s:s?}", "at",
                                    archive_time_json(event->world / 1000), "vm", text_at(r, "vm"),
                                    "host", text_at(r, "host"), "to", text_at(r, "to")));
    return json_array_size(listing->items) < listing->limit;
}

int archive_query_marks(struct archive *archive, const struct archive_request *request,
                        json_t **ret, struct err *err)
{
    _cleanup_(freep) char *host = api_query_text(request->query, "host");
    _cleanup_(freep) char *vm = api_query_text(request->query, "vm");
    struct archive_period period = {0};
    int64_t step = 0;
    if (archive_read_period(request, &period, err) < 0 ||
        api_query_number(request->query, "step", INT32_MAX, &step, err) < 0)
        return -ERR_INVALID;
    if (step > 0 && (period.until - period.from) / step > INTERVALS_MAX)
        return err_set(err, ERR_INVALID, "step: the period has more than %d steps", INTERVALS_MAX);
    if (step > 0 && (host != NULL || vm != NULL))
        return err_set(err, ERR_INVALID, "step cannot be combined with host or vm");
    struct archive_event_filter filter = filter_by_kind(ARCHIVED_MIGRATION, period);
    struct listing migrations = {json_array(), MARKS_MAX};
    filter.host = host;
    filter.vm = vm;
    archive_db_visit_events(archive->db, &filter, list_migration, &migrations);
    *ret = json_pack("{s:o, s:o, s:i}", "migrations", migrations.items, "alarms",
                     archive_list_alarms(archive, filter, MARKS_MAX), "limit", MARKS_MAX);
    if (step > 0)
        json_object_set_new(*ret, "counts", count_by_interval(archive, period, step));
    return 0;
}

/* ---- reports ---- */

struct page {
    json_t *reports;
    size_t actions;
    int64_t oldest; /* the second of the last report */
    bool has_more;
};

/* A page ends between two seconds, so that the next page can be requested by its time. */
static bool list_report(void *arg, const struct archive_event *event)
{
    struct page *page = arg;
    page->has_more = page->actions >= ACTIONS_PER_PAGE && event->at / 1000 < page->oldest;
    if (page->has_more)
        return false;
    json_array_append(page->reports, event->document);
    page->actions += json_array_size(json_object_get(event->document, "moves"));
    page->oldest = event->at / 1000;
    return true;
}

int archive_query_reports(struct archive *archive, const struct archive_request *request,
                          json_t **ret, struct err *err)
{
    struct archive_period period = {0};
    if (archive_read_period(request, &period, err) < 0)
        return -ERR_INVALID;
    struct archive_event_filter filter = filter_by_kind(ARCHIVED_REPORT, period);
    struct page page = {.reports = json_array()};
    filter.by_world = false;
    archive_db_visit_events(archive->db, &filter, list_report, &page);
    *ret = json_pack("{s:o, s:o}", "reports", page.reports, "next_until",
                     page.has_more ? archive_time_json(page.oldest) : json_null());
    return 0;
}
