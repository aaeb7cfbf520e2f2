/* The values of --since. */
#include "agent/ctl/common/duration.h"

#include "proto/base/util.h"
#include "tests/lib/test.h"

#define DAY 86400

/* The start of the period in UTC, for a user in Central Europe. */
static void assert_since(const char *now_text, const char *text, const char *expected)
{
    struct err err = {0};
    msec now, start;
    int64_t seconds;
    assert_ok(time_parse(now_text, &now, &err), &err);
    assert_ok(time_parse(expected, &start, &err), &err);
    assert_ok(duration_parse_since_option("--since", text, now, 365 * DAY, &seconds, &err), &err);
    assert_in_range(seconds - (now - start) / 1000, 0, 1);
}

static void times_are_local(void **state _unused_)
{
    const char *morning = "2027-01-01T07:00:00Z";
    assert_since(morning, "now", morning);
    assert_since(morning, "90m", "2027-01-01T05:30:00Z");
    assert_since(morning, "1y", "2026-01-01T07:00:00Z");
    assert_since(morning, "1 year ago", "2026-01-01T07:00:00Z");
    assert_since(morning, "22:00", "2026-12-31T21:00:00Z");
    assert_since(morning, "7:30", "2027-01-01T06:30:00Z");
    assert_since(morning, "22:00 UTC", "2026-12-31T22:00:00Z");
    assert_since(morning, "today", "2026-12-31T23:00:00Z");
    assert_since(morning, " Yesterday ", "2026-12-30T23:00:00Z");
    assert_since(morning, "yesterday 6:15", "2026-12-31T05:15:00Z");
    assert_since(morning, "2026-07-01", "2026-06-30T22:00:00Z");
    assert_since(morning, "2026-12-24T22:00:00Z", "2026-12-24T22:00:00Z");
    assert_since(morning, "10pm", "2026-12-31T21:00:00Z");
    assert_since(morning, "11:30 PM UTC", "2026-12-31T23:30:00Z");
    assert_since(morning, "yesterday 12am", "2026-12-30T23:00:00Z");
    assert_since(morning, "2 hours ago", "2027-01-01T05:00:00Z");
    assert_since(morning, "1.5h", "2027-01-01T05:30:00Z");
    assert_since(morning, "Monday", "2026-12-27T23:00:00Z");
    assert_since(morning, "fri", "2026-12-31T23:00:00Z"); /* today */
    assert_since(morning, "friday 9am", "2026-12-25T08:00:00Z");
    assert_since("2026-10-25T08:00:00Z", "22:00", "2026-10-24T20:00:00Z"); /* a clock change */
}

static void other_values_are_refused(void **state _unused_)
{
    const msec now = 1798786800000; /* 2027-01-01T07:00:00Z */
    struct err err = {0};
    int64_t s;
    assert_err(duration_parse_since_option("--since", "month", now, DAY, &s, &err), &err,
               ERR_INVALID, "is not a time");
    assert_err(duration_parse_since_option("--since", "22.00", now, DAY, &s, &err), &err,
               ERR_INVALID, "22:00");
    assert_err(duration_parse_since_option("--since", "25:00", now, DAY, &s, &err), &err,
               ERR_INVALID, "25:00");
    assert_err(duration_parse_since_option("--since", "today 9:00", now, DAY, &s, &err), &err,
               ERR_INVALID, "future");
}

static void an_end_becomes_a_duration(void **state _unused_)
{
    const msec now = 1798786800000, hour = 3600000; /* Friday, 08:00 local time */
    msec left;
    assert_true(duration_until("18:00", now, &left) && left == 10 * hour);
    assert_true(duration_until("7am", now, &left) && left == 23 * hour);
    assert_true(duration_until("monday", now, &left) && left == 64 * hour);
    assert_false(duration_until("yesterday", now, &left));
}

static void a_start_can_be_a_delay(void **state _unused_)
{
    struct err err = {0};
    msec at = 0;
    assert_ok(duration_parse_next_time("+2h", 1000, &at, &err), &err);
    assert_int_equal(at, 7201000);
    assert_ok(duration_parse_next_time("in 30 minutes", 1000, &at, &err), &err);
    assert_int_equal(at, 1801000);
    assert_err(duration_parse_next_time("+30", 1000, &at, &err), &err, ERR_INVALID, "needs a unit");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_are_local),
        cmocka_unit_test(other_values_are_refused),
        cmocka_unit_test(a_start_can_be_a_delay),
        cmocka_unit_test(an_end_becomes_a_duration),
    };
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
