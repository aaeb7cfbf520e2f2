/* What failed lately: back-off, the circuit breaker; and what is put back: rollbacks. */
#include "tests/lib/cluster_version.h"
#include "tests/lib/test.h"

#include "agent/core/state/backoff.h"
#include "agent/core/state/hosts.h"
#include "tests/lib/plans.h"

static const struct node_conf conf = {
    .cluster_uuid = "cluster", .host = "hv1", .trust = &test_trust};

struct fixture {
    struct state *st;
    uint64_t index, seed;
    msec now;
    uint32_t speed_milli;
    msec duration;     /* of each migration */
    const char *cause; /* of each ending, or NULL */
    int nonce;
    struct err err;
    const char *class; /* of the next plans; NULL: optimise */
};

static int apply(struct fixture *f, Skein__Entry *e)
{
    struct err err = {0};
    struct plan *const *plans;
    f->err = (struct err){0};
    e->has_speed_milli = f->speed_milli != 0;
    e->speed_milli = f->speed_milli;
    int rc = state_apply(f->st, e, ++f->index, 3, &f->err);
    skein_entry_free(e);
    for (size_t i = state_plans(f->st, &plans); i-- > 0;)
        assert_ok(plan_invariant(plans[i], &err), &err);
    Skein__StateImage *image = state_image(f->st);
    _cleanup_(state_freep) struct state *other = state_new(&conf);
    assert_ok(state_restore(other, image, &err), &err);
    assert_int_equal(state_timer(other, MINUTE), state_timer(f->st, MINUTE));
    skein__state_image__free_unpacked(image, NULL);
    return rc;
}

static int said(struct fixture *f, const char *person, unsigned roles, json_t *command)
{
    return apply(f, test_said(f->now, test_envelope(person, roles, ++f->nonce, f->now + 60 * MINUTE,
                                                    command)));
}

static void begin(struct fixture *f)
{
    *f = (struct fixture){.st = state_new(&conf), .now = NOW};
}

static void stop(struct fixture *f)
{
    state_free(f->st);
}

#define WITH_STATE                                                                                 \
    struct fixture f __attribute__((cleanup(stop)));                                               \
    begin(&f)

#define P(x) SKEIN__PLAN_STATE__PLAN_##x
#define A(x) SKEIN__ACTION_STATE__ACTION_##x

static struct plan *newest(const struct fixture *f)
{
    struct plan *const *plans;
    size_t n = state_plans(f->st, &plans);
    return plans[n - 1];
}

static struct plan *running(struct fixture *f, const struct test_move *m, size_t n, bool rollback)
{
    size_t len;
    const char *class = f->class != NULL ? f->class : "optimise";
    _cleanup_(freep) char *body = test_body("p", class, ++f->seed, NULL, m, n, &len);
    assert_ok(apply(f, test_put(f->now, body, len, NULL, NULL)), &f->err);
    struct plan *p = newest(f);
    json_t *vote = test_vote("approve", p->body->digest);
    json_object_set_new(vote, "rollback", json_boolean(rollback));
    assert_ok(said(f, "anna", TRUST_APPROVER, vote), &f->err);
    assert_ok(apply(f, test_change(f->now, p->body->id, P(ONGOING))), &f->err);
    return p;
}

static void ends(struct fixture *f, struct plan *p, const char *action, Skein__ActionState how)
{
    assert_ok(apply(f, test_permit(f->now, p, action, 3, 1)), &f->err);
    assert_ok(apply(f, test_report(f->now, p->body->id, action, A(RUNNING))), &f->err);
    Skein__Entry *end = test_report(f->now, p->body->id, action, how);
    end->report->started_at_ms = (uint64_t)(f->now - f->duration);
    if (f->cause != NULL)
        replace_copy(&end->report->cause, f->cause);
    assert_ok(apply(f, end), &f->err);
}

/* One move of this VM that ends so. */
static void moved(struct fixture *f, int vm, Skein__ActionState how)
{
    const struct test_move m = {0, vm, "hv1", "hv2"};
    struct plan *p = running(f, &m, 1, false);
    ends(f, p, "s1-0", how);
    assert_ok(apply(f, test_change(f->now, p->body->id, plan_outcome(p))), &f->err);
}

static size_t resting(const struct fixture *f, struct backoff *ret_first)
{
    struct backoff *items;
    size_t n = setbacks(f->st, f->now, &items);
    if (n > 0)
        *ret_first = items[0];
    free(items);
    return n;
}

