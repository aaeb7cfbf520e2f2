/* What the planner on duty makes of policies and people, in single situations. */
#include "agent/core/model/snapshot.h"
#include "tests/unit/agent/core/leader/leader_fixture.h"

static void a_hot_host_is_relieved(void **state)
{
    (void)state;
    WITH_WORLD(1);
    assert_string_equal(leader_idle_reason(w.voters[0].d),
                        "alpha: no host is hot; beta: no host is hot");
    assert_string_equal(leader_idle_reason(w.voters[1].d), "hv1 is the leader");
    run_to_ongoing(&w);
    assert_string_equal(leader_idle_reason(w.voters[0].d), "");
    run_until(&w, S(SUCCEEDED), 30000);
    assert_int_equal(w.vm_at[0], 2);
    assert_string_equal(newest(&w)->reason, "1 of 1 moved");
    assert_string_equal(w.audit.data,
                        "planner.begun plan.made plan.approved plan.ONGOING permit.issued "
                        "move.started move.succeeded plan.SUCCEEDED ");
    assert_int_equal(count_plans(&w), 1);
}

static void nothing_moves_without_an_approval(void **state)
{
    (void)state;
    WITH_WORLD(2);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    char id[PLAN_ID_SIZE];
    memcpy(id, newest(&w)->body->id, sizeof id);
    world_run(&w, 4 * MINUTE);
    assert_int_equal(count_plans(&w), 1); /* the same moves: the plan stands */
    assert_non_null(strstr(leader_idle_reason(w.voters[0].d), "waits for an approval"));
    w.n_wanted = 0;
    world_run(&w, 2 * MINUTE);
    assert_int_equal(w.starts, 0);
    assert_true(plan_state_ended(state_plan(leaders_state(&w), id)->state));
}

static void a_plan_expires(void **state)
{
    (void)state;
    WITH_WORLD(3);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    char id[PLAN_ID_SIZE];
    memcpy(id, newest(&w)->body->id, sizeof id);
    world_run(&w, 6 * MINUTE);
    assert_int_equal(state_plan(leaders_state(&w), id)->state, S(EXPIRED));
    assert_string_not_equal(newest(&w)->body->id, id); /* and is made again */
}

static void a_plan_whose_reason_is_gone_goes(void **state)
{
    (void)state;
    WITH_WORLD(4);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.n_wanted = 0;
    world_run(&w, 4000);
    want_one(&w); /* one quiet evaluation is not enough */
    world_run(&w, 20000);
    assert_int_equal(newest(&w)->state, S(PENDING_APPROVAL));
    w.n_wanted = 0;
    run_until(&w, S(SUPERSEDED), LEADER_STAND_MS + 15000);
    assert_string_equal(newest(&w)->reason, "the plan is not needed any more: no host is hot");
}

static void another_plan_replaces_the_one_that_waits(void **state)
{
    (void)state;
    WITH_WORLD(5);
    const struct test_move other[] = {{0, 2, "hv1", "hv3"}};
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    struct plan *first = newest(&w);
    want(&w, 2, other, 1);
    world_run(&w, LEADER_STAND_MS + 15000);
    assert_int_equal(count_plans(&w), 2);
    assert_int_equal(newest(&w)->state, S(PENDING_APPROVAL));
    assert_int_equal(first->state, S(SUPERSEDED));
    assert_non_null(strstr(first->reason, newest(&w)->body->id));
}

static char *worker_optimises(struct world *w, const struct evaluation *e, size_t *ret_len,
                              const char **ret_nothing)
{
    if (w->n_wanted == 0 || e->policy == NULL || strcmp(e->policy, "alpha") != 0) {
        *ret_nothing = "all is even";
        return NULL;
    }
    return test_body("alpha", "optimise", w->wanted_seed + e->seed, e->snapshot_digest, w->wanted,
                     w->n_wanted, ret_len);
}

