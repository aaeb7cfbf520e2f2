/* Means of whole minutes, and what is said of those that nobody measured. */
#include "agent/core/fleet/history.h"

#include "proto/canon.h"
#include "tests/lib/test.h"

#define NOON 1795348800000 /* a whole minute */

static void hear(struct history *h, const char *host, int millicelsius, msec wall)
{
    Skein__HostSummary s = SKEIN__HOST_SUMMARY__INIT;
    s.host = (char *)host;
    s.has_inlet_millicelsius = 1;
    s.inlet_millicelsius = millicelsius;
    s.has_cores = s.has_used_millicores = 1;
    s.cores = 4;
    s.used_millicores = 1000;
    history_host(h, &s, wall);
}

/* Of one part: {"hv1": {...}} as text. */
static void is(struct history *h, msec wall, const char *part, const char *want)
{
    _cleanup_json_ json_t *all = history_json(h, wall);
    _cleanup_(freep) char *text = NULL;
    struct err err = {0};
    assert_ok(canon_dump(json_object_get(all, part), &text, NULL, &err), &err);
    assert_string_equal(text, want);
}

static void minutes_are_averaged_and_holes_are_null(void **state)
{
    (void)state;
    struct history *h = history_new();
    hear(h, "hv1", 20000, NOON);
    hear(h, "hv1", 22000, NOON + 30000);
    is(h, NOON + 59999, "hosts", "{}"); /* the minute is not over */
    hear(h, "hv1", 30000, NOON + 60000);
    is(h, NOON + 119999, "hosts", "{\"hv1\":{\"cpu.util\":[25],\"temp.inlet\":[21]}}");
    hear(h, "hv1", 24000, NOON + 240000);
    is(h, NOON + 300000, "hosts",
       "{\"hv1\":{\"cpu.util\":[25,25,null,null,25],\"temp.inlet\":[21,30,null,null,24]}}");
    /* silent since: nulls follow, then it is forgotten */
    is(h, NOON + 360000, "hosts",
       "{\"hv1\":{\"cpu.util\":[25,25,null,null,25,null],"
       "\"temp.inlet\":[21,30,null,null,24,null]}}");
    is(h, NOON + 240000 + (HISTORY_OF_HOST + 1) * (msec)HISTORY_EVERY, "hosts", "{}");
    history_free(h);
}

static void the_ring_holds_its_time(void **state)
{
    (void)state;
    struct history *h = history_new();
    for (int i = 0; i < 40; i++)
        history_vm(h, "u", 1000 + i, NOON + i * (msec)HISTORY_EVERY);
    is(h, NOON + 40 * (msec)HISTORY_EVERY, "vms",
       "{\"u\":{\"cpu.used\":[1.025,1.026,1.027,1.028,1.029,1.03,1.031,1.032,1.033,1.034,1.035,"
       "1.036,1.037,1.038,1.039]}}");
    history_free(h);
}

static void a_clock_that_is_set_does_no_harm(void **state)
{
    (void)state;
    struct history *h = history_new();
    hear(h, "hv1", 20000, NOON);
    hear(h, "hv1", 40000, NOON - 30000); /* counts to the minute under way */
    is(h, NOON + 60000, "hosts", "{\"hv1\":{\"cpu.util\":[25],\"temp.inlet\":[30]}}");
    hear(h, "hv1", 50000, NOON - 86400000); /* a day back: a new history */
    is(h, NOON - 86400000 + 60000, "hosts", "{\"hv1\":{\"cpu.util\":[25],\"temp.inlet\":[50]}}");
    hear(h, "hv1", 60000, NOON);
    is(h, NOON + 60000, "hosts", "{\"hv1\":{\"cpu.util\":[25],\"temp.inlet\":[60]}}");
    hear(h, "hv1", 60000, 0); /* before there were clocks */
    is(h, 60000, "hosts", "{\"hv1\":{\"cpu.util\":[25],\"temp.inlet\":[60]}}");
    history_free(h);
}

static void history_continues_after_clock_is_set_back(void **state)
{
    (void)state;
    for (msec step = 2; step < 200; step += 13) {
        struct history *h = history_new();
        msec wall = NOON - step * HISTORY_EVERY;
        hear(h, "hv1", 20000, NOON - 60000);
        hear(h, "hv1", 22000, NOON);
        history_follow_clock(h, wall);
        hear(h, "hv1", 30000, wall + 60000);
        is(h, wall + 120000, "hosts",
           "{\"hv1\":{\"cpu.util\":[25,25,25],\"temp.inlet\":[20,22,30]}}");
        history_free(h);
    }
}

