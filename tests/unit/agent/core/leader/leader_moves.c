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

/* The planner's host is the source, whose journal is lost: nobody else will tell. */
static void a_planner_that_is_the_source_ends_it_too(void **state)
{
    (void)state;
    WITH_WORLD(18);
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
        cmocka_unit_test(a_refusal_for_now_is_tried_again),
        cmocka_unit_test(four_permits_are_enough),
        cmocka_unit_test(what_held_a_move_up_is_said),
        cmocka_unit_test(a_move_that_failed_on_the_way_is_tried_again),
        cmocka_unit_test(a_move_that_always_fails_has_failed),
        cmocka_unit_test(only_a_token_that_the_manager_rejected_is_tried_again),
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
        cmocka_unit_test(a_vm_that_is_there_already_is_skipped),
        cmocka_unit_test(a_vm_that_went_elsewhere_is_not_where_a_person_wanted_it),
        cmocka_unit_test(queued_requests_are_planned_without_a_delay),
        cmocka_unit_test(hosts_out_of_reach_do_not_hold_a_plan_for_ever),
        cmocka_unit_test(cancelling_stops_what_has_not_begun),
        cmocka_unit_test(strangers_reports_are_refused),
        cmocka_unit_test(a_vm_that_somebody_moved_needs_no_operator),
        cmocka_unit_test(a_vm_that_somebody_moved_ends_what_is_forgotten),
        cmocka_unit_test(the_source_learns_that_its_action_is_closed),
        cmocka_unit_test(what_the_planner_gave_up_ends_when_it_is_seen),
        cmocka_unit_test(an_abandoned_migration_fails_if_the_vm_is_shut_off_on_the_source),
        cmocka_unit_test(what_the_source_gave_up_is_left_to_it),
        cmocka_unit_test(a_late_success_is_believed),
        cmocka_unit_test(a_planner_that_is_the_source_ends_it_too),
        cmocka_unit_test(progress_is_kept_while_it_runs),
        cmocka_unit_test(a_long_migration_is_overdue_only_without_progress),
        cmocka_unit_test(the_leader_changes_at_every_point),
        cmocka_unit_test(a_vm_that_cannot_move_is_stopped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
