/* A host's regular wake-up comes in the hour before the night. */
#include "tests/lib/test.h"

#include "agent/core/planning/regular_wake.h"

#define HOUR ((msec)3600000)
#define DAY (24 * HOUR)
#define MIDNIGHT (20000 * DAY)

/* The night lasts from 22:00 to 06:00. */
static struct power_night night_at(msec now)
{
    msec today = now / DAY * DAY;
    if (now < today + 6 * HOUR)
        return (struct power_night){.ends_at = today + 6 * HOUR};
    if (now < today + 22 * HOUR)
        return (struct power_night){.begins_at = today + 22 * HOUR};
    return (struct power_night){.ends_at = today + DAY + 6 * HOUR};
}

/* Returns when a host wakes that entered standby at `since`. The roster changes at `published`. */
static msec find_wake(msec since, msec published, bool has_night)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostPower power = SKEIN__HOST_POWER__INIT;
    summary.has_trust = true;
    summary.trust = 1;
    detail.summary = &summary;
    power.detail = &detail;
    power.since_ms = (uint64_t)since;
    for (msec now = since;; now += HOUR / 6) {
        const struct node_conf conf = {.trust_number = now >= published ? 2 : 1};
        const struct step s = {.conf = &conf, .now = {.wall = now}};
        const struct power_night night = has_night ? night_at(now) : (struct power_night){0};
        if (regular_wake_is_due(&s, &power, &night))
            return now;
    }
}

static void the_weekly_wake_up_comes_just_before_a_night(void **state _unused_)
{
    for (msec since = MIDNIGHT; since < MIDNIGHT + DAY; since += HOUR / 2) {
        msec wake = find_wake(since, INT64_MAX, true);
        assert_int_equal(wake % DAY / HOUR, 21);
        assert_in_range(wake - since, 5 * DAY, 7 * DAY);
    }
}

static void a_new_roster_waits_for_the_morning(void **state _unused_)
{
    msec published = MIDNIGHT + 3 * DAY + 2 * HOUR;
    assert_int_equal(find_wake(MIDNIGHT, published, true), published + 4 * HOUR);
    assert_int_equal(find_wake(MIDNIGHT, published, false), published);
}

static void without_a_night_a_host_wakes_within_a_week(void **state _unused_)
{
    assert_int_equal(find_wake(MIDNIGHT, INT64_MAX, false), MIDNIGHT + 7 * DAY - HOUR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_weekly_wake_up_comes_just_before_a_night),
        cmocka_unit_test(a_new_roster_waits_for_the_morning),
        cmocka_unit_test(without_a_night_a_host_wakes_within_a_week),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
