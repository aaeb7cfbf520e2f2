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
                                         .outlet = UNKNOWN,
                                         .inlet_limits = {.warning = 42000, .critical = 42000},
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

static void a_failure_outlasts_the_history_until_the_air_is_steady(void **state _unused_)
{
    warm_room(14);
    verdict_of(0);
    milli baseline = thermal_baseline_to_keep(&hosts[0]);
    for (size_t i = 0; i < ROOM_B; i++)
        fill(&hosts[i].inlet_past, hosts[i].inlet - 2500);
    assert_int_equal(verdict_of(0).state, THERMAL_OK);
    hosts[0].earlier_baseline = hosts[1].earlier_baseline = baseline;
    assert_int_equal(verdict_of(0).air, THERMAL_AIR_HOT);
    fill(&hosts[0].inlet_past, hosts[0].inlet);
    for (size_t i = 0; i < THERMAL_SAMPLES; i += 2)
        hosts[0].inlet_past.values[i] = THERMAL_NO_SAMPLE;
    assert_int_equal(verdict_of(0).state, THERMAL_OK);
}

static void expect_limits(struct thermal_limits limits, milli warning, milli critical)
{
    assert_int_equal(limits.warning, warning);
    assert_int_equal(limits.critical, critical);
}

static void inlet_thresholds_are_separate_and_bounded(void **state _unused_)
{
    expect_limits(thermal_inlet_limits(37000, 40000, NULL), 37000, 40000);
    expect_limits(thermal_inlet_limits(35000, UNKNOWN, NULL), 35000, 42000);
    expect_limits(thermal_inlet_limits(60000, 65000, NULL), 45000, 50000);
    expect_limits(thermal_inlet_limits(20000, 25000, NULL), 30000, 38000);
    expect_limits(thermal_inlet_limits(38000, 42000, "33"), 33000, 42000);
    expect_limits(thermal_inlet_limits(38000, 42000, "55 °C"), 55000, 55000);
}

static void more_harm_needs_hotter_air(void **state _unused_)
{
    warm_room(10);
    assert_int_equal(verdict_of(0).justifies, THERMAL_MIGRATE);
    warm_room(13);
    assert_int_equal(verdict_of(0).justifies, THERMAL_POWER_OFF);
    warm_room(16);
    assert_int_equal(verdict_of(0).justifies, THERMAL_STOP_VMS);
}

/* The air of the first n hosts has risen from 22 °C by `step` in each of the last minutes. */
static enum thermal_action justified_by_rise(size_t n, int32_t step, int minutes)
{
    set_up(NULL);
    for (size_t i = 0; i < n; i++) {
        hosts[i].inlet_limits.critical = 45000;
        hosts[i].inlet = 22000 + (milli)minutes * step;
        for (int age = 1; age < minutes; age++)
            hosts[i].inlet_past.values[THERMAL_SAMPLES - age] = 22000 + (minutes - age) * step;
    }
    return verdict_of(0).justifies;
}

static void runaway_air_leaves_guests_time_to_shut_down(void **state _unused_)
{
    assert_int_equal(justified_by_rise(ROOM_B, 2000, 7), THERMAL_STOP_VMS);
    assert_int_equal(justified_by_rise(ROOM_B, 2000, 6), THERMAL_MIGRATE);
    assert_int_equal(justified_by_rise(ROOM_B, 1000, 14), THERMAL_MIGRATE);
    assert_int_equal(justified_by_rise(ROOM_B, 7000, 2), THERMAL_MIGRATE);
    assert_int_equal(justified_by_rise(1, 2000, 7), THERMAL_MIGRATE);
}

static void a_warm_neighbour_does_not_confirm_a_stuck_sensor(void **state _unused_)
{
    for (size_t i = 0; i < 2; i++) {
        hosts[i].inlet_limits.warning = 35000;
        hosts[i].inlet_past.n = 0;
    }
    hosts[0].inlet = 44000;
    hosts[1].inlet = 36000;
    thermal_assess(hosts, 2);
    assert_int_equal(hosts[0].verdict.justifies, THERMAL_MIGRATE);
    hosts[1].inlet = 39000;
    thermal_assess(hosts, 2);
    assert_int_equal(hosts[0].verdict.justifies, THERMAL_STOP_VMS);
}

