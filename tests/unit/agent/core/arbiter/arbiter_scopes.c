/* A policy plans around the claims of other plans, and beside its own plans for other scopes. */
#include "tests/unit/agent/core/arbiter/arbiter_fixture.h"

#include "agent/core/arbiter/admission.h"
#include "agent/core/planning/planning.h"
#include "proto/json_read.h"
#include "tests/lib/rules.h"

#define NIGHT_RULE(host)                                                                           \
    "{\"name\": \"night\", \"hosts\": [\"" host "\"], \"windows\": [\"03:00-04:00\"]}"

static const char *active_policy;
static enum work_kind active_kind;

static bool is_kept(const json_t *snapshot, int vm)
{
    char uuid[UUID_SIZE];
    JSON_EACH (rule, json_at(snapshot, "rules"))
        if (json_list_contains(json_at(rule, "vms"), test_uuid(vm, uuid)))
            return true;
    return false;
}

/* Proposes to migrate every VM that the snapshot allows from hv1 and hv2 to hv4. */
static char *empty_hosts(struct world *w, const struct evaluation *e, size_t *ret_len,
                         const char **ret_nothing)
{
    _cleanup_json_ json_t *snapshot = json_loadb(e->snapshot, e->snapshot_len, 0, NULL);
    struct test_move moves[VMS];
    size_t n = 0;
    for (int vm = 0; vm < VMS && text_is(e->policy, active_policy); vm++) {
        const char *from = host_names[w->vm_at[vm]];
        const json_t *host = json_find_object_by_string(json_at(snapshot, "hosts"), "name", from);
        bool is_source = active_kind == WORK_DRAIN ? json_path_equals(host, "state", "draining")
                                                   : w->vm_at[vm] < 2;
        if (is_source && w->vm_moves_to[vm] < 0 && !is_kept(snapshot, vm))
            moves[n++] = (struct test_move){0, vm, from, "hv4"};
    }
    if (n > 0)
        return body_of_kind(e->policy, active_kind, e->snapshot_digest, moves, n, ret_len);
    *ret_nothing = "nothing to do";
    return NULL;
}

/* Returns the number of migrations in the policy's next plan, or 0 if it makes none. */
static size_t count_proposed(struct world *w, const char *policy, enum work_kind kind)
{
    size_t before = count_plans(w);
    active_policy = policy;
    active_kind = kind;
    w->worker = empty_hosts;
    RUN_UNTIL(w, 15000, count_plans(w) > before);
    return count_plans(w) > before ? newest(w)->body->n_moves : 0;
}

/* vm0 is migrating slowly, and vm2 is next. */
static struct plan *start_slow_plan(struct world *w, const char *policy, enum work_kind kind)
{
    const struct test_move moves[] = {{0, 0, "hv1", "hv3"}, {1, 2, "hv1", "hv3"}};
    w->slowness[0] = 2 * MINUTE;
    struct plan *p = add_approved_plan(w, policy, kind, moves, 2);
    world_run(w, 3000);
    return p;
}

static void less_urgent_work_leaves_out_the_claimed_vms(void **state _unused_)
{
    WITH_WORLD(1);
    start_slow_plan(&w, "beta", WORK_SAFETY);
    assert_int_equal(count_proposed(&w, "alpha", WORK_THERMAL), 4);
}

static void a_relief_leaves_its_hosts_to_the_earlier_one(void **state _unused_)
{
    WITH_WORLD(2);
    start_slow_plan(&w, "alpha", WORK_THERMAL);
    assert_int_equal(count_proposed(&w, "alpha", WORK_THERMAL), 3);
    assert_string_equal(newest(&w)->body->moves[0].from, "hv2");
    /* An emergency replaces the waiting plan at once, and takes every VM that is not in flight. */
    assert_int_equal(count_proposed(&w, "alpha", WORK_EMERGENCY), 5);
}

static void an_evacuation_does_not_wait_for_a_silent_destination(void **state _unused_)
{
    WITH_WORLD(7);
    start_slow_plan(&w, "alpha", WORK_EMERGENCY);
    w.host_up[2] = false;
    world_run(&w, 15000);
    assert_int_equal(count_proposed(&w, "alpha", WORK_EMERGENCY), 5);
}

static void a_drain_or_an_evacuation_holds_only_its_own_vms(void **state _unused_)
{
    const enum work_kind kinds[] = {WORK_EMERGENCY, WORK_DRAIN};

    for (size_t i = 0; i < 2 * ARRAY_SIZE(kinds); i++) {
        enum work_kind kind = kinds[i / 2];
        const char *policy = kind == WORK_DRAIN ? ADMIN_DRAIN_POLICY : "alpha";
        WITH_WORLD(3);
        order(&w, "drain", "hv1");
        order(&w, "drain", "hv2");
        struct plan *first = start_slow_plan(&w, policy, kind);
        if (i % 2 == 1)
            command_plan(&w, "pause", first);
        assert_int_equal(count_proposed(&w, policy, kind), 4);
    }
}

