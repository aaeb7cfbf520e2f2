/* What the recorder kept becomes a few points, whatever the span; unknown stays unknown. */
#include "tests/lib/test.h"

#include <ftw.h>
#include <stdio.h>

#include "agent/io/effects/recorder.h"
#include "agent/io/http/api_history.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define WALL ((msec)1795311000000)
#define MINUTE ((msec)60000)
#define MINUTES 1440

static char folder[] = "/tmp/skein-history-XXXXXX";

/* hv1 warms by a hundredth of a degree a minute; hv3 sleeps, with the figures that it had. */
static int record_a_day(void **state _unused_)
{
    struct err err = {0};
    assert_non_null(mkdtemp(folder));
    _cleanup_(recorder_freep) struct recorder *r = recorder_new(&(struct recorder_conf){
        .directory = folder, .every = MINUTE, .bytes_max = UINT64_MAX, .age_max = INT64_MAX});
    for (int i = 0; i < MINUTES; i++) {
        _cleanup_(freep) char *text = xasprintf(
            "{\"hosts\":[{\"cpu\":{\"cores\":10,\"used_cores\":8},\"power\":{\"watts\":300},"
            "\"temperature\":{\"cpu_celsius\":%d.%02d}},{\"cpu\":{\"cores\":30,\"used_cores\":2}},"
            "{\"state\":\"standby\",\"power\":{\"watts\":120}}]}",
            50 + i / 100, i % 100);
        recorder_offer(r, i * MINUTE, WALL + i * MINUTE, text, strlen(text));
    }
    _cleanup_(freep) char *broken = xasprintf("%s/%015lld.ring", folder, (long long)WALL - 1);
    return file_write(broken, "no ring", 7, FILE_PUBLIC_MODE, FILE_ANY_GROUP, &err);
}

static int remove_one(const char *path, const struct stat *st _unused_, int kind _unused_,
                      struct FTW *where _unused_)
{
    return remove(path);
}

static int remove_all(void **state _unused_)
{
    return nftw(folder, remove_one, 4, FTW_DEPTH);
}

static void an_hour_has_every_minute(void **state _unused_)
{
    msec until = WALL + (MINUTES - 1) * MINUTE;
    _cleanup_json_ json_t *doc = api_history_read(folder, until - 60 * MINUTE, until, NULL);
    json_t *points = json_object_get(doc, "points"), *last = json_array_get(points, 60);
    assert_int_equal(json_array_size(points), 61);
    assert_float_equal(json_number_value(json_object_get(last, "cpu_celsius")), 64.39, 0.001);
    assert_float_equal(json_number_value(json_object_get(last, "cpu_percent")), 25, 0.001);
    assert_float_equal(json_number_value(json_object_get(last, "busiest_percent")), 80, 0.001);
    assert_float_equal(json_number_value(json_object_get(last, "watts")), 300, 0.001);
    assert_int_equal(json_integer_value(json_object_get(last, "asleep")), 1);
    assert_true(json_is_null(json_object_get(last, "inlet_celsius")));
}

static void a_day_has_few_points(void **state _unused_)
{
    _cleanup_json_ json_t *doc =
        api_history_read(folder, WALL - MINUTE, WALL + 1439 * MINUTE, NULL);
    assert_int_equal(json_array_size(json_object_get(doc, "points")), 240);
}

static void who_never_planned_has_none(void **state _unused_)
{
    _cleanup_json_ json_t *doc = api_history_read("/nonexistent", WALL, WALL + MINUTE, NULL);
    assert_true(json_is_array(json_object_get(doc, "points")));
    assert_int_equal(json_array_size(json_object_get(doc, "points")), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_hour_has_every_minute),
        cmocka_unit_test(a_day_has_few_points),
        cmocka_unit_test(who_never_planned_has_none),
    };
    return cmocka_run_group_tests(tests, record_a_day, remove_all);
}
