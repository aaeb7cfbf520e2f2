/* A VM without disk locks arrives paused, and runs only if the source has given it up.
 * The world fails the test if the VM ever runs twice. */
#include "agent/core/execution/action.h"
#include "tests/unit/agent/core/execution/acting_world.h"

enum { SOURCE, THIRD, DESTINATION, VM = 1 };

static const struct dom gone = {0};
static const struct dom running = {
    .present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_RUNNING};
static const struct dom shut_off = {
    .present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_STOPPED};
static const struct dom halted = {
    .present = true, .persistent = true, .halted = true, .state = SKEIN__VM_STATE__VM_PAUSED};

static enum exec_state state_of(const struct attempt *t)
{
    return t->w.hosts[SOURCE].exec->actions[0]->state;
}

static bool runs_on(const struct attempt *t, int host)
{
    const struct dom *d = &t->w.doms[host][VM];
    return d->present && d->state == SKEIN__VM_STATE__VM_RUNNING;
}

static void begin(struct attempt *t)
{
    attempt_init(t);
    t->w.unlocked = t->w.fate_forced = true;
    t->w.force_fate = FATE_STUCK;
    run(&t->w, 4000);
    send_start(&t->w, 1, "hv1", &t->permit, &t->body, t->approvals, t->n_approvals, false);
    run(&t->w, 8000);
    assert_non_null(migration_of(&t->w, VM));
}

/* The copy is complete, and the call fails. */
static void end_with(struct attempt *t, struct dom source)
{
    struct migration *m = migration_of(&t->w, VM);
    m->active = false;
    t->w.doms[SOURCE][VM] = source;
    t->w.doms[DESTINATION][VM] = (struct dom){
        .present = true, .persistent = true, .waits = true, .state = SKEIN__VM_STATE__VM_PAUSED};
    t->w.excused[VM] = !runs_on(t, SOURCE);
    hv_later(&t->w, SOURCE, m->life, m->job, HV_MIGRATE, 5, ERR_UNAVAILABLE, "connection lost");
}

static void stop_agent(struct attempt *t, int host, msec time)
{
    agent_down(&t->w, &t->w.hosts[host]);
    t->w.hosts[host].up_at = t->w.now + time;
}

static void cut_link(struct attempt *t, msec time)
{
    t->w.cut_until[SOURCE][DESTINATION] = t->w.cut_until[DESTINATION][SOURCE] = t->w.now + time;
}

static void either_agent_resumes_the_copy(void **state _unused_)
{
    for (int dead = SOURCE; dead <= DESTINATION; dead++) {
        struct attempt t;
        begin(&t);
        stop_agent(&t, dead, 30000);
        end_with(&t, gone);
        run(&t.w, 15000);
        assert_true(runs_on(&t, DESTINATION));
        run(&t.w, 30000);
        assert_int_equal(state_of(&t), EXEC_DONE);
        attempt_done(&t);
    }
}

static void the_copy_goes_if_the_source_is_active(void **state _unused_)
{
    const struct dom ends[] = {running, halted};
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        struct attempt t;
        begin(&t);
        end_with(&t, ends[i]);
        run(&t.w, 30000);
        assert_true(runs_on(&t, SOURCE));
        assert_false(t.w.doms[DESTINATION][VM].present);
        assert_int_equal(state_of(&t), EXEC_UNDONE);
        attempt_done(&t);
    }
}

static void a_cut_link_only_delays_the_end(void **state _unused_)
{
    for (int arrives = 0; arrives <= 1; arrives++) {
        struct attempt t;
        begin(&t);
        cut_link(&t, 90000);
        end_with(&t, arrives ? gone : running);
        run(&t.w, 130000);
        assert_true(runs_on(&t, arrives ? DESTINATION : SOURCE));
        assert_false(t.w.doms[arrives ? SOURCE : DESTINATION][VM].present);
        assert_int_equal(state_of(&t), arrives ? EXEC_DONE : EXEC_UNDONE);
        attempt_done(&t);
    }
}

/* The source then lacks the VM, as it does after a successful migration. */
static void a_stale_copy_stays_paused_after_the_vm_has_left(void **state _unused_)
{
    for (int restarts = 0; restarts <= 1; restarts++) {
        struct attempt t;
        begin(&t);
        cut_link(&t, 90000);
        if (restarts)
            stop_agent(&t, SOURCE, 80000);
        end_with(&t, running);
        run(&t.w, 60000);
        t.w.doms[THIRD][VM] = running;
        t.w.doms[SOURCE][VM] = gone;
        run(&t.w, 90000);
        assert_true(t.w.doms[DESTINATION][VM].waits);
        assert_int_equal(state_of(&t), EXEC_NEEDS_OPERATOR);
        attempt_done(&t);
    }
}

static void a_source_that_has_stopped_proves_nothing(void **state _unused_)
{
    struct attempt t;
    begin(&t);
    end_with(&t, shut_off);
    run(&t.w, 40000);
    assert_true(t.w.doms[DESTINATION][VM].waits);
    assert_true(t.w.doms[SOURCE][VM].present);
    assert_int_equal(state_of(&t), EXEC_NEEDS_OPERATOR);
    attempt_done(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(either_agent_resumes_the_copy),
        cmocka_unit_test(the_copy_goes_if_the_source_is_active),
        cmocka_unit_test(a_cut_link_only_delays_the_end),
        cmocka_unit_test(a_stale_copy_stays_paused_after_the_vm_has_left),
        cmocka_unit_test(a_source_that_has_stopped_proves_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
