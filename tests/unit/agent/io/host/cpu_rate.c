/* Processor time, as libvirt and cgroups count it, becomes cores. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/io/host/load/cpu_rate.h"

static void processor_time_becomes_a_rate(void **state)
{
    struct cpu_rate rate = {0};
    (void)state;
    cpu_rate_add(&rate, 5000000, 1000);
    assert_false(rate.known);
    cpu_rate_add(&rate, 9000000, 3000);
    assert_int_equal(cpu_rate_millicores(&rate), 2000);
    cpu_rate_add(&rate, 9000000, 13000);
    assert_int_equal(cpu_rate_millicores(&rate), 1000);
    cpu_rate_add(&rate, 0, 14000); /* counted anew */
    assert_int_equal(cpu_rate_millicores(&rate), 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(processor_time_becomes_a_rate)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