static enum thermal_action justified_alone(struct thermal_host host)
{
    thermal_assess(&host, 1);
    return host.verdict.justifies;
}

static void a_single_host_needs_its_own_witness(void **state _unused_)
{
    warm_room(20);
    struct thermal_host h = hosts[0];
    h.fan_percent = 100000;
    assert_int_equal(justified_alone(h), THERMAL_MIGRATE);
    h.outlet = h.inlet;
    h.outlet_past = h.inlet_past;
    assert_int_equal(justified_alone(h), THERMAL_STOP_VMS);
    h.used_cores = h.cores; /* more load explains the exhaust */
    assert_int_equal(justified_alone(h), THERMAL_MIGRATE);
}

static void two_stuck_sensors_do_not_confirm_each_other(void **state _unused_)
{
    for (size_t i = 0; i < N_HOSTS; i++)
        hosts[i].zone = NULL;
    hosts[0].inlet = hosts[1].inlet = 45000;
    assert_int_equal(verdict_of(0).state, THERMAL_FAILING);
    assert_int_equal(verdict_of(0).justifies, THERMAL_MIGRATE);
}

static void a_low_reading_is_doubted_and_sets_no_baseline(void **state _unused_)
{
    for (size_t i = 0; i < N_HOSTS; i++) {
        hosts[i].inlet = 31000;
        fill(&hosts[i].inlet_past, 31000);
        hosts[i].inlet_past.values[THERMAL_SAMPLES - 3] = 5000;
    }
    hosts[1].inlet = 15000;
    assert_int_equal(verdict_of(0).state, THERMAL_OK);
    assert_int_equal(verdict_of(1).state, THERMAL_SUSPECT);
}

static void assert_short_history(int32_t first, int32_t second, milli now,
                                 enum thermal_state expected)
{
    for (size_t i = 0; i < N_HOSTS; i++) {
        hosts[i].inlet = now;
        hosts[i].inlet_past = (struct thermal_series){.n = 2, .values = {first, second}};
    }
    assert_int_equal(verdict_of(0).state, expected);
}

static void a_rise_is_seen_soon_after_all_agents_have_restarted(void **state _unused_)
{
    assert_short_history(5000, 31000, 31200, THERMAL_OK);
    assert_short_history(26000, 28600, 31200, THERMAL_FAILING);
    assert_short_history(22000, 22000, 39000, THERMAL_FAILING);
    assert_short_history(30000, 31700, 33400, THERMAL_OK);
    assert_short_history(34000, 35700, 37400, THERMAL_FAILING);
}

/* The hosts of room a reported for three minutes, and were then off while their air warmed. */
static void three_steady_readings_are_the_baseline_of_a_short_history(void **state _unused_)
{
    for (size_t i = 0; i < ROOM_B; i++) {
        hosts[i].inlet = 36400;
        hosts[i].inlet_past = (struct thermal_series){.n = 11, .values = {22000, 22100, 21900}};
        for (size_t k = 3; k < hosts[i].inlet_past.n; k++)
            hosts[i].inlet_past.values[k] = THERMAL_NO_SAMPLE;
    }
    assert_int_equal(verdict_of(0).air, THERMAL_AIR_HOT);
    for (size_t i = 0; i < ROOM_B; i++)
        hosts[i].inlet_past.values[1] = 36400;
    assert_int_equal(verdict_of(0).state, THERMAL_OK);
}

static void a_frozen_sensor_is_doubted_until_the_room_is_cool(void **state _unused_)
{
    const struct thermal_host cool = hosts[0];
    warm_room(14);
    hosts[1] = cool;
    assert_int_equal(verdict_of(1).state, THERMAL_FAILING);
    hosts[0].presence = hosts[2].presence = hosts[3].presence = THERMAL_IN_STANDBY;
    assert_int_equal(verdict_of(1).air, THERMAL_AIR_HOT);
    hosts[1].memory = cool.memory; /* the leader changes */
    assert_int_equal(verdict_of(1).air, THERMAL_AIR_HOT);
    hosts[0] = cool;
    assert_int_equal(verdict_of(1).state, THERMAL_OK);
}

