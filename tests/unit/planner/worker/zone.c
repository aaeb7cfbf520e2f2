#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "planner/worker/api/zone.h"
#include "proto/base/units.h"
#include "proto/base/util.h"

static void check(const char *zone, const char *time, int64_t minutes)
{
    msec wall;
    int64_t seconds;
    struct err err = {0};
    assert_ok(time_parse(time, &wall, &err), &err);
    assert_true(zone_offset(zone, wall / 1000, &seconds));
    assert_int_equal(seconds, minutes * 60);
}

static void summer_begins_and_ends(void **state)
{
    (void)state;
    check("Europe/Berlin", "2026-03-29T00:59:59Z", 60);
    check("Europe/Berlin", "2026-03-29T01:00:00Z", 120);
    check("Europe/Berlin", "2026-10-25T00:59:59Z", 120);
    check("Europe/Berlin", "2026-10-25T01:00:00Z", 60);
    check("America/New_York", "2026-03-08T06:59:59Z", -300);
    check("America/New_York", "2026-03-08T07:00:00Z", -240);
    check("Australia/Sydney", "2026-01-01T00:00:00Z", 660);
    check("Australia/Sydney", "2026-07-01T00:00:00Z", 600);
    check("Asia/Kolkata", "2026-07-01T00:00:00Z", 330);
    check("+05:45", "2026-07-01T00:00:00Z", 345);
    check("-0330", "2026-07-01T00:00:00Z", -210);
    check("europe/berlin", "2026-07-01T00:00:00Z", 120);
    check("Europe/Moscow", "2013-01-01T00:00:00Z", 240);
    check("UTC", "2026-07-01T00:00:00Z", 0);
}

static void unknown_zones_are_refused(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "", "Europe/Atlantis", "CET", "+5:00", "+15:00", "+01:60", "../zoneinfo/Europe/Berlin"};
    int64_t s;
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_false(zone_offset(bad[i], 0, &s));
}

/* The C library reads the same files. The years reach past the last listed transition, in 2037. */
static void the_c_library_agrees(void **state)
{
    (void)state;
    char line[512], name[64];
    size_t n = 0;
    FILE *table = fopen("/usr/share/zoneinfo/zone.tab", "re");
    assert_non_null(table);
    while (fgets(line, sizeof line, table) != NULL) {
        if (line[0] == '#' || sscanf(line, "%*s %*s %63s", name) != 1)
            continue;
        n++;
        setenv("TZ", name, 1);
        tzset();
        for (time_t t = 1577836800; t < 2240611200; t += 17 * 86400 + 3607) {
            struct tm tm;
            int64_t s;
            localtime_r(&t, &tm);
            assert_true(zone_offset(name, t, &s));
            if (s != tm.tm_gmtoff)
                fail_msg("%s at %lld: %lld, the C library says %ld", name, (long long)t,
                         (long long)s, tm.tm_gmtoff);
        }
    }
    fclose(table);
    assert_true(n > 300);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(summer_begins_and_ends),
        cmocka_unit_test(unknown_zones_are_refused),
        cmocka_unit_test(the_c_library_agrees),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