static void the_parts_of_a_large_drain_run_in_turn(void **state _unused_)
{
    WITH_WORLD(3);
    order(&w, "drain", "hv1");
    w.slowness[0] = 2 * MINUTE;
    const struct plan *part = add_approved_plan(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN,
                                                &(struct test_move){0, 0, "hv1", "hv3"}, 1);
    ((struct plan_body *)part->body)->is_cut_to_size = true;
    world_run(&w, 3000);
    assert_int_equal(count_proposed(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN), 0);
    order(&w, "drain", "hv2");
    assert_int_equal(count_proposed(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN), 3);
    assert_string_equal(newest(&w)->body->moves[0].from, "hv2");
}

static void a_stuck_shutdown_holds_only_its_own_vm(void **state _unused_)
{
    WITH_WORLD(3);
    order(&w, "drain", "hv1");
    const struct plan *shutdown = add_approved_plan(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN,
                                                    &(struct test_move){0, 0, "hv1", "hv1"}, 1);
    start_plan(&w, shutdown);
    command_plan(&w, "pause", shutdown);
    assert_int_equal(count_proposed(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN), 2);
    assert_int_equal(shutdown->state, S(PAUSED));
}

static void a_waiting_shutdown_does_not_hold_a_vm_that_has_moved(void **state _unused_)
{
    WITH_WORLD(3);
    order(&w, "drain", "hv1");
    const struct plan *shutdown = add_approved_plan(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN,
                                                    &(struct test_move){0, 0, "hv1", "hv1"}, 1);
    start_plan(&w, shutdown);
    command_plan(&w, "pause", shutdown);
    add_approved_plan(&w, "alpha", WORK_SAFETY, &(struct test_move){0, 0, "hv1", "hv2"}, 1);
    RUN_UNTIL(&w, MINUTE, w.vm_at[0] == 1);
    world_run(&w, 10000);
    order(&w, "drain", "hv2");
    assert_int_equal(count_proposed(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN), 6);
}

static void a_policy_that_does_not_answer_stops_no_vm(void **state _unused_)
{
    WITH_WORLD(3);
    struct plan *p =
        add_approved_plan(&w, "hours", WORK_SAFETY, &(struct test_move){0, 0, "hv1", "hv1"}, 1);
    p->body->vm_power = true;
    start_plan(&w, p);
    command_plan(&w, "pause", p);
    world_run(&w, MINUTE);
    assert_int_equal(plan_item_state(&p->items[0]), A(PENDING));
    command_plan(&w, "resume", p);
    world_run(&w, 20000);
    assert_int_equal(plan_item_state(&p->items[0]), A(CANCELLED));
    assert_non_null(strstr(p->items[0].report->message, "has not confirmed the shutdown"));
}

static void start_rolling_update(struct world *w)
{
    static const Skein__RollStage stages[] = {ROLL_STAGE(WAITS), ROLL_STAGE(DRAINS)};
    char *host = (char *)"hv1";
    say(w, "ada", TRUST_ADMIN,
        json_pack("{s:s, s:s, s:[s]}", "type", "roll", "program", "patch", "hosts", host));
    for (size_t i = 0; i < ARRAY_SIZE(stages); i++) {
        Skein__RollStep step = SKEIN__ROLL_STEP__INIT;
        Skein__Entry entry = SKEIN__ENTRY__INIT;
        step.roll = state_roll(leaders_state(w))->id;
        step.hosts = &host;
        step.n_hosts = 1;
        CODEC_SET(&step, stage, stages[i]);
        CODEC_SET(&entry, at_ms, (uint64_t)wall(w));
        entry.kind_case = SKEIN__ENTRY__KIND_ROLL;
        entry.roll = &step;
        assert_int_equal(apply_entry(w, CODEC_COPY(&entry)), ERR_OK);
    }
}

static void roll_beside_a_waiting_drain(struct world *w)
{
    order(w, "drain", "hv2");
    assert_int_equal(count_proposed(w, ADMIN_DRAIN_POLICY, WORK_DRAIN), 3);
    start_rolling_update(w);
}

