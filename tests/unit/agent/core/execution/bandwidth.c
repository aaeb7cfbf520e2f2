/* The shares of two migrations on one shaped link. */
#include "tests/lib/test.h"

#include "agent/core/execution/action.h"

static void the_memory_limit_falls_before_the_next_migration_sends(void **state _unused_)
{
    const struct node_conf conf = {.host = "hv1"};
    const struct step s = {.conf = &conf};
    struct view *view = view_new();
    Skein__JournalRecord record = {.from = (char *)"hv1", .uuid = (char *)"vm"};
    struct action next = {
        .record = &record,
        .type = PLAN_MIGRATE,
        .state = EXEC_PRECHECK,
        .move = {.bandwidth_mib_s = 11, .how = {.link_mbps = 100, .bandwidth_mib_s = 11}}};
    struct action ending = next, *actions[] = {&ending, &next};
    const struct exec e = {.view = view, .actions = actions, .n = ARRAY_SIZE(actions)};
    ending.state = EXEC_RUNNING;
    ending.progress = (struct hv_progress){.shaped = true, .total_mib = 64};
    assert_false(bandwidth_update_share(&e, &ending, &s));

    next.state = EXEC_RUNNING;
    assert_true(bandwidth_update_share(&e, &ending, &s));
    assert_int_equal(ending.move.bandwidth_mib_s, 5);

    next.state = EXEC_SETTLE;
    assert_true(bandwidth_update_share(&e, &ending, &s));
    assert_int_equal(ending.move.bandwidth_mib_s, 11);
    view_free(view);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_memory_limit_falls_before_the_next_migration_sends)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
