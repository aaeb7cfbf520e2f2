/* What the planner on duty makes of sources and destinations while a plan is carried out, in single
 * situations. */
#include "tests/unit/agent/core/leader/leader_fixture.h"

#include "agent/core/leader/leader_priv.h"

static void limits_hold_and_steps_are_barriers(void **state)
{
    (void)state;
    WITH_WORLD(10);
    const struct test_move four[] = {
        {0, 0, "hv1", "hv3"}, {0, 2, "hv1", "hv4"}, {0, 4, "hv1", "hv3"}, {1, 1, "hv2", "hv1"}};
    want(&w, 1, four, 4);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    approve(&w);
    run_until(&w, S(SUCCEEDED), 2 * MINUTE); /* catch_up() watches limits and order */
    assert_int_equal(w.starts, 4);
    assert_string_equal(newest(&w)->reason, "4 of 4 moved");
}

static void a_busy_manager_is_waited_for(void **state)
{
    (void)state;
    WITH_WORLD(10);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.blocker[0] = (char *)"MANAGER_BUSY: it is being resized; wait for the end";
    for (msec end = w.now + 5000; w.now < end;)
        world_tick(&w);
    approve(&w);
    for (msec end = w.now + MINUTE; w.now < end;)
        world_tick(&w);
    assert_int_equal(w.starts, 0);
    w.blocker[0] = NULL;
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(w.starts, 1);
}

/* vm1 was to come where vm0 stayed. */
static void a_failed_move_ends_what_rests_on_it(void **state)
{
    (void)state;
    WITH_WORLD(11);
    const struct test_move two[] = {{0, 0, "hv1", "hv3"}, {1, 1, "hv2", "hv1"}};
    w.faults.failure = 100;
    want(&w, 1, two, 2);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    approve(&w);
    run_until(&w, S(FAILED), 2 * MINUTE);
    assert_int_equal(w.starts, 1);
    assert_int_equal(plan_item_state(&newest(&w)->items[1]), A(CANCELLED));
    assert_int_equal(w.vm_at[0], 0);
}

static void a_failed_move_holds_up_nothing_else(void **state)
{
    (void)state;
    WITH_WORLD(11);
    const struct test_move two[] = {{0, 0, "hv1", "hv3"}, {1, 1, "hv2", "hv4"}};
    w.faults.failure = 100;
    want(&w, 1, two, 2);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    approve(&w);
    run_until(&w, S(FAILED), 2 * MINUTE);
    assert_int_equal(w.starts, 2); /* each failed by itself */
    assert_int_equal(plan_item_state(&newest(&w)->items[1]), A(FAILED));
}

static void a_refusal_for_good_fails_the_action(void **state)
{
    (void)state;
    WITH_WORLD(13);
    w.start_refusal = ERR_DENIED;
    run_to_ongoing(&w);
    run_until(&w, S(FAILED), MINUTE);
    assert_int_equal(first_item(&w)->permit->attempt, 1);
    assert_string_equal(first_item(&w)->report->code, "DENIED");
    assert_int_equal(w.starts, 0);
}

static void a_busy_source_gets_more_time(void **state)
{
    (void)state;
    WITH_WORLD(13);
    w.start_refusal = ERR_EXPIRED; /* each permit runs out while it looks */
    run_to_ongoing(&w);
    world_run(&w, 1000);
    for (int i = 0; i < 200 && first_item(&w)->permit->attempt <= LEADER_ATTEMPTS; i++)
        world_run(&w, 1000);
    w.start_refusal = ERR_OK;
    run_until(&w, S(SUCCEEDED), 2 * MINUTE);
    assert_in_range(first_item(&w)->permit->attempt, LEADER_ATTEMPTS + 1, LEADER_ATTEMPTS_LATE);
}

static void a_source_without_a_hypervisor_frees_its_slot(void **state _unused_)
{
    for (int returns = 0; returns < 2; returns++) {
        WITH_WORLD(13);
        w.start_refusal = ERR_EXPIRED;
        run_to_ongoing(&w);
        world_run(&w, 1000);
        assert_int_equal(plan_item_state(first_item(&w)), A(PERMITTED));
        w.hypervisor_down[0] = true;
        world_run(&w, 90000);
        assert_int_equal(plan_item_state(first_item(&w)), A(PENDING));
        assert_int_equal(first_item(&w)->permit->attempt, 1);
        w.start_refusal = ERR_OK;
        w.hypervisor_down[0] = !returns;
        run_until(&w, returns ? S(SUCCEEDED) : S(FAILED), returns ? MINUTE : 10 * MINUTE);
        assert_int_equal(w.starts, returns);
    }
}