static void a_spike_moves_nothing(void **state)
{
    (void)state;
    WITH_WORLD(31);
    w.worker = worker_optimises;
    for (int v = 0; v < VOTERS; v++)
        w.voters[v].conf.policy_agreement = 3;
    for (int spike = 0; spike < 3; spike++) { /* evaluations come every five seconds */
        want_one(&w);
        world_run(&w, 9000);
        assert_non_null(strstr(leader_idle_reason(w.voters[0].d),
                               " of the required 3 consecutive evaluations"));
        w.n_wanted = 0;
        world_run(&w, 11000);
    }
    assert_int_equal(count_plans(&w), 0);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 20000);
}

static void a_policy_may_ask_to_be_held(void **state)
{
    (void)state;
    WITH_WORLD(32);
    w.worker = worker_optimises;
    w.hold = 40000;
    want_one(&w);
    world_run(&w, 35000);
    assert_int_equal(count_plans(&w), 0);
    assert_non_null(strstr(leader_idle_reason(w.voters[0].d), " of 40 s"));
    run_until(&w, S(PENDING_APPROVAL), 20000);
}

static void safety_does_not_wait(void **state)
{
    (void)state;
    WITH_WORLD(33);
    w.agreement = 100;
    want_one(&w); /* of class safety */
    run_until(&w, S(PENDING_APPROVAL), 10000);
}

static void what_the_checker_refuses_is_no_plan(void **state)
{
    (void)state;
    WITH_WORLD(6);
    w.checker_refuses = true;
    want_one(&w);
    world_run(&w, 12000);
    assert_int_equal(count_plans(&w), 0);
    assert_non_null(strstr(w.audit.data, "plan.refused"));
    assert_non_null(strstr(leader_idle_reason(w.voters[0].d), "CAPACITY s1-0: hv2 lacks 4 GiB"));
}

static char *worker_fails(struct world *w, const struct evaluation *e, size_t *ret_len,
                          const char **ret_nothing)
{
    (void)w, (void)e, (void)ret_len, (void)ret_nothing;
    return NULL;
}

static char *worker_mixes_up(struct world *w, const struct evaluation *e, size_t *ret_len,
                             const char **ret_nothing)
{
    (void)ret_nothing, (void)e;
    return test_body("alpha", "safety", 1, NULL, w->wanted, w->n_wanted, ret_len);
}

static char *worker_empty(struct world *w, const struct evaluation *e, size_t *ret_len,
                          const char **ret_nothing)
{
    (void)w, (void)e, (void)ret_nothing;
    char *text =
        xstrdup("{\"reason\":\"hv1 is hot\",\"refused\":[{\"code\":\"INLET\",\"host\":null,"
                "\"message\":\"the inlet is\\nhot: moving will not help\",\"vm\":\"vm1\"}],"
                "\"steps\":[]}");
    *ret_len = strlen(text);
    return text;
}

static void evaluations_that_fail_stop_nothing(void **state)
{
    (void)state;
    WITH_WORLD(7);
    w.worker = worker_fails;
    world_run(&w, 20000);
    assert_non_null(strstr(leader_idle_reason(w.voters[0].d), "nil value"));
    _cleanup_json_ json_t *status = leader_status(w.voters[0].d);
    const json_t *policy = json_array_get(json_object_get(status, "policies"), 0);
    assert_true(json_integer_value(json_object_get(policy, "failures")) >= 3);
    w.worker = worker_mixes_up; /* a plan of another snapshot, from either policy */
    want_one(&w);
    world_run(&w, 12000);
    assert_int_equal(count_plans(&w), 0);
    w.worker = worker_wants;
    run_to_ongoing(&w);
    run_until(&w, S(SUCCEEDED), 30000);
}

/* The planner, which reads the snapshot for itself, names it by the same digest. */
static char *worker_reads(struct world *w, const struct evaluation *e, size_t *ret_len,
                          const char **ret_nothing)
{
    (void)ret_len;
    struct err err = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    CHECK(model_parse(e->snapshot, e->snapshot_len, &m, &err) == 0, "%s", err.msg);
    CHECK(strcmp(m->digest, e->snapshot_digest) == 0, "digest %s, the planner's is %s",
          e->snapshot_digest, m->digest);
    w->starts++;
    *ret_nothing = "read";
    return NULL;
}

