/* Time limits against a model of QEMU's progress, for all sizes and link speeds. */
#include "agent/core/execution/action.h"
#include "tests/lib/test.h"

#define MINUTE ((msec)60000)
#define HOUR (60 * MINUTE)
#define TIB ((int64_t)1 << 20)
#define SEEDS 200

struct job {
    struct node_conf conf;
    struct step s;
    struct exec e;
    Skein__JournalRecord record;
    struct action a;
    int64_t mib_s;
    msec interval; /* between samples */
};

static void start(struct job *j, int64_t mib_s, msec estimate, uint32_t deadline_s)
{
    *j = (struct job){.conf = {.host = "hv1", .action_timeout = 10 * MINUTE},
                      .s = {.conf = &j->conf, .now.mono = 1},
                      .a = {.record = &j->record, .type = PLAN_MIGRATE, .estimate_ms = estimate},
                      .mib_s = mib_s,
                      .interval = MINUTE};
    j->a.move.how.deadline_s = deadline_s;
    j->a.progress.running = true;
    time_limit_start(&j->a, &j->s);
}

/* Sends `mib`, while the guest adds to the remaining data. Returns false after a timeout. */
static bool send_data(struct job *j, int64_t mib, int64_t writes_mib_s)
{
    struct hv_progress *p = &j->a.progress;
    p->total_mib = MAX(p->total_mib, (uint64_t)mib);
    while (mib > 0) {
        p->remaining_mib = (uint64_t)mib;
        time_limit_follow_progress(&j->e, &j->a, &j->s);
        int64_t seconds = MIN(j->interval / 1000, mib / j->mib_s / 2 + 1);
        mib -= (j->mib_s - writes_mib_s) * seconds;
        p->transferred_mib += (uint64_t)(j->mib_s * seconds);
        p->total_mib += (uint64_t)(writes_mib_s * seconds);
        j->s.now.mono += seconds * 1000;
        if (j->s.now.mono >= j->a.run_until_mono)
            return false;
    }
    return true;
}

static bool send_pass(struct job *j, int64_t mib)
{
    j->a.progress.iteration++;
    return send_data(j, mib, 0);
}

/* Every order of magnitude is equally likely. */
static int64_t draw(unsigned *seed, int64_t least, int doublings)
{
    int64_t base = least << (rand_r(seed) % doublings);
    return base + rand_r(seed) % (base + 1);
}

static void no_converging_migration_times_out(void **state _unused_)
{
    for (unsigned i = 1; i <= SEEDS; i++) {
        unsigned seed = i;
        int64_t disk = draw(&seed, 64, 16), memory = draw(&seed, 64, 16);
        int64_t link_mib_s = draw(&seed, 100, 10) / 9, dirty_percent = rand_r(&seed) % 90;
        msec forecast = (disk + memory) * 1000 / link_mib_s;
        struct job j;
        int64_t slowdown = draw(&seed, 1, 5);
        start(&j, MAX(link_mib_s / slowdown, (int64_t)4), forecast, 0);
        if (!(j.a.run_until_mono > forecast))
            fail_msg("seed %u: the limit is below the forecast", i);
        if (!send_data(&j, disk, j.mib_s * dirty_percent / 100))
            fail_msg("seed %u: disk", i);
        for (int64_t mib = memory; mib > 0; mib = mib * dirty_percent / 100)
            if (!send_pass(&j, mib))
                fail_msg("seed %u: pass %u", i, j.a.progress.iteration);
    }
}

static void passes_that_do_not_shrink_end(void **state _unused_)
{
    struct job j;
    start(&j, 1000, MINUTE, 0);
    while (j.a.progress.iteration < 100 && send_pass(&j, TIB))
        ;
    assert_int_equal(j.a.progress.iteration, 5);
}

static void a_rising_throttle_is_waited_for(void **state _unused_)
{
    struct job j;
    start(&j, 1000, MINUTE, 0);
    for (uint32_t percent = 20; percent < 100; percent += 10) {
        j.a.progress.throttle_percent = percent;
        assert_true(send_pass(&j, TIB));
        assert_true(send_pass(&j, TIB));
    }
}

static void a_disk_copy_catches_up_with_a_burst(void **state _unused_)
{
    struct job j;
    start(&j, 100, MINUTE, 0);
    assert_true(send_data(&j, TIB, 0));
    assert_true(send_data(&j, TIB / 2, 0));
}

static void an_outpaced_copy_is_retried_only_within_a_site(void **state _unused_)
{
    struct job j;
    struct err err;
    start(&j, 100, MINUTE, 0);
    j.interval = 1000;
    j.a.move.how = (struct migration_choice){.storage = MIGRATE_STORAGE_ALL, .auto_converge = true};
    assert_false(send_data(&j, TIB, 120));
    assert_int_equal(j.s.now.mono / MINUTE, 10);
    time_limit_explain(&j.a, &j.s, &err);
    assert_int_equal(err.code, ERR_UNAVAILABLE);
    j.record.code = (char *)err_name(err.code);
    j.record.cause = err.cause;
    assert_true(time_limit_asks_for_synchronous_writes(&j.a));
    j.a.move.how.between_sites = true;
    time_limit_explain(&j.a, &j.s, &err);
    assert_int_equal(err.code, ERR_TIMEOUT);
}

static void a_deadline_shortens_and_extends_the_limit(void **state _unused_)
{
    struct job j;
    start(&j, 100, 3 * HOUR, 3600);
    assert_false(send_pass(&j, TIB));
    assert_int_equal(j.s.now.mono / MINUTE, 60);
    start(&j, 100, MINUTE, 3600);
    assert_false(send_data(&j, TIB, 100));
    assert_int_equal(j.s.now.mono / MINUTE, 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_converging_migration_times_out),
        cmocka_unit_test(passes_that_do_not_shrink_end),
        cmocka_unit_test(a_rising_throttle_is_waited_for),
        cmocka_unit_test(a_disk_copy_catches_up_with_a_burst),
        cmocka_unit_test(an_outpaced_copy_is_retried_only_within_a_site),
        cmocka_unit_test(a_deadline_shortens_and_extends_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