static void a_source_without_a_hypervisor_does_not_delay_later_steps(void **state _unused_)
{
    const struct test_move moves[] = {
        {0, 0, "hv1", "hv3"}, {1, 4, "hv1", "hv3"}, {2, 1, "hv2", "hv4"}};
    WITH_WORLD(13);
    want(&w, 3, moves, 3);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.n_wanted = 0;
    w.hypervisor_down[0] = true;
    world_run(&w, 2000);
    approve(&w);
    world_run(&w, 35000);
    assert_int_equal(plan_item_state(first_item(&w)), A(PENDING));
    world_run(&w, 20000);
    assert_int_equal(plan_item_state(first_item(&w)), A(CANCELLED));
    assert_int_equal(w.starts, 1);
}

static void a_refusal_for_now_is_tried_again(void **state)
{
    (void)state;
    WITH_WORLD(14);
    w.start_refusal = ERR_CAPACITY;
    run_to_ongoing(&w);
    world_run(&w, 16000);
    assert_int_equal(first_item(&w)->permit->attempt, 2);
    w.start_refusal = ERR_OK;
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(w.starts, 1);
}

static void four_permits_are_enough(void **state)
{
    (void)state;
    WITH_WORLD(15);
    w.start_refusal = ERR_CAPACITY;
    run_to_ongoing(&w);
    run_until(&w, S(FAILED), 2 * MINUTE);
    assert_int_equal(first_item(&w)->permit->attempt, LEADER_ATTEMPTS);
    assert_string_equal(first_item(&w)->report->code, "CAPACITY");
}

static void what_held_a_move_up_is_said(void **state)
{
    (void)state;
    WITH_WORLD(15);
    w.held_up = "its certificate has expired";
    run_to_ongoing(&w);
    run_until(&w, S(FAILED), 3 * MINUTE);
    assert_string_equal(first_item(&w)->report->code, "UNAVAILABLE");
    assert_non_null(strstr(first_item(&w)->report->message, w.held_up));
}

static void a_move_that_failed_on_the_way_is_tried_again(void **state)
{
    (void)state;
    WITH_WORLD(30);
    w.faults.failure = 100;
    w.faults.failure_code = "HYPERVISOR";
    run_to_start(&w);
    for (int i = 0; i < 300 && !plan_item_returned(first_item(&w)); i++)
        world_tick(&w);
    assert_true(plan_item_returned(first_item(&w)));
    assert_string_equal(first_item(&w)->report->code, "HYPERVISOR");
    assert_false(plan_item_live(first_item(&w)));
    elect(&w, 1); /* that it waits is in the state */
    w.faults.failure = 0;
    run_until(&w, S(SUCCEEDED), 2 * MINUTE);
    assert_int_equal(first_item(&w)->permit->attempt, 2);
    assert_int_equal(w.starts, 2);
}

static void a_move_that_always_fails_has_failed(void **state)
{
    (void)state;
    WITH_WORLD(31);
    w.faults.failure = 100;
    w.faults.failure_code = "UNAVAILABLE";
    run_to_start(&w);
    run_until(&w, S(FAILED), 5 * MINUTE);
    assert_int_equal(w.starts, LEADER_ATTEMPTS);
    assert_string_equal(first_item(&w)->report->code, "UNAVAILABLE");
    assert_int_equal(w.vm_at[0], 0);
}

static void only_a_token_that_the_manager_rejected_is_tried_again(void **state _unused_)
{
    for (int by_manager = 0; by_manager <= 1; by_manager++) {
        WITH_WORLD(31);
        w.faults.failure = 100;
        w.faults.failure_code = "UNAUTHENTICATED";
        w.faults.failure_cause = by_manager ? CAUSE_MANAGER : NULL;
        run_to_start(&w);
        run_until(&w, S(FAILED), 5 * MINUTE);
        assert_int_equal(w.starts, by_manager ? LEADER_ATTEMPTS : 1);
        assert_string_equal(first_item(&w)->report->code, "UNAUTHENTICATED");
    }
}

static void a_vm_that_is_there_already_is_skipped(void **state)
{
    (void)state;
    WITH_WORLD(20);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.vm_at[0] = 2; /* by hand */
    world_run(&w, 3000);
    approve(&w);
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(plan_item_state(first_item(&w)), A(SKIPPED));
    assert_int_equal(w.starts, 0);
}

