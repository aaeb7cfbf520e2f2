/* Moves in the simulated world: time of pre-copy, shares of links, post-copy, fates, refusals. */
#include "tests/unit/agent/sim/sim_fixture.h"

/* T = (M/B) (1 - x^(n+1)) / (1 - x) with x = dirty rate / bandwidth, when the working set is large
 * enough that nearly every write dirties another page. */
static void test_precopy_time(void **state)
{
    (void)state;
    struct world *w = small_world();
    struct world_event e;
    uint64_t id = migrate(w, 0, A, "h2");
    assert_true(look(w, 0, A).job && look(w, 1, A).state == SKEIN__VM_STATE__VM_INCOMING);
    world_step(w, world_now(w) + 1500);
    assert_int_equal(look(w, 0, A).job_ms, 1500);
    assert_true(ended(w, id, 600000, &e));
    assert_int_equal(look(w, 1, A).job_ms, 0);
    assert_int_equal(e.err.code, ERR_OK);
    double x = 10 / LINK_MIB_S, sum = (1 - pow(x, 3)) / (1 - x);
    double want = 600 + 2048 / LINK_MIB_S * sum * 1000;
    assert_true(fabs((double)e.stats.elapsed_ms - want) < 0.05 * want);
    assert_in_range(e.stats.downtime_ms, 25, 300);
    assert_in_range(e.stats.transferred_mib, 2048, 2300);
    assert_true(runs_at(w, 1, A) && !look(w, 0, A).present);
    assert_true(look(w, 1, A).persistent);
    world_free(w);
}

/* A fleet that needs long to prepare a move does so in the world that begins as it is. */
static void test_setup_as_it_was_measured(void **state)
{
    (void)state;
    struct world *w = world_of(
        "{\"schema\":\"skein.snapshot/"
        "1\",\"hosts\":[{\"name\":\"h1\",\"state\":\"up\",\"cpu\":{\"cores\":8},"
        "\"memory\":{\"total_mib\":32768},\"migration_mbps\":1000,\"measured_setup_ms\":13000,"
        "\"storage\":[\"s\"],\"networks\":[\"n\"],\"machines\":[\"q35\"]}," HOST(
            "h2") "],\"vms\":[" //
        GUEST(B, "b", "h1", ",\"memory_used_mib\":1024,\"dirty_mib_s\":0,\"wset_mib\":1") "]}");
    struct world_event e;
    assert_true(ended(w, migrate(w, 0, B, "h2"), 600000, &e));
    assert_int_equal(e.err.code, ERR_OK);
    double want = 12000 + 1024 / LINK_MIB_S * 1000;
    assert_true(fabs((double)e.stats.elapsed_ms - want) < 200);
    world_free(w);
}

static void test_fair_shares(void **state)
{
    (void)state;
    struct world *w = small_world();
    struct hv_progress p;
    struct world_event e;
    migrate(w, 0, A, "h2"); /* shares h1's link out ... */
    uint64_t b = migrate(w, 0, B, "h3");
    world_step(w, 2000);
    assert_ok(world_progress(w, 0, B, &p, NULL), &e.err);
    assert_true(fabs(p.bandwidth_milli_mib_s / 1e3 - LINK_MIB_S / 2) < 0.01);
    migrate(w, 1, C, "h3"); /* ... and this one h3's link in with b, which has half of it */
    world_step(w, 4000);
    world_progress(w, 1, C, &p, NULL);
    assert_true(fabs(p.bandwidth_milli_mib_s / 1e3 - LINK_MIB_S / 2) < 0.01);
    assert_true(ended(w, b, 600000, &e));
    world_step(w, world_now(w) + 10);
    world_progress(w, 1, C, &p, NULL);
    assert_true(fabs(p.bandwidth_milli_mib_s / 1e3 - LINK_MIB_S) < 0.01);
    world_free(w);
}

