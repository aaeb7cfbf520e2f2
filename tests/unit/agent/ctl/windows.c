/* Time windows with zones, from the typed text to the decision of an agent. */
#include "tests/lib/test.h"

#include "agent/ctl/common/windows.h"
#include "proto/base/quantity.h"
#include "proto/base/window.h"
#include "proto/canon.h"

#define BERLIN "Europe/Berlin (CET-1CEST,M3.5.0,M10.5.0/3)"

static void assert_signed(const char *typed, const char *expected)
{
    _cleanup_json_ json_t *command = json_object();
    struct err err = {0};
    assert_ok(windows_from_option(typed, command, &err), &err);
    _cleanup_(freep) char *text = json_dumps(json_object_get(command, "windows"), JSON_COMPACT);
    assert_string_equal(text, expected);
}

static void assert_refused(const char *typed, const char *message)
{
    _cleanup_json_ json_t *command = json_object();
    struct err err = {0};
    assert_err(windows_from_option(typed, command, &err), &err, ERR_INVALID, message);
}

static void utc_is_signed_without_a_zone(void **state _unused_)
{
    assert_signed("mon,Friday 22:00 - 06:00, sat 0:00-24:00 utc,",
                  "[\"mon,Fri 22:00-06:00\",\"sat 0:00-24:00\"]");
    assert_signed("weekdays 22-06, Daily midnight-noon",
                  "[\"mon-fri 22:00-06:00\",\"mon-sun 00:00-12:00\"]");
    assert_signed("22:00-06:00 +0000", "[\"22:00-06:00\"]");
}

/* These zones are fixed by definition, so an update of tzdata does not change the result. */
static void a_name_is_signed_with_its_rule(void **state _unused_)
{
    assert_signed("22:00-06:00 etc/gmt-3, sun 1:00-2:00 UTC,3:00-4:00-05:30",
                  "[\"22:00-06:00 Etc/GMT-3 (<+03>-3)\",\"sun 1:00-2:00\",\"3:00-4:00 -05:30\"]");
    assert_signed("22-6 UTC+1; 1-2 utc-3:30", "[\"22:00-6:00 +01:00\",\"1:00-2:00 -03:30\"]");
    assert_signed("22:00-06:00 Etc/GMT-3 (CET-1CEST,M3.5.0,M10.5.0/3)",
                  "[\"22:00-06:00 Etc/GMT-3 (<+03>-3)\"]");
}

static void unclear_windows_are_refused(void **state _unused_)
{
    assert_refused("22:00-06:00 CET", "unknown time zone \"CET\"");
    assert_refused("mon 1:00-2:00, sat 1:00-2:00 +01:00", "only some of the windows");
    assert_refused("nonsense", "invalid day");
}

static bool is_open(const char *text, const char *utc)
{
    struct window window;
    struct err err = {0};
    msec wall = 0;
    assert_ok(window_parse(text, &window, &err), &err);
    assert_ok(quantity_parse_time(utc, (struct time_rules){0}, &wall, &err), &err);
    return window_open(&window, 1, wall);
}

static void a_window_follows_the_local_clock(void **state _unused_)
{
    assert_false(is_open("22:00-06:00 " BERLIN, "2027-01-15 20:59"));
    assert_true(is_open("22:00-06:00 " BERLIN, "2027-01-15 21:00"));
    assert_false(is_open("22:00-06:00 " BERLIN, "2027-07-15 19:59"));
    assert_true(is_open("22:00-06:00 " BERLIN, "2027-07-15 20:00"));
    /* Summer time begins on Sunday, 28 March 2027. */
    assert_true(is_open("sat 22:00-06:00 " BERLIN, "2027-03-28 03:59"));
    assert_false(is_open("sat 22:00-06:00 " BERLIN, "2027-03-28 04:00"));
    assert_true(is_open("mon 00:00-01:00 +09:00", "2027-03-28 15:30"));
    assert_true(is_open("09:00-10:00 No/Where (AEST-10AEDT,M10.1.0,M4.1.0/3)", "2027-01-15 22:00"));
}

static void agents_refuse_a_missing_or_malformed_rule(void **state _unused_)
{
    static const char *const zones[] = {"Europe/Berlin",
                                        "A ()",
                                        "A (CET)",
                                        "A (CET-1",
                                        "A (CET-1) ",
                                        "A (CET-25)",
                                        "A (CET-1CEST)",
                                        "A (CET-1CEST,M13.5.0,M10.5.0)",
                                        "A (CET-1CEST,M3.0.0,M10.5.0)",
                                        "A (CET-1CEST,M3.5.7,M10.5.0)",
                                        "A (CET-1CEST,J0,J300/168)",
                                        "+15:00"};
    for (size_t i = 0; i < ARRAY_SIZE(zones); i++) {
        _cleanup_(freep) char *text = xasprintf("1:00-2:00 %s", zones[i]);
        struct window window;
        struct err err = {0};
        assert_err(window_parse(text, &window, &err), &err, ERR_INVALID, "expected days and times");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(utc_is_signed_without_a_zone),
        cmocka_unit_test(a_name_is_signed_with_its_rule),
        cmocka_unit_test(unclear_windows_are_refused),
        cmocka_unit_test(a_window_follows_the_local_clock),
        cmocka_unit_test(agents_refuse_a_missing_or_malformed_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
