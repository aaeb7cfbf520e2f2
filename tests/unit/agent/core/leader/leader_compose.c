/* Two policies that want things of the same VMs and hosts. */
#include "tests/lib/test.h"

#include "agent/core/api/policy_conflicts.h"
#include "agent/core/model/snapshot.h"
#include "proto/canon.h"
#include "tests/lib/deciders.h"

#define S(x) SKEIN__PLAN_STATE__PLAN_##x

/* What alpha and beta want now. */
static struct wish {
    const char *class;
    struct test_move moves[3];
    size_t n; /* 0: nothing */
    bool urgent;
} wishes[2];

/* Takes over the body's text. */
static char *make_urgent(char *text, size_t *len)
{
    struct err err;
    _cleanup_json_ json_t *body = json_loadb(text, *len, 0, NULL);
    free(text);
    json_object_set_new(body, "urgent", json_true());
    assert_ok(canon_dump(body, &text, len, &err), &err);
    return text;
}

static char *worker(struct world *w, const struct evaluation *e, size_t *ret_len,
                    const char **ret_nothing)
{
    if (e->policy == NULL)
        return worker_wants(w, e, ret_len, ret_nothing);
    const struct wish *wish = &wishes[strcmp(e->policy, "beta") == 0];
    if (wish->n == 0 || w->vm_at[wish->moves[0].vm] != wish->moves[0].from[2] - '1') {
        *ret_nothing = "all is well";
        return NULL;
    }
    char *text =
        test_body(e->policy, wish->class, 7, e->snapshot_digest, wish->moves, wish->n, ret_len);
    return wish->urgent ? make_urgent(text, ret_len) : text;
}

static struct plan *plan_of(struct world *w, const char *policy, Skein__PlanState is)
{
    struct plan *const *plans;
    for (size_t i = state_plans(leaders_state(w), &plans); i-- > 0;)
        if (strcmp(plans[i]->body->policy, policy) == 0 && plans[i]->state == is)
            return plans[i];
    return NULL;
}

static void open_two(struct world *w, const char *alpha, const char *beta)
{
    memset(wishes, 0, sizeof wishes);
    world_open(w, 1);
    w->worker = worker;
    wishes[0].class = alpha;
    wishes[1].class = beta;
}

static void wish(int which, int vm, const char *from, const char *to)
{
    wishes[which].moves[0] = (struct test_move){0, vm, from, to};
    wishes[which].n = 1;
}

static const char *outcome_of(struct world *w, const char *policy, char *ret, size_t size)
{
    _cleanup_json_ json_t *status = leader_status(w->voters[0].d);
    size_t i;
    const json_t *o;
    *ret = '\0';
    json_array_foreach(json_object_get(status, "policies"), i, o)
    {
        if (strcmp(json_string_value(json_object_get(o, "name")), policy) == 0)
            snprintf(ret, size, "%s", json_string_value(json_object_get(o, "outcome")));
    }
    return ret;
}

static void wait_for(struct world *w, const char *policy, Skein__PlanState is)
{
    for (msec end = w->now + 60000; w->now < end && plan_of(w, policy, is) == NULL;)
        world_tick(w);
    CHECK(plan_of(w, policy, is) != NULL, "no plan of %s is %s", policy, plan_state_name(is));
}

/* The plan that optimises is withdrawn, and is not made again while the other one stands. */
static void what_optimises_gives_way(void **state)
{
    (void)state;
    struct world w __attribute__((cleanup(world_close)));
    char text[300];
    open_two(&w, "thermal", "optimise");
    wish(1, 0, "hv1", "hv2");
    wait_for(&w, "beta", S(PENDING_APPROVAL));
    wish(0, 0, "hv1", "hv3");
    wait_for(&w, "alpha", S(PENDING_APPROVAL));
    wait_for(&w, "beta", S(SUPERSEDED));
    assert_non_null(
        strstr(plan_of(&w, "beta", S(SUPERSEDED))->reason, "is postponed, because plan"));
    assert_non_null(strstr(plan_of(&w, "beta", S(SUPERSEDED))->reason, "VM vm0 is part of both"));
    world_run(&w, 60000);
    assert_null(plan_of(&w, "beta", S(PENDING_APPROVAL)));
    assert_non_null(strstr(outcome_of(&w, "beta", text, sizeof text), "(thermal)"));
    assert_non_null(plan_of(&w, "alpha", S(PENDING_APPROVAL)));
    wishes[0].n = 0; /* it is not needed any more: then the other one may */
    for (msec end = w.now + 600000;
         w.now < end && plan_of(&w, "beta", S(PENDING_APPROVAL)) == NULL;)
        world_tick(&w);
    assert_non_null(plan_of(&w, "beta", S(PENDING_APPROVAL)));
}