static void test_bandwidth_limit(void **state)
{
    (void)state;
    struct world *w = small_world();
    struct hv_move m = move_to(B, "h3");
    struct hv_progress p;
    uint64_t id;
    m.bandwidth_mib_s = 20;
    struct err err = {0};
    assert_ok(world_migrate(w, 0, &m, &id, &err), &err);
    migrate(w, 0, A, "h2");
    world_step(w, 2000);
    world_progress(w, 0, B, &p, NULL);
    assert_true(fabs(p.bandwidth_milli_mib_s / 1e3 - 20) < 0.01);
    world_progress(w, 0, A, &p, NULL);
    assert_true(fabs(p.bandwidth_milli_mib_s / 1e3 - (LINK_MIB_S - 20)) < 0.01);
    world_free(w);
}

static void test_does_not_converge_unless_throttled(void **state)
{
    (void)state;
    struct world *w = small_world();
    struct world_event e;
    struct err err = {0};
    uint64_t id = migrate(w, 1, C, "h3");
    assert_false(ended(w, id, 600000, &e));
    struct hv_progress p;
    world_progress(w, 1, C, &p, NULL);
    assert_true(p.running && p.iteration > 20);
    assert_ok(world_abort(w, 1, C, &err), &err);
    assert_true(ended(w, id, 1, &e));
    assert_int_equal(e.err.code, ERR_CANCELLED);
    assert_true(runs_at(w, 1, C) && !look(w, 2, C).present);
    assert_err(world_abort(w, 1, C, &err), &err, ERR_CONFLICT, "is not being migrated");

    struct hv_move m = move_to(C, "h3");
    m.how.auto_converge = true;
    assert_ok(world_migrate(w, 1, &m, &id, &err), &err);
    assert_true(ended(w, id, 600000, &e));
    assert_int_equal(e.err.code, ERR_OK);
    assert_true(runs_at(w, 2, C));
    world_free(w);
}

/* C writes faster than the link carries: only post-copy ends it without slowing it. */
static uint64_t begin_postcopy(struct world *w)
{
    struct err err = {0};
    struct world_event e;
    struct hv_progress p;
    struct hv_move m = move_to(C, "h3");
    uint64_t id;
    m.how.mode = MIGRATE_POSTCOPY;
    assert_ok(world_migrate(w, 1, &m, &id, &err), &err);
    assert_false(ended(w, id, 30000, &e));
    assert_ok(world_postcopy(w, 1, C, &err), &err);
    world_progress(w, 1, C, &p, NULL);
    assert_true(p.running && p.postcopy && p.remaining_mib > 500);
    assert_string_equal(look(w, 1, C).reason, HV_REASON_POSTCOPY);
    assert_int_equal(look(w, 1, C).state, SKEIN__VM_STATE__VM_PAUSED);
    assert_true(runs_at(w, 2, C));
    assert_err(world_abort(w, 1, C, &err), &err, ERR_CONFLICT, "too far advanced");
    assert_null(world_broken(w));
    return id;
}

static void test_postcopy(void **state)
{
    (void)state;
    struct world *w = small_world();
    struct world_event e;
    struct err err = {0};
    uint64_t id = begin_postcopy(w);
    assert_true(ended(w, id, 30000, &e));
    assert_int_equal(e.err.code, ERR_OK);
    assert_true(e.stats.downtime_ms < 100 && e.stats.transferred_mib >= 2 * 1024);
    assert_true(runs_at(w, 2, C) && !look(w, 1, C).present);
    /* one that was not begun so cannot be switched */
    id = migrate(w, 0, A, "h2");
    assert_false(ended(w, id, 5000, &e));
    assert_err(world_postcopy(w, 0, A, &err), &err, ERR_CONFLICT, "without post-copy");
    world_free(w);
}

