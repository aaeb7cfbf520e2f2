/* A result of 0 would silently make the planner assume its default compression speed. */
#include "tests/lib/test.h"

#include "agent/io/host/probe.h"
#include "proto/base/util.h"

static void the_compression_speed_is_known(void **state _unused_)
{
    assert_true(probe_zstd_mib_s() > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_compression_speed_is_known),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
