/* The ladder: no longer a pause than a guest needs, never a longer one than was approved. */
#include "agent/core/execution/convergence.h"
#include "proto/base/util.h"
#include "tests/lib/test.h"

#define SECOND 1000

static const struct migration_choice throttled = {.auto_converge = true}, steady = {0};

static struct hv_progress round_of(uint32_t iteration, uint64_t left_mib, uint32_t dirty,
                                   uint32_t sent)
{
    return (struct hv_progress){.running = true,
                                .total_mib = 1000,
                                .remaining_mib = left_mib,
                                .iteration = iteration,
                                .dirty_milli_mib_s = dirty * 1000,
                                .bandwidth_milli_mib_s = sent * 1000};
}

static void a_quiet_guest_gets_a_short_pause(void **state)
{
    (void)state;
    struct convergence l;
    struct err err = {0};
    convergence_init(&l, 400, &throttled, 0);
    assert_int_equal(l.downtime_ms, 50);
    for (int i = 1; i < 60; i++) {
        struct hv_progress p = round_of(3, 2, 1, 100); /* 20 ms would do */
        p.transferred_mib = (uint64_t)i;
        assert_int_equal(convergence_look(&l, &p, i * SECOND, &err), CONVERGENCE_GO_ON);
    }
    convergence_init(&l, 20, &throttled, 0); /* a limit below the first step is the first step */
    assert_int_equal(l.downtime_ms, 20);
    convergence_init(&l, 0, &throttled, 0);
    assert_int_equal(l.limit_ms, CONVERGENCE_LIMIT_MS);
}

static void steps_go_up_to_the_limit_and_no_further(void **state)
{
    (void)state;
    struct convergence l;
    struct err err = {0};
    uint32_t last;
    unsigned steps = 0;
    convergence_init(&l, 400, &throttled, 0);
    last = l.downtime_ms;
    for (int i = 1; i < 120; i++) {
        struct hv_progress p = round_of(4, 90, 95, 100); /* 900 ms would be needed */
        p.transferred_mib = (uint64_t)i;
        if (convergence_look(&l, &p, i * SECOND, &err) == CONVERGENCE_ALLOW) {
            steps++;
            assert_true(l.downtime_ms > last && l.downtime_ms <= 400);
            last = l.downtime_ms;
        }
    }
    assert_int_equal(steps, 3); /* 100, 200, 400 */
    assert_int_equal(l.downtime_ms, 400);
    assert_int_equal(err.code, ERR_OK); /* throttled: the deadline decides */
}

static void a_step_that_would_do_is_taken_at_once(void **state)
{
    (void)state;
    struct convergence l;
    struct err err = {0};
    convergence_init(&l, 800, &throttled, 0);
    enum convergence_advice advice = CONVERGENCE_GO_ON;
    for (int i = 1; i < 10 && advice == CONVERGENCE_GO_ON; i++) {
        struct hv_progress p = round_of(3, 35, 30, 100); /* 350 ms */
        p.transferred_mib = (uint64_t)i;
        advice = convergence_look(&l, &p, i * SECOND, &err);
    }
    assert_int_equal(advice, CONVERGENCE_ALLOW);
    assert_int_equal(l.downtime_ms, 350);
}

static void the_first_round_teaches_nothing(void **state)
{
    (void)state;
    struct convergence l;
    struct err err = {0};
    convergence_init(&l, 400, &throttled, 0);
    for (int i = 1; i < 100; i++) {
        struct hv_progress p = round_of(1, 900, 95, 10);
        p.transferred_mib = (uint64_t)i;
        assert_int_equal(convergence_look(&l, &p, i * SECOND, &err), CONVERGENCE_GO_ON);
    }
    assert_int_equal(l.downtime_ms, 50);
}

static void what_cannot_end_is_given_up(void **state)
{
    (void)state;
    struct convergence l;
    struct err err = {0};
    enum convergence_advice advice = CONVERGENCE_GO_ON;
    int i;
    convergence_init(&l, 100, &steady, 0); /* it may not be throttled */
    for (i = 1; i < 300 && advice != CONVERGENCE_ABORT; i++) {
        struct hv_progress p = round_of(5, 90, 99, 100);
        p.transferred_mib = (uint64_t)i;
        advice = convergence_look(&l, &p, i * SECOND, &err);
    }
    assert_int_equal(advice, CONVERGENCE_ABORT);
    assert_in_range(i, 60, 75);
    assert_err(-(int)err.code, &err, ERR_TIMEOUT, "does not converge: the dirty rate is 99 MiB/s");
}

