/* One approval for all plans of a large drain, as the voters and the hosts judge it. */
#include "tests/unit/agent/core/orders/admin_fixture.h"

#include "agent/core/state/later_plans.h"

static struct plan *put_move(struct fixture *f, const char *policy, const char *class,
                             struct test_move move)
{
    struct plan *const *plans;
    size_t len;
    _cleanup_(freep) char *body = test_body(policy, class, (uint64_t)move.vm, NULL, &move, 1, &len);
    assert_ok(apply(f, test_put(f->now, body, len, NULL, NULL)), &f->err);
    size_t n = state_plans(f->st, &plans);
    return plans[n - 1];
}

static struct plan *put_drain(struct fixture *f, int vm, const char *from)
{
    return put_move(f, ADMIN_DRAIN_POLICY, "drain", (struct test_move){0, vm, from, "hv3"});
}

/* Takes scope, which may be NULL. */
static void approve_and_run(struct fixture *f, struct plan *p, json_t *scope)
{
    json_t *vote = test_vote("approve", p->body->digest);
    if (scope != NULL)
        json_object_set_new(vote, "later_plans", scope);
    assert_ok(said(f, "anna", TRUST_APPROVER, vote), &f->err);
    assert_ok(apply(f, test_change(f->now, p->body->id, P(ONGOING))), &f->err);
    succeed(f, p, p->body->moves[0].id);
    assert_ok(apply(f, test_change(f->now, p->body->id, P(SUCCEEDED))), &f->err);
    f->now += 1000;
}

static struct plan *run_first_part(struct fixture *f, bool with_later_plans)
{
    assert_ok(ordered(f, "drain", "hv1"), &f->err);
    assert_ok(ordered(f, "drain", "hv2"), &f->err);
    struct plan *p = put_drain(f, 1, "hv1");
    approve_and_run(f, p,
                    with_later_plans ? json_pack("{s:s, s:[s]}", "class", "drain", "hosts", "hv1")
                                     : NULL);
    return p;
}

static bool voters_extend(struct fixture *f, const struct plan *first, const struct plan *later)
{
    bool is_proposed = state_find_plan_with_approval_for(f->st, later, f->now) == first;
    Skein__Entry *e = test_entry(f->now);
    e->kind_case = SKEIN__ENTRY__KIND_ORDER_USE;
    e->order_use = codec_new_message(&skein__order_use__descriptor);
    e->order_use->plan = xstrdup(later->body->id);
    e->order_use->order = xstrdup(first->body->digest);
    assert_int_equal(apply(f, e) == 0, is_proposed);
    return later->state == P(APPROVED);
}

static bool host_accepts(struct fixture *f, const struct plan *first, const struct plan *later)
{
    struct gate_verdict verdict;
    return gate_check_parsed(conf.trust, conf.cluster_uuid, later->body, &first->votes[0]->envelope,
                             1, NULL, f->now, &verdict, &f->err) == 0;
}

static void an_approval_covers_only_the_signed_hosts(void **state _unused_)
{
    WITH_STATE;
    const struct plan *first = run_first_part(&f, true);
    const struct plan *same = put_drain(&f, 2, "hv1"), *other = put_drain(&f, 3, "hv2");
    assert_true(voters_extend(&f, first, same));
    assert_true(host_accepts(&f, first, same));
    assert_false(voters_extend(&f, first, other));
    assert_false(host_accepts(&f, first, other));
}

static void an_ordinary_approval_covers_one_plan(void **state _unused_)
{
    WITH_STATE;
    const struct plan *first = run_first_part(&f, false), *later = put_drain(&f, 2, "hv1");
    assert_false(voters_extend(&f, first, later));
    assert_false(host_accepts(&f, first, later));
}

static void risky_actions_need_their_own_approval(void **state _unused_)
{
    WITH_STATE;
    const struct plan *first = run_first_part(&f, true), *later = put_drain(&f, 2, "hv1");
    struct plan_move *move = &later->body->moves[0];
    const struct plan_move ordinary = *move;
    move->how.plain = true;
    assert_false(host_accepts(&f, first, later));
    *move = ordinary;
    move->how.accepted = 1;
    assert_false(host_accepts(&f, first, later));
    *move = ordinary;
    move->type = PLAN_SHUTDOWN;
    assert_false(host_accepts(&f, first, later));
}

static void a_cancellation_ends_the_approval(void **state _unused_)
{
    WITH_STATE;
    const struct plan *first = run_first_part(&f, true), *second = put_drain(&f, 2, "hv1");
    assert_true(voters_extend(&f, first, second));
    assert_ok(said(&f, "olga", TRUST_OPERATOR, test_vote("cancel", second->body->digest)), &f.err);
    assert_false(voters_extend(&f, first, put_drain(&f, 3, "hv1")));
}

static void a_new_drain_needs_a_new_approval(void **state _unused_)
{
    WITH_STATE;
    const struct plan *first = run_first_part(&f, true);
    assert_ok(ordered(&f, "restore", "hv1"), &f.err);
    assert_ok(ordered(&f, "drain", "hv1"), &f.err);
    assert_false(voters_extend(&f, first, put_drain(&f, 2, "hv1")));
}

static void the_approval_expires(void **state _unused_)
{
    WITH_STATE;
    const struct plan *first = run_first_part(&f, true);
    f.now = (msec)first->votes[0]->expires_at_ms;
    const struct plan *later = put_drain(&f, 2, "hv1");
    assert_false(voters_extend(&f, first, later));
    assert_false(host_accepts(&f, first, later));
}

static void a_return_includes_the_hosts_of_the_same_command(void **state _unused_)
{
    WITH_STATE;
    run_first_part(&f, false);
    approve_and_run(&f, put_drain(&f, 2, "hv2"), NULL);
    assert_ok(said(&f, "olga", TRUST_OPERATOR,
                   json_pack("{s:s, s:[s, s]}", "type", "restore", "hosts", "hv1", "hv2")),
              &f.err);
    struct plan *first = put_move(&f, "", "restore", (struct test_move){0, 1, "hv3", "hv1"});
    struct plan *second = put_move(&f, "", "restore", (struct test_move){0, 2, "hv3", "hv2"});
    _cleanup_json_ json_t *whole = state_describe_return(f.st, first);
    _cleanup_json_ json_t *expected =
        json_pack("{s:[s, s], s:i, s:i}", "hosts", "hv1", "hv2", "migrations", 2, "plans", 2);
    assert_true(json_equal(whole, expected));
    approve_and_run(
        &f, first,
        json_pack("{s:s, s:O}", "class", "restore", "hosts", json_object_get(whole, "hosts")));
    assert_true(voters_extend(&f, first, second));
    assert_true(host_accepts(&f, first, second));
    assert_null(state_describe_return(f.st, second));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_approval_covers_only_the_signed_hosts),
        cmocka_unit_test(an_ordinary_approval_covers_one_plan),
        cmocka_unit_test(risky_actions_need_their_own_approval),
        cmocka_unit_test(a_cancellation_ends_the_approval),
        cmocka_unit_test(a_new_drain_needs_a_new_approval),
        cmocka_unit_test(the_approval_expires),
        cmocka_unit_test(a_return_includes_the_hosts_of_the_same_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