static void a_vm_that_went_elsewhere_is_not_where_a_person_wanted_it(void **state)
{
    (void)state;
    WITH_WORLD(25);
    say(&w, "olga", TRUST_OPERATOR, test_request(0, "hv4"));
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.vm_at[0] = 2; /* by hand */
    world_run(&w, 3000);
    approve(&w);
    run_until(&w, S(FAILED), MINUTE);
    assert_string_equal(first_item(&w)->report->message, "the VM is on hv3 already");
    assert_int_equal(w.starts, 0);
}

static void queued_requests_are_planned_without_a_delay(void **state _unused_)
{
    struct plan *const *plans;
    WITH_WORLD(26);
    world_run(&w, 10000);
    for (int vm = 0; vm < 3; vm++)
        say(&w, "olga", TRUST_OPERATOR, test_request(vm, "hv4"));
    world_run(&w, LEADER_RESEND_MS);
    assert_int_equal(state_plans(leaders_state(&w), &plans), 3);
}

static void hosts_out_of_reach_do_not_hold_a_plan_for_ever(void **state)
{
    (void)state;
    WITH_WORLD(21);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.host_up[2] = false;
    approve(&w);
    world_run(&w, 9 * MINUTE);
    assert_int_equal(newest(&w)->state, S(ONGOING));
    run_until(&w, S(FAILED), 2 * MINUTE);
    assert_string_equal(first_item(&w)->report->code, "UNAVAILABLE");
    assert_int_equal(w.starts, 0);
}

static void cancelling_stops_what_has_not_begun(void **state)
{
    (void)state;
    WITH_WORLD(22);
    const struct test_move two[] = {{0, 0, "hv1", "hv3"}, {0, 2, "hv1", "hv3"}};
    want(&w, 1, two, 2);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    approve(&w);
    for (int i = 0; i < 40 && w.starts == 0; i++)
        world_tick(&w);
    say(&w, "olga", TRUST_OPERATOR, test_vote("cancel", newest(&w)->body->digest));
    assert_int_equal(newest(&w)->state, S(CANCELLING));
    run_until(&w, S(CANCELLED), MINUTE);
    assert_int_equal(w.starts, 1);
    assert_int_equal(plan_count(newest(&w), A(CANCELLED)), 1);
}

static void progress_is_kept_while_it_runs(void **state)
{
    (void)state;
    WITH_WORLD(26);
    run_to_start(&w);
    Skein__Progress p = SKEIN__PROGRESS__INIT;
    char id[PLAN_ID_SIZE];
    memcpy(id, newest(&w)->body->id, sizeof id);
    p.plan = id;
    p.action = (char *)"s1-0";
    p.has_percent = 1;
    p.percent = 40;
    WITH_STEP(&w, 0, driver_progress(leader_get_driver(me->d), s, me->st, "hv4", &p));
    assert_null(driver_progress_of(leader_get_driver(w.voters[0].d), id, "s1-0"));
    WITH_STEP(&w, 0, driver_progress(leader_get_driver(me->d), s, me->st, "hv1", &p));
    assert_int_equal(driver_progress_of(leader_get_driver(w.voters[0].d), id, "s1-0")->percent, 40);
    run_until(&w, S(SUCCEEDED), 30000);
    world_run(&w, 1000);
    assert_null(driver_progress_of(leader_get_driver(w.voters[0].d), id, "s1-0"));
}

static void a_long_migration_is_overdue_only_without_progress(void **state _unused_)
{
    WITH_WORLD(27);
    run_to_start(&w);
    w.journals[0].ends = w.now + 120 * MINUTE;
    Skein__Progress p = SKEIN__PROGRESS__INIT;
    p.plan = w.journals[0].plan;
    p.action = w.journals[0].action;
    for (int minute = 0; minute < 25; minute++) {
        WITH_STEP(&w, 0, driver_progress(leader_get_driver(me->d), s, me->st, "hv1", &p));
        world_run(&w, MINUTE);
    }
    assert_int_equal(plan_item_state(first_item(&w)), A(RUNNING));
    world_run(&w, LEADER_UNKNOWN_MS - MINUTE - 1000);
    for (int tick = 0; tick < 100 && plan_item_state(first_item(&w)) == A(RUNNING); tick++)
        world_tick(&w);
    assert_int_equal(plan_item_state(first_item(&w)), A(NEEDS_OPERATOR));
}