static void test_postcopy_breaks_and_is_recovered(void **state)
{
    (void)state;
    struct world *w = small_world();
    struct world_event e;
    struct err err = {0};
    uint64_t id = begin_postcopy(w);
    inject(w, INJECT(LINK, "h3", .on = 0));
    assert_true(ended(w, id, 60000, &e));
    assert_int_equal(e.err.code, ERR_HYPERVISOR);
    assert_string_equal(look(w, 1, C).reason, HV_REASON_POSTCOPY_FAILED);
    assert_string_equal(look(w, 2, C).reason, HV_REASON_POSTCOPY_FAILED);
    Skein__HostDetail *source = world_observe(w, 1);
    assert_int_equal(source->capability->n_unresponsive, 1);
    assert_string_equal(source->capability->unresponsive[0]->code, "SKEIN_VM_STALLED");
    skein__host_detail__free_unpacked(source, NULL);
    assert_null(world_broken(w));
    struct hv_move m = move_to(C, "h3");
    m.how.mode = MIGRATE_POSTCOPY;
    m.recover = true;
    assert_err(world_migrate(w, 1, &m, &id, &err), &err, ERR_UNAVAILABLE, "is unreachable");
    inject(w, INJECT(LINK, "h3", .on = 1));
    assert_ok(world_migrate(w, 1, &m, &id, &err), &err);
    assert_true(ended(w, id, 60000, &e));
    assert_int_equal(e.err.code, ERR_OK);
    assert_true(runs_at(w, 2, C) && !look(w, 1, C).present);
    world_free(w);
}

/* Half of its memory is on either host: with one of them it is lost, and nowhere runs on. */
static void test_postcopy_dies_with_either_host(void **state)
{
    (void)state;
    for (int lost = 1; lost <= 2; lost++) {
        struct world *w = small_world();
        struct world_event e;
        uint64_t id = begin_postcopy(w);
        if (lost == 1)
            inject(w, INJECT(POWER, "h2", .on = 0));
        else
            inject(w, INJECT(POWER, "h3", .on = 0));
        assert_true(ended(w, id, 60000, &e));
        assert_true(e.err.code != ERR_OK);
        assert_false(runs_at(w, 1, C) || runs_at(w, 2, C));
        assert_null(world_broken(w));
        world_free(w);
    }
}

static void test_copied_disks_take_their_time(void **state)
{
    (void)state;
    struct world *w = world_of("{\"schema\":\"skein.snapshot/1\",\"hosts\":[" HOST("h1") "," HOST(
        "h2") "],\"vms\":[" GUEST(B, "b", "h1",
                                  ",\"memory_used_mib\":1024,\"dirty_mib_s\":0,"
                                  "\"wset_mib\":1,\"local_disk_mib\":5000") "]}");
    struct world_event e;
    struct err err = {0};
    struct hv_move m = move_to(B, "h2");
    uint64_t id;
    m.how.storage = MIGRATE_STORAGE_ALL;
    assert_ok(world_migrate(w, 0, &m, &id, &err), &err);
    assert_true(ended(w, id, 600000, &e));
    assert_int_equal(e.err.code, ERR_OK);
    assert_in_range(e.stats.transferred_mib, 6000, 6200);
    assert_in_range(e.stats.elapsed_ms, (uint64_t)(6024 / LINK_MIB_S * 1000),
                    (uint64_t)(6024 / LINK_MIB_S * 1000) + 3000);
    world_free(w);
}

/* What the call says and what happened, for each fate. */
static void test_fates(void **state)
{
    static const struct {
        Skein__SimFate fate;
        enum err_code says;
        bool moves, leftover;
    } fates[] = {
        {SKEIN__SIM_FATE__FATE_NONE, ERR_OK, true, false},
        {SKEIN__SIM_FATE__FATE_FAIL, ERR_HYPERVISOR, false, false},
        {SKEIN__SIM_FATE__FATE_ERROR_AFTER_SUCCESS, ERR_HYPERVISOR, true, false},
        {SKEIN__SIM_FATE__FATE_SUCCESS_WITHOUT_MOVE, ERR_OK, false, false},
        {SKEIN__SIM_FATE__FATE_LEFTOVER, ERR_OK, true, true},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(fates); i++) {
        struct world *w = small_world();
        struct world_event e;
        struct err err = {0};
        inject(w, INJECT(FATE, "b", .fate = fates[i].fate));
        assert_true(ended(w, migrate(w, 0, B, "h2"), 600000, &e));
        assert_int_equal(e.err.code, fates[i].says);
        assert_int_equal(runs_at(w, 1, B), fates[i].moves);
        assert_int_equal(runs_at(w, 0, B), !fates[i].moves);
        assert_int_equal(look(w, 0, B).present, fates[i].leftover || !fates[i].moves);
        if (fates[i].moves) {
            assert_ok(world_tidy(w, 0, B, &err), &err);
            assert_false(look(w, 0, B).present);
        } else { /* used up: the next one goes as it should */
            assert_err(world_tidy(w, 0, B, &err), &err, ERR_CONFLICT, "active");
            assert_true(ended(w, migrate(w, 0, B, "h2"), 600000, &e));
            assert_true(runs_at(w, 1, B));
        }
        world_free(w);
    }
}