static void a_waiting_drain_does_not_stall_a_rolling_update(void **state _unused_)
{
    WITH_WORLD(3);
    roll_beside_a_waiting_drain(&w);
    world_run(&w, 2 * MINUTE);
    for (int vm = 0; vm < VMS; vm++)
        assert_int_not_equal(w.vm_at[vm], 0);
    assert_int_equal(newest(&w)->state, S(PENDING_APPROVAL));
    assert_int_equal(newest(&w)->body->n_moves, 3);
    assert_string_equal(newest(&w)->body->moves[0].from, "hv2");
}

static void a_rolling_update_that_needs_approvers_shares_its_plan(void **state _unused_)
{
    WITH_WORLD(3);
    WITH_RULES("[{\"name\": \"two\", \"approvers\": 2}]");
    roll_beside_a_waiting_drain(&w);
    world_run(&w, 2 * MINUTE);
    const struct plan *shared = newest(&w);
    world_run(&w, 2 * MINUTE);
    assert_int_equal(shared->state, S(PENDING_APPROVAL));
    assert_int_equal(shared->body->n_moves, 6);
}

static void a_rolling_update_does_not_wait_for_the_plan_of_another_policy(void **state _unused_)
{
    size_t len;
    WITH_WORLD(3);
    _cleanup_(freep) char *body =
        body_of_kind("beta", WORK_OPTIMISE, NULL, &(struct test_move){0, 1, "hv2", "hv1"}, 1, &len);
    start_rolling_update(&w);
    assert_int_equal(apply_entry(&w, test_put(wall(&w), body, len, NULL, NULL)), ERR_OK);
    world_run(&w, 1500);
    assert_int_equal(newest(&w)->state, S(PENDING_APPROVAL));
    const char *news = leader_roll_news(w.voters[w.leader].d, NULL, leaders_state(&w), "hv1");
    CHECK(strstr(news, "vm0, vm2, vm4") != NULL && strstr(news, "approval") == NULL, "%s", news);
}

static void a_vm_that_is_taken_from_a_drain_is_skipped_and_returns(void **state _unused_)
{
    WITH_WORLD(4);
    order(&w, "drain", "hv1");
    const struct plan *drain = add_approved_plan(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN,
                                                 &(struct test_move){0, 0, "hv1", "hv3"}, 1);
    start_plan(&w, drain);
    command_plan(&w, "pause", drain);
    add_approved_plan(&w, "alpha", WORK_EMERGENCY, &(struct test_move){0, 0, "hv1", "hv4"}, 1);
    run_until(&w, S(SUCCEEDED), 30000);
    world_run(&w, 2000);
    assert_int_equal(drain->state, S(SUCCEEDED));
    assert_int_equal(admin_host(state_admin(leaders_state(&w)), "hv1")->n_departures, 1);
}

static void a_plan_outside_its_window_claims_no_unstarted_vm(void **state _unused_)
{
    WITH_WORLD(5);
    start_slow_plan(&w, "beta", WORK_SAFETY);
    WITH_RULES(
        "[{\"name\": \"night\", \"classes\": [\"safety\"], \"windows\": [\"03:00-04:00\"]}]");
    assert_int_equal(count_proposed(&w, "alpha", WORK_THERMAL), 5);
}

static void omitting_claimed_vms_evades_no_approval_rule(void **state _unused_)
{
    for (int min_actions = 4; min_actions <= 7; min_actions++) {
        WITH_WORLD(6);
        start_slow_plan(&w, "beta", WORK_SAFETY);
        _cleanup_(freep) char *text =
            xasprintf("[{\"name\": \"large\", \"min_actions\": %d, \"canary\": 1}]", min_actions);
        WITH_RULES(text);
        assert_int_equal(count_proposed(&w, "alpha", WORK_THERMAL), 4);
        const struct plan *p = newest(&w); /* two more VMs are claimed */
        const struct gate_facts facts = {.rules = p->put->gates, .n_rules = p->put->n_gates};
        assert_int_equal(gate_rule_concerns(state_gates(leaders_state(&w))->rules, p->body, &facts),
                         min_actions <= 6);
    }
}

static void a_drain_makes_room_on_its_destination(void **state _unused_)
{
    WITH_WORLD(8);
    const struct test_move moves[] = {{0, 1, "hv2", "hv3"}, {1, 0, "hv1", "hv2"}};
    order(&w, "drain", "hv1");
    add_approved_plan(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN, moves, 2);
    run_until(&w, S(SUCCEEDED), MINUTE);
}

static void a_drain_gives_up_a_silent_destination_within_a_minute(void **state _unused_)
{
    WITH_WORLD(9);
    order(&w, "drain", "hv1");
    w.host_up[3] = false;
    world_run(&w, 10000);
    add_approved_plan(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN, &(struct test_move){0, 0, "hv1", "hv4"},
                      1);
    run_until(&w, S(FAILED), 50000);
}

