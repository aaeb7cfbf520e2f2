/* Kernel counters become rates, and an unknown rate is never 0. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/io/host/load/host_load.h"

static void a_rate_needs_two_valid_samples(void **state)
{
    struct counter_rate rate = {0};
    (void)state;
    counter_rate_add(&rate, 1000, 1000);
    assert_true(counter_rate_milli(&rate, 1) == QUANTITY_UNKNOWN);
    assert_true(counter_rate_is_due(&rate, 2000));
    counter_rate_add(&rate, 501000, 3000);
    assert_int_equal(counter_rate_milli(&rate, BYTES_PER_MEGABIT), 2000);
    assert_false(counter_rate_is_due(&rate, 17999));
    counter_rate_add(&rate, 5, 18000); /* the counter was reset */
    assert_true(counter_rate_milli(&rate, 1) == QUANTITY_UNKNOWN);
    counter_rate_add(&rate, QUANTITY_UNKNOWN, 33000);
    counter_rate_add(&rate, 900, 48000);
    assert_true(counter_rate_milli(&rate, 1) == QUANTITY_UNKNOWN);
    counter_rate_add(&rate, 900, 63000);
    assert_int_equal(counter_rate_milli(&rate, 1), 0);
}

static void only_uplinks_count(void **state)
{
    static const struct link links[] = {
        {.name = "lo", .index = 1, .loopback = true, .bytes = 14},
        {.name = "bond0", .kind = "bond", .index = 2, .bytes = 3520},
        {.name = "veth0", .kind = "veth", .index = 3, .bytes = 55},
        {.name = "eth1", .index = 4, .master = 2, .bytes = 3400},
        {.name = "eth10", .index = 5, .master = 2, .bytes = 120},
    };
    uint64_t both, one;
    (void)state;
    assert_int_equal(host_load_uplink_bytes(links, 5, &both), 3520);
    assert_int_equal(host_load_uplink_bytes(links, 4, &one), 3400);
    assert_true(both != one);
    assert_int_equal(host_load_uplink_bytes(links, 3, &one), 55);
    assert_true(host_load_uplink_bytes(links, 2, &one) == QUANTITY_UNKNOWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_rate_needs_two_valid_samples),
                                       cmocka_unit_test(only_uplinks_count)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