static void record_hot_air(struct fixture *f, char *host)
{
    Skein__HostStatus status = SKEIN__HOST_STATUS__INIT;
    Skein__HostChange change = SKEIN__HOST_CHANGE__INIT, *list = &change;
    Skein__HostChanges changes = SKEIN__HOST_CHANGES__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    CODEC_SET(&status, phase, HOST_PHASE(ON));
    CODEC_SET(&status, baseline_millicelsius, 22000);
    CODEC_SET(&change, from, host_record_phase(NULL));
    CODEC_SET(&entry, at_ms, (uint64_t)f->now);
    change.host = host;
    change.status = &status;
    changes.changes = &list;
    changes.n_changes = 1;
    entry.kind_case = SKEIN__ENTRY__KIND_HOST_CHANGES;
    entry.host_changes = &changes;
    assert_ok(apply(f, CODEC_COPY(&entry)), &f->err);
}

static void a_cooling_failure_shortens_the_backoff(void **state _unused_)
{
    WITH_STATE;
    struct backoff b;
    for (int i = 0; i < 4; i++)
        moved(&f, 1, A(FAILED));
    assert_int_equal(resting(&f, &b), 1);
    assert_int_equal(b.until, f.now + 8 * MINUTE);
    record_hot_air(&f, "hv1");
    assert_int_equal(resting(&f, &b), 1);
    assert_int_equal(b.until, f.now + MINUTE);
}

static void a_failed_move_rests_twice_as_long_each_time(void **state)
{
    (void)state;
    WITH_STATE;
    struct backoff b;
    msec rest = BACKOFF_FIRST_MS;
    assert_int_equal(resting(&f, &b), 0);
    for (unsigned i = 1; i <= 9; i++) {
        moved(&f, 1, A(FAILED));
        moved(&f, 2, A(SUCCEEDED));
        assert_int_equal(resting(&f, &b), 1);
        assert_string_equal(b.vm, "vm1");
        assert_int_equal(b.failures, i);
        assert_int_equal(b.until, f.now + rest);
        f.now += rest;
        assert_int_equal(resting(&f, &b), 0);
        rest = MIN(2 * rest, BACKOFF_LONGEST_MS);
    }
    moved(&f, 1, A(SUCCEEDED)); /* forgiven */
    moved(&f, 1, A(FAILED));
    assert_int_equal(resting(&f, &b), 1);
    assert_int_equal(b.failures, 1);
    f.now += BACKOFF_MEMORY_MS;
    assert_int_equal(resting(&f, &b), 0);
}

static void the_breaker_opens_on_a_rate_and_closes(void **state)
{
    (void)state;
    WITH_STATE;
    struct breaker b;
    for (int i = 0; i < BREAKER_FAILURES - 1; i++)
        moved(&f, i, A(FAILED));
    breaker_read(f.st, f.now, &b);
    assert_false(b.open);
    for (int i = 0; i < BREAKER_FAILURES; i++)
        moved(&f, 100 + i, A(SUCCEEDED));
    moved(&f, 90, A(FAILED)); /* 5 of 10 */
    breaker_read(f.st, f.now, &b);
    assert_true(b.open);
    assert_int_equal(b.failed, 5);
    assert_int_equal(b.ended, 10);
    moved(&f, 110, A(SUCCEEDED)); /* 5 of 11: not half of them */
    breaker_read(f.st, f.now, &b);
    assert_false(b.open);
    f.now += 1000;
    moved(&f, 91, A(FAILED));
    assert_err(breaker_check(f.st, WORK_SAFETY, f.now, &f.err), &f.err, ERR_UNAVAILABLE,
               "6 of 12 migrations failed");
    assert_ok(breaker_check(f.st, WORK_EMERGENCY, f.now, &f.err), &f.err);
    assert_ok(breaker_check(f.st, WORK_USER, f.now, &f.err), &f.err);

    const struct test_move m = {0, 200, "hv1", "hv2"};
    struct plan *p = running(&f, &m, 1, false);
    assert_ok(apply(&f, test_permit(f.now, p, "s1-0", 3, 1)), &f.err);
    assert_err(state_confirm(f.st, p->items[0].permit, f.now, &f.err), &f.err, ERR_UNAVAILABLE,
               "circuit breaker");
    f.now += BREAKER_WINDOW_MS - 1000; /* the first failures are old, five of them */
    breaker_read(f.st, f.now, &b);
    assert_false(b.open);
}

