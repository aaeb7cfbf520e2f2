/* Which actions keep their hosts up against an emergency power-down. */
#include "tests/unit/agent/core/arbiter/arbiter_fixture.h"

#include "agent/core/planning/needed.h"

/* The snapshot and the validation must agree. */
static void expect_needed(struct world *w, const char *host, bool is_emergency, bool expected)
{
    const struct step s = {.now = {.mono = w->now, .wall = wall(w)}};
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    struct model_host *h = fleet_put_host(fleet, host);
    h->can_wake = TRI_YES;
    if (is_emergency)
        h->thermal.justifies = THERMAL_POWER_OFF;
    planning_add_host_power_info(leader_get_planning(w->voters[w->leader].d), &s, leaders_state(w),
                                 fleet);
    assert_int_equal(h->needed_for != NULL, expected);

    size_t len;
    struct err err;
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    _cleanup_(freep) char *text =
        body_of_kind("beta", is_emergency ? WORK_EMERGENCY : WORK_SAFETY, NULL,
                     &(struct test_move){0, 0, "hv1", "hv2"}, 1, &len);
    assert_ok(plan_body_parse((const uint8_t *)text, len, &body, &err), &err);
    int rc = planning_check_standby_conflict(&s, leaders_state(w), &(struct plan){.body = body},
                                             host, &err);
    assert_int_equal(rc < 0, expected);
}

static void only_a_started_action_outranks_an_emergency(void **state _unused_)
{
    static const struct test_move moves[] = {{0, 1, "hv2", "hv4"}, {1, 3, "hv2", "hv3"}};
    WITH_WORLD(1);
    w.slowness[1] = 60 * MINUTE;
    add_approved_plan(&w, "alpha", WORK_SAFETY, moves, ARRAY_SIZE(moves));
    world_run(&w, 5000);
    expect_needed(&w, "hv4", true, true);
    expect_needed(&w, "hv3", false, true);
    expect_needed(&w, "hv3", true, false);
}

static void a_wake_by_hand_starts_the_minimum_uptime(void **state _unused_)
{
    WITH_WORLD(2);
    world_run(&w, 15000);
    const struct step s = {.now = {.mono = w.now, .wall = wall(&w)}};
    Skein__HostPower *record = (Skein__HostPower *)state_power(leaders_state(&w), "hv4");
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    struct model_host *h = fleet_put_host(fleet, "hv4");
    h->state = HOST_UP;
    h->can_wake = TRI_YES;
    h->last_wake_proof = wall(&w) - 600 * MINUTE;
    record->proof_ms = (uint64_t)h->last_wake_proof;
    record->since_ms = (uint64_t)(wall(&w) - MINUTE);
    planning_add_host_power_info(leader_get_planning(w.voters[w.leader].d), &s, leaders_state(&w),
                                 fleet);
    assert_int_equal(h->woken_at, wall(&w) - MINUTE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wake_by_hand_starts_the_minimum_uptime),
        cmocka_unit_test(only_a_started_action_outranks_an_emergency),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
