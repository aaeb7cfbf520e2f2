/* The leader decides when the next migration of a rolling step starts. */
#include "tests/unit/agent/core/leader/leader_fixture.h"

static int slots = 3;
static bool qemu_has_begun = true;

static char *worker_wants_rolling(struct world *w, const struct evaluation *e, size_t *ret_len,
                                  const char **ret_nothing)
{
    _cleanup_(freep) char *text = worker_wants(w, e, ret_len, ret_nothing);
    if (text == NULL)
        return NULL;
    _cleanup_json_ json_t *body = json_loadb(text, *ret_len, 0, NULL);
    json_t *actions = json_object_get(json_array_get(json_object_get(body, "steps"), 0), "actions");
    for (size_t i = 0; i < json_array_size(actions); i++)
        json_object_set_new(json_object_get(json_array_get(actions, i), "parameters"), "concurrent",
                            json_integer(slots));
    char *rolling = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    *ret_len = strlen(rolling);
    return rolling;
}

static char *worker_wants_disk_copies(struct world *w, const struct evaluation *e, size_t *ret_len,
                                      const char **ret_nothing)
{
    _cleanup_(freep) char *text = worker_wants_rolling(w, e, ret_len, ret_nothing);
    if (text == NULL)
        return NULL;
    _cleanup_json_ json_t *body = json_loadb(text, *ret_len, 0, NULL);
    JSON_EACH (action,
               json_object_get(json_array_get(json_object_get(body, "steps"), 0), "actions"))
        json_object_set_new(json_object_get(action, "parameters"), "copy_storage",
                            json_string("all"));
    char *copies = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    *ret_len = strlen(copies);
    return copies;
}

/* Reports the progress of every started migration, and lets none of them end. */
static void keep_copying_at(struct world *w, uint64_t elapsed_ms, uint64_t remaining_percent)
{
    for (int tick = 0; tick < 20; tick++) {
        for (struct journal *j = w->journals; j < w->journals + w->n_journals; j++) {
            Skein__Progress p = SKEIN__PROGRESS__INIT;
            p.plan = j->plan;
            p.action = j->action;
            p.has_total_mib = p.has_remaining_mib = p.has_elapsed_ms = 1;
            p.has_iteration = qemu_has_begun;
            p.total_mib = 100;
            p.remaining_mib = remaining_percent;
            p.elapsed_ms = elapsed_ms;
            j->ends = w->now + 2000;
            WITH_STEP(w, 0, driver_progress(leader_get_driver(me->d), s, me->st, "hv1", &p));
        }
        world_tick(w);
    }
}

static void keep_copying(struct world *w, uint64_t remaining_percent)
{
    keep_copying_at(w, 10000, remaining_percent);
}

static void approve_moves(struct world *w, const struct test_move *moves, size_t n)
{
    for (int v = 0; v < VOTERS; v++) {
        struct node_conf *conf = &w->voters[v].conf;
        conf->limit_total = conf->limit_inflow = conf->limit_outflow = 8;
    }
    w->vm_at[1] = 0;
    if (w->worker != worker_wants_disk_copies)
        w->worker = worker_wants_rolling;
    want(w, 1, moves, n);
    run_until(w, S(PENDING_APPROVAL), 10000);
    approve(w);
}

static void approve_rolling_step(struct world *w)
{
    const struct test_move four[] = {
        {0, 0, "hv1", "hv3"}, {0, 1, "hv1", "hv4"}, {0, 2, "hv1", "hv3"}, {0, 4, "hv1", "hv4"}};
    approve_moves(w, four, 4);
}

static void a_rolling_step_prepares_one_migration_for_each_core(void **state _unused_)
{
    WITH_WORLD(10);
    w.cores = 1;
    approve_rolling_step(&w);
    for (int tick = 0; tick < 20 && w.starts == 0; tick++)
        world_tick(&w);
    assert_int_equal(w.starts, 1);
    keep_copying(&w, 50);
    assert_int_equal(w.starts, 2);
}