static void snapshots_have_the_planners_digest(void **state)
{
    (void)state;
    WITH_WORLD(27);
    w.worker = worker_reads;
    world_run(&w, 12000);
    assert_int_equal(w.starts, 4);
}

static void an_empty_plan_says_why(void **state)
{
    (void)state;
    WITH_WORLD(8);
    w.worker = worker_empty;
    world_run(&w, 12000);
    assert_int_equal(count_plans(&w), 0);
    assert_non_null(strstr(leader_idle_reason(w.voters[0].d), "moving will not help"));
    _cleanup_json_ json_t *status = leader_status(w.voters[0].d);
    const json_t *policy = json_array_get(json_object_get(status, "policies"), 0);
    assert_int_equal(json_array_size(json_object_get(policy, "refused")), 1);
}

/* One of the two lengths puts the limit inside a character. */
static void a_long_idle_reason_ends_between_characters(void **state _unused_)
{
    for (int shift = 0; shift <= 1; shift++) {
        WITH_WORLD(8);
        _cleanup_(buf_done) struct buf reason = {0};
        buf_adds(&reason, shift ? "a" : "");
        for (int i = 0; i < 250; i++)
            buf_adds(&reason, "°");
        world_run(&w, 2000);
        say(&w, "olga", TRUST_OPERATOR,
            json_pack("{s:s, s:i, s:s}", "type", "freeze", "seconds", 600, "reason", reason.data));
        world_run(&w, 5000);
        _cleanup_json_ json_t *status = leader_status(w.voters[0].d);
        assert_true(strlen(text_of(status, "idle_reason")) >= 510);
        assert_true(json_array_size(json_at(status, "policies")) > 0);
    }
}

static char *worker_held(struct world *w, const struct evaluation *e, size_t *ret_len,
                         const char **ret_nothing)
{
    (void)w, (void)e, (void)ret_nothing;
    char *text =
        xstrdup("{\"reason\":\"uneven; no moves: keeper is broken\",\"refused\":[{\"code\":"
                "\"GUARD_BROKEN\",\"host\":null,\"message\":\"keeper is broken\",\"vm\":null}],"
                "\"steps\":[]}");
    *ret_len = strlen(text);
    return text;
}

/* What is about the whole plan is its reason, and said once. */
static void a_refusal_of_the_whole_is_said_once(void **state)
{
    (void)state;
    WITH_WORLD(8);
    w.worker = worker_held;
    world_run(&w, 12000);
    _cleanup_json_ json_t *status = leader_status(w.voters[0].d);
    const json_t *policy = json_array_get(json_object_get(status, "policies"), 0);
    assert_string_equal(json_string_value(json_object_get(policy, "outcome")),
                        "uneven; no moves: keeper is broken");
    assert_int_equal(json_array_size(json_object_get(policy, "refused")), 1);
}

static char *worker_two_refused(struct world *w, const struct evaluation *e, size_t *ret_len,
                                const char **ret_nothing)
{
    (void)w, (void)e, (void)ret_nothing;
    char *text = xstrdup("{\"reason\":\"nothing can be moved: db2 has a local disk\",\"refused\":["
                         "{\"host\":\"hv2\",\"message\":\"db1 has a local disk\",\"vm\":\"db1\"},"
                         "{\"host\":null,\"message\":\"db2 has a local disk\",\"vm\":\"db2\"}],"
                         "\"steps\":[]}");
    *ret_len = strlen(text);
    return text;
}

static void an_outcome_is_about_one_vm(void **state)
{
    (void)state;
    WITH_WORLD(8);
    w.worker = worker_two_refused;
    world_run(&w, 12000);
    _cleanup_json_ json_t *status = leader_status(w.voters[0].d);
    const json_t *policy = json_array_get(json_object_get(status, "policies"), 0);
    assert_string_equal(json_string_value(json_object_get(policy, "outcome")),
                        "nothing can be moved: db2 has a local disk");
}