static void hosts_are_told_apart(void **state)
{
    (void)state;
    struct history *h = history_new();
    for (int i = 9; i >= 0; i--) {
        char name[8];
        snprintf(name, sizeof name, "hv%d", i);
        hear(h, name, 1000 * (20 + i), NOON);
    }
    _cleanup_json_ json_t *all = history_json(h, NOON + 60000);
    for (int i = 0; i < 10; i++) {
        char name[8];
        snprintf(name, sizeof name, "hv%d", i);
        const json_t *list =
            json_object_get(json_object_get(json_object_get(all, "hosts"), name), "temp.inlet");
        assert_int_equal(canon_to_milli(json_array_get(list, 0)), 1000 * (20 + i));
    }
    assert_string_equal(json_string_value(json_object_get(all, "until")), "2026-11-22T12:01:00Z");
    history_free(h);
}

static void a_vm_is_idle_since_its_last_busy_minute(void **state _unused_)
{
    struct history *h = history_new();
    assert_true(history_get_idle_since(h, "vm") == QUANTITY_UNKNOWN);
    history_vm(h, "vm", 900, NOON);
    /* A short peak does not make a minute busy. */
    msec at = NOON + 60000;
    for (; at < NOON + 3 * 3600000; at += 10000)
        history_vm(h, "vm", at % 60000 == 0 ? 300 : 20, at);
    assert_int_equal(history_get_idle_since(h, "vm"), NOON + 60000);

    /* The time without measurements may have been busy. */
    at += 20 * 60000;
    history_vm(h, "vm", 20, at);
    assert_true(history_get_idle_since(h, "vm") == QUANTITY_UNKNOWN);

    history_note_stopped_vm(h, "vm");
    history_vm(h, "vm", 20, at + 60000);
    assert_int_equal(history_get_idle_since(h, "vm"), at + 60000);
    history_free(h);
}

/* Reports an idle VM every 10 s from `from` to `to`. The leader may be NULL. */
static void report_idle_vm(struct history *host, struct history *leader, msec from, msec to)
{
    for (msec at = from; at <= to; at += 10000) {
        history_vm(host, "vm", 20, at);
        if (leader == NULL)
            continue;
        history_vm(leader, "vm", 20, at);
        history_merge_idle_time(leader, "vm", history_get_idle_time(host, "vm", at), at);
    }
}

static void an_idle_time_survives_a_new_leader_and_a_migration(void **state _unused_)
{
    const msec hour = 3600000;
    struct history *source = history_new(), *destination = history_new(), *leader = history_new();
    history_vm(source, "vm", 900, NOON);
    report_idle_vm(source, NULL, NOON + 60000, NOON + hour);
    report_idle_vm(source, leader, NOON + hour, NOON + hour);
    assert_int_equal(history_get_idle_since(leader, "vm"), NOON + 60000);
    report_idle_vm(destination, leader, NOON + hour + 10000, NOON + 2 * hour);
    assert_int_equal(history_get_idle_since(leader, "vm"), NOON + 60000);
    history_free(source);
    history_free(destination);
    history_free(leader);
}

static void a_first_measurement_does_not_mean_that_a_vm_was_busy(void **state _unused_)
{
    struct history *host = history_new(), *leader = history_new();
    report_idle_vm(host, leader, NOON, NOON + 14 * 60000);
    assert_true(history_get_idle_since(leader, "vm") == QUANTITY_UNKNOWN);
    report_idle_vm(host, leader, NOON + 14 * 60000, NOON + 15 * 60000);
    assert_int_equal(history_get_idle_since(leader, "vm"), NOON);
    history_free(host);
    history_free(leader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(minutes_are_averaged_and_holes_are_null),
        cmocka_unit_test(the_ring_holds_its_time),
        cmocka_unit_test(a_clock_that_is_set_does_no_harm),
        cmocka_unit_test(history_continues_after_clock_is_set_back),
        cmocka_unit_test(hosts_are_told_apart),
        cmocka_unit_test(a_vm_is_idle_since_its_last_busy_minute),
        cmocka_unit_test(an_idle_time_survives_a_new_leader_and_a_migration),
        cmocka_unit_test(a_first_measurement_does_not_mean_that_a_vm_was_busy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
