/* People's orders, and the plans that move or stop VMs under them: what comes home, who may
 * approve, what a drain allows. */
#include "agent/core/node.h"
#include "tests/lib/rules.h"
#include "tests/unit/agent/core/orders/admin_fixture.h"

static void nothing_comes_to_a_host_that_takes_nothing(void **state)
{
    (void)state;
    static const char *const verbs[] = {"cordon", "drain", "maintenance"};
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
        WITH_STATE;
        struct plan *p = running(&f, "p", "safety", moves, 2);
        assert_ok(permit(&f, p, "s1-0"), &f.err);
        assert_ok(confirm(&f, p, "s1-0"), &f.err);
        assert_ok(ordered(&f, verbs[i], "hv2"), &f.err);
        assert_err(confirm(&f, p, "s1-0"), &f.err, ERR_CANCELLED, "hv2 accepts no VMs");
        assert_ok(permit(&f, p, "s1-1"), &f.err); /* to hv3 */
        assert_ok(ordered(&f, "restore", "hv2"), &f.err);
        assert_ok(confirm(&f, p, "s1-0"), &f.err);
    }
}

static void a_drain_that_is_taken_back_moves_nothing(void **state)
{
    (void)state;
    static const char *const verbs[] = {"cordon", "restore"};
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
        WITH_STATE;
        assert_ok(ordered(&f, "drain", "hv1"), &f.err);
        struct plan *p = running(&f, ADMIN_DRAIN_POLICY, "drain", moves, 2);
        assert_ok(permit(&f, p, "s1-0"), &f.err);
        assert_ok(confirm(&f, p, "s1-0"), &f.err);
        assert_ok(ordered(&f, verbs[i], "hv1"), &f.err);
        assert_err(confirm(&f, p, "s1-0"), &f.err, ERR_CANCELLED, "not being drained any more");
        assert_err(permit(&f, p, "s1-1"), &f.err, ERR_CANCELLED, "not being drained any more");
    }
}

/* To make room. Nobody drains the host that sleeps, nor need anybody. */
static void a_drain_may_wake_another_host(void **state)
{
    (void)state;
    WITH_STATE;
    static const struct test_move wake[] = {{0, -1, "hv3", "hv3"}, {1, 1, "hv1", "hv3"}};
    size_t len;
    _cleanup_(freep) char *text = test_body(ADMIN_DRAIN_POLICY, "drain", 1, NULL, wake, 2, &len);
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    assert_ok(plan_body_parse((uint8_t *)text, len, &body, &f.err), &f.err);
    assert_int_equal(body->moves[0].type, PLAN_WAKE);
    assert_ok(ordered(&f, "drain", "hv1"), &f.err);
    for (int i = 0; i < 2; i++)
        assert_ok(admin_check_move(admin(&f), body, &body->moves[i], 0, f.now, &f.err), &f.err);
}

static void who_left_for_a_drain_comes_home(void **state)
{
    (void)state;
    WITH_STATE;
    assert_ok(ordered(&f, "drain", "hv1"), &f.err);
    struct plan *p = running(&f, ADMIN_DRAIN_POLICY, "drain", moves, 2);
    succeed(&f, p, "s1-0");
    succeed(&f, p, "s1-1");
    assert_ok(apply(&f, test_change(f.now, p->body->id, P(SUCCEEDED))), &f.err);
    assert_int_equal(admin_host(admin(&f), "hv1")->n_departures, 2);

    /* hv2 is drained too: its guest's home stays hv1 */
    assert_ok(ordered(&f, "drain", "hv2"), &f.err);
    static const struct test_move on[] = {{0, 1, "hv2", "hv3"}};
    p = running(&f, ADMIN_DRAIN_POLICY, "drain", on, 1);
    succeed(&f, p, "s1-0");
    assert_ok(apply(&f, test_change(f.now, p->body->id, P(SUCCEEDED))), &f.err);
    assert_int_equal(admin_host(admin(&f), "hv2")->n_departures, 0);

    assert_ok(ordered(&f, "maintenance", "hv1"), &f.err);
    assert_int_equal(admin_host(admin(&f), "hv1")->n_departures, 2);
    assert_ok(ordered(&f, "restore", "hv1"), &f.err);
    assert_int_equal(admin_host_state(admin(&f), "hv1"), H(UP));
    assert_int_equal(admin_host(admin(&f), "hv1")->n_departures, 2);

    static const struct test_move home[] = {{0, 1, "hv3", "hv1"}, {0, 2, "hv3", "hv1"}};
    p = running(&f, "", "restore", home, 2);
    succeed(&f, p, "s1-0");
    assert_int_equal(admin_host(admin(&f), "hv1")->n_departures, 1);
    succeed(&f, p, "s1-1");
    assert_null(admin_host(admin(&f), "hv1"));
}