static void what_sends_nothing_is_given_up(void **state)
{
    (void)state;
    struct convergence l;
    struct err err = {0};
    enum convergence_advice advice = CONVERGENCE_GO_ON;
    int i;
    convergence_init(&l, 100, &throttled, 0);
    for (i = 1; i < 300 && advice != CONVERGENCE_ABORT; i++) {
        struct hv_progress p = round_of(1, 500, 0, 100);
        p.transferred_mib = (uint64_t)MIN(i, 10); /* the link is cut after ten seconds */
        advice = convergence_look(&l, &p, i * SECOND, &err);
    }
    assert_int_equal(advice, CONVERGENCE_ABORT);
    assert_in_range(i, 39, 42);
    assert_int_equal(err.code, ERR_UNAVAILABLE);
}

static void a_silent_disk_is_not_an_unreachable_destination(void **state _unused_)
{
    struct convergence l;
    struct err err = {0};
    struct hv_progress p = round_of(0, 0, 0, 0); /* only the small disk reports, and is complete */
    convergence_init(&l, 100, &throttled, 0);
    for (int i = 1; i <= 1000; i++)
        assert_int_equal(convergence_look(&l, &p, i * SECOND, &err), CONVERGENCE_GO_ON);
    p.remaining_mib = 500;
    p.elapsed_ms = 1000 * SECOND;
    assert_int_equal(convergence_look(&l, &p, 1099 * SECOND, &err), CONVERGENCE_GO_ON);
    assert_int_equal(convergence_look(&l, &p, 1100 * SECOND, &err), CONVERGENCE_ABORT);
}

/* Looks once a second until it is advised something else than to go on or a longer pause. */
static enum convergence_advice look_until(struct convergence *l, struct hv_progress p, int from,
                                          int to, int *ret_at, struct err *err)
{
    for (int i = from; i <= to; i++) {
        p.transferred_mib += 100;
        enum convergence_advice advice = convergence_look(l, &p, i * SECOND, err);
        *ret_at = i;
        if (advice != CONVERGENCE_GO_ON && advice != CONVERGENCE_ALLOW)
            return advice;
    }
    return CONVERGENCE_GO_ON;
}

/* QEMU hangs in a connection that is gone, and libvirt waits for it. */
static void a_call_that_does_not_return_is_not_waited_for(void **state)
{
    (void)state;
    struct convergence l;
    struct err err = {0};
    struct hv_progress none = {0}, p = {.running = true, .total_mib = 100, .remaining_mib = 50};
    convergence_init(&l, 0, &(struct migration_choice){0}, 0);
    for (msec now = 1000; now < 60000; now += 1000) /* it has not begun yet */
        assert_int_equal(convergence_look(&l, &none, now, &err), CONVERGENCE_GO_ON);
    assert_int_equal(convergence_look(&l, &p, 60000, &err), CONVERGENCE_GO_ON);
    for (msec now = 61000; now < 76000; now += 1000)
        assert_int_equal(convergence_look(&l, &none, now, &err), CONVERGENCE_GO_ON);
    assert_int_equal(convergence_look(&l, &none, 76000, &err), CONVERGENCE_OVER);
    assert_int_equal(err.code, ERR_CONFLICT);
}

static void post_copy_comes_when_no_pause_would_do(void **state)
{
    (void)state;
    const struct migration_choice how = {.mode = MIGRATE_POSTCOPY};
    struct convergence l;
    struct err err = {0};
    int at;
    convergence_init(&l, 400, &how, 0);
    struct hv_progress p = round_of(1, 900, 95, 100);
    assert_int_equal(look_until(&l, p, 1, 20, &at, &err),
                     CONVERGENCE_GO_ON); /* not in the first round */
    p = round_of(4, 90, 95, 100); /* 900 ms would be needed: late in the round, or in ten seconds */
    assert_int_equal(look_until(&l, p, 21, 60, &at, &err), CONVERGENCE_POSTCOPY);
    assert_in_range(at, 24, 35);

    convergence_init(&l, 400, &how, 0);
    p = round_of(4, 90, 95, 100);
    assert_int_equal(look_until(&l, p, 1, 5, &at, &err), CONVERGENCE_GO_ON);
    p.remaining_mib = 44; /* less than half of the round: but then a pause of 440 ms is too long */
    assert_int_equal(look_until(&l, p, 6, 8, &at, &err), CONVERGENCE_POSTCOPY);

    convergence_init(&l, 400, &how, 0); /* a pause that is allowed would do: none is needed */
    p = round_of(4, 30, 20, 100);
    assert_int_equal(look_until(&l, p, 1, 100, &at, &err), CONVERGENCE_GO_ON);
    assert_true(l.downtime_ms >= 300);
}

/* QEMU 10 begins a round every 5 s while it slows the guest down: each looks like a new one. */
static void short_rounds_do_not_put_post_copy_off(void **state)
{
    (void)state;
    const struct migration_choice how = {.mode = MIGRATE_POSTCOPY, .auto_converge = true};
    struct convergence l;
    struct err err = {0};
    enum convergence_advice advice = CONVERGENCE_GO_ON;
    int at = 0;
    convergence_init(&l, 400, &how, 0);
    while (advice != CONVERGENCE_POSTCOPY && at < 100) {
        struct hv_progress p = round_of(3 + (uint32_t)at / 5, 90, 95, 100);
        p.transferred_mib = 100 * (uint64_t)++at;
        advice = convergence_look(&l, &p, at * SECOND, &err);
    }
    assert_in_range(at, 10, 25);
}

