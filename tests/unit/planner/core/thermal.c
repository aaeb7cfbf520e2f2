/* The thermal state of hosts, from their sensors and those of their neighbours. */
#include "planner/core/model/thermal_assess.h"

#include "proto/base/util.h"
#include "tests/lib/test.h"

#define UNKNOWN QUANTITY_UNKNOWN
#define N_HOSTS 8
#define ROOM_B 4 /* the first host of the second room */

static struct thermal_host hosts[N_HOSTS];

static void fill(struct thermal_series *series, milli value)
{
    for (series->n = 0; series->n < THERMAL_SAMPLES; series->n++)
        series->values[series->n] = (int32_t)value;
}

/* Two rooms of busy, healthy hosts. */
static int set_up(void **state _unused_)
{
    static const char *const zones[N_HOSTS] = {"dc/a/1", "dc/a/1", "dc/a/1", "dc/a/2",
                                               "dc/b/1", "dc/b/1", "dc/b/2", "dc/b/2"};
    for (size_t i = 0; i < N_HOSTS; i++) {
        hosts[i] = (struct thermal_host){.name = "hv",
                                         .zone = zones[i],
                                         .cpu = 82000,
                                         .cpu_limit = 89000,
                                         .cpu_throttle = 97000,
                                         .inlet = 22000,
                                         .inlet_max = 42000,
                                         .fan_percent = 60000,
                                         .cores = 40000,
                                         .used_cores = 32000,
                                         .used_mib = 60000,
                                         .migration_mbps = 10000,
                                         .earlier_baseline = UNKNOWN};
        fill(&hosts[i].cpu_past, 81000);
        fill(&hosts[i].inlet_past, 22000);
        fill(&hosts[i].util_past, 80000);
    }
    return 0;
}

/* The air of room a has risen by one degree in each of the last minutes. */
static void warm_room(int minutes)
{
    for (size_t i = 0; i < ROOM_B; i++) {
        hosts[i].inlet = 22000 + (milli)minutes * 1000;
        for (int age = 1; age < minutes; age++)
            hosts[i].inlet_past.values[THERMAL_SAMPLES - age] = 22000 + (minutes - age) * 1000;
    }
}

static void put_into_standby(size_t i)
{
    hosts[i].presence = THERMAL_IN_STANDBY;
    hosts[i].inlet = UNKNOWN;
    hosts[i].inlet_past.n = 0;
}

static struct thermal verdict_of(size_t i)
{
    thermal_assess(hosts, N_HOSTS);
    return hosts[i].verdict;
}

static void the_limit_follows_the_hardware(void **state _unused_)
{
    assert_int_equal(thermal_cpu_limit(87000, 97000, NULL), 89000);
    assert_int_equal(thermal_cpu_limit(76000, 94000, NULL), 84000);
    assert_int_equal(thermal_cpu_limit(100000, 100000, NULL), 97000);
    assert_int_equal(thermal_cpu_limit(UNKNOWN, UNKNOWN, NULL), 88000);
    assert_int_equal(thermal_cpu_limit(87000, 97000, "75 C"), 75000);
    assert_int_equal(thermal_cpu_limit(87000, 97000, "nan"), 89000);
}

static void a_warm_cpu_is_ok_until_its_cooling_loses_control(void **state _unused_)
{
    hosts[1].cpu = 89000;
    hosts[2].throttled_percent = 20000;
    hosts[3].failed_parts = "Fan 3";
    hosts[4].used_cores = 0;
    fill(&hosts[4].util_past, 0);
    assert_int_equal(verdict_of(0).state, THERMAL_OK);
    assert_int_equal(verdict_of(1).state, THERMAL_OVERHEATING);
    assert_int_equal(verdict_of(2).state, THERMAL_OVERHEATING);
    assert_string_equal(verdict_of(3).reason, "failed hardware: Fan 3");
    assert_int_equal(verdict_of(4).cause, THERMAL_BY_FANS);
}

static void an_overheated_host_is_refilled_in_steps(void **state _unused_)
{
    hosts[0].cpu_past.values[THERMAL_SAMPLES - 5] = 95000;
    assert_int_equal(verdict_of(0).refill_cores, 0);
    hosts[1].cpu_past.values[THERMAL_SAMPLES - 20] = 95000;
    assert_int_equal(verdict_of(1).refill_cores, 6000);
    hosts[1].used_cores += 4000;
    assert_int_equal(verdict_of(1).refill_cores, 2000);
}

