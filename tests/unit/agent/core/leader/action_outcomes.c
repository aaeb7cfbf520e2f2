/* How the leader determines the outcome of a migration if a host is silent or its report is late,
 * and how the rest of the plan continues. */
#include "tests/unit/agent/core/leader/leader_fixture.h"

#include "agent/core/leader/leader_priv.h"

static void a_silent_source_is_looked_around(void **state)
{
    (void)state;
    WITH_WORLD(16);
    run_to_start(&w);
    w.host_up[0] = false; /* the agent is gone, the migration goes on */
    elect(&w, 1);
    world_run(&w, 12000);
    assert_int_equal(plan_item_state(first_item(&w)), A(UNKNOWN));
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_non_null(strstr(first_item(&w)->report->evidence, "source silent; seen running on hv3"));
}

/* Its definition has not come along: that is no transient VM. One that was transient before is. */
static void a_guest_without_its_definition_has_not_moved(void **state)
{
    (void)state;
    for (int transient = 0; transient < 2; transient++) {
        WITH_WORLD(16);
        w.undefined[0] = transient == 1;
        run_to_start(&w);
        world_run(&w, 2000); /* so that the planner knows what it was */
        w.host_up[0] = false;
        w.undefined[0] = true;
        world_run(&w, 45000);
        assert_int_equal(plan_item_state(first_item(&w)), transient ? A(SUCCEEDED) : A(UNKNOWN));
    }
}