/* Of two that optimise the earlier stands: they do not pull at one host in two directions. */
static void the_earlier_stands(void **state)
{
    (void)state;
    struct world w __attribute__((cleanup(world_close)));
    char text[300];
    open_two(&w, "optimise", "optimise");
    wish(0, 0, "hv1", "hv3");
    wait_for(&w, "alpha", S(PENDING_APPROVAL));
    wish(1, 1, "hv2", "hv1");
    world_run(&w, 60000);
    assert_null(plan_of(&w, "beta", S(PENDING_APPROVAL)));
    assert_non_null(strstr(outcome_of(&w, "beta", text, sizeof text),
                           "that plan moves VMs away from hv1, and this plan moves VMs there"));
    wish(1, 1, "hv2", "hv3"); /* the same direction */
    wait_for(&w, "beta", S(PENDING_APPROVAL));
    assert_non_null(plan_of(&w, "alpha", S(PENDING_APPROVAL)));
}

/* What protects does not wait for somebody to approve what else protects. */
static void what_protects_stands_beside_it(void **state)
{
    (void)state;
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "thermal", "safety");
    wish(0, 0, "hv1", "hv3");
    wait_for(&w, "alpha", S(PENDING_APPROVAL));
    wish(1, 0, "hv1", "hv2");
    wait_for(&w, "beta", S(PENDING_APPROVAL));
    world_run(&w, 30000);
    assert_non_null(plan_of(&w, "alpha", S(PENDING_APPROVAL)));
    assert_non_null(plan_of(&w, "beta", S(PENDING_APPROVAL)));
}

/* What a person asked for goes first, too. */
static void people_go_first(void **state)
{
    (void)state;
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "optimise", "optimise");
    wish(0, 0, "hv1", "hv3");
    wait_for(&w, "alpha", S(PENDING_APPROVAL));
    say(&w, "olga", TRUST_OPERATOR, test_request(0, "hv2"));
    wait_for(&w, "alpha", S(SUPERSEDED));
    assert_non_null(strstr(plan_of(&w, "alpha", S(SUPERSEDED))->reason, "(user)"));
    assert_non_null(plan_of(&w, "", S(PENDING_APPROVAL)));
}

static void let_run(struct world *w, const char *policy)
{
    wait_for(w, policy, S(PENDING_APPROVAL));
    say(w, "anna", TRUST_APPROVER,
        test_vote("approve", plan_of(w, policy, S(PENDING_APPROVAL))->body->digest));
    wait_for(w, policy, S(ONGOING));
}

/* Where one VM moves at a time, the long plan that began before does not keep it all to itself. */
static void the_more_urgent_moves_next(void **state)
{
    (void)state;
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "optimise", "thermal");
    for (int v = 0; v < VOTERS; v++)
        w.voters[v].conf.limit_total = 1;
    for (int i = 0; i < 3; i++)
        wishes[0].moves[i] = (struct test_move){0, 2 * i, "hv1", "hv3"};
    wishes[0].n = 3;
    w.slowness[0] = 30000; /* until the other plan is approved */
    let_run(&w, "alpha");
    wish(1, 1, "hv2", "hv4");
    let_run(&w, "beta");
    wait_for(&w, "beta", S(SUCCEEDED));
    const struct plan *alpha = plan_of(&w, "alpha", S(ONGOING));
    assert_non_null(alpha);
    assert_true(plan_count(alpha, SKEIN__ACTION_STATE__ACTION_PENDING) > 0);
    wait_for(&w, "alpha", S(SUCCEEDED));
}

static void limit_hour(struct world *w, unsigned moves)
{
    for (int v = 0; v < VOTERS; v++)
        w->voters[v].conf.limit_per_hour = moves;
}

/* Two plans, made from one snapshot and each within the hour's bound, do not go over it together.
 */
