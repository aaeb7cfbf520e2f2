/* The longest turn of the main loop. */
#include "tests/lib/test.h"

#include "agent/io/base/loop_meter.h"
#include "proto/base/util.h"

static void the_longest_turn_is_reported_for_five_minutes(void **state _unused_)
{
    struct loop_meter meter = {0};
    loop_meter_record_turn(&meter, 59000, 700);
    loop_meter_record_turn(&meter, 59500, 20);
    loop_meter_record_turn(&meter, 200000, 300);
    assert_int_equal(loop_meter_get_longest_us(&meter, 359000), 700);
    assert_int_equal(loop_meter_get_longest_us(&meter, 360000), 300);
    loop_meter_record_turn(&meter, 360000, 10);
    assert_int_equal(loop_meter_get_longest_us(&meter, 540000), 10);
}

static void every_ninth_long_tick_runs_to_its_end(void **state _unused_)
{
    struct loop_meter meter = {.turn_began_us = -LOOP_METER_LONG_TURN_US};
    for (int tick = 1; tick <= 20; tick++) {
        assert_int_equal(loop_meter_tick_should_yield(&meter), tick % 9 != 0);
        loop_meter_end_tick(&meter);
    }
}

static void do_nothing(uv_timer_t *timer _unused_)
{
}

static void a_timer_waits_for_at_most_eight_long_turns(void **state _unused_)
{
    struct loop_meter meter = {.turn_began_us = -LOOP_METER_LONG_TURN_US};
    uv_loop_t loop;
    uv_timer_t timer;
    uv_loop_init(&loop);
    uv_timer_init(&loop, &timer);
    uv_timer_set_repeat(&timer, 60000);
    for (int turn = 1; turn <= 9; turn++) {
        assert_int_equal(loop_meter_postpone_timer(&meter, &timer, do_nothing), turn <= 8);
        loop_meter_record_turn(&meter, 0, LOOP_METER_LONG_TURN_US);
    }
    assert_int_equal(uv_timer_get_repeat(&timer), 60000);
    uv_close((uv_handle_t *)&timer, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_timer_waits_for_at_most_eight_long_turns),
        cmocka_unit_test(every_ninth_long_tick_runs_to_its_end),
        cmocka_unit_test(the_longest_turn_is_reported_for_five_minutes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
