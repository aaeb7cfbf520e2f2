/* Prediction of moves: what is learnt corrects it, and what is asked for is predicted as that. */
#include "tests/lib/test.h"

#include "planner/core/model/model.h"
#include "planner/core/plan/predict.h"
#include "proto/base/util.h"

static struct model *model_of(const char *host_more, const char *vm_more)
{
    struct err err = {0};
    struct model *m = NULL;
    _cleanup_(freep) char *text = xasprintf(
        "{\"schema\":\"skein.snapshot/1\",\"hosts\":["
        "{\"name\":\"a\",\"state\":\"up\",\"cpu\":{\"cores\":8},\"memory\":{\"total_mib\":65536},"
        "\"migration_mbps\":1000%s},"
        "{\"name\":\"b\",\"state\":\"up\",\"cpu\":{\"cores\":8},\"memory\":{\"total_mib\":65536},"
        "\"migration_mbps\":1000}],\"vms\":[{\"name\":\"v\",\"uuid\":"
        "\"00000000-0000-4000-8000-000000000001\",\"host\":\"a\",\"state\":\"running\",\"vcpus\":2,"
        "\"memory_mib\":4096,\"memory_used_mib\":2048,\"dirty_mib_s\":1,\"wset_mib\":512%s}]}",
        host_more, vm_more);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    assert_int_equal(m->n_warnings, 0);
    return m;
}

static struct planner_estimate predict(const char *host_more, const char *vm_more)
{
    struct migration_choice p;
    struct planner_estimate e;
    struct model *m = model_of(host_more, vm_more);
    predict_move(m, 0, 0, 1, false, 1, 1, &p, &e);
    assert_int_equal(migration_check(&p, NULL), 0);
    model_free(m);
    return e;
}

static void the_downtime_includes_the_handover(void **state _unused_)
{
    int64_t plain = predict("", "").downtime_ms;
    assert_int_equal(predict("", ",\"paused_handover\":true").downtime_ms, plain + 250);
    assert_int_equal(predict("", ",\"paused_handover\":true,\"small_pages\":true").downtime_ms,
                     plain + 850);
    assert_int_equal(predict("", ",\"paused_handover\":true,\"moved_downtime_ms\":700").downtime_ms,
                     700);

    struct migration_choice how;
    struct planner_estimate e;
    struct model *m = model_of("", ",\"paused_handover\":true,\"max_downtime_ms\":400");
    predict_move(m, 0, 0, 1, false, 1, 1, &how, &e);
    assert_int_equal(how.downtime_ms, 150);
    assert_in_range(e.downtime_ms, 250, 400);
    m->vms[0].memory_mib = m->vms[0].memory_used_mib = 1 << 20;
    predict_move(m, 0, 0, 1, false, 1, 1, &how, &e);
    assert_int_equal(how.downtime_ms, 400);
    assert_in_range(e.downtime_ms, 6250, 6650);
    model_free(m);
}

static void swapped_memory_is_sent_too(void **state _unused_)
{
    int64_t plain = predict("", "").ms;
    /* 1 GiB takes 9.5 s on this link. */
    assert_in_range(predict("", ",\"memory_growth_mib\":1024").ms - plain, 9400, 9800);
    assert_int_equal(predict("", ",\"memory_growth_mib\":4096,\"small_pages\":true").ms, plain);
}

static void a_slower_link_is_reckoned_as_it_was(void **state)
{
    (void)state;
    struct planner_estimate plain = predict("", "");
    struct planner_estimate slow = predict(",\"measured_out_mbps\":100", "");
    assert_in_range(slow.ms, plain.ms * 8, plain.ms * 11); /* a ninth of what was reckoned */
    struct planner_estimate other = predict(",\"measured_in_mbps\":100", "");
    assert_int_equal(other.ms, plain.ms); /* nothing arrives there */
    struct planner_estimate faster = predict(",\"measured_out_mbps\":9000", "");
    assert_int_equal(faster.ms, plain.ms); /* no link is faster than it is said to be */
}

/* A link that was slow is not kept slow: what was measured bounds what is expected, not what a move
 * may take. */
static void a_slower_link_may_still_be_used_as_it_is_said_to_be(void **state)
{
    (void)state;
    struct migration_choice plain, slow;
    struct planner_estimate e;
    struct model *m = model_of("", ""), *measured = model_of(",\"measured_out_mbps\":100", "");
    predict_move(m, 0, 0, 1, false, 1, 1, &plain, &e);
    predict_move(measured, 0, 0, 1, false, 1, 1, &slow, &e);
    assert_int_equal(slow.bandwidth_mib_s, plain.bandwidth_mib_s);
    model_free(m);
    model_free(measured);
}

