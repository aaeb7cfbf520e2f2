/* queries.h - the API responses that come from the archive. docs/openapi.json describes them. */
#ifndef SKEIN_AGENT_IO_ARCHIVE_QUERIES_H
#define SKEIN_AGENT_IO_ARCHIVE_QUERIES_H

#include "agent/io/archive/archive.h"
#include "agent/io/config/summary_settings.h"

struct archive_request {
    const char *query; /* never NULL */
    int64_t now;       /* seconds, on the clock of the measurements */
    msec wall;
    struct summary_settings settings;
};

typedef int archive_query(struct archive *archive, const struct archive_request *request,
                          json_t **ret, struct err *err);

archive_query archive_query_measurements; /* GET /v1/measurements */
archive_query archive_query_days;         /* GET /v1/measurements/days */
archive_query archive_query_points;       /* GET /v1/history */
archive_query archive_query_policy_day;   /* node_conf.day_history */
archive_query archive_query_origins;      /* archive_sample.origins */
archive_query archive_query_marks;        /* GET /v1/marks */
archive_query archive_query_timeline;     /* GET /v1/timeline */
archive_query archive_query_reports;      /* GET /v1/reports */
archive_query archive_query_summary;      /* GET /v1/summary */

struct archive_period {
    int64_t from, until; /* seconds; `until` is later than `from`, and is excluded */
};

/* Reads the parameters "from" or "seconds", and "until". The default is the last day. */
int archive_read_period(const struct archive_request *request, struct archive_period *ret,
                        struct err *err);
json_t *archive_time_json(int64_t seconds);

/* The highest value of one metric in a range. */
struct archive_peak {
    unsigned shard;
    const char *key;
    size_t cell;
    const struct archive_metric *metric;
    milli value;
    int64_t index; /* of its slot */
};

/* The finer tiers give a more exact time than the range's slot, if they still have the peak. */
int64_t archive_find_peak_time(struct archive *archive, const struct archive_range *range,
                               struct archive_peak peak);
/* Returns a new {"succeeded", "failed"} for the whole cluster. */
json_t *archive_count_migrations(struct archive *archive, struct archive_period period);

#endif