static void later_migrations_start_one_after_another(void **state _unused_)
{
    WITH_WORLD(10);
    w.cores = 2;
    slots = 8;
    approve_rolling_step(&w);
    slots = 3;
    keep_copying_at(&w, 0, 100);
    assert_int_equal(w.starts, 4);
    const struct plan_item *items = newest(&w)->items;
    assert_int_equal(items[1].permit->issued_at_ms, items[0].permit->issued_at_ms);
    for (int i = 2; i < 4; i++)
        assert_int_equal(items[i].permit->issued_at_ms - items[i - 1].permit->issued_at_ms, 250);
}

static void a_rolling_step_prepares_a_migration_while_another_ends(void **state _unused_)
{
    WITH_WORLD(10);
    approve_rolling_step(&w);
    keep_copying(&w, 50);
    assert_int_equal(w.starts, 2);
    keep_copying(&w, 10);
    assert_int_equal(w.starts, 3);
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(w.starts, 4);
}

/* The plan's estimate exceeds the 100 MiB of memory that the source reports. */
static void a_busy_vm_shares_the_link_later(void **state _unused_)
{
    WITH_WORLD(10);
    slots = 2;
    approve_rolling_step(&w);
    slots = 3;
    keep_copying_at(&w, 2000, 50);
    assert_int_equal(w.starts, 1);
    keep_copying_at(&w, 1500, 50);
    assert_int_equal(w.starts, 2);
}

static void a_short_disk_copy_ends_by_its_estimate(void **state _unused_)
{
    WITH_WORLD(10);
    w.worker = worker_wants_disk_copies;
    approve_rolling_step(&w);
    keep_copying_at(&w, 1900, 10); /* the estimate is 4 s */
    assert_int_equal(w.starts, 2);
    keep_copying_at(&w, 2000, 90);
    assert_int_equal(w.starts, 3);
}

static void a_copy_by_difference_ends_by_its_progress(void **state _unused_)
{
    WITH_WORLD(10);
    w.worker = worker_wants_disk_copies;
    qemu_has_begun = false;
    approve_rolling_step(&w);
    keep_copying_at(&w, 2000, 90);
    assert_int_equal(w.starts, 2);
    keep_copying_at(&w, 500, 50);
    assert_int_equal(w.starts, 3);
    qemu_has_begun = true;
}

/* Ends the step's first migration after this time, while all others go on copying. */
static unsigned starts_after_a_migration_of(msec duration)
{
    WITH_WORLD(10);
    approve_rolling_step(&w);
    for (int tick = 0; tick < 20 && w.starts == 0; tick++)
        world_tick(&w);
    w.journals[0].ends = w.journals[0].began + duration;
    while (plan_item_state(&newest(&w)->items[0]) != A(SUCCEEDED)) {
        for (size_t i = 1; i < w.n_journals; i++)
            w.journals[i].ends = w.now + 2000;
        world_tick(&w);
    }
    keep_copying(&w, 50);
    return w.starts;
}

static void short_migrations_use_all_slots(void **state _unused_)
{
    assert_int_equal(starts_after_a_migration_of(5000), 3);
    assert_int_equal(starts_after_a_migration_of(2000), 4);
}

static void at_most_five_migrations_share_a_link(void **state _unused_)
{
    WITH_WORLD(10);
    struct test_move six[VMS];
    for (int vm = 0; vm < VMS; vm++) {
        w.vm_at[vm] = 0;
        six[vm] = (struct test_move){0, vm, "hv1", vm % 2 == 0 ? "hv3" : "hv4"};
    }
    slots = 8;
    approve_moves(&w, six, VMS);
    slots = 3;
    keep_copying(&w, 50);
    assert_int_equal(w.starts, 4);
    keep_copying(&w, 10);
    assert_int_equal(w.starts, 5);
    run_until(&w, S(SUCCEEDED), MINUTE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rolling_step_prepares_one_migration_for_each_core),
        cmocka_unit_test(a_rolling_step_prepares_a_migration_while_another_ends),
        cmocka_unit_test(later_migrations_start_one_after_another),
        cmocka_unit_test(a_busy_vm_shares_the_link_later),
        cmocka_unit_test(a_short_disk_copy_ends_by_its_estimate),
        cmocka_unit_test(a_copy_by_difference_ends_by_its_progress),
        cmocka_unit_test(short_migrations_use_all_slots),
        cmocka_unit_test(at_most_five_migrations_share_a_link),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