/* Whatever the moment at which the planner goes, the move is done once and the plan succeeds. */
static void the_leader_changes_at_every_point(void **state)
{
    (void)state;
    for (int point = 0; point < 120; point++) {
        WITH_WORLD(1000 + (uint64_t)point);
        want_one(&w);
        for (int tick = 0; tick < 400; tick++) {
            if (tick == point)
                elect(&w, -1);
            if (tick == point + 4)
                elect(&w, 1 + point % 2);
            world_tick(&w);
            w.n_wanted = w.vm_at[0] == 0;
            if (w.leader >= 0 && newest(&w) != NULL && newest(&w)->state == S(PENDING_APPROVAL) &&
                w.vm_at[0] == 0)
                approve(&w);
        }
        CHECK(w.vm_at[0] == 2 && w.starts == 1, "point %d: vm0 on hv%d, %u starts", point,
              w.vm_at[0] + 1, w.starts);
        CHECK(count_plans(&w) == 1 && newest(&w)->state == S(SUCCEEDED), "point %d: %zu plans, %s",
              point, count_plans(&w), plan_state_name(newest(&w)->state));
    }
}

/* Permits, reports, and what is seen of it where its source has forgotten: as of a move. */
static void a_vm_that_cannot_move_is_stopped(void **state)
{
    (void)state;
    static const struct test_move stay[] = {{0, 0, "hv1", "hv1"}};
    for (int forgets = 0; forgets < 2; forgets++) {
        WITH_WORLD(41);
        say(&w, "olga", TRUST_OPERATOR,
            json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1", "fallback",
                      "shutdown"));
        want(&w, 1, stay, 1);
        run_until(&w, S(PENDING_APPROVAL), 10000);
        approve(&w);
        run_until(&w, S(ONGOING), 2000);
        w.n_wanted = 0;
        for (msec end = w.now + MINUTE; w.now < end && w.starts == 0;)
            world_tick(&w);
        assert_int_equal(w.starts, 1);
        for (msec end = w.now + 10000;
             w.now < end && plan_item_state(first_item(&w)) != A(RUNNING);)
            world_tick(&w);
        w.journals[0].forgotten = forgets != 0;
        run_until(&w, S(SUCCEEDED), MINUTE);
        assert_true(w.stopped[0] && w.vm_at[0] == 0);
        const char *evidence = first_item(&w)->report->evidence;
        assert_int_equal(evidence != NULL && strstr(evidence, "seen shut off on hv1") != NULL,
                         forgets);
        assert_string_equal(newest(&w)->reason, "1 of 1 actions done");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(limits_hold_and_steps_are_barriers),
        cmocka_unit_test(a_busy_manager_is_waited_for),
        cmocka_unit_test(a_failed_move_ends_what_rests_on_it),
        cmocka_unit_test(a_failed_move_holds_up_nothing_else),
        cmocka_unit_test(a_refusal_for_good_fails_the_action),
        cmocka_unit_test(a_busy_source_gets_more_time),
        cmocka_unit_test(a_source_without_a_hypervisor_frees_its_slot),
        cmocka_unit_test(a_source_without_a_hypervisor_does_not_delay_later_steps),
        cmocka_unit_test(a_refusal_for_now_is_tried_again),
        cmocka_unit_test(four_permits_are_enough),
        cmocka_unit_test(what_held_a_move_up_is_said),
        cmocka_unit_test(a_move_that_failed_on_the_way_is_tried_again),
        cmocka_unit_test(a_move_that_always_fails_has_failed),
        cmocka_unit_test(only_a_token_that_the_manager_rejected_is_tried_again),
        cmocka_unit_test(a_vm_that_is_there_already_is_skipped),
        cmocka_unit_test(a_vm_that_went_elsewhere_is_not_where_a_person_wanted_it),
        cmocka_unit_test(queued_requests_are_planned_without_a_delay),
        cmocka_unit_test(hosts_out_of_reach_do_not_hold_a_plan_for_ever),
        cmocka_unit_test(cancelling_stops_what_has_not_begun),
        cmocka_unit_test(progress_is_kept_while_it_runs),
        cmocka_unit_test(a_long_migration_is_overdue_only_without_progress),
        cmocka_unit_test(the_leader_changes_at_every_point),
        cmocka_unit_test(a_vm_that_cannot_move_is_stopped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