static void the_hour_is_one_for_all(void **state)
{
    (void)state;
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "optimise", "optimise");
    limit_hour(&w, 3);
    for (int i = 0; i < 2; i++) {
        wishes[0].moves[i] = (struct test_move){0, 2 * i, "hv1", "hv3"};
        wishes[1].moves[i] = (struct test_move){0, 2 * i + 1, "hv2", "hv4"};
    }
    wishes[0].n = wishes[1].n = 2;
    wait_for(&w, "alpha", S(PENDING_APPROVAL));
    wait_for(&w, "beta", S(PENDING_APPROVAL));
    for (int i = 0; i < 2; i++)
        say(&w, "anna", TRUST_APPROVER,
            test_vote("approve",
                      plan_of(&w, i == 0 ? "alpha" : "beta", S(PENDING_APPROVAL))->body->digest));
    wait_for(&w, "alpha", S(SUCCEEDED));
    world_run(&w, 60000);
    const struct plan *beta = plan_of(&w, "beta", S(APPROVED));
    assert_non_null(beta);
    assert_int_equal(plan_count(beta, SKEIN__ACTION_STATE__ACTION_PENDING), 2);
    assert_non_null(strstr(leader_idle_reason(w.voters[w.leader].d),
                           "the cluster may move 3 VMs an hour, and 2 migrations"));
    limit_hour(&w, 4);
    wait_for(&w, "beta", S(SUCCEEDED));
}

/* No host stays hot because another policy has moved much. */
static void heat_has_an_hour_of_its_own(void **state)
{
    (void)state;
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "optimise", "thermal");
    limit_hour(&w, 1);
    wish(0, 0, "hv1", "hv3");
    let_run(&w, "alpha");
    wait_for(&w, "alpha", S(SUCCEEDED));
    wish(1, 1, "hv2", "hv4");
    let_run(&w, "beta");
}

static void an_urgent_plan_ignores_the_hour(void **state)
{
    (void)state;
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "thermal", "thermal");
    limit_hour(&w, 1);
    wish(0, 0, "hv1", "hv3");
    let_run(&w, "alpha");
    wait_for(&w, "alpha", S(SUCCEEDED));
    wish(1, 1, "hv2", "hv4");
    wishes[1].urgent = true;
    let_run(&w, "beta");
}

static void a_relief_ignores_a_waiting_plan(void **state _unused_)
{
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "thermal", "optimise");
    wish(0, 0, "hv1", "hv3");
    wait_for(&w, "alpha", S(PENDING_APPROVAL));
    wish(1, 0, "hv1", "hv2");
    world_run(&w, 30000);
    assert_null(plan_of(&w, "beta", S(PENDING_APPROVAL)));
    w.cores = 64;
    w.used_millicores[0] = 64000;
    wait_for(&w, "beta", S(PENDING_APPROVAL));
}

static struct plan *approve_next_plan(struct world *w, const char *policy)
{
    wait_for(w, policy, S(PENDING_APPROVAL));
    struct plan *p = plan_of(w, policy, S(PENDING_APPROVAL));
    say(w, "anna", TRUST_APPROVER, test_vote("approve", p->body->digest));
    return p;
}

/* The first plan cannot proceed, because its destination is down. */
static void a_relief_interrupts_the_running_plan_of_its_policy(void **state _unused_)
{
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "optimise", "optimise");
    wish(0, 0, "hv1", "hv4");
    wait_for(&w, "alpha", S(PENDING_APPROVAL));
    w.host_up[3] = false;
    world_run(&w, 1000);
    const struct plan *first = approve_next_plan(&w, "alpha");
    wait_for(&w, "alpha", S(ONGOING));
    wish(0, 1, "hv2", "hv3");
    world_run(&w, 30000);
    assert_null(plan_of(&w, "alpha", S(PENDING_APPROVAL)));
    w.cores = 64;
    w.used_millicores[1] = 64000;
    wait_for(&w, "alpha", S(PENDING_APPROVAL));
    world_run(&w, 2000);
    assert_non_null(strstr(first->reason, "the relief of an overloaded host has priority"));
}

static void no_vm_moves_to_a_host_that_has_become_saturated(void **state _unused_)
{
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "optimise", "optimise");
    wish(0, 0, "hv1", "hv3");
    wait_for(&w, "alpha", S(PENDING_APPROVAL));
    world_run(&w, 2000);
    w.cores = 64;
    w.used_millicores[2] = 64000;
    world_run(&w, 30000);
    const struct plan *p = approve_next_plan(&w, "alpha");
    world_run(&w, 5000);
    assert_non_null(strstr(p->reason, "hv3 has become saturated"));
    assert_int_equal(w.vm_at[0], 0);
}