static void a_clock_that_was_ahead_does_not_prolong_a_failure(void **state _unused_)
{
    WITH_STATE;
    struct backoff backoff;
    f.now += 60 * MINUTE;
    for (int vm = 0; vm < BREAKER_FAILURES; vm++)
        moved(&f, vm, A(FAILED));

    f.now -= 2000; /* the usual difference between two hosts */
    assert_int_equal(resting(&f, &backoff), BREAKER_FAILURES);
    assert_err(breaker_check(f.st, WORK_SAFETY, f.now, &f.err), &f.err, ERR_UNAVAILABLE,
               "circuit breaker");

    f.now -= 59 * MINUTE;
    assert_int_equal(resting(&f, &backoff), 0);
    assert_ok(breaker_check(f.st, WORK_SAFETY, f.now, &f.err), &f.err);
}

static void timers_follow_the_speed_in_the_log(void **state)
{
    (void)state;

    static const struct {
        uint32_t speed_milli;
        msec backoff, breaker, timeout;
    } cases[] = {{200, 60000, 900000, 120000},
                 {2000, 30000, 450000, 60000},
                 {60000, 6000, 15000, 24000},
                 {1000000, 6000, 6000, 24000}};

    for (size_t k = 0; k < ARRAY_SIZE(cases); k++) {
        WITH_STATE;
        f.speed_milli = cases[k].speed_milli;
        for (int i = 0; i < BREAKER_FAILURES; i++)
            moved(&f, i, A(FAILED));
        struct backoff backoff = {0};
        assert_int_equal(resting(&f, &backoff), BREAKER_FAILURES);
        assert_int_equal(backoff.until, f.now + cases[k].backoff);
        struct breaker breaker;
        breaker_read(f.st, f.now, &breaker);
        assert_int_equal(breaker.until, f.now + cases[k].breaker);
        breaker_read(f.st, breaker.until, &breaker);
        assert_false(breaker.open);
        const struct moment now = {.clock.speed_milli = f.speed_milli};
        assert_int_equal(timer_timeout(&now, 2 * MINUTE), cases[k].timeout);
    }
}

static void migrations_that_fail_together_count_once(void **state _unused_)
{
    WITH_STATE;
    struct breaker b;
    f.duration = 3000;
    for (int event = 1; event <= BREAKER_FAILURES; event++) {
        f.now += 10000;
        for (int vm = 0; vm < BREAKER_FAILURES; vm++)
            moved(&f, vm, A(FAILED));
        breaker_read(f.st, f.now, &b);
        assert_int_equal(b.failed, event);
        assert_int_equal(b.open, event == BREAKER_FAILURES);
    }
}

static void a_reset_closes_the_breaker_only_for_past_failures(void **state _unused_)
{
    WITH_STATE;
    for (int round = 0; round < 2; round++) {
        f.now += 1000;
        for (int vm = 0; vm < BREAKER_FAILURES; vm++)
            moved(&f, vm, A(FAILED));
        assert_err(breaker_check(f.st, WORK_SAFETY, f.now, &f.err), &f.err, ERR_UNAVAILABLE,
                   "skein config set breaker.reset_at 2030-");
        json_t *reset = json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                  BREAKER_RESET_KEY, TIME_TEXT(f.now + 60 * MINUTE));
        assert_ok(said(&f, "adam", round == 0 ? TRUST_ADMIN : TRUST_OPERATOR, reset), &f.err);
        assert_ok(breaker_check(f.st, WORK_SAFETY, f.now, &f.err), &f.err);
    }
}

static void only_work_that_users_order_opens_the_breaker_for_a_drain(void **state _unused_)
{
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    for (int vm = 0; vm < 2 * BREAKER_FAILURES; vm++)
        moved(&f, vm, A(FAILED));
    assert_err(breaker_check(f.st, WORK_THERMAL, f.now, &f.err), &f.err, ERR_UNAVAILABLE,
               "10 of 10 migrations failed");
    assert_ok(breaker_check(f.st, WORK_RESTORE, f.now, &f.err), &f.err);

    f.class = "drain";
    for (int vm = 0; vm < BREAKER_FAILURES; vm++) {
        assert_ok(breaker_check(f.st, WORK_DRAIN, f.now, &f.err), &f.err);
        moved(&f, 100 + vm, A(FAILED));
    }
    assert_err(breaker_check(f.st, WORK_DRAIN, f.now, &f.err), &f.err, ERR_UNAVAILABLE,
               "5 of 5 migrations failed");
}

/* ---- rollback ---- */

