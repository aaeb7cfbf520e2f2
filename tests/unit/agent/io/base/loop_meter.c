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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_longest_turn_is_reported_for_five_minutes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
