/* Durations, sizes, times and windows as users type them. */
#include "proto/base/quantity.h"

#include "proto/base/util.h"
#include "proto/base/window.h"
#include "tests/lib/test.h"

static void durations_and_sizes(void **state _unused_)
{
    static const struct {
        const char *text;
        enum quantity_unit unit;
        int64_t value;
        const char *error;
    } cases[] = {
        {"90", UNIT_SECONDS, 90, NULL},
        {"90min", UNIT_SECONDS, 5400, NULL},
        {"1h30m", UNIT_SECONDS, 5400, NULL},
        {" 1.5 Hours\r\n", UNIT_SECONDS, 5400, NULL},
        {"0.3s", UNIT_MILLISECONDS, 300, NULL},
        {"2w", UNIT_DAYS, 14, NULL},
        {"8G", UNIT_MIB, 8192, NULL},
        {"1.5 gib", UNIT_MIB, 1536, NULL},
        {"+.5h", UNIT_SECONDS, 1800, NULL},
        {"2.5 Gbit/s", UNIT_MBPS, 2500, NULL},
        {"100mbps", UNIT_MBPS, 100, NULL},
        {"100 MB/s", UNIT_MBPS, 0, "not a speed"},
        {"1h30", UNIT_SECONDS, 0, "each number needs a unit"},
        {"1,5h", UNIT_SECONDS, 0, "with a point"},
        {"8GB", UNIT_MIB, 0, "write G or GiB"},
        {"8G", UNIT_SECONDS, 0, "not a duration"},
        {"-1", UNIT_SECONDS, 0, "not a duration"},
        {"", UNIT_MIB, 0, "not a size"},
        {"500ms", UNIT_SECONDS, 0, "whole number of seconds"},
        {"999999999999999999w", UNIT_SECONDS, 0, "from 0 to 100000"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        int64_t value = 0;
        int rc = quantity_parse_whole(cases[i].text, cases[i].unit, 0, 100000, &value, &err);
        if (cases[i].error != NULL)
            assert_err(rc, &err, ERR_INVALID, cases[i].error);
        assert_int_equal(value, cases[i].value);
    }
}

/* Central European Time in 2026. */
static bool berlin(const char *zone, int64_t at, int64_t *ret)
{
    *ret = at >= 1774746000 && at < 1792890000 ? 7200 : 3600;
    return strcmp(zone, "Europe/Berlin") == 0;
}

static void times(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"2026-12-24T22:00:00.5z", "2026-12-24T22:00:00.500Z"},
        {" 2026-12-24 22:00 ", "2026-12-24T22:00:00Z"},
        {"2026-12-24 9:05 utc", "2026-12-24T09:05:00Z"},
        {"2026-12-24", "2026-12-24T00:00:00Z"},
        {"2026-12-24 22:00:00 +0000", "2026-12-24T22:00:00Z"},
        {"2026-12-24T22:00-05", "2026-12-25T03:00:00Z"},
        {"2026-07-01 12:00 Europe/Berlin", "2026-07-01T10:00:00Z"},
        {"2026-03-29 02:30 Europe/Berlin", "does not exist"},
        {"2026-10-25 02:30 Europe/Berlin", "occurs twice"},
        {"2026-12-24 10:00 PM", "not a known time zone"},
        {"24.12.2026", "not a time like"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        char text[TIME_TEXT_SIZE];
        msec at;
        int rc =
            quantity_parse_time(cases[i][0], (struct time_rules){.zone_offset = berlin}, &at, &err);
        if (rc < 0) {
            assert_err(rc, &err, ERR_INVALID, cases[i][1]);
            continue;
        }
        time_format(at, text);
        assert_string_equal(text, cases[i][1]);
    }
}

static void windows(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"Mon-Fri 22:00-06:00", "Mon-Fri 22:00-06:00"},
        {" monday - friday,  sun 22:00 \xe2\x80\x93 06:00 UTC", "mon-fri,sun 22:00-06:00"},
        {"mon-fri 10pm - 6:30 AM", "mon-fri 22:00-06:30"},
        {"12am-12pm", "00:00-12:00"},
        {"sat sun 0:00-24:00", "sat,sun 0:00-24:00"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct window w;
        struct err err = {0};
        _cleanup_(freep) char *text = window_normalise(cases[i][0]);
        assert_string_equal(text, cases[i][1]);
        assert_ok(window_parse(text, &w, &err), &err);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(durations_and_sizes),
        cmocka_unit_test(times),
        cmocka_unit_test(windows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