static void test_stuck_and_paused(void **state)
{
    (void)state;
    struct world *w = small_world();
    struct world_event e;
    struct err err = {0};
    inject(w, INJECT(FATE, "b", .fate = SKEIN__SIM_FATE__FATE_STUCK));
    uint64_t id = migrate(w, 0, B, "h2");
    assert_false(ended(w, id, 3600000, &e));
    assert_ok(world_abort(w, 0, B, &err), &err);
    inject(w, INJECT(FATE, B, .fate = SKEIN__SIM_FATE__FATE_PAUSED));
    assert_true(ended(w, migrate(w, 0, B, "h2"), 600000, &e));
    assert_int_equal(e.err.code, ERR_HYPERVISOR);
    assert_int_equal(look(w, 0, B).state, SKEIN__VM_STATE__VM_PAUSED);
    assert_int_equal(look(w, 1, B).state, SKEIN__VM_STATE__VM_PAUSED);
    world_free(w);
}

static void test_power_loss_during_a_move(void **state)
{
    (void)state;
    for (int silent = 0; silent < 2; silent++) {
        struct world *w = small_world();
        struct world_event e;
        uint64_t id = migrate(w, 0, B, "h2");
        world_step(w, 3000);
        inject(w, INJECT(POWER, "h2", .on = 0, .silent = silent));
        assert_int_equal(world_answers(w, 1), silent ? WORLD_SILENT : WORLD_REFUSES);
        assert_true(ended(w, id, 31000, &e)); /* silence is noticed after 30 s */
        assert_int_equal(e.err.code, ERR_HYPERVISOR);
        assert_true(silent == (e.stats.elapsed_ms > 30000));
        assert_true(runs_at(w, 0, B));
        inject(w, INJECT(POWER, "h2", .on = 1));
        world_step(w, world_now(w) + 59000);
        assert_int_equal(world_answers(w, 1), WORLD_REFUSES);
        world_step(w, world_now(w) + 2000);
        assert_int_equal(world_answers(w, 1), WORLD_ANSWERS);
        assert_true(runs_at(w, 1, C)); /* autostart */
        assert_false(look(w, 1, B).present);

        id = migrate(w, 0, A, "h3");
        world_step(w, world_now(w) + 3000);
        inject(w, INJECT(POWER, "h1", .on = 0));
        assert_true(ended(w, id, 1, &e));
        assert_int_equal(e.err.code, ERR_UNAVAILABLE);
        assert_false(look(w, 2, A).present);
        assert_int_equal(look(w, 0, A).state, SKEIN__VM_STATE__VM_STOPPED);
        world_free(w);
    }
}

static void test_hang_link_and_full_disk(void **state)
{
    (void)state;
    struct world *w = small_world();
    struct world_event e;
    struct err err = {0};
    uint64_t id = migrate(w, 0, B, "h2");
    world_step(w, 3000);
    inject(w, INJECT(HANG, "h2", .on = 1));
    assert_false(ended(w, id, 600000, &e));
    inject(w, INJECT(HANG, "h2", .on = 0));
    inject(w, INJECT(DISK_FULL, "h2", .on = 1));
    assert_true(ended(w, id, 60000, &e));
    assert_string_equal(err_name(e.err.code), "HYPERVISOR");
    assert_non_null(strstr(e.err.msg, "no space"));
    inject(w, INJECT(LINK, "h1", .on = 0));
    struct hv_move m = move_to(B, "h2");
    assert_err(world_precheck(w, 0, &m, &err), &err, ERR_UNAVAILABLE, "is unreachable");
    inject(w, INJECT(LINK, "h1", .on = 1));
    id = migrate(w, 0, B, "h3");
    inject(w, INJECT(LINK, "h1", .on = 0));
    assert_true(ended(w, id, 31000, &e));
    assert_non_null(strstr(e.err.msg, "keepalive"));
    assert_true(runs_at(w, 0, B));
    world_free(w);
}