static void stale_data_makes_no_plan(void **state)
{
    (void)state;
    WITH_WORLD(9);
    w.views_frozen = true;
    world_run(&w, 15000);
    want_one(&w);
    world_run(&w, 60000);
    assert_int_equal(count_plans(&w), 0);
    assert_non_null(strstr(leader_idle_reason(w.voters[0].d), "no host reports its VMs"));
    _cleanup_json_ json_t *status = leader_status(w.voters[0].d);
    assert_string_equal(text_of(status, "planning_stopped"), "no host reports its VMs");
}

static void silent_hosts_delay_only_optimisations(void **state _unused_)
{
    for (int optimises = 0; optimises < 2; optimises++) {
        WITH_WORLD(9);
        for (int i = 0; i < HOSTS; i++) {
            _cleanup_(freep) char *name = xasprintf("silent%d", i);
            view_member(w.voters[0].view, name, &(struct view_member){.gone = true});
        }
        w.wanted_class = optimises ? "optimise" : "thermal";
        want_one(&w);
        world_run(&w, 120000);
        assert_int_equal(count_plans(&w), optimises ? 0 : 1);
        const char *reason = leader_idle_reason(w.voters[0].d);
        assert_int_equal(strstr(reason, "4 of 8 hosts do not report") != NULL, optimises);
    }
}

static void run_until_migrated_without_reports(struct world *w)
{
    run_to_ongoing(w);
    w->views_frozen = true;
    for (msec end = w->now + 30000;
         plan_count(newest(w), SKEIN__ACTION_STATE__ACTION_SUCCEEDED) == 0; world_tick(w))
        assert_true(w->now < end);
}

static void a_plan_ends_when_the_destination_has_reported_the_vm(void **state _unused_)
{
    WITH_WORLD(44);
    run_until_migrated_without_reports(&w);
    world_run(&w, 500); /* the view has the VM on the source */
    assert_int_equal(newest(&w)->state, S(ONGOING));
    show_host(&w, 0);
    world_run(&w, 500); /* the view has the VM on no host */
    assert_int_equal(newest(&w)->state, S(ONGOING));
    show_host(&w, 2);
    run_until(&w, S(SUCCEEDED), 500);
}

static void a_plan_ends_even_if_the_destination_never_reports(void **state _unused_)
{
    WITH_WORLD(44);
    run_until_migrated_without_reports(&w);
    run_until(&w, S(SUCCEEDED), LEADER_SEEN_MS + 1000);
}

/* Its source has said that it left, its destination nothing yet: a drain would leave it out. */
static void a_vm_that_nobody_tells_of_is_waited_for(void **state)
{
    (void)state;
    WITH_WORLD(44);
    run_until_migrated_without_reports(&w);
    for (msec end = w.now + LEADER_SEEN_MS;
         w.now < end && strstr(leader_idle_reason(w.voters[0].d), "has not reported") == NULL;) {
        show_host(&w, 0);
        show_host(&w, 1);
        show_host(&w, 3);
        world_tick(&w);
    }
    assert_non_null(strstr(leader_idle_reason(w.voters[0].d), "hv3 has not reported VM vm0"));
    w.views_frozen = false;
    world_run(&w, 10000);
    assert_null(strstr(leader_idle_reason(w.voters[0].d), "waiting for the first reports"));
}

/* A new planner knows of an older time what runs on the host: the plan would leave some behind. */
static void a_drain_waits_for_the_hosts_own_word(void **state)
{
    (void)state;
    WITH_WORLD(45);
    w.views_frozen = true;
    world_run(&w, 1000); /* a newer list would count for the next leader */
    order(&w, "drain", "hv1");
    world_run(&w, 500);
    elect(&w, 1);
    const struct leader *d = w.voters[1].d;
    for (msec end = w.now + 10000;
         w.now < end && strstr(leader_idle_reason(d), "waiting for the first reports") == NULL;) {
        for (int h = 1; h < HOSTS; h++)
            show_host(&w, h);
        world_tick(&w);
    }
    assert_non_null(strstr(leader_idle_reason(d), "waiting for the first reports"));
    w.views_frozen = false;
    world_run(&w, 5000);
    assert_null(strstr(leader_idle_reason(d), "waiting for the first reports"));
}