static void stray_slashes_do_not_divide_a_zone(void **state _unused_)
{
    warm_room(14);
    put_into_standby(1);
    hosts[1].zone = "/dc / a//1/";
    assert_int_equal(verdict_of(1).air, THERMAL_AIR_HOT);
}

static void a_last_reading_expires_and_can_be_overruled(void **state _unused_)
{
    for (size_t i = 0; i < ROOM_B; i++) {
        put_into_standby(i);
        hosts[i].inlet = 45000;
    }
    hosts[1].reading_age = (msec)25 * 3600000;
    hosts[2].ignores_inlet = true;
    hosts[3].inlet_limits = thermal_inlet_limits(UNKNOWN, UNKNOWN, "55");
    for (size_t i = 0; i < ROOM_B; i++)
        assert_int_equal(verdict_of(i).cause,
                         i == 0 ? THERMAL_BY_LAST_READING : THERMAL_BY_NOTHING);
}

static void the_air_must_stay_cool(void **state _unused_)
{
    hosts[0].inlet_past.values[THERMAL_SAMPLES - THERMAL_SETTLE_MINUTES] = 35000;
    hosts[1].inlet_past.values[THERMAL_SAMPLES - THERMAL_SETTLE_MINUTES - 1] = 35000;
    assert_int_equal(verdict_of(0).air, THERMAL_AIR_HOT);
    assert_int_equal(verdict_of(1).state, THERMAL_OK);
}

static void a_host_that_slept_through_the_failure_shares_the_hot_air(void **state _unused_)
{
    warm_room(19);
    hosts[0].presence = hosts[2].presence = THERMAL_IN_STANDBY;
    put_into_standby(1);
    put_into_standby(3);
    assert_int_equal(verdict_of(1).air, THERMAL_AIR_HOT);
    assert_int_equal(verdict_of(3).state, THERMAL_STRAINED);
    hosts[1].inlet = 28000; /* it entered standby when the air had begun to rise */
    assert_int_equal(verdict_of(1).air, THERMAL_AIR_HOT);
    hosts[0].presence = hosts[2].presence = THERMAL_ABSENT;
    assert_int_equal(verdict_of(1).air, THERMAL_AIR_HOT);
    for (size_t i = ROOM_B; i < N_HOSTS; i++)
        put_into_standby(i);
    assert_int_equal(verdict_of(ROOM_B).state, THERMAL_OK);
}

static void a_host_that_boots_in_an_evacuated_room_finds_it_hot(void **state _unused_)
{
    warm_room(16);
    hosts[0].presence = hosts[2].presence = THERMAL_IN_STANDBY;
    put_into_standby(3);
    hosts[1].inlet_past.n = 0;
    hosts[ROOM_B].inlet_past.n = 0;
    hosts[ROOM_B].inlet = 30000;
    assert_int_equal(verdict_of(1).air, THERMAL_AIR_HOT);
    assert_int_equal(verdict_of(3).state, THERMAL_STRAINED);
    assert_int_equal(verdict_of(ROOM_B).state, THERMAL_OK);
    hosts[1].inlet = 24000;
    assert_int_equal(verdict_of(1).state, THERMAL_OK);
}

static void a_room_stays_hot_for_a_restarted_agent(void **state _unused_)
{
    for (size_t i = 0; i < ROOM_B; i++)
        put_into_standby(i);
    hosts[0].presence = THERMAL_ABSENT;
    assert_int_equal(verdict_of(1).state, THERMAL_OK);
    hosts[0].left_hot_air = true;
    assert_int_equal(verdict_of(1).air, THERMAL_AIR_HOT);

    hosts[0].inlet = 40000;
    hosts[0].earlier_baseline = 22000;
    fill(&hosts[0].inlet_past, 22000); /* the agent has seen the sensor jump */
    assert_int_equal(verdict_of(1).state, THERMAL_OK);

    hosts[0].inlet_past.n = 0;
    hosts[0].presence = THERMAL_IN_STANDBY;
    assert_int_equal(verdict_of(1).air, THERMAL_AIR_HOT);
}