static const struct test_move moves[] = {
    {0, 1, "hv1", "hv2"}, {0, 2, "hv1", "hv3"}, {1, 3, "hv2", "hv1"}};

static json_t *rollback(const struct plan *p, int n)
{
    json_t *list = json_array();
    for (int i = 0; i < n; i++) {
        char uuid[UUID_SIZE];
        json_array_append_new(list, json_pack("{s:s, s:s}", "uuid", test_uuid(moves[i].vm, uuid),
                                              "to", moves[i].from));
    }
    json_t *o = test_vote("rollback", p->body->digest);
    json_object_set_new(o, "moves", list);
    return o;
}

/* Cancelled in the middle: the first two moved. */
static struct plan *half_done(struct fixture *f, bool clause)
{
    struct plan *p = running(f, moves, 3, clause);
    ends(f, p, "s1-0", A(SUCCEEDED));
    ends(f, p, "s1-1", A(SUCCEEDED));
    assert_ok(said(f, "olga", TRUST_OPERATOR, test_vote("cancel", p->body->digest)), &f->err);
    assert_ok(apply(f, test_report(f->now, p->body->id, "s2-2", A(CANCELLED))), &f->err);
    assert_err(said(f, "olga", TRUST_OPERATOR, rollback(p, 2)), &f->err, ERR_CONFLICT,
               "CANCELLING");
    assert_ok(apply(f, test_change(f->now, p->body->id, P(CANCELLED))), &f->err);
    return p;
}

static int put_back(struct fixture *f, const char *author, const struct test_move *back, size_t n)
{
    size_t len;
    Skein__RequestRecord *const *requests;
    size_t n_requests = state_requests(f->st, &requests);
    _cleanup_(freep) char *body = test_body("", "rollback", ++f->seed, NULL, back, n, &len);
    Skein__Entry *e = test_put(f->now, body, len, author, requests[n_requests - 1]->nonce);
    e->plan->has_four_eyes = e->plan->four_eyes = 1;
    return apply(f, e);
}

static const struct test_move back[] = {{0, 1, "hv2", "hv1"}, {0, 2, "hv3", "hv1"}};

static int gate_of(const struct plan *p, const struct admin *orders, msec now, struct err *err)
{
    struct gate_facts facts = {.orders = orders};
    struct gate_verdict verdict;
    char digest[HASH_HEX_SIZE];
    _cleanup_(freep) ProtobufCBinaryData *envelopes = plan_envelopes(p);
    return gate_check(&test_trust, "cluster", p->put->body.data, p->put->body.len, envelopes,
                      p->n_votes, &facts, now, digest, &verdict, err);
}

static void an_approval_with_the_clause_opens_the_rollback(void **state)
{
    (void)state;
    WITH_STATE;
    struct plan *p = half_done(&f, true);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, rollback(p, 2)), &f.err);
    assert_ok(put_back(&f, "olga", back, 2), &f.err);
    p = newest(&f);
    assert_int_equal(p->state, P(APPROVED));
    assert_ok(gate_of(p, state_admin(f.st), f.now, &f.err),
              &f.err); /* what source and destination ask */
    assert_ok(apply(&f, test_change(f.now, p->body->id, P(ONGOING))), &f.err);
    ends(&f, p, "s1-0", A(SUCCEEDED));
    ends(&f, p, "s1-1", A(SUCCEEDED));
}

static void without_the_clause_it_waits_for_somebody_else(void **state)
{
    (void)state;
    WITH_STATE;
    struct plan *p = half_done(&f, false);
    assert_ok(said(&f, "olga", TRUST_OPERATOR | TRUST_APPROVER, rollback(p, 2)), &f.err);
    assert_ok(put_back(&f, "olga", back, 2), &f.err);
    p = newest(&f);
    assert_int_equal(p->state, P(PENDING_APPROVAL));
    assert_err(gate_of(p, state_admin(f.st), f.now, &f.err), &f.err, ERR_DENIED,
               "0 of 1 approvals");
    assert_err(
        said(&f, "olga", TRUST_OPERATOR | TRUST_APPROVER, test_vote("approve", p->body->digest)),
        &f.err, ERR_DENIED, "cannot approve it");
    assert_ok(said(&f, "anna", TRUST_APPROVER, test_vote("approve", p->body->digest)), &f.err);
    assert_int_equal(p->state, P(APPROVED));
    assert_ok(gate_of(p, state_admin(f.st), f.now, &f.err), &f.err);
}