static void who_is_leaving_comes_home_too(void **state)
{
    (void)state;
    for (int moves_on = 0; moves_on <= 1; moves_on++) {
        WITH_STATE;
        assert_ok(ordered(&f, "drain", "hv1"), &f.err);
        struct plan *p = running(&f, ADMIN_DRAIN_POLICY, "drain", moves, 2);
        assert_ok(permit(&f, p, "s1-0"), &f.err);
        assert_ok(apply(&f, test_report(f.now, p->body->id, "s1-0", A(RUNNING))), &f.err);
        assert_ok(ordered(&f, "restore", "hv1"), &f.err);
        assert_int_equal(admin_host_state(admin(&f), "hv1"), H(UP));
        assert_int_equal(admin_host(admin(&f), "hv1")->n_departures, 1);
        Skein__ActionState end = moves_on ? A(SUCCEEDED) : A(CANCELLED);
        assert_ok(apply(&f, test_report(f.now, p->body->id, "s1-0", end)), &f.err);
        assert_int_equal(admin_host(admin(&f), "hv1") != NULL, moves_on);
    }
}

/* While a voter of the version before is there, which would not remember it. */
static void who_is_leaving_is_remembered_by_all_voters_or_none(void **state)
{
    (void)state;
    WITH_STATE;
    assert_ok(ordered(&f, "drain", "hv1"), &f.err);
    struct plan *p = running(&f, ADMIN_DRAIN_POLICY, "drain", moves, 2);
    assert_ok(permit(&f, p, "s1-0"), &f.err);
    assert_ok(apply(&f, test_report(f.now, p->body->id, "s1-0", A(RUNNING))), &f.err);
    Skein__Entry *e = test_said(f.now, test_envelope("olga", TRUST_OPERATOR, ++f.nonce,
                                                     f.now + 10 * MINUTE, order("restore", "hv1")));
    e->envelope->has_leaving = e->envelope->leaving = 0;
    assert_ok(apply(&f, e), &f.err);
    assert_null(admin_host(admin(&f), "hv1"));
}

/* It left, and somebody brought it back: that its next move fails changes nothing. */
static void who_had_left_stays_remembered(void **state)
{
    (void)state;
    WITH_STATE;
    assert_ok(ordered(&f, "drain", "hv1"), &f.err);
    struct plan *p = running(&f, ADMIN_DRAIN_POLICY, "drain", moves, 1);
    succeed(&f, p, "s1-0");
    assert_ok(apply(&f, test_change(f.now, p->body->id, P(SUCCEEDED))), &f.err);
    p = running(&f, ADMIN_DRAIN_POLICY, "drain", moves, 1);
    assert_ok(permit(&f, p, "s1-0"), &f.err);
    assert_ok(apply(&f, test_report(f.now, p->body->id, "s1-0", A(FAILED))), &f.err);
    assert_int_equal(admin_host(admin(&f), "hv1")->n_departures, 1);
}

/* Voters before protocol version 17 forget the departure, so newer ones must do the same. */
static void a_later_failure_keeps_a_departure_that_ended_after_the_restore(void **state)
{
    (void)state;
    for (int all_are_new = 0; all_are_new <= 1; all_are_new++) {
        WITH_STATE;
        assert_ok(ordered(&f, "drain", "hv1"), &f.err);
        struct plan *p = running(&f, ADMIN_DRAIN_POLICY, "drain", moves, 1);
        assert_ok(permit(&f, p, "s1-0"), &f.err);
        assert_ok(apply(&f, test_report(f.now, p->body->id, "s1-0", A(RUNNING))), &f.err);
        assert_ok(ordered(&f, "restore", "hv1"), &f.err);
        Skein__Entry *e = test_report(f.now, p->body->id, "s1-0", A(SUCCEEDED));
        e->has_with_reserves = e->with_reserves = all_are_new;
        assert_ok(apply(&f, e), &f.err);
        assert_ok(apply(&f, test_change(f.now, p->body->id, P(SUCCEEDED))), &f.err);

        p = running(&f, "p", "safety", moves, 1);
        assert_ok(permit(&f, p, "s1-0"), &f.err);
        e = test_report(f.now, p->body->id, "s1-0", A(FAILED));
        e->has_with_reserves = e->with_reserves = all_are_new;
        assert_ok(apply(&f, e), &f.err);
        assert_int_equal(admin_host(admin(&f), "hv1") != NULL, all_are_new);
    }
}

