/* The schedule of a BMC's checks, in virtual time. A shell stands in for skein-bmc. */
#include "agent/io/host/bmc_poll.h"

#include <unistd.h>

#include "tests/lib/test.h"

#define INTERVAL 10000

static void expect(struct bmc_poll *poll, enum bmc_result result, msec pause, bool lasting)
{
    _cleanup_(freep) char *script = xasprintf("echo skein-bmc: cause; exit %d", result);
    msec now = poll->due_at + 1;
    bmc_poll_start(poll, (const char *const[]){"/bin/sh", "-c", script, NULL}, now);
    while (!bmc_poll_collect(poll, INTERVAL, now))
        usleep(1000);
    Skein__BmcStatus *status = bmc_poll_get_status(poll);
    assert_int_equal(poll->due_at - now, pause);
    assert_int_equal(status->result, result);
    assert_int_equal(status->lasting, lasting);
    assert_string_equal(or_empty(status->message), result == BMC_OK ? "" : "cause");
    skein__bmc_status__free_unpacked(status, NULL);
}

static void an_outage_is_reported_after_a_minute(void **state _unused_)
{
    _cleanup_(bmc_poll_reset) struct bmc_poll poll = {0};
    for (int i = 0; i < 5; i++)
        expect(&poll, BMC_FAILED, 20000, i >= 3);
    expect(&poll, BMC_OK, INTERVAL, false);
    expect(&poll, BMC_FAILED, 20000, false);
}

static void only_a_refused_login_causes_a_long_pause(void **state _unused_)
{
    _cleanup_(bmc_poll_reset) struct bmc_poll poll = {0};
    expect(&poll, BMC_CERTIFICATE, 20000, true);
    expect(&poll, BMC_LOGIN_REFUSED, 300000, true);
    expect(&poll, BMC_FAILED, 20000, true);
    expect(&poll, BMC_LOGIN_REFUSED, 300000, true);
    expect(&poll, BMC_LOGIN_REFUSED, INT64_MAX - poll.due_at - 1, true);
}

static void refusals_outlast_a_restart_but_not_a_new_password(void **state _unused_)
{
    char memory[] = "/tmp/skein-refusals.XXXXXX";
    _cleanup_(bmc_poll_reset) struct bmc_poll poll = {0};
    close(mkstemp(memory));
    bmc_poll_set_credentials(&poll, 1, memory, 0);
    expect(&poll, BMC_LOGIN_REFUSED, 300000, true);
    bmc_poll_set_credentials(&poll, 1, memory, 0);
    assert_int_equal(poll.refusals, 1);
    assert_false(bmc_poll_is_due(&poll, INTERVAL));
    bmc_poll_set_credentials(&poll, 2, memory, 0);
    assert_true(bmc_poll_is_due(&poll, 0));
    unlink(memory);
}

static void poll_bytes(struct bmc_poll *poll, int bytes)
{
    _cleanup_(freep) char *script = xasprintf("yes 'C\t21\tInlet' | head -c %d", bytes);
    bmc_poll_start(poll, (const char *const[]){"/bin/sh", "-c", script, NULL}, 1);
    while (!bmc_poll_collect(poll, INTERVAL, 1))
        usleep(20000);
}

static void a_large_answer_is_whole_or_fails(void **state _unused_)
{
    _cleanup_(bmc_poll_reset) struct bmc_poll poll = {0};
    poll_bytes(&poll, BMC_OUTPUT_MAX);
    assert_int_equal(poll.result, BMC_OK);
    assert_int_equal(poll.output.len, BMC_OUTPUT_MAX);
    poll_bytes(&poll, 5 * BMC_OUTPUT_MAX);
    assert_int_equal(poll.result, BMC_FAILED);
    assert_string_equal(poll.error, "the BMC's answer is larger than 1 MiB");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_outage_is_reported_after_a_minute),
        cmocka_unit_test(a_large_answer_is_whole_or_fails),
        cmocka_unit_test(only_a_refused_login_causes_a_long_pause),
        cmocka_unit_test(refusals_outlast_a_restart_but_not_a_new_password),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