static void implausible_sensors_are_suspect(void **state _unused_)
{
    hosts[0].inlet = 45000;
    hosts[4].cpu = 110000;
    hosts[6].inlet = 60000;
    hosts[7].cpu = 81000;
    hosts[7].util_past.values[0] = 5000;
    for (size_t i = 0; i < N_HOSTS; i++) {
        bool is_broken = i == 0 || i == 4 || i >= 6;
        assert_int_equal(verdict_of(i).state, is_broken ? THERMAL_SUSPECT : THERMAL_OK);
    }
    hosts[4].fan_percent = 100000;
    assert_int_equal(verdict_of(4).state, THERMAL_OVERHEATING);
}

static void a_warming_room_is_reported_before_it_is_evacuated(void **state _unused_)
{
    warm_room(6);
    assert_int_equal(verdict_of(0).air, THERMAL_AIR_HOT);
    assert_int_equal(verdict_of(0).state, THERMAL_STRAINED);
    warm_room(10);
    assert_int_equal(verdict_of(0).state, THERMAL_FAILING);
    assert_int_equal(verdict_of(0).minutes_left, 10000);
    assert_int_equal(verdict_of(ROOM_B).state, THERMAL_OK);
}

static void a_long_evacuation_starts_earlier(void **state _unused_)
{
    warm_room(6);
    hosts[0].used_mib = 1 << 20;
    assert_int_equal(verdict_of(0).state, THERMAL_FAILING);
}

static void hosts_in_standby_share_the_air_of_their_own_room(void **state _unused_)
{
    warm_room(10);
    put_into_standby(0);
    for (size_t i = ROOM_B; i < N_HOSTS; i++)
        put_into_standby(i);
    assert_int_equal(verdict_of(0).state, THERMAL_FAILING);
    assert_int_equal(verdict_of(ROOM_B).air, THERMAL_AIR_NORMAL);
}

static void a_host_that_wakes_in_a_hot_room_is_hot(void **state _unused_)
{
    warm_room(10);
    hosts[3].inlet_past.n = 0;
    assert_int_equal(verdict_of(3).air, THERMAL_AIR_HOT);
}

static void a_failure_outlasts_the_history_but_a_warm_room_is_none(void **state _unused_)
{
    warm_room(14);
    verdict_of(0);
    milli baseline = thermal_baseline_to_keep(&hosts[0]);
    for (size_t i = 0; i < ROOM_B; i++)
        fill(&hosts[i].inlet_past, hosts[i].inlet);
    assert_int_equal(verdict_of(0).state, THERMAL_OK);
    hosts[0].earlier_baseline = baseline;
    assert_int_equal(verdict_of(0).air, THERMAL_AIR_HOT);
}

static void the_air_must_stay_cool(void **state _unused_)
{
    hosts[0].inlet_past.values[THERMAL_SAMPLES - THERMAL_SETTLE_MINUTES] = 35000;
    hosts[1].inlet_past.values[THERMAL_SAMPLES - THERMAL_SETTLE_MINUTES - 1] = 35000;
    assert_int_equal(verdict_of(0).air, THERMAL_AIR_HOT);
    assert_int_equal(verdict_of(1).state, THERMAL_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_limit_follows_the_hardware, set_up),
        cmocka_unit_test_setup(a_warm_cpu_is_ok_until_its_cooling_loses_control, set_up),
        cmocka_unit_test_setup(an_overheated_host_is_refilled_in_steps, set_up),
        cmocka_unit_test_setup(implausible_sensors_are_suspect, set_up),
        cmocka_unit_test_setup(a_warming_room_is_reported_before_it_is_evacuated, set_up),
        cmocka_unit_test_setup(a_long_evacuation_starts_earlier, set_up),
        cmocka_unit_test_setup(hosts_in_standby_share_the_air_of_their_own_room, set_up),
        cmocka_unit_test_setup(a_host_that_wakes_in_a_hot_room_is_hot, set_up),
        cmocka_unit_test_setup(a_failure_outlasts_the_history_but_a_warm_room_is_none, set_up),
        cmocka_unit_test_setup(the_air_must_stay_cool, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