/* ---- four eyes ---- */

/* A plan that waits; all voters know that who ordered it does not approve it. */
static const struct plan *proposed(struct fixture *f, const char *policy, const char *class,
                                   const struct test_move *m)
{
    size_t len;
    struct plan *const *plans;
    _cleanup_(freep) char *body = test_body(policy, class, 77, NULL, m, 1, &len);
    Skein__Entry *e = test_put(f->now, body, len, NULL, NULL);
    e->plan->has_four_eyes = e->plan->four_eyes = 1;
    assert_ok(apply(f, e), &f->err);
    size_t n = state_plans(f->st, &plans);
    return plans[n - 1];
}

/* As whoever acts judges it, by the orders that this host knows of. */
static int judged(const struct fixture *f, const struct plan *p, const char *person,
                  const struct admin *orders, struct err *err)
{
    struct gate_facts facts = {.orders = orders};
    struct gate_verdict verdict;
    char digest[HASH_HEX_SIZE];
    _cleanup_(freep) char *text = test_envelope(person, TRUST_APPROVER, 1, f->now + MINUTE,
                                                test_vote("approve", p->body->digest));
    ProtobufCBinaryData one = {strlen(text), (uint8_t *)text};
    return gate_check(&test_trust, "cluster", p->put->body.data, p->put->body.len, &one, 1, &facts,
                      f->now, digest, &verdict, err);
}

/* By the voters; by the host itself, which is told its own orders though it does not vote. */
static void not_by(struct fixture *f, const struct plan *p, const char *person, const char *host)
{
    const struct node_conf own = {
        .cluster_uuid = "cluster", .host = host, .trust = &test_trust, .voters = NULL};
    Skein__Bulletin *b = admin_bulletin(admin(f), host, f->index);
    _cleanup_(state_freep) struct state *other = state_new(&own);
    state_learn(other, b, f->now + 1000);
    skein__bulletin__free_unpacked(b, NULL);
    assert_err(
        said(f, person, TRUST_OPERATOR | TRUST_APPROVER, test_vote("approve", p->body->digest)),
        &f->err, ERR_DENIED, "cannot approve it");
    assert_err(judged(f, p, person, admin(f), &f->err), &f->err, ERR_DENIED, "requested the plan");
    assert_err(judged(f, p, person, state_admin(other), &f->err), &f->err, ERR_DENIED,
               "requested the plan");
    assert_ok(judged(f, p, "bert", state_admin(other), &f->err), &f->err);
}

static void who_orders_a_drain_does_not_approve_it(void **state)
{
    (void)state;
    WITH_STATE;
    const unsigned both = TRUST_OPERATOR | TRUST_APPROVER;
    assert_ok(said(&f, "anna", both, order("drain", "hv1")), &f.err);
    const struct plan *p = proposed(&f, ADMIN_DRAIN_POLICY, "drain", moves);
    not_by(&f, p, "anna", "hv1");
    assert_ok(said(&f, "bert", both, test_vote("approve", p->body->digest)), &f.err);
    assert_int_equal(p->state, P(APPROVED));
    assert_ok(apply(&f, test_change(f.now, p->body->id, P(ONGOING))), &f.err);
    succeed(&f, p, "s1-0");
    assert_ok(apply(&f, test_change(f.now, p->body->id, P(SUCCEEDED))), &f.err);

    assert_ok(said(&f, "bert", both, order("restore", "hv1")), &f.err);
    static const struct test_move home = {0, 1, "hv2", "hv1"};
    p = proposed(&f, "", "restore", &home);
    assert_err(judged(&f, p, "bert", admin(&f), &f.err), &f.err, ERR_DENIED, "requested the plan");
    assert_ok(said(&f, "anna", both, test_vote("approve", p->body->digest)), &f.err);
}

