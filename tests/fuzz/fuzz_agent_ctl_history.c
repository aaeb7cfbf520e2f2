/* Any table is refused with a message or can be replayed, and any answer stays within its grid. */
#include <math.h>

#include "agent/ctl/survey/prometheus_answer.h"
#include "agent/ctl/survey/prometheus_labels.h"
#include "planner/trace/csv.h"
#include "planner/trace/replay.h"
#include "proto/canon.h"
#include "tests/fuzz/fuzz.h"

#define POINTS 10

static const char fleet[] =
    "{\"schema\":\"skein.snapshot/"
    "1\",\"taken_at\":\"2026-11-22T01:00:00Z\",\"hosts\":[{\"name\":\"h\","
    "\"state\":\"up\",\"cpu\":{\"cores\":4},\"memory\":{\"total_mib\":8192}}],\"vms\":["
    "{\"name\":\"a\",\"host\":\"h\",\"state\":\"running\",\"vcpus\":2,\"memory_mib\":1024},"
    "{\"name\":\"b\",\"host\":\"h\",\"state\":\"stopped\",\"vcpus\":2,\"memory_mib\":1024}]}";

static void check_series(void *arg, const struct prometheus_series *series)
{
    labels_note_location(arg, series->labels);
    labels_resolve_addresses(arg);
    for (const struct prometheus_point *p = series->points; p < series->points + series->n; p++)
        REQUIRE(p->index >= 0 && p->index < POINTS && p->value >= 0 && isfinite(p->value));
}

static void read_as_answer(const struct import *im, const struct buf *text)
{
    _cleanup_(labels_done) struct labels labels = {0};
    _cleanup_json_ json_t *warnings = json_array();
    struct prometheus_reader reader = {
        .grid = {300, 300, POINTS}, .take = check_series, .arg = &labels};
    labels_init(&labels, im);
    prometheus_read_answer(text->data, text->len, &reader, warnings, &(struct err){0});
}

static void read_as_table(struct import *im, const char *text)
{
    const struct csv_options options = {0};
    _cleanup_(csv_import_done) struct csv_import csv = {.import = im, .options = &options};
    _cleanup_(trace_freep) struct trace *t = NULL;
    _cleanup_(replay_freep) struct replay *r = NULL;
    _cleanup_json_ json_t *report = NULL;
    struct err err = {0};
    if (csv_add_table(&csv, "a.csv", text, &err) < 0 || csv_finish(&csv, &err) < 0 ||
        import_finish(im, &t, &report, &err) < 0) {
        REQUIRE(err.code != ERR_OK && err.msg[0] != '\0');
        return;
    }
    REQUIRE(report != NULL && replay_new(t, &r, &err) == 0);
    for (int i = 0; i < 100 && !replay_ended(r); i++)
        replay_advance(r);
    REQUIRE(isfinite(replay_totals(r)->asked) && replay_totals(r)->joules > 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_(import_done) struct import im = {0};
    buf_add(&text, bytes, len);
    REQUIRE(import_init(&im, fleet, sizeof fleet - 1, &(struct err){0}) == 0);
    read_as_answer(&im, &text);
    read_as_table(&im, text.data);
    return 0;
}
