/* Signatures outlast the forecast of their work. */
#include "agent/ctl/common/lifetime.h"
#include "proto/canon.h"
#include "tests/lib/test.h"

#define HOUR LIFETIME_HOUR_MS

/* Sizes from 64 MiB to 4 TiB, and links from 100 Mbit/s to 100 Gbit/s. */
static void no_signature_expires_before_the_forecast(void **state _unused_)
{
    for (unsigned i = 1; i <= 2000; i++) {
        unsigned seed = i;
        int64_t mib = 64 << (rand_r(&seed) % 16), mbps = 100 << (rand_r(&seed) % 10);
        mib += rand_r(&seed) % (mib + 1);
        mbps += rand_r(&seed) % (mbps + 1);
        msec forecast = mib * 9320 / mbps, delay = rand_r(&seed) % 100 * HOUR;
        _cleanup_json_ json_t *body =
            json_pack("{s:{s:I}, s:[{s:[{s:{s:I}}]}]}", "predicted", "makespan_ms",
                      (json_int_t)forecast, "steps", "actions", "estimate", "mib", (json_int_t)mib);
        msec approval = lifetime_for_plan(delay, body) - delay;
        if (!(approval >= 4 * forecast && approval >= mib * 9))
            fail_msg("seed %u: approval", i);
        if (!(lifetime_for_request(mib, 0) >= approval))
            fail_msg("seed %u: request", i);
    }
}

static void lifetimes_are_bounded(void **state _unused_)
{
    assert_int_equal(lifetime_for_plan(0, NULL), HOUR);
    assert_int_equal(lifetime_for_work(0, 126 * HOUR / 60, 0), 9 * HOUR);
    assert_int_equal(lifetime_for_work(INT64_MAX, INT64_MAX, INT64_MAX), HOUR * 24 * 31);
    assert_int_equal(lifetime_for_request(3600, 1), 4 * HOUR);
}

static void only_open_windows_count(void **state _unused_)
{
    _cleanup_json_ json_t *windows = json_pack("[s]", "01:00-05:00");
    assert_int_equal(lifetime_within_windows(10 * HOUR, NULL, 0), 10 * HOUR);
    assert_int_equal(lifetime_within_windows(10 * HOUR, windows, 0), 51 * HOUR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_signature_expires_before_the_forecast),
        cmocka_unit_test(lifetimes_are_bounded),
        cmocka_unit_test(only_open_windows_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