/* Once all voters know of such rosters, which each plan says of itself. */
static void one_person_orders_and_approves_a_drain(void **state)
{
    (void)state;
    WITH_STATE;
    WITH_RULES("[{\"name\":\"one-person\",\"asked\":true}]");
    assert_ok(said(&f, "anna", TRUST_ADMIN, order("drain", "hv1")), &f.err);
    const struct plan *p = proposed(&f, ADMIN_DRAIN_POLICY, "drain", moves);
    assert_err(said(&f, "anna", TRUST_ADMIN, test_vote("approve", p->body->digest)), &f.err,
               ERR_DENIED, "cannot approve it");
    size_t len;
    _cleanup_(freep) char *body = test_body(ADMIN_DRAIN_POLICY, "drain", 78, NULL, moves, 1, &len);
    Skein__Entry *e = test_put(f.now, body, len, NULL, NULL);
    e->plan->has_four_eyes = e->plan->four_eyes = 1;
    e->plan->has_one_person = e->plan->one_person = 1;
    assert_ok(apply(&f, e), &f.err);
    struct plan *const *plans;
    size_t n = state_plans(f.st, &plans);
    p = plans[n - 1];
    assert_ok(said(&f, "anna", TRUST_ADMIN, test_vote("approve", p->body->digest)), &f.err);
    assert_int_equal(p->state, P(APPROVED));
    assert_true(state_last(f.st)->one_person);
    assert_err(said(&f, "anna", TRUST_ADMIN, test_vote("approve", p->body->digest)), &f.err,
               ERR_STALE, "too late");
}

static void nobody_comes_home_without_return(void **state)
{
    (void)state;
    WITH_STATE;
    assert_ok(ordered(&f, "drain", "hv1"), &f.err);
    struct plan *p = running(&f, ADMIN_DRAIN_POLICY, "drain", moves, 1);
    succeed(&f, p, "s1-0");
    json_t *c = order("restore", "hv1");
    json_object_set_new(c, "no_return", json_true());
    assert_ok(said(&f, "olga", TRUST_OPERATOR, c), &f.err);
    assert_null(admin_host(admin(&f), "hv1"));
}

static void other_plans_are_no_departures(void **state)
{
    (void)state;
    WITH_STATE;
    assert_ok(ordered(&f, "drain", "hv1"), &f.err);
    struct plan *p = running(&f, "p", "safety", moves, 1);
    succeed(&f, p, "s1-0");
    assert_int_equal(admin_host(admin(&f), "hv1")->n_departures, 0);
}

/* ---- what a drain orders of its VMs ---- */

/* A VM is stopped where its host's drain orders just that, and as long as it does. */
static void only_its_drain_lets_a_vm_be_stopped(void **state)
{
    (void)state;
    WITH_STATE;
    static const struct test_move stay[] = {{0, 1, "hv1", "hv1"}};
    size_t len;
    _cleanup_(freep) char *text = test_body(ADMIN_DRAIN_POLICY, "drain", 1, NULL, stay, 1, &len);
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    assert_ok(plan_body_parse((uint8_t *)text, len, &body, &f.err), &f.err);
    const struct plan_move *m = &body->moves[0];
    assert_int_equal(m->type, PLAN_SHUTDOWN);
    const char *orders[] = {NULL, "wait", "suspend", "shutdown"};
    for (size_t i = 0; i < ARRAY_SIZE(orders); i++) {
        json_t *c = order("drain", "hv1");
        if (orders[i] != NULL)
            json_object_set_new(c, "fallback", json_string(orders[i]));
        assert_ok(said(&f, "olga", TRUST_OPERATOR, c), &f.err);
        int rc = admin_check_move(admin(&f), body, m, 0, f.now, &f.err);
        if (i + 1 < ARRAY_SIZE(orders))
            assert_err(rc, &f.err, ERR_CANCELLED, "no drain of hv1 orders");
        else
            assert_ok(rc, &f.err);
    }
    assert_ok(ordered(&f, "restore", "hv1"), &f.err);
    assert_err(admin_check_move(admin(&f), body, m, 0, f.now, &f.err), &f.err, ERR_CANCELLED,
               "no drain of hv1 orders");
}