/* What the drains' policy says: all VMs of hosts that are drained go to hv3. */
static char *empties(struct world *w, const struct evaluation *e, size_t *ret_len,
                     const char **ret_nothing)
{
    struct test_move moves[VMS];
    size_t n = 0;
    for (int vm = 0; vm < VMS; vm++) {
        const char *from = host_names[w->vm_at[vm]];
        if (admin_host_state(state_admin(leaders_state(w)), from) ==
            SKEIN__HOST_STATE__HOST_DRAINING)
            moves[n++] = (struct test_move){0, vm, from, "hv3"};
    }
    *ret_nothing = "no host is drained";
    if (n == 0 || e->policy == NULL || strcmp(e->policy, ADMIN_DRAIN_POLICY) != 0)
        return NULL;
    return test_body(e->policy, "drain", 1, e->snapshot_digest, moves, n, ret_len);
}

/* Only noise in what is measured is waited out. */
static void people_s_orders_count_at_once(void **state)
{
    (void)state;
    WITH_WORLD(46);
    w.worker = empties;
    order(&w, "drain", "hv1");
    run_until(&w, S(PENDING_APPROVAL), 10000);
    size_t one = newest(&w)->body->n_moves;
    order(&w, "drain", "hv2");
    world_run(&w, 6000);
    assert_int_equal(newest(&w)->state, S(PENDING_APPROVAL));
    assert_true(newest(&w)->body->n_moves > one);
    order(&w, "cordon", "hv1");
    order(&w, "cordon", "hv2");
    run_until(&w, S(SUPERSEDED), 6000);
}

static void cooldown_keeps_moved_vms_out_of_plans(void **state)
{
    (void)state;
    WITH_WORLD(12);
    const struct test_move back[] = {{0, 0, "hv3", "hv1"}};
    run_to_ongoing(&w);
    run_until(&w, S(SUCCEEDED), 30000);
    want(&w, 2, back, 1);
    world_run(&w, 40000);
    assert_int_equal(count_plans(&w), 1);
    assert_non_null(strstr(leader_idle_reason(w.voters[0].d), "vm0 moved less than"));
    world_run(&w, 40000);
    assert_int_equal(count_plans(&w), 2);
}

static void a_person_gets_a_plan(void **state)
{
    (void)state;
    WITH_WORLD(23);
    say(&w, "olga", TRUST_OPERATOR, test_request(0, "hv4"));
    run_until(&w, S(PENDING_APPROVAL), 10000);
    assert_string_equal(newest(&w)->put->author, "olga");
    approve(&w);
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(w.vm_at[0], 3);
    say(&w, "olga", TRUST_OPERATOR, test_request(0, "hv4"));
    world_run(&w, 5000);
    Skein__RequestRecord *const *requests;
    assert_int_equal(state_requests(leaders_state(&w), &requests), 2);
    assert_string_equal(requests[0]->plan, newest(&w)->body->id);
    assert_string_equal(requests[1]->message, "the VM is there already");
}

/* hold_until of vm0, milliseconds after the tests' beginning; 0: none */
static msec held_until(struct world *w)
{
    json_t *o = NULL;
    WITH_STEP(w, w->leader, o = snapshot_make(me->view, me->st, s, 1));
    char uuid[UUID_SIZE];
    msec until = NOW;
    size_t i;
    const json_t *vm;
    test_uuid(0, uuid);
    json_array_foreach(json_object_get(o, "vms"), i, vm)
    {
        const char *text = json_string_value(json_object_get(vm, "hold_until"));
        struct err err;
        if (text != NULL && strcmp(json_string_value(json_object_get(vm, "uuid")), uuid) == 0)
            assert_ok(time_parse(text, &until, &err), &err);
    }
    json_decref(o);
    return until - NOW;
}