static void a_room_stays_hot_when_all_its_hosts_are_lost(void **state _unused_)
{
    warm_room(16);
    for (size_t i = 0; i <= ROOM_B; i++)
        hosts[i].presence = THERMAL_ABSENT;
    verdict_of(0);
    assert_true(hosts[0].air.was_hot_when_lost);
    assert_false(hosts[ROOM_B].air.was_hot_when_lost);

    for (size_t i = 1; i < ROOM_B; i++) {
        hosts[i].presence = THERMAL_RUNNING;
        hosts[i].inlet = 22000;
        hosts[i].inlet_past.n = 0;
    }
    verdict_of(0);
    assert_false(hosts[0].air.was_hot_when_lost);
}

static void a_short_rise_of_lost_hosts_counts_if_they_share_it(void **state _unused_)
{
    for (size_t i = 0; i < ROOM_B; i++)
        hosts[i].presence = THERMAL_ABSENT;
    hosts[0].inlet = 30000;
    hosts[0].inlet_past.values[THERMAL_SAMPLES - 1] = 26000;
    verdict_of(0);
    assert_false(hosts[0].air.was_hot_when_lost);

    hosts[1].inlet = 26000;
    verdict_of(0);
    assert_true(hosts[0].air.was_hot_when_lost);
    assert_false(hosts[1].air.was_hot_when_lost);
}

static void the_baseline_is_kept_as_soon_as_rising_air_is_hot(void **state _unused_)
{
    warm_room(7);
    verdict_of(0);
    assert_int_equal(thermal_baseline_to_keep(&hosts[0]), 22000);

    hosts[0].earlier_baseline = 22000;
    hosts[0].inlet_past.n = 0; /* the agent has restarted */
    verdict_of(0);
    assert_int_equal(thermal_baseline_to_keep(&hosts[0]), 22000);
    fill(&hosts[0].inlet_past, hosts[0].inlet);
    verdict_of(0);
    assert_int_equal(thermal_baseline_to_keep(&hosts[0]), UNKNOWN);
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
        cmocka_unit_test_setup(a_failure_outlasts_the_history_until_the_air_is_steady, set_up),
        cmocka_unit_test_setup(inlet_thresholds_are_separate_and_bounded, set_up),
        cmocka_unit_test_setup(more_harm_needs_hotter_air, set_up),
        cmocka_unit_test_setup(runaway_air_leaves_guests_time_to_shut_down, set_up),
        cmocka_unit_test_setup(a_warm_neighbour_does_not_confirm_a_stuck_sensor, set_up),
        cmocka_unit_test_setup(a_single_host_needs_its_own_witness, set_up),
        cmocka_unit_test_setup(two_stuck_sensors_do_not_confirm_each_other, set_up),
        cmocka_unit_test_setup(a_low_reading_is_doubted_and_sets_no_baseline, set_up),
        cmocka_unit_test_setup(a_rise_is_seen_soon_after_all_agents_have_restarted, set_up),
        cmocka_unit_test_setup(three_steady_readings_are_the_baseline_of_a_short_history, set_up),
        cmocka_unit_test_setup(a_frozen_sensor_is_doubted_until_the_room_is_cool, set_up),
        cmocka_unit_test_setup(stray_slashes_do_not_divide_a_zone, set_up),
        cmocka_unit_test_setup(a_last_reading_expires_and_can_be_overruled, set_up),
        cmocka_unit_test_setup(the_air_must_stay_cool, set_up),
        cmocka_unit_test_setup(a_host_that_slept_through_the_failure_shares_the_hot_air, set_up),
        cmocka_unit_test_setup(a_host_that_boots_in_an_evacuated_room_finds_it_hot, set_up),
        cmocka_unit_test_setup(a_room_stays_hot_for_a_restarted_agent, set_up),
        cmocka_unit_test_setup(a_room_stays_hot_when_all_its_hosts_are_lost, set_up),
        cmocka_unit_test_setup(a_short_rise_of_lost_hosts_counts_if_they_share_it, set_up),
        cmocka_unit_test_setup(the_baseline_is_kept_as_soon_as_rising_air_is_hot, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
