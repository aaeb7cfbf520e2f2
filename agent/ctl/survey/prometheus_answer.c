#include "agent/ctl/survey/prometheus_answer.h"

#include <math.h>
#include <yajl/yajl_parse.h>

#include "proto/base/texts.h"
#include "proto/json_read.h"

#define WARNINGS_MAX 5

/* The depths in {"data": {"result": [{"metric": {NAME: TEXT}, "values": [[TIME, "VALUE"]]}]}}. */
enum depth { IN_ANSWER = 1, IN_DATA, IN_RESULT, IN_SERIES, IN_LABELS, IN_POINT, DEPTHS };

struct parser {
    struct prometheus_reader *reader;
    json_t *warnings;
    int depth;
    struct buf keys[DEPTHS], text;
    struct prometheus_series series;
    size_t capacity;
    double time;
    bool is_success;
};

static void parser_done(struct parser *p)
{
    for (int i = 0; i < DEPTHS; i++)
        buf_done(&p->keys[i]);
    buf_done(&p->text);
    json_decref(p->series.labels);
    free(p->series.points);
}

static const char *store(struct buf *to, const void *text, size_t len)
{
    to->len = 0;
    buf_add(to, text, len);
    return to->data;
}

static bool is_under(const struct parser *p, enum depth depth, const char *key)
{
    return text_is(p->keys[depth].data, key);
}

static void add_point(struct parser *p, const char *text)
{
    const struct prometheus_grid *grid = &p->reader->grid;
    char *end;
    double value = strtod(text, &end),
           index = round((p->time - (double)grid->first) / (double)grid->step);
    bool is_measurement = end != text && isfinite(value) && value >= 0;
    if (is_measurement && index >= 0 && index < grid->n)
        ARRAY_APPEND(p->series.points, p->series.n, p->capacity,
                     (struct prometheus_point){(int)index, value});
}

static void add_warning(json_t *warnings, const char *text)
{
    if (json_array_size(warnings) < WARNINGS_MAX && !json_list_contains(warnings, text))
        json_array_append_new(warnings, json_string(text));
}

static int on_string(void *arg, const unsigned char *bytes, size_t len)
{
    struct parser *p = arg;
    const char *text = store(&p->text, bytes, len);
    if (p->depth == IN_POINT && is_under(p, IN_SERIES, "values"))
        add_point(p, text);
    else if (p->depth == IN_LABELS && is_under(p, IN_SERIES, "metric"))
        json_object_set_new(p->series.labels, p->keys[IN_LABELS].data, json_string(text));
    else if (p->depth == IN_ANSWER && is_under(p, IN_ANSWER, "status"))
        p->is_success = text_is(text, "success");
    else if (is_under(p, IN_ANSWER, "warnings"))
        add_warning(p->warnings, text);
    return 1;
}

static int on_number(void *arg, const char *bytes, size_t len)
{
    struct parser *p = arg;
    p->time = strtod(store(&p->text, bytes, len), NULL);
    return 1;
}

static int on_key(void *arg, const unsigned char *bytes, size_t len)
{
    struct parser *p = arg;
    if (p->depth < DEPTHS)
        store(&p->keys[p->depth], bytes, len);
    return 1;
}

static int on_open(void *arg)
{
    struct parser *p = arg;
    p->depth++;
    return 1;
}

static int on_close(void *arg)
{
    struct parser *p = arg;
    if (p->depth-- != IN_SERIES)
        return 1;
    if (p->series.n > 0)
        p->reader->take(p->reader->arg, &p->series);
    p->reader->n_points += p->series.n;
    p->series.n = 0;
    json_object_clear(p->series.labels);
    return 1;
}

int prometheus_read_answer(const char *text, size_t len, struct prometheus_reader *reader,
                           json_t *warnings, struct err *err)
{
    static const yajl_callbacks callbacks = {.yajl_number = on_number,
                                             .yajl_string = on_string,
                                             .yajl_map_key = on_key,
                                             .yajl_start_map = on_open,
                                             .yajl_end_map = on_close,
                                             .yajl_start_array = on_open,
                                             .yajl_end_array = on_close};
    _cleanup_(parser_done) struct parser p = {
        .reader = reader, .warnings = warnings, .series.labels = json_object()};
    yajl_handle handle = yajl_alloc(&callbacks, NULL, &p);
    bool is_json = yajl_parse(handle, (const unsigned char *)text, len) == yajl_status_ok &&
                   yajl_complete_parse(handle) == yajl_status_ok;
    yajl_free(handle);
    if (!is_json || !p.is_success)
        return err_set(err, ERR_INVALID,
                       "the answer is not a Prometheus query result; check that the URL is "
                       "that of Prometheus, and not of an exporter, a dashboard or a login page");
    return 0;
}