static json_t *drain_but(const char *all, const char *uuid, const char *one)
{
    return json_pack("{s:s, s:[s], s:s, s:[{s:s, s:s, s:s}]}", "type", "drain", "hosts", "hv1",
                     "fallback", all, "fallbacks", "vm", "vm1", "uuid", uuid, "fallback", one);
}

/* One VM has an order of its own, whatever becomes of the others; who does not vote reads it where
 * it was signed. */
static void a_drain_may_say_otherwise_of_one_vm(void **state)
{
    (void)state;
    WITH_STATE;
    static const struct test_move stay[] = {{0, 1, "hv1", "hv1"}};
    char uuid[UUID_SIZE], other[UUID_SIZE];
    size_t len;
    _cleanup_(freep) char *text = test_body(ADMIN_DRAIN_POLICY, "drain", 1, NULL, stay, 1, &len);
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    assert_ok(plan_body_parse((uint8_t *)text, len, &body, &f.err), &f.err);
    const struct plan_move *m = &body->moves[0]; /* shuts it down */
    snprintf(uuid, sizeof uuid, "%s", m->uuid);
    test_uuid(7, other);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, drain_but("shutdown", uuid, "skip")), &f.err);
    assert_err(admin_check_move(admin(&f), body, m, 0, f.now, &f.err), &f.err, ERR_CANCELLED,
               "no drain of hv1 orders");
    assert_ok(said(&f, "olga", TRUST_OPERATOR, drain_but("skip", other, "shutdown")), &f.err);
    assert_err(admin_check_move(admin(&f), body, m, 0, f.now, &f.err), &f.err, ERR_CANCELLED,
               "no drain of hv1 orders");
    assert_ok(said(&f, "olga", TRUST_OPERATOR, drain_but("skip", uuid, "shutdown")), &f.err);
    assert_ok(admin_check_move(admin(&f), body, m, 0, f.now, &f.err), &f.err);

    Skein__Bulletin *b = admin_bulletin(admin(&f), "hv1", f.index);
    _cleanup_(state_freep) struct state *reader = state_new(&conf);
    free(b->hosts[0]->fallbacks[0]->uuid); /* the planner says that it is another */
    b->hosts[0]->fallbacks[0]->uuid = xstrdup(other);
    state_learn(reader, b, f.now + 1000);
    skein__bulletin__free_unpacked(b, NULL);
    const Skein__HostAdmin *r = admin_host(state_admin(reader), "hv1");
    assert_string_equal(admin_fallback_of(r, uuid), "shutdown");
    assert_null(admin_fallback_of(r, other));

    assert_ok(ordered(&f, "drain", "hv1"), &f.err); /* a newer order says nothing of it */
    assert_null(admin_fallback_of(admin_host(admin(&f), "hv1"), uuid));
    assert_err(said(&f, "olga", TRUST_OPERATOR, drain_but("skip", uuid, "kill")), &f.err,
               ERR_UNSUPPORTED, "\"kill\"");
    assert_err(said(&f, "olga", TRUST_OPERATOR, drain_but("skip", "vm1", "skip")), &f.err,
               ERR_INVALID, "not a UUID");
    json_t *twice = drain_but("skip", uuid, "skip"), *list = json_object_get(twice, "fallbacks");
    json_array_append(list, json_array_get(list, 0));
    assert_err(said(&f, "olga", TRUST_OPERATOR, twice), &f.err, ERR_INVALID, "two fallbacks");
}