/* An approver's own word of before is not another's. */
static void who_asks_for_a_rollback_has_not_approved_it(void **state)
{
    (void)state;
    WITH_STATE;
    struct plan *p = half_done(&f, true);
    assert_ok(said(&f, "anna", TRUST_OPERATOR | TRUST_APPROVER, rollback(p, 2)), &f.err);
    assert_ok(put_back(&f, "anna", back, 2), &f.err);
    p = newest(&f);
    assert_int_equal(p->state, P(PENDING_APPROVAL));
    assert_err(gate_of(p, state_admin(f.st), f.now, &f.err), &f.err, ERR_DENIED,
               "0 of 1 approvals");
    assert_ok(said(&f, "bert", TRUST_APPROVER, test_vote("approve", p->body->digest)), &f.err);
    assert_int_equal(p->state, P(APPROVED));
}

static void what_was_not_moved_or_not_signed_is_refused(void **state)
{
    (void)state;
    WITH_STATE;
    struct plan *p = half_done(&f, true);
    static const struct test_move never[] = {{0, 3, "hv2", "hv1"}},
                                  elsewhere[] = {{0, 1, "hv2", "hv3"}};
    assert_err(said(&f, "anna", TRUST_APPROVER, rollback(p, 2)), &f.err, ERR_DENIED, "no role");
    assert_ok(said(&f, "olga", TRUST_OPERATOR, rollback(p, 1)), &f.err);
    assert_err(put_back(&f, "olga", never, 1), &f.err, ERR_DENIED, "is not a rollback");
    assert_err(put_back(&f, "olga", elsewhere, 1), &f.err, ERR_DENIED, "is not a rollback");
    assert_err(put_back(&f, "olga", back, 2), &f.err, ERR_DENIED,
               "covers all of the plan's migrations");
    assert_ok(put_back(&f, "olga", back, 1), &f.err); /* a part is a plan too */
}

static json_int_t failed_arrivals(const struct fixture *f, const char *host)
{
    _cleanup_json_ json_t *counts = backoff_count_failed_arrivals(f->st, f->now);
    return json_integer_value(json_object_get(counts, host));
}

static void failures_count_against_the_destination(void **state _unused_)
{
    WITH_STATE;
    moved(&f, 1, A(FAILED));
    moved(&f, 2, A(FAILED));
    f.now += BACKOFF_LONGEST_MS;
    assert_int_equal(failed_arrivals(&f, "hv2"), 2);
    assert_int_equal(failed_arrivals(&f, "hv1"), 0);
    moved(&f, 3, A(SUCCEEDED));
    assert_int_equal(failed_arrivals(&f, "hv2"), 0);
    f.now += MINUTE;
    moved(&f, 1, A(FAILED));
    assert_int_equal(failed_arrivals(&f, "hv2"), 1);
    f.now += 121 * MINUTE;
    assert_int_equal(failed_arrivals(&f, "hv2"), 0);
}

static void an_obstacle_of_the_vm_does_not_count(void **state _unused_)
{
    WITH_STATE;
    f.cause = "SNAPSHOTS";
    moved(&f, 1, A(FAILED));
    assert_int_equal(failed_arrivals(&f, "hv2"), 0);
    f.cause = "PORTS_CLOSED";
    moved(&f, 2, A(FAILED));
    f.cause = "NO_TLS";
    moved(&f, 3, A(FAILED));
    assert_int_equal(failed_arrivals(&f, "hv2"), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(failures_count_against_the_destination),
        cmocka_unit_test(an_obstacle_of_the_vm_does_not_count),
        cmocka_unit_test(a_cooling_failure_shortens_the_backoff),
        cmocka_unit_test(a_failed_move_rests_twice_as_long_each_time),
        cmocka_unit_test(migrations_that_fail_together_count_once),
        cmocka_unit_test(a_reset_closes_the_breaker_only_for_past_failures),
        cmocka_unit_test(only_work_that_users_order_opens_the_breaker_for_a_drain),
        cmocka_unit_test(the_breaker_opens_on_a_rate_and_closes),
        cmocka_unit_test(a_clock_that_was_ahead_does_not_prolong_a_failure),
        cmocka_unit_test(timers_follow_the_speed_in_the_log),
        cmocka_unit_test(an_approval_with_the_clause_opens_the_rollback),
        cmocka_unit_test(who_asks_for_a_rollback_has_not_approved_it),
        cmocka_unit_test(without_the_clause_it_waits_for_somebody_else),
        cmocka_unit_test(what_was_not_moved_or_not_signed_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