static void a_group_that_waits_for_its_window_occupies_only_its_vms(void **state _unused_)
{
    const enum work_kind kinds[] = {WORK_EMERGENCY, WORK_DRAIN};

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        const char *policy = kinds[i] == WORK_DRAIN ? ADMIN_DRAIN_POLICY : "alpha";
        WITH_WORLD(10);
        WITH_RULES("[" NIGHT_RULE("hv3") "]");
        order(&w, "drain", "hv1");
        order(&w, "drain", "hv2");
        const struct plan *group =
            add_approved_plan(&w, policy, kinds[i], &(struct test_move){0, 0, "hv1", "hv3"}, 1);
        assert_int_equal(count_proposed(&w, policy, kinds[i]), 5);
        approve(&w);
        run_until(&w, S(SUCCEEDED), MINUTE);
        assert_int_equal(group->state, S(APPROVED));
    }
}

static void an_approver_can_add_a_forgotten_ticket(void **state _unused_)
{
    WITH_WORLD(13);
    WITH_RULES("[{\"name\": \"change\", \"ticket\": \"CHG[0-9]+\"}]");
    world_run(&w, 15000);
    assert_int_equal(count_proposed(&w, "alpha", WORK_THERMAL), 6);
    json_t *vote = test_vote("approve", newest(&w)->body->digest);
    say(&w, "anna", TRUST_APPROVER, json_copy(vote));
    assert_int_equal(newest(&w)->state, S(PENDING_APPROVAL));
    json_object_set_new(vote, "ticket", json_string("CHG1"));
    say(&w, "anna", TRUST_APPROVER, vote);
    assert_int_equal(newest(&w)->state, S(APPROVED));
    assert_int_equal(newest(&w)->n_votes, 1);
}

static void a_delayed_evacuation_ends_only_when_its_hosts_measure_cool_air(void **state _unused_)
{
    WITH_WORLD(14);
    WITH_RULES("[" NIGHT_RULE("hv2") "]");
    const struct plan *p =
        add_approved_plan(&w, "alpha", WORK_EMERGENCY, &(struct test_move){0, 1, "hv2", "hv4"}, 1);
    world_run(&w, MINUTE);
    assert_int_equal(p->state, S(APPROVED));

    const struct view *view = w.voters[w.leader].view;
    Skein__HostSummary *summary = (Skein__HostSummary *)view_find(view, "hv2")->summary;
    CODEC_SET(summary, inlet_millicelsius, 22000);
    const struct step s = {.now = {.mono = w.now, .wall = wall(&w)},
                           .conf = &w.voters[w.leader].conf};
    const struct arbiter a = planning_get_arbiter(leader_get_planning(w.voters[w.leader].d), &s,
                                                  view, leaders_state(&w));
    struct admission admission;
    admission_decide_plan(&a, p, &admission);
    assert_string_equal(admission.code, "recovered");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_delayed_evacuation_ends_only_when_its_hosts_measure_cool_air),
        cmocka_unit_test(an_approver_can_add_a_forgotten_ticket),
        cmocka_unit_test(a_group_that_waits_for_its_window_occupies_only_its_vms),
        cmocka_unit_test(a_drain_gives_up_a_silent_destination_within_a_minute),
        cmocka_unit_test(a_drain_makes_room_on_its_destination),
        cmocka_unit_test(omitting_claimed_vms_evades_no_approval_rule),
        cmocka_unit_test(less_urgent_work_leaves_out_the_claimed_vms),
        cmocka_unit_test(a_relief_leaves_its_hosts_to_the_earlier_one),
        cmocka_unit_test(an_evacuation_does_not_wait_for_a_silent_destination),
        cmocka_unit_test(a_drain_or_an_evacuation_holds_only_its_own_vms),
        cmocka_unit_test(the_parts_of_a_large_drain_run_in_turn),
        cmocka_unit_test(a_stuck_shutdown_holds_only_its_own_vm),
        cmocka_unit_test(a_waiting_shutdown_does_not_hold_a_vm_that_has_moved),
        cmocka_unit_test(a_policy_that_does_not_answer_stops_no_vm),
        cmocka_unit_test(a_waiting_drain_does_not_stall_a_rolling_update),
        cmocka_unit_test(a_rolling_update_that_needs_approvers_shares_its_plan),
        cmocka_unit_test(a_rolling_update_does_not_wait_for_the_plan_of_another_policy),
        cmocka_unit_test(a_vm_that_is_taken_from_a_drain_is_skipped_and_returns),
        cmocka_unit_test(a_plan_outside_its_window_claims_no_unstarted_vm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