static void test_refusals(void **state)
{
    (void)state;
    struct world *w = small_world();
    struct err err = {0};
    struct hv_move m = move_to(A, "h9"), twice = move_to(A, "h3");
    uint64_t id;
    assert_err(world_migrate(w, 0, &m, &id, &err), &err, ERR_NOT_FOUND, "h9");
    m = move_to(A, "h1");
    assert_err(world_migrate(w, 0, &m, &id, &err), &err, ERR_INVALID, "already");
    m = move_to(C, "h3");
    assert_err(world_migrate(w, 0, &m, &id, &err), &err, ERR_NOT_FOUND, "not on h1");
    migrate(w, 0, A, "h2");
    assert_err(world_migrate(w, 0, &twice, &id, &err), &err, ERR_CONFLICT, "another job");
    assert_err(world_tidy(w, 0, A, &err), &err, ERR_CONFLICT, "active");

    Skein__HostDetail *d = world_observe(w, 0);
    assert_int_equal(d->n_vms, 2);
    m = move_to(B, "h2");
    assert_ok(world_admit(w, 1, &m, d->vms[1], &err), &err);
    assert_err(world_admit(w, 0, &m, d->vms[1], &err), &err, ERR_EXISTS, "active here");
    d->vms[1]->memory_mib = 60000;
    assert_ok(world_admit(w, 1, &m, d->vms[1], &err), &err); /* it uses less */
    d->vms[1]->memory_used_mib = 60000;
    assert_err(world_admit(w, 1, &m, d->vms[1], &err), &err, ERR_CAPACITY, "60000 MiB");
    d->vms[1]->machine = xstrdup("pc-i440fx");
    assert_err(world_admit(w, 1, &m, d->vms[1], &err), &err, ERR_INCOMPATIBLE, "pc-i440fx");
    free(d->vms[1]->name);
    d->vms[1]->name = xstrdup(d->vms[0]->name);
    assert_err(world_admit(w, 1, &m, d->vms[1], &err), &err, ERR_INCOMPATIBLE, "is named");
    skein__host_detail__free_unpacked(d, NULL);

    Skein__SimInject bad = INJECT(FAN, "h1", .has_number = 1, .number = 0);
    assert_err(world_inject(w, &bad, &err), &err, ERR_INVALID, "fan");
    bad = INJECT(LOAD, "nobody", .has_number = 1, .number = 1);
    assert_err(world_inject(w, &bad, &err), &err, ERR_NOT_FOUND, "nobody");
    bad = INJECT(HEAT, "h1", .has_number = 1, .number = NAN);
    assert_err(world_inject(w, &bad, &err), &err, ERR_INVALID, "heat");
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_precopy_time),
        cmocka_unit_test(test_setup_as_it_was_measured),
        cmocka_unit_test(test_fair_shares),
        cmocka_unit_test(test_bandwidth_limit),
        cmocka_unit_test(test_does_not_converge_unless_throttled),
        cmocka_unit_test(test_postcopy),
        cmocka_unit_test(test_postcopy_breaks_and_is_recovered),
        cmocka_unit_test(test_postcopy_dies_with_either_host),
        cmocka_unit_test(test_copied_disks_take_their_time),
        cmocka_unit_test(test_fates),
        cmocka_unit_test(test_stuck_and_paused),
        cmocka_unit_test(test_power_loss_during_a_move),
        cmocka_unit_test(test_hang_link_and_full_disk),
        cmocka_unit_test(test_refusals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