static void what_cannot_be_decided_needs_an_operator(void **state)
{
    (void)state;
    WITH_WORLD(17);
    w.faults.failure = 100; /* it stays where nobody looks */
    run_to_start(&w);
    w.host_up[0] = false;
    elect(&w, 1);
    world_run(&w, 9 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(UNKNOWN));
    elect(&w, 2); /* the time is counted in the state: a new planner does not begin again */
    world_run(&w, 3 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    assert_int_equal(newest(&w)->state, S(FAILED));
    w.host_up[0] = true; /* it returns with the truth */
    world_run(&w, 20000);
    assert_int_equal(plan_item_state(first_item(&w)), A(FAILED));
}

/* vm0's host dies while vm0 and vm2 wait or move; vm1 is on another host. */
static void a_dead_host_holds_up_no_others(void **state)
{
    (void)state;
    const struct test_move three[] = {
        {0, 0, "hv1", "hv3"}, {1, 4, "hv1", "hv3"}, {2, 1, "hv2", "hv4"}};
    WITH_WORLD(17);
    w.faults.failure = 100;
    want(&w, 1, three, 3);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    approve(&w);
    for (int i = 0; i < 600 && w.starts == 0; i++)
        world_tick(&w);
    w.host_up[0] = false;
    elect(&w, 1);
    w.faults.failure = 0;
    world_run(&w, 30000); /* it may be back soon */
    assert_int_equal(plan_item_state(first_item(&w)), A(UNKNOWN));
    run_until(&w, S(PARTIAL), 3 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    assert_string_equal(first_item(&w)->report->message,
                        "hv1 became unreachable during the action, and the VM is not on hv3");
    assert_int_equal(plan_item_state(&newest(&w)->items[1]), A(CANCELLED));
    assert_int_equal(plan_item_state(&newest(&w)->items[2]), A(SUCCEEDED));
    w.host_up[0] = true;
    world_run(&w, 20000);
    assert_int_equal(plan_item_state(first_item(&w)), A(FAILED));
}

static void a_dead_source_does_not_block_its_failure_domain(void **state _unused_)
{
    const struct test_move two[] = {{0, 0, "hv1", "hv3"}, {1, 1, "hv2", "hv4"}};
    WITH_WORLD(17);
    w.failure_domain = "room1";
    elect(&w, 1);
    want(&w, 1, two, 2);
    run_until(&w, S(PENDING_APPROVAL), MINUTE);
    w.host_up[0] = false;
    world_run(&w, 10000);
    approve(&w);
    run_until(&w, S(PARTIAL), 90000);
    assert_int_equal(plan_item_state(first_item(&w)), A(CANCELLED));
    assert_int_equal(plan_item_state(&newest(&w)->items[1]), A(SUCCEEDED));
}

static void a_dead_source_does_not_block_thermal_relief(void **state)
{
    (void)state;
    WITH_WORLD(17);
    w.wanted_class = "thermal";
    w.faults.failure = 100;
    run_to_start(&w);
    w.n_wanted = 0;
    w.host_up[0] = false;
    elect(&w, 1);
    world_run(&w, 3 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    assert_true(plan_state_ended(newest(&w)->state));
}

static void a_cancelled_plan_ends_without_its_dead_host(void **state)
{
    (void)state;
    WITH_WORLD(17);
    w.faults.failure = 100;
    run_to_start(&w);
    w.host_up[0] = false;
    elect(&w, 1);
    world_run(&w, 3 * MINUTE); /* nothing else waits */
    assert_int_equal(plan_item_state(first_item(&w)), A(UNKNOWN));
    say(&w, "olga", TRUST_OPERATOR, test_vote("cancel", newest(&w)->body->digest));
    run_until(&w, S(CANCELLED), 20000);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
}

static void a_source_that_forgot_is_looked_at(void **state)
{
    (void)state;
    WITH_WORLD(18);
    w.slowness[0] = 5000;
    run_to_start(&w);
    world_run(&w, 3000);
    assert_int_equal(plan_item_state(first_item(&w)), A(RUNNING));
    w.journals[0].forgotten = true;
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_non_null(strstr(first_item(&w)->report->evidence, "has no record"));
}

/* Its agent was killed before it began: the VM runs where it was, and nothing stands against
 * another attempt. */
static void what_left_no_trace_is_tried_again(void **state)
{
    (void)state;
    WITH_WORLD(18);
    w.slowness[0] = 5000;
    run_to_start(&w);
    world_run(&w, 3000);
    w.journals[0].succeeds = false;
    w.journals[0].ends = w.now;
    w.journals[0].forgotten = true;
    run_until(&w, S(SUCCEEDED), 2 * MINUTE);
    assert_int_equal(first_item(&w)->permit->attempt, 2);
}

/* Its host lost its power before it began, for so long that nobody knew what became of it. */
static void what_was_shut_off_by_its_host_is_no_riddle(void **state)
{
    (void)state;
    WITH_WORLD(18);
    run_to_start(&w);
    w.journals[0].ended = w.journals[0].forgotten = w.stopped[0] = true;
    w.vm_moves_to[0] = -1;
    w.host_up[0] = false;
    elect(&w, 1);
    world_run(&w, 15000);
    assert_int_equal(plan_item_state(first_item(&w)), A(UNKNOWN));
    w.host_up[0] = true;
    world_run(&w, MINUTE);
    assert_int_equal(first_item(&w)->permit->attempt, 2);
}

static void a_source_that_returns_is_believed(void **state)
{
    (void)state;
    WITH_WORLD(19);
    run_to_start(&w);
    w.journals[0].ends = w.now + 3 * MINUTE;
    w.host_up[0] = false;
    elect(&w, 1);
    world_run(&w, 15000);
    assert_int_equal(plan_item_state(first_item(&w)), A(UNKNOWN));
    w.host_up[0] = true;
    world_run(&w, 5000);
    assert_int_equal(plan_item_state(first_item(&w)), A(RUNNING));
    run_until(&w, S(SUCCEEDED), 4 * MINUTE);
}

static void strangers_reports_are_refused(void **state)
{
    (void)state;
    WITH_WORLD(25);
    run_to_start(&w);
    Skein__ActionReport r = SKEIN__ACTION_REPORT__INIT;
    r.plan = newest(&w)->body->id;
    r.action = (char *)"s1-0";
    r.has_state = 1;
    r.state = A(SUCCEEDED);
    WITH_STEP(&w, 0, driver_report(leader_get_driver(me->d), s, me->view, me->st, "hv4", 99, &r));
    world_run(&w, 500);
    assert_int_not_equal(plan_item_state(first_item(&w)), A(SUCCEEDED));
    assert_non_null(strstr(w.audit.data, "report.refused"));
    WITH_STEP(&w, 1,
              driver_report(leader_get_driver(me->d), s, me->view, me->st, "hv1", 99,
                            &r)); /* does not lead */
    run_until(&w, S(SUCCEEDED), 30000);
}

static void source_needs_operator(struct world *w, const char *why)
{
    Skein__ActionReport r = SKEIN__ACTION_REPORT__INIT;
    r.plan = newest(w)->body->id;
    r.action = (char *)"s1-0";
    r.has_state = 1;
    r.state = A(NEEDS_OPERATOR);
    r.message = (char *)(uintptr_t)why;
    r.evidence = (char *)"hv1: running; hv3: not known";
    r.permit = first_item(w)->permit->id;
    WITH_STEP(w, 0, driver_report(leader_get_driver(me->d), s, me->view, me->st, "hv1", 99, &r));
    world_run(w, 300);
}

/* Returns the state with which the leader answers a source that needs an operator, or -1. */
static int answer_to_source(struct world *w, const char *plan)
{
    Skein__ActionReport r = SKEIN__ACTION_REPORT__INIT;
    r.plan = (char *)plan;
    r.action = (char *)"s1-0";
    CODEC_SET(&r, state, A(NEEDS_OPERATOR));
    r.permit = first_item(w)->permit->id;
    Skein__Frame *frame = NULL;
    struct err err;
    WITH_STEP(w, 0, {
        driver_report(leader_get_driver(me->d), s, me->view, me->st, "hv1", 99, &r);
        const struct effect *last = &s->out->items[s->out->n - 1];
        assert_ok(codec_frame(last->data, last->len, &frame, &err), &err);
    });
    const Skein__Reply *reply = frame->reply;
    int state = reply->kind_case == SKEIN__REPLY__KIND_REPORT ? (int)reply->report->state : -1;
    skein_frame_free(frame);
    return state;
}

static void the_source_learns_that_its_action_is_closed(void **state _unused_)
{
    WITH_WORLD(27);
    run_to_start(&w);
    w.journals[0].forgotten = w.journals[0].ended = true;
    w.vm_moves_to[0] = -1;
    source_needs_operator(&w, "the VM is on neither host");
    assert_int_equal(answer_to_source(&w, newest(&w)->body->id), -1);
    w.vm_at[0] = 3;
    world_run(&w, 3 * LEADER_REVISIT_MS);
    assert_int_equal(answer_to_source(&w, newest(&w)->body->id), A(FAILED));
    assert_int_equal(answer_to_source(&w, "0123456789ab"), A(PENDING));
}

/* An operator took it to a third host meanwhile: nothing is left to decide. */
static void a_vm_that_somebody_moved_needs_no_operator(void **state)
{
    (void)state;
    for (int gone = 0; gone < 2; gone++) {
        WITH_WORLD(27);
        run_to_start(&w);
        w.journals[0].forgotten = w.journals[0].ended = true;
        w.vm_moves_to[0] = -1;
        w.vm_at[0] = gone ? -1 : 3;
        for (int h = 0; h < HOSTS; h++)
            show_host(&w, h);
        source_needs_operator(&w, "the VM is on neither host");
        assert_int_equal(plan_item_state(first_item(&w)), gone ? A(NEEDS_OPERATOR) : A(FAILED));
        assert_string_equal(first_item(&w)->report->message,
                            gone ? "the VM is on neither host"
                                 : "the VM was moved outside this plan and runs on hv4");
        w.vm_at[0] = 3; /* at last */
        for (int h = 0; h < HOSTS; h++)
            show_host(&w, h);
        world_run(&w, 15000);
        assert_int_equal(plan_item_state(first_item(&w)), A(FAILED));
    }
}

/* ... also where its source never began, and has nothing to tell. */
static void a_vm_that_somebody_moved_ends_what_is_forgotten(void **state)
{
    (void)state;
    WITH_WORLD(28);
    run_to_start(&w);
    w.journals[0].forgotten = w.journals[0].ended = true;
    w.vm_moves_to[0] = -1;
    w.vm_at[0] = 3;
    run_until(&w, S(FAILED), MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(FAILED));
    assert_string_equal(first_item(&w)->report->message,
                        "the VM was moved outside this plan and runs on hv4");
}

/* Its source, which was away for long, has forgotten it, and shows the VM. */
static void what_the_planner_gave_up_ends_when_it_is_seen(void **state)
{
    (void)state;
    WITH_WORLD(17);
    w.faults.failure = 100;
    run_to_start(&w);
    w.host_up[0] = false;
    elect(&w, 1);
    world_run(&w, 12 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    uint64_t ended = first_item(&w)->report->ended_at_ms;
    w.journals[0].forgotten = true;
    w.host_up[0] = true;
    world_run(&w, 2 * LEADER_REVISIT_MS);
    assert_int_equal(plan_item_state(first_item(&w)), A(FAILED));
    assert_string_equal(first_item(&w)->report->message, "the VM still runs on hv1, as before");
    assert_int_equal(first_item(&w)->report->ended_at_ms, ended); /* no new failure */
}

static void an_abandoned_migration_fails_if_the_vm_is_shut_off_on_the_source(void **state _unused_)
{
    WITH_WORLD(17);
    w.faults.failure = 100;
    run_to_start(&w);
    w.host_up[0] = false;
    elect(&w, 1);
    world_run(&w, 12 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    w.journals[0].forgotten = w.stopped[0] = w.host_up[0] = true;
    world_run(&w, 2 * LEADER_REVISIT_MS);
    assert_int_equal(plan_item_state(first_item(&w)), A(FAILED));
    assert_string_equal(first_item(&w)->report->message,
                        "the VM was not migrated, and is shut off on hv1");
}

/* It sees both ends, and tells when it is put right. */
static void what_the_source_gave_up_is_left_to_it(void **state)
{
    (void)state;
    WITH_WORLD(27);
    run_to_start(&w);
    w.journals[0].forgotten = w.journals[0].ended = true;
    w.vm_moves_to[0] = -1;
    source_needs_operator(&w, "hv3 does not say whether it has a second copy");
    world_run(&w, 3 * LEADER_REVISIT_MS);
    assert_int_equal(w.vm_at[0], 0);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));

    w.vm_at[0] = 2; /* an arrival is also left to the source, however long it is idle */
    world_run(&w, 5 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
}

/* Source and destination were cut off together. The source tells of the end when its next report is
 * due, up to 30 s after both are seen again. */
static void a_late_success_is_believed(void **state)
{
    (void)state;
    WITH_WORLD(3);
    run_to_start(&w);
    w.host_up[0] = w.host_up[2] = false;
    elect(&w, 1);
    world_run(&w, 14 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    assert_int_equal(w.vm_at[0], 2);
    w.host_up[0] = w.host_up[2] = true;
    w.journals[0].next_report = w.now + 25000;
    world_run(&w, 30000);
    assert_int_equal(plan_item_state(first_item(&w)), A(SUCCEEDED));
}

/* The source returns while there is no leader to report to, and then becomes the leader. */
static void a_new_leader_waits_for_its_own_report(void **state _unused_)
{
    WITH_WORLD(3);
    run_to_start(&w);
    w.host_up[0] = w.host_up[2] = false;
    elect(&w, 1);
    world_run(&w, 14 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    elect(&w, -1);
    w.host_up[0] = w.host_up[2] = true;
    world_run(&w, 3 * MINUTE);
    w.journals[0].next_report = w.now + 25000;
    elect(&w, 0);
    world_run(&w, 20000);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    world_run(&w, 10000);
    assert_int_equal(plan_item_state(first_item(&w)), A(SUCCEEDED));
}

static void an_arrival_succeeds_if_the_source_has_lost_its_journal(void **state _unused_)
{
    WITH_WORLD(3);
    run_to_start(&w);
    w.host_up[0] = w.host_up[2] = false;
    elect(&w, 1);
    world_run(&w, 14 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    w.journals[0].forgotten = w.host_up[0] = w.host_up[2] = true;
    world_run(&w, 3 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(SUCCEEDED));
    assert_non_null(strstr(first_item(&w)->report->evidence, "the source can no longer report"));
}

/* The planner's host is the source, whose journal is lost: nobody else will tell. */
static void a_planner_that_is_the_source_ends_it_too(void **state)
{
    (void)state;
    WITH_WORLD(18);
    w.slowness[0] = 5000;
    run_to_start(&w);
    world_run(&w, 3000);
    w.journals[0].ended = w.journals[0].forgotten = true;
    w.vm_moves_to[0] = -1;
    w.host_up[2] = false;
    world_run(&w, 14 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
    w.host_up[2] = true;
    world_run(&w, 5 * MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(FAILED));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_silent_source_is_looked_around),
        cmocka_unit_test(a_guest_without_its_definition_has_not_moved),
        cmocka_unit_test(what_cannot_be_decided_needs_an_operator),
        cmocka_unit_test(a_dead_host_holds_up_no_others),
        cmocka_unit_test(a_dead_source_does_not_block_its_failure_domain),
        cmocka_unit_test(a_dead_source_does_not_block_thermal_relief),
        cmocka_unit_test(a_cancelled_plan_ends_without_its_dead_host),
        cmocka_unit_test(a_source_that_forgot_is_looked_at),
        cmocka_unit_test(what_left_no_trace_is_tried_again),
        cmocka_unit_test(what_was_shut_off_by_its_host_is_no_riddle),
        cmocka_unit_test(a_source_that_returns_is_believed),
        cmocka_unit_test(strangers_reports_are_refused),
        cmocka_unit_test(the_source_learns_that_its_action_is_closed),
        cmocka_unit_test(a_vm_that_somebody_moved_needs_no_operator),
        cmocka_unit_test(a_vm_that_somebody_moved_ends_what_is_forgotten),
        cmocka_unit_test(what_the_planner_gave_up_ends_when_it_is_seen),
        cmocka_unit_test(an_abandoned_migration_fails_if_the_vm_is_shut_off_on_the_source),
        cmocka_unit_test(what_the_source_gave_up_is_left_to_it),
        cmocka_unit_test(a_late_success_is_believed),
        cmocka_unit_test(a_new_leader_waits_for_its_own_report),
        cmocka_unit_test(an_arrival_succeeds_if_the_source_has_lost_its_journal),
        cmocka_unit_test(a_planner_that_is_the_source_ends_it_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