/* All but the copying takes as long as it was measured to take, whatever is copied. */
static void what_a_move_takes_besides_copying_is_added(void **state)
{
    (void)state;
    struct planner_estimate plain = predict("", "");
    struct planner_estimate slow = predict(",\"measured_setup_ms\":10800", "");
    assert_int_equal(slow.ms, plain.ms + 10000);
    /* 500 MiB in 40 s, of which 10.8 were something else: 17 MiB/s */
    struct planner_estimate e = predict(",\"measured_setup_ms\":10800,\"measured_out_mbps\":144",
                                        ",\"moved_mib\":500,\"moved_ms\":40000");
    assert_in_range(e.ms, 38500, 41500);
}

/* What a VM sent, at whatever rate, is what it sends again. */
static void a_vm_is_reckoned_by_what_it_sent(void **state)
{
    (void)state;
    struct planner_estimate e =
        predict(",\"measured_out_mbps\":100", ",\"moved_mib\":500,\"moved_ms\":42800,"
                                              "\"moved_downtime_ms\":77");
    assert_in_range(e.mib, 490, 510);
    assert_in_range(e.ms, 40000, 45000);
    assert_int_equal(e.downtime_ms, 77);
    assert_int_equal(predict("", ",\"moved_downtime_ms\":77").downtime_ms, 77); /* after zstd */
    struct planner_estimate absurd = predict("", ",\"moved_mib\":900000000,\"moved_ms\":10");
    assert_true(absurd.mib < 4 * 4096 && absurd.ms > 0);
    struct planner_estimate none = predict("", ",\"moved_mib\":0,\"moved_ms\":0");
    assert_int_equal(none.ms, predict("", "").ms);
}

static void what_is_asked_for_is_predicted(void **state)
{
    (void)state;
    struct model *m = model_of("", ",\"local_disk_mib\":10000");
    struct migration_choice p;
    struct planner_estimate plain, e;
    struct migration_choice how = {.mode = MIGRATE_PRECOPY, .auto_converge = true};
    predict_move(m, 0, 0, 1, false, 1, 1, &p, &plain);
    predict_as_asked(m, 0, 0, 1, &how, &p, &e);
    assert_int_equal(e.ms, plain.ms);
    assert_true(p.auto_converge && p.bandwidth_mib_s > 0);
    how = (struct migration_choice){.mode = MIGRATE_OFFLINE};
    predict_as_asked(m, 0, 0, 1, &how, &p, &e);
    assert_true(e.mib == 0 && e.ms < 2000);
    how = (struct migration_choice){.mode = MIGRATE_POSTCOPY_AFTER_PRECOPY};
    predict_as_asked(m, 0, 0, 1, &how, &p, &e);
    assert_int_equal(e.mib, 2048 + 512);
    how = (struct migration_choice){.storage = MIGRATE_STORAGE_ALL};
    predict_as_asked(m, 0, 0, 1, &how, &p, &e);
    assert_in_range(e.mib, plain.mib + 10000, plain.mib + 10100);
    model_free(m);
}

/* A person's limits bound the planner's; a longer pause than usual may be allowed to a VM that has
 * no limit of its own. */
static void limits_that_are_asked_for_hold(void **state)
{
    (void)state;
    struct planner_estimate plain, e;
    struct migration_choice p, how = {.bandwidth_mib_s = 20, .downtime_ms = 2000};
    struct model *m = model_of("", ""), *strict = model_of("", ",\"max_downtime_ms\":100");
    predict_move(m, 0, 0, 1, false, 1, 1, &p, &plain);
    predict_as_asked(m, 0, 0, 1, &how, &p, &e);
    assert_int_equal(p.bandwidth_mib_s, 20);
    assert_int_equal(p.downtime_ms, 2000);
    assert_true(e.ms > plain.ms * 4);
    predict_move(strict, 0, 0, 1, false, 1, 1, &p, &plain);
    predict_as_asked(strict, 0, 0, 1, &how, &p, &e);
    assert_int_equal(p.downtime_ms, 100);
    how = (struct migration_choice){.bandwidth_mib_s = UINT32_MAX};
    predict_move(m, 0, 0, 1, false, 1, 1, &p, &plain);
    m->hosts[0].migration_limit_mib_s = 500;
    predict_as_asked(m, 0, 0, 1, &how, &p, &e);
    assert_int_equal(p.bandwidth_mib_s, 500);
    model_free(m);
    model_free(strict);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slower_link_is_reckoned_as_it_was),
        cmocka_unit_test(the_downtime_includes_the_handover),
        cmocka_unit_test(a_slower_link_may_still_be_used_as_it_is_said_to_be),
        cmocka_unit_test(what_a_move_takes_besides_copying_is_added),
        cmocka_unit_test(a_vm_is_reckoned_by_what_it_sent),
        cmocka_unit_test(what_is_asked_for_is_predicted),
        cmocka_unit_test(swapped_memory_is_sent_too),
        cmocka_unit_test(limits_that_are_asked_for_hold),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