/* It learns of its own host alone: of another's drain it cannot say that there is none. */
static void a_destination_does_not_judge_what_it_cannot_know(void **state)
{
    (void)state;
    WITH_STATE;
    static const char *const voters[] = {"hv1", "hv2", "hv3"};
    static const struct test_move out[] = {{0, 1, "hv4", "hv5"}};
    assert_ok(ordered(&f, "drain", "hv4"), &f.err);
    size_t len;
    _cleanup_(freep) char *text = test_body(ADMIN_DRAIN_POLICY, "drain", 1, NULL, out, 1, &len);
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    assert_ok(plan_body_parse((uint8_t *)text, len, &body, &f.err), &f.err);
    const struct plan_move *move = &body->moves[0];
    for (int i = 0; i < 2; i++) { /* the source's agent and the destination's */
        const char *host = i == 0 ? "hv4" : "hv5";
        const struct node_conf own = {.cluster_uuid = "cluster",
                                      .host = host,
                                      .trust = &test_trust,
                                      .voters = voters,
                                      .n_voters = 3};
        Skein__Bulletin *b = admin_bulletin(admin(&f), host, f.index);
        Skein__Bulletin nothing = SKEIN__BULLETIN__INIT;
        _cleanup_(state_freep) struct state *other = state_new(&own);
        state_learn(other, b, f.now + 1000);
        skein__bulletin__free_unpacked(b, NULL);
        assert_ok(admin_check_move(state_admin(other), body, move, 0, f.now, &f.err), &f.err);
        state_learn(other, &nothing, f.now + 1000);
        int rc = admin_check_move(state_admin(other), body, move, 0, f.now, &f.err);
        if (i == 0) /* the source knows its own */
            assert_err(rc, &f.err, ERR_CANCELLED, "not being drained");
        else
            assert_ok(rc, &f.err);
    }
}

static void feed(struct node *node, struct event event)
{
    struct effects out = {0};
    node_step(node, &event, (struct moment){.mono = 1000, .wall = NOW}, &out);
    effects_clear(&out);
}

static void a_former_voter_forgets_the_cordons_of_other_hosts(void **state)
{
    (void)state;
    static const char *const voters[] = {"hv1", "hv2", "hv3", "hv4"};
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    struct node_conf own = {.cluster = "dc1",
                            .own = &detail,
                            .cluster_uuid = "cluster",
                            .host = "hv4",
                            .mesh_address = "10.0.0.4:7440",
                            .incarnation = 1,
                            .trust = &test_trust,
                            .voters = voters,
                            .n_voters = 3};
    struct node *node;
    struct err err = {0};
    Skein__Bulletin nothing = SKEIN__BULLETIN__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_BULLETIN;
    frame.bulletin = &nothing;
    const struct event bulletin = {.kind = EVENT_FRAME, .host = "hv1", .frame = &frame};
    assert_ok(node_new(&own, 1, NULL, 0, &node, &err), &err);
    feed(node, (struct event){.kind = EVENT_ROLE, .term = 1, .leader = "hv1"});
    feed(node, bulletin);

    own.n_voters = 4;
    feed(node, (struct event){.kind = EVENT_VOTERS});
    _cleanup_(skein_entry_freep) Skein__Entry *cordon = test_said(
        NOW, test_envelope("olga", TRUST_OPERATOR, 1, NOW + MINUTE, order("cordon", "hv2")));
    feed(node, (struct event){.kind = EVENT_APPLIED, .index = 1, .term = 1, .entry = cordon});
    assert_int_equal(admin_host_state(state_admin(node_state(node)), "hv2"), H(CORDONED));

    own.n_voters = 3;
    feed(node, (struct event){.kind = EVENT_VOTERS});
    feed(node, bulletin);
    assert_int_equal(admin_host_state(state_admin(node_state(node)), "hv2"), H(UP));
    node_free(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_comes_to_a_host_that_takes_nothing),
        cmocka_unit_test(a_drain_that_is_taken_back_moves_nothing),
        cmocka_unit_test(a_drain_may_wake_another_host),
        cmocka_unit_test(who_left_for_a_drain_comes_home),
        cmocka_unit_test(who_orders_a_drain_does_not_approve_it),
        cmocka_unit_test(one_person_orders_and_approves_a_drain),
        cmocka_unit_test(who_is_leaving_comes_home_too),
        cmocka_unit_test(who_is_leaving_is_remembered_by_all_voters_or_none),
        cmocka_unit_test(who_had_left_stays_remembered),
        cmocka_unit_test(a_later_failure_keeps_a_departure_that_ended_after_the_restore),
        cmocka_unit_test(nobody_comes_home_without_return),
        cmocka_unit_test(other_plans_are_no_departures),
        cmocka_unit_test(only_its_drain_lets_a_vm_be_stopped),
        cmocka_unit_test(a_drain_may_say_otherwise_of_one_vm),
        cmocka_unit_test(a_destination_does_not_judge_what_it_cannot_know),
        cmocka_unit_test(a_former_voter_forgets_the_cordons_of_other_hosts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