static void post_copy_waits_for_a_link_that_lives(void **state)
{
    (void)state;
    const struct migration_choice how = {.mode = MIGRATE_POSTCOPY_AFTER_PRECOPY};
    struct convergence l;
    struct err err = {0};
    int at;
    convergence_init(&l, 400, &how, 0);
    struct hv_progress p = round_of(1, 90, 10, 100);
    p.transferred_mib = 7;
    enum convergence_advice advice = convergence_look(&l, &p, SECOND, &err);
    assert_int_equal(advice, CONVERGENCE_GO_ON);
    p.iteration = 2;
    for (int i = 6; i < 30 && advice == CONVERGENCE_GO_ON; i++) /* nothing moves */
        advice = convergence_look(&l, &p, i * SECOND, &err);
    assert_true(advice != CONVERGENCE_POSTCOPY);
    convergence_init(&l, 400, &how, 0);
    assert_int_equal(look_until(&l, p, 1, 30, &at, &err), CONVERGENCE_POSTCOPY);
    assert_int_equal(at, 1); /* the second round: at once */
    p.postcopy = true;
    for (int i = 40; i < 400; i++) { /* afterwards it goes on, however slowly ... */
        p.transferred_mib += i % 10 == 0;
        assert_int_equal(convergence_look(&l, &p, i * SECOND, &err), CONVERGENCE_GO_ON);
    }
    for (int i = 400; i < 419; i++)
        assert_int_equal(convergence_look(&l, &p, i * SECOND, &err), CONVERGENCE_GO_ON);
    assert_int_equal(convergence_look(&l, &p, 421 * SECOND, &err),
                     CONVERGENCE_BREAK); /* ... while it moves */
}

static void the_deadline_switches_what_may_be_switched(void **state)
{
    (void)state;
    const struct migration_choice how = {.mode = MIGRATE_POSTCOPY, .auto_converge = true};
    struct convergence l;
    struct err err = {0};
    int at;
    convergence_init(&l, 400, &how, 60 * SECOND);
    struct hv_progress p = round_of(3, 38, 30, 100); /* 380 ms: a pause that will be allowed */
    assert_int_equal(look_until(&l, p, 1, 100, &at, &err), CONVERGENCE_POSTCOPY);
    assert_in_range(at, 55, 60);
}

/* What people gave is kept: the whole pause at once; the switch, where the rest still arrives. */
static void a_deadline_of_peoples_is_kept(void **state)
{
    (void)state;
    struct migration_choice how = {.mode = MIGRATE_POSTCOPY, .deadline_s = 60};
    struct convergence l;
    struct err err = {0};
    int at;
    convergence_init(&l, 4000, &how, 60 * SECOND);
    struct hv_progress p = round_of(3, 500, 95, 100); /* 5 s: switched late in its round */
    assert_int_equal(look_until(&l, p, 48, 70, &at, &err), CONVERGENCE_POSTCOPY);
    assert_in_range(at, 52, 55);
    assert_int_equal(l.downtime_ms, 4000);

    convergence_init(&l, 4000, &how, 60 * SECOND);
    p = round_of(3, 3000, 95, 100); /* 30 s: it would go on long after */
    assert_int_equal(look_until(&l, p, 31, 70, &at, &err), CONVERGENCE_GO_ON);

    how = throttled;
    how.deadline_s = 60;
    convergence_init(&l, 4000, &how, 60 * SECOND);
    p = round_of(3, 300, 50, 100);
    p.transferred_mib = 1;
    assert_int_equal(convergence_look(&l, &p, 55 * SECOND, &err),
                     CONVERGENCE_ALLOW); /* not 1000, 2000 */
    assert_int_equal(l.downtime_ms, 4000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_quiet_guest_gets_a_short_pause),
        cmocka_unit_test(steps_go_up_to_the_limit_and_no_further),
        cmocka_unit_test(a_step_that_would_do_is_taken_at_once),
        cmocka_unit_test(the_first_round_teaches_nothing),
        cmocka_unit_test(what_cannot_end_is_given_up),
        cmocka_unit_test(what_sends_nothing_is_given_up),
        cmocka_unit_test(a_silent_disk_is_not_an_unreachable_destination),
        cmocka_unit_test(a_call_that_does_not_return_is_not_waited_for),
        cmocka_unit_test(post_copy_comes_when_no_pause_would_do),
        cmocka_unit_test(short_rounds_do_not_put_post_copy_off),
        cmocka_unit_test(post_copy_waits_for_a_link_that_lives),
        cmocka_unit_test(the_deadline_switches_what_may_be_switched),
        cmocka_unit_test(a_deadline_of_peoples_is_kept),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