static json_t *find_conflicts(struct world *w)
{
    struct step s = {.now = {.mono = w->now, .wall = wall(w)}};
    json_t *health = json_array();
    api_add_policy_conflict_findings(
        &(struct api_context){.step = &s, .state = leaders_state(w), .duty = w->voters[0].d},
        health);
    return health;
}

static void return_three_times(const char *class, const char *policy_to_stop)
{
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "optimise", class);
    wish(0, 0, "hv1", "hv3");
    wish(1, 0, "hv3", "hv1");
    for (int i = 0; i < 6; i++) {
        _cleanup_json_ json_t *none = find_conflicts(&w);
        assert_int_equal(json_array_size(none), 0);
        approve_next_plan(&w, i % 2 == 0 ? "alpha" : "beta");
        world_run(&w, 60000);
    }
    _cleanup_json_ json_t *health = find_conflicts(&w);
    assert_int_equal(json_array_size(health), 1);
    assert_non_null(
        strstr(text_of(json_array_get(health, 0), "message"), "beta repeatedly undoes alpha"));
    assert_string_equal(text_of(json_array_get(health, 0), "about"), policy_to_stop);
}

static void the_third_return_of_a_vm_is_a_conflict(void **state _unused_)
{
    return_three_times("optimise", "beta");
    return_three_times("thermal", "alpha");
}

static void one_repair_of_three_vms_is_no_conflict(void **state _unused_)
{
    struct world w __attribute__((cleanup(world_close)));
    open_two(&w, "optimise", "optimise");
    w.vm_at[1] = w.vm_at[2] = 0;
    for (int i = 0; i < 6; i++) {
        bool returns = i >= 3;
        wishes[0].n = 0;
        wish(returns, i % 3, returns ? "hv3" : "hv1", returns ? "hv1" : "hv3");
        approve_next_plan(&w, returns ? "beta" : "alpha");
        world_run(&w, 60000);
        assert_int_equal(w.vm_at[i % 3], returns ? 0 : 2);
    }
    _cleanup_json_ json_t *health = find_conflicts(&w);
    assert_int_equal(json_array_size(health), 0);
}

/* Such a plan needs no approval, so a dishonest leader must gain nothing else from its class. */
static void a_wake_plan_can_only_end_a_standby(void **state _unused_)
{
    struct world w __attribute__((cleanup(world_close)));
    struct plan_body *body = NULL;
    struct err err;
    size_t len;
    open_two(&w, "optimise", "optimise");
    world_run(&w, 2000);
    _cleanup_(freep) char *moves =
        test_body("", "wake", 1, NULL, &(struct test_move){0, 0, "hv1", "hv3"}, 1, &len);
    assert_int_equal(plan_body_parse((const uint8_t *)moves, len, &body, &err), -ERR_INVALID);
    _cleanup_(freep) char *wakes =
        test_body("", "wake", 1, NULL, &(struct test_move){0, -1, "hv4", "hv4"}, 1, &len);
    commit(&w, test_put(wall(&w), wakes, len, NULL, NULL));
    catch_up(&w, w.leader);
    assert_int_equal(state_last(leaders_state(&w))->err.code, ERR_DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_optimises_gives_way),
        cmocka_unit_test(the_earlier_stands),
        cmocka_unit_test(what_protects_stands_beside_it),
        cmocka_unit_test(people_go_first),
        cmocka_unit_test(the_more_urgent_moves_next),
        cmocka_unit_test(the_hour_is_one_for_all),
        cmocka_unit_test(heat_has_an_hour_of_its_own),
        cmocka_unit_test(an_urgent_plan_ignores_the_hour),
        cmocka_unit_test(a_relief_ignores_a_waiting_plan),
        cmocka_unit_test(a_relief_interrupts_the_running_plan_of_its_policy),
        cmocka_unit_test(no_vm_moves_to_a_host_that_has_become_saturated),
        cmocka_unit_test(one_repair_of_three_vms_is_no_conflict),
        cmocka_unit_test(the_third_return_of_a_vm_is_a_conflict),
        cmocka_unit_test(a_wake_plan_can_only_end_a_standby),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