static void where_a_person_moved_a_vm_it_is_left(void **state)
{
    (void)state;
    WITH_WORLD(26);
    world_run(&w, 2000);
    say(&w, "olga", TRUST_OPERATOR, test_request(0, "hv4"));
    run_until(&w, S(PENDING_APPROVAL), 10000);
    assert_int_equal(held_until(&w), 0);
    approve(&w);
    run_until(&w, S(SUCCEEDED), MINUTE);
    world_run(&w, 5000);
    assert_in_range(held_until(&w), SNAPSHOT_HUMAN_MS, SNAPSHOT_HUMAN_MS + 2 * MINUTE);
}

static void a_later_migration_ends_that_hold_for_good(void **state _unused_)
{
    WITH_WORLD(26);
    world_run(&w, 2000);
    say(&w, "olga", TRUST_OPERATOR, test_request(0, "hv4"));
    run_until(&w, S(PENDING_APPROVAL), 10000);
    approve(&w);
    run_until(&w, S(SUCCEEDED), MINUTE);
    const struct test_move away_and_back[] = {{0, 0, "hv4", "hv3"}, {0, 0, "hv3", "hv4"}};
    for (unsigned i = 0; i < ARRAY_SIZE(away_and_back); i++) {
        want(&w, i + 1, &away_and_back[i], 1);
        run_until(&w, S(PENDING_APPROVAL), 3 * MINUTE);
        approve(&w);
        run_until(&w, S(SUCCEEDED), MINUTE);
    }
    world_run(&w, 5000);
    assert_int_equal(w.vm_at[0], 3);
    assert_int_equal(held_until(&w), 0);
}

static void a_request_outlives_its_planner_and_expires(void **state)
{
    (void)state;
    WITH_WORLD(24);
    w.worker = worker_fails;
    say(&w, "olga", TRUST_OPERATOR, test_request(0, "hv4"));
    elect(&w, 1);
    w.worker = worker_wants;
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.worker = worker_fails;
    say(&w, "olga", TRUST_OPERATOR, test_request(2, "hv4"));
    world_run(&w, 20000);
    Skein__RequestRecord *const *requests;
    state_requests(leaders_state(&w), &requests);
    assert_non_null(strstr(requests[1]->message, "nil value"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hot_host_is_relieved),
        cmocka_unit_test(nothing_moves_without_an_approval),
        cmocka_unit_test(a_plan_expires),
        cmocka_unit_test(a_plan_whose_reason_is_gone_goes),
        cmocka_unit_test(another_plan_replaces_the_one_that_waits),
        cmocka_unit_test(a_spike_moves_nothing),
        cmocka_unit_test(a_policy_may_ask_to_be_held),
        cmocka_unit_test(safety_does_not_wait),
        cmocka_unit_test(what_the_checker_refuses_is_no_plan),
        cmocka_unit_test(evaluations_that_fail_stop_nothing),
        cmocka_unit_test(snapshots_have_the_planners_digest),
        cmocka_unit_test(an_empty_plan_says_why),
        cmocka_unit_test(a_long_idle_reason_ends_between_characters),
        cmocka_unit_test(a_refusal_of_the_whole_is_said_once),
        cmocka_unit_test(an_outcome_is_about_one_vm),
        cmocka_unit_test(stale_data_makes_no_plan),
        cmocka_unit_test(silent_hosts_delay_only_optimisations),
        cmocka_unit_test(a_plan_ends_when_the_destination_has_reported_the_vm),
        cmocka_unit_test(a_plan_ends_even_if_the_destination_never_reports),
        cmocka_unit_test(a_vm_that_nobody_tells_of_is_waited_for),
        cmocka_unit_test(a_drain_waits_for_the_hosts_own_word),
        cmocka_unit_test(people_s_orders_count_at_once),
        cmocka_unit_test(cooldown_keeps_moved_vms_out_of_plans),
        cmocka_unit_test(a_person_gets_a_plan),
        cmocka_unit_test(where_a_person_moved_a_vm_it_is_left),
        cmocka_unit_test(a_later_migration_ends_that_hold_for_good),
        cmocka_unit_test(a_request_outlives_its_planner_and_expires),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
