/* Timestamps in messages, in the reader's time zone. */
#include "tests/lib/test.h"

#include <time.h>

#include "agent/ctl/show/local_time.h"
#include "proto/base/util.h"

static void expect_in_zone(const char *zone, const char *text, const char *expected)
{
    setenv("TZ", zone, 1);
    tzset();
    _cleanup_(freep) char *converted = local_time_convert(text);
    assert_string_equal(converted, expected);
}

static void each_timestamp_gets_the_offset_of_its_date(void **state _unused_)
{
    expect_in_zone(
        "CET-1CEST,M3.5.0,M10.5.0/3",
        "from 2026-12-31T23:30:00.250Z (2026-07-01T12:00:00Z), until 2026-07-01T12:00:00Z.",
        "from 2027-01-01T00:30:00+01:00 (2026-07-01T14:00:00+02:00), until "
        "2026-07-01T14:00:00+02:00.");
    expect_in_zone("NST3:30", "2026-07-01T12:00:00Z", "2026-07-01T08:30:00-03:30");
}

static void other_text_stays(void **state _unused_)
{
    static const char *const texts[] = {"", "/backup/2026-07-01T12:00:00Z",
                                        "2026-07-01T12:00:00Z.json", "2026-13-01T12:00:00Z",
                                        "2026-07-01T12:00:00+02:00"};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        expect_in_zone("JST-9", texts[i], texts[i]);
    expect_in_zone("UTC0", "at 2026-07-01T12:00:00.250Z", "at 2026-07-01T12:00:00.250Z");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_timestamp_gets_the_offset_of_its_date),
        cmocka_unit_test(other_text_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
