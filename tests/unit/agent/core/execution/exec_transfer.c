/* A migration ends only when the VM's state is with the VM, and waits for a backup. */
#include "agent/core/execution/action.h"
#include "tests/unit/agent/core/execution/acting_world.h"

static const struct action *the_action(const struct attempt *t)
{
    const struct exec *e = t->w.hosts[0].exec;
    assert_int_equal(e->n, 1);
    return e->actions[0];
}

static void start(struct attempt *t, enum fate fate)
{
    t->w.fate_forced = true;
    t->w.force_fate = fate;
    send_start(&t->w, 1, "hv1", &t->permit, &t->body, t->approvals, t->n_approvals, false);
}

static void start_with_state(struct attempt *t, enum fate fate, unsigned failures)
{
    attempt_init(t);
    t->w.transfer.wanted = true;
    t->w.transfer.failures = failures;
    start(t, fate);
    for (int i = 0; i < 100 && !t->w.transfer.pending; i++)
        run(&t->w, 100);
    assert_true(t->w.transfer.pending);
}

static void state_follows_the_vm(void **state _unused_)
{
    static const struct {
        enum fate fate;
        bool arrives;
    } cases[] = {{FATE_MOVES, true},
                 {FATE_MOVES_SAYS_FAILED, true},
                 {FATE_FAILS, false},
                 {FATE_FAILS_SAYS_MOVED, false}};

    for (size_t i = 0; i < 2 * ARRAY_SIZE(cases); i++) {
        struct attempt t;
        start_with_state(&t, cases[i / 2].fate, 2);
        if (i % 2 == 1) { /* the agent is down when the migration ends */
            agent_down(&t.w, &t.w.hosts[0]);
            t.w.hosts[0].up_at = t.w.now + 8000;
        }
        run(&t.w, 25000);
        assert_int_equal(the_action(&t)->state, cases[i / 2].arrives ? EXEC_DONE : EXEC_UNDONE);
        assert_false(t.w.transfer.pending);
        assert_int_equal(t.w.transfer.arrived, cases[i / 2].arrives);
        attempt_done(&t);
    }
}

static void a_transfer_that_keeps_failing_needs_an_operator(void **state _unused_)
{
    struct attempt t;
    start_with_state(&t, FATE_MOVES, 1000);
    t.w.excused[1] = true;
    run(&t.w, 90000);
    assert_int_equal(the_action(&t)->state, EXEC_NEEDS_OPERATOR);
    assert_non_null(strstr(the_action(&t)->record->message, "cannot redefine a checkpoint"));
    t.w.transfer.failures = 0;
    run(&t.w, 25000);
    assert_int_equal(the_action(&t)->state, EXEC_DONE);
    assert_true(t.w.transfer.arrived && !t.w.transfer.pending);
    attempt_done(&t);
}

static void a_migration_waits_for_a_backup(void **state _unused_)
{
    struct attempt t;
    attempt_init(&t);
    t.w.doms[0][1].job = t.w.doms[0][1].backup = true;
    start(&t, FATE_MOVES);
    run(&t.w, 5000);
    assert_int_equal(the_action(&t)->state, EXEC_LOOK);
    assert_string_equal(the_action(&t)->outcome.cause, "BACKUP");
    t.w.doms[0][1].job = t.w.doms[0][1].backup = false;
    run(&t.w, 15000);
    assert_int_equal(the_action(&t)->state, EXEC_DONE);
    assert_string_equal(the_action(&t)->record->message, "");
    attempt_done(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(state_follows_the_vm),
        cmocka_unit_test(a_transfer_that_keeps_failing_needs_an_operator),
        cmocka_unit_test(a_migration_waits_for_a_backup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
