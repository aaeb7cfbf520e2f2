/* The replicated state: plans, what people say of them, permits and reports. */
#include "tests/unit/agent/core/state/state_fixture.h"

static void a_plan_lives_from_put_to_success(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    assert_int_equal(f.p->state, S(PENDING_APPROVAL));
    assert_int_equal(f.p->made_in_term, 3);
    assert_ok(approve(&f), &f.err);
    assert_int_equal(f.p->state, S(APPROVED));
    assert_int_equal(state_last(f.st)->kind, STATE_APPROVAL);
    assert_string_equal(state_last(f.st)->who, "anna");
    assert_ok(change(&f, S(ONGOING)), &f.err);
    static const char *const actions[] = {"s1-0", "s1-1", "s2-2"};
    for (size_t i = 0; i < 3; i++) {
        f.now += 1000;
        assert_ok(permit(&f, actions[i], 1), &f.err);
        f.now += 3000;
        assert_ok(report(&f, actions[i], A(RUNNING)), &f.err);
        assert_ok(report(&f, actions[i], A(SUCCEEDED)), &f.err);
    }
    assert_ok(change(&f, S(SUCCEEDED)), &f.err);
    assert_int_equal(f.p->state, S(SUCCEEDED));
    _cleanup_json_ json_t *doc = plan_doc(f.p), *sum = plan_report(f.p, NULL);
    assert_int_equal(json_array_size(json_object_get(doc, "results")), 3);
    assert_int_equal(json_array_size(json_object_get(doc, "approvals")), 1);
    json_t *totals = json_object_get(sum, "totals");
    assert_int_equal(json_integer_value(json_object_get(totals, "duration_ms")), 11000);
    assert_int_equal(json_integer_value(json_object_get(totals, "transferred_mib")), 1800);
    assert_int_equal(json_integer_value(json_object_get(totals, "downtime_max_ms")), 50);
    assert_int_equal(json_integer_value(json_object_get(totals, "succeeded")), 3);
}

static void a_plan_is_paused_and_resumed(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_APPROVED);
    const char *digest = f.p->body->digest;
    assert_err(said(&f, "olga", TRUST_OPERATOR, test_vote("pause", digest)), &f.err, ERR_STALE,
               "too early to pause");
    assert_ok(change(&f, S(ONGOING)), &f.err);
    assert_ok(permit(&f, "s1-0", 1), &f.err);
    const Skein__Permit *given = plan_item(f.p, "s1-0")->permit;
    assert_ok(state_confirm(f.st, given, f.now, &f.err), &f.err);
    assert_err(said(&f, "vera", TRUST_VIEWER, test_vote("pause", digest)), &f.err, ERR_DENIED,
               "no role");
    assert_ok(said(&f, "olga", TRUST_OPERATOR, test_vote("pause", digest)), &f.err);
    assert_int_equal(f.p->state, S(PAUSED));
    assert_string_equal(f.p->reason, "PAUSED by olga: because");
    assert_err(permit(&f, "s1-1", 1), &f.err, ERR_CONFLICT, "PAUSED, not ONGOING");
    assert_err(state_confirm(f.st, given, f.now, &f.err), &f.err, ERR_CANCELLED, "PAUSED");
    /* what runs comes to its end */
    assert_ok(report(&f, "s1-0", A(RUNNING)), &f.err);
    assert_ok(report(&f, "s1-0", A(SUCCEEDED)), &f.err);
    assert_err(change(&f, S(ONGOING)), &f.err, ERR_DENIED, "only an operator");
    for (int i = 0; i < 2 * GATE_VOTES_MAX; i++) { /* as often as people like */
        assert_ok(said(&f, "olga", TRUST_OPERATOR, test_vote("resume", digest)), &f.err);
        assert_int_equal(f.p->state, S(ONGOING));
        assert_ok(said(&f, "olga", TRUST_OPERATOR, test_vote("pause", digest)), &f.err);
    }
    assert_ok(said(&f, "olga", TRUST_OPERATOR, test_vote("cancel", digest)), &f.err);
    assert_int_equal(f.p->state, S(CANCELLING));
    assert_err(said(&f, "olga", TRUST_OPERATOR, test_vote("resume", digest)), &f.err, ERR_STALE,
               "too late to resume");
}

static void plans_are_found_by_unique_prefix(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    char prefix[PLAN_ID_SIZE];
    memcpy(prefix, f.p->body->id, sizeof prefix);
    assert_ptr_equal(state_plan(f.st, prefix), f.p);
    prefix[4] = '\0';
    assert_ptr_equal(state_plan(f.st, prefix), f.p);
    assert_ptr_equal(state_plan(f.st, f.p->body->digest), f.p);
    assert_null(state_plan(f.st, ""));
    assert_null(state_plan(f.st, "nothing"));
    for (uint64_t seed = 2; seed < 40; seed++)
        assert_ok(put(&f, "p", seed, moves, 3), &f.err);
    prefix[1] = '\0';
    assert_null(state_plan(f.st, prefix)); /* of 39 plans, several begin alike */
}

static void puts_are_checked(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    assert_err(put(&f, "p", 1, moves, 3), &f.err, ERR_EXISTS, "already exists");
    size_t len;
    _cleanup_(freep) char *body = test_body("p", "safety", 2, NULL, moves, 3, &len);
    Skein__Entry *e = test_put(f.now, body, len, NULL, NULL);
    e->plan->state = S(APPROVED);
    assert_err(apply(&f, e), &f.err, ERR_INVALID, "RECOMMENDED or PENDING");
    e = test_put(f.now, body, len, NULL, NULL);
    e->plan->expires_at_ms = (uint64_t)f.now;
    assert_err(apply(&f, e), &f.err, ERR_EXPIRED, "already expired");
    e = test_put(f.now, body, len, NULL, NULL);
    e->plan->body.data[30] ^= 1;
    assert_true(apply(&f, e) < 0);
    assert_err(apply(&f, test_put(f.now, body, len, NULL, "x")), &f.err, ERR_DENIED,
               "class safety");
    for (uint64_t seed = 10; seed < 10 + ROUTINE_PLANS_MAX - 1; seed++)
        assert_ok(put(&f, "p", seed, moves, 3), &f.err);
    test_replay_old_log(f.st);
    assert_err(put(&f, "p", 9, moves, 3), &f.err, ERR_LIMIT, "limit of 64 open plans");
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    for (uint64_t seed = 100; seed < 100 + RESERVED_PLANS; seed++)
        assert_ok(put(&f, "p", seed, moves, 3), &f.err);
    assert_err(put(&f, "p", 9, moves, 3), &f.err, ERR_LIMIT, "limit of 96 open plans");
}

static void entries_without_sense_change_nothing(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    assert_err(apply(&f, test_entry(f.now)), &f.err, ERR_UNSUPPORTED, "does not support");
    assert_err(apply(&f, test_change(0, f.p->body->id, S(SUPERSEDED))), &f.err, ERR_INVALID,
               "no valid timestamp");
    f.term = 2;
    assert_err(change(&f, S(SUPERSEDED)), &f.err, ERR_STALE,
               "term 2 follows an entry of the later term 3");
    assert_int_equal(f.p->state, S(PENDING_APPROVAL));
    assert_err(apply(&f, test_change(f.now, "nosuch", S(EXPIRED))), &f.err, ERR_STALE, "term");
    f.term = 3;
    assert_err(apply(&f, test_change(f.now, "nosuch", S(EXPIRED))), &f.err, ERR_NOT_FOUND,
               "nosuch");
}

static void approvals_are_checked(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    const char *digest = f.p->body->digest;
    assert_err(said(&f, "victor", TRUST_VIEWER, test_vote("approve", digest)), &f.err, ERR_DENIED,
               "no role");
    assert_true(state_last(f.st)->command);
    assert_err(said(&f, "olga", TRUST_OPERATOR, test_vote("approve", digest)), &f.err, ERR_DENIED,
               "no role");
    char other[HASH_HEX_SIZE];
    memcpy(other, digest, sizeof other);
    other[50] = other[50] == '0' ? '1' : '0';
    assert_err(said(&f, "anna", TRUST_APPROVER, test_vote("approve", other)), &f.err, ERR_DENIED,
               "different digest");
    assert_string_equal(state_last(f.st)->who, "anna");
    assert_err(apply(&f, test_said(f.now, xstrdup("{\"forged\":true}"))), &f.err,
               ERR_UNAUTHENTICATED, "signature");
    assert_err(apply(&f, test_said(f.now, test_envelope("anna", TRUST_APPROVER, 77, f.now,
                                                        test_vote("approve", digest)))),
               &f.err, ERR_EXPIRED, "expired");
    assert_int_equal(f.p->n_votes, 0);
    assert_int_equal(f.p->state, S(PENDING_APPROVAL));
}

static void an_envelope_is_taken_once(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    _cleanup_(freep) char *envelope = test_envelope("anna", TRUST_APPROVER, 5, f.now + MINUTE,
                                                    test_vote("approve", f.p->body->digest));
    assert_ok(apply(&f, test_said(f.now, xstrdup(envelope))), &f.err);
    assert_err(apply(&f, test_said(f.now, xstrdup(envelope))), &f.err, ERR_EXISTS,
               "already submitted");
    assert_int_equal(f.p->n_votes, 1);
}

static void approvals_come_in_time_or_not_at_all(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    assert_ok(change(&f, S(SUPERSEDED)), &f.err);
    assert_err(approve(&f), &f.err, ERR_STALE, "SUPERSEDED");
    assert_ok(put(&f, "p", 2, moves, 3), &f.err);
    struct plan *const *plans;
    state_plans(f.st, &plans);
    f.p = plans[1];
    assert_err(change(&f, S(EXPIRED)), &f.err, ERR_CONFLICT, "has not expired");
    f.now += 30 * MINUTE;
    assert_ok(change(&f, S(EXPIRED)), &f.err);
    assert_err(approve(&f), &f.err, ERR_STALE, "EXPIRED");
}

static void one_rejection_vetoes(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_APPROVED);
    assert_err(said(&f, "olga", TRUST_OPERATOR, test_vote("reject", f.p->body->digest)), &f.err,
               ERR_DENIED, "no role");
    assert_ok(said(&f, "carl", TRUST_APPROVER, test_vote("reject", f.p->body->digest)), &f.err);
    assert_int_equal(f.p->state, S(REJECTED));
    assert_string_equal(f.p->reason, "REJECTED by carl: because");
    assert_err(change(&f, S(ONGOING)), &f.err, ERR_CONFLICT, "REJECTED");
}

static void who_rejects_too_late_is_told_to_cancel(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_ONGOING);
    assert_err(said(&f, "carl", TRUST_APPROVER, test_vote("reject", f.p->body->digest)), &f.err,
               ERR_STALE, "skein plan cancel");
}

/* ---- of admins who change their minds about the gate ---- */

static const struct trust_roots *some_roots(const struct trust *trust)
{
    (void)trust;
    static const struct trust_roots roots = {.machines = "", .people = "", .crl = "", .roster = ""};
    return &roots;
}

static int follow_any(void *arg, const struct trust_roots *roots, const struct trust *previous,
                      msec at, struct trust **ret, struct err *err)
{
    (void)arg, (void)roots, (void)previous, (void)at, (void)err;
    *ret = xmemdup(&test_trust, sizeof test_trust);
    (*ret)->roots = some_roots;
    return 0;
}

static void drop_trust(struct trust *trust)
{
    free(trust);
}

static int agree_on_roots(struct fixture *f, bool judge)
{
    Skein__Entry *e = test_entry(f->now);
    e->kind_case = SKEIN__ENTRY__KIND_ROOTS;
    e->roots = state_roots_message(some_roots(NULL));
    e->roots->has_judge = e->roots->judge = judge;
    return apply(f, e);
}

static void one_approval_suffices_when_the_rules_say_so(void **state)
{
    (void)state;
    static const struct trust follows = {
        .verify = test_verify, .follow = follow_any, .drop = drop_trust, .gates = test_gates};
    struct gate_rule two = {.name = (char *)"two", .approvers = 2};
    struct gate_rules strict = {.rules = &two, .n = 1};
    struct node_conf own = conf;
    own.trust = &follows;
    struct fixture f __attribute__((cleanup(stop))) = {
        .conf = &own, .st = state_new(&own), .term = 3, .now = NOW};

    test_rules = &strict;
    assert_ok(agree_on_roots(&f, true), &f.err);
    put_the_plan(&f);
    assert_ok(approve(&f), &f.err);
    assert_ok(agree_on_roots(&f, true), &f.err);
    assert_int_equal(f.p->state, S(PENDING_APPROVAL));
    test_rules = NULL;
    assert_ok(agree_on_roots(&f, false), &f.err); /* a voter of an older version would not */
    assert_int_equal(f.p->state, S(PENDING_APPROVAL));
    assert_ok(agree_on_roots(&f, true), &f.err);
    assert_int_equal(f.p->state, S(APPROVED));
    assert_int_equal(state_last(f.st)->kind, STATE_ROOTS);
}

static void the_planner_cannot_say_what_people_say(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    assert_err(change(&f, S(APPROVED)), &f.err, ERR_DENIED, "the leader is not allowed");
    assert_err(change(&f, S(REJECTED)), &f.err, ERR_DENIED, "the leader is not allowed");
    assert_err(change(&f, S(ONGOING)), &f.err, ERR_CONFLICT, "cannot change");
    assert_err(change(&f, S(CANCELLED)), &f.err, ERR_CONFLICT, "unfinished actions");
    assert_ok(approve(&f), &f.err);
    assert_ok(change(&f, S(ONGOING)), &f.err);
    assert_err(change(&f, S(CANCELLING)), &f.err, ERR_DENIED, "the leader is not allowed");
    assert_err(change(&f, S(SUCCEEDED)), &f.err, ERR_CONFLICT, "unfinished actions");
}

static void an_approval_expires_before_it_is_used(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_APPROVED);
    assert_err(change(&f, S(EXPIRED)), &f.err, ERR_CONFLICT, "has not expired");
    f.now += 10 * MINUTE;
    assert_err(change(&f, S(ONGOING)), &f.err, ERR_DENIED, "0 of 1");
    assert_ok(change(&f, S(EXPIRED)), &f.err);
}

static void permits_need_everything_right(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_APPROVED);
    assert_err(permit(&f, "s1-0", 1), &f.err, ERR_CONFLICT, "APPROVED, not ONGOING");
    assert_ok(change(&f, S(ONGOING)), &f.err);
    assert_err(apply(&f, test_permit(f.now, f.p, "s1-0", 2, 1)), &f.err, ERR_STALE, "term 2");
    assert_err(apply(&f, test_permit(f.now, f.p, "s1-0", 4, 1)), &f.err, ERR_STALE, "term 4");
    assert_err(apply(&f, test_permit(f.now, f.p, "s7-7", 3, 1)), &f.err, ERR_NOT_FOUND, "s7-7");
    assert_err(permit(&f, "s2-2", 1), &f.err, ERR_CONFLICT, "current step");
    assert_err(permit(&f, "s1-0", 2), &f.err, ERR_STALE, "out of sequence");
    Skein__Entry *e = test_permit(f.now, f.p, "s1-0", 3, 1);
    e->permit->destination[2] = '3';
    assert_err(apply(&f, e), &f.err, ERR_INVALID, "does not match plan");
    e = test_permit(f.now, f.p, "s1-0", 3, 1);
    e->permit->digest[0] = 'x';
    assert_err(apply(&f, e), &f.err, ERR_INVALID, "does not match plan");
    e = test_permit(f.now, f.p, "s1-0", 3, 1);
    e->permit->expires_at_ms += STATE_PERMIT_MAX_MS;
    assert_err(apply(&f, e), &f.err, ERR_EXPIRED, "are inconsistent");
    e = test_permit(f.now, f.p, "s1-0", 3, 1);
    e->permit->id[5] = 'G';
    assert_err(apply(&f, e), &f.err, ERR_INVALID, "missing");
    e = test_permit(f.now, f.p, "s1-0", 3, 1);
    e->permit->has_term = 0;
    assert_err(apply(&f, e), &f.err, ERR_INVALID, "missing");
    f.now += 10 * MINUTE;
    assert_err(permit(&f, "s1-0", 1), &f.err, ERR_DENIED, "0 of 1"); /* the approval expired */
}

static void an_action_has_one_live_permit(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_ONGOING);
    assert_ok(permit(&f, "s1-0", 1), &f.err);
    uint64_t term = 0;
    char first[40];
    snprintf(first, sizeof first, "%s", f.p->items[0].permit->id);
    assert_non_null(state_permit(f.st, first, &term));
    assert_int_equal(term, 3);
    f.now += 9999;
    assert_err(permit(&f, "s1-0", 2), &f.err, ERR_EXISTS, "already has a valid permit");
    f.now += 1;
    assert_ok(permit(&f, "s1-0", 2), &f.err);
    assert_null(state_permit(f.st, first, NULL)); /* the old one is gone */
    assert_ok(report(&f, "s1-0", A(RUNNING)), &f.err);
    f.now += MINUTE;
    assert_err(permit(&f, "s1-0", 3), &f.err, ERR_CONFLICT, "RUNNING");
    assert_ok(report(&f, "s1-0", A(FAILED)), &f.err);
    assert_err(permit(&f, "s1-0", 3), &f.err, ERR_CONFLICT, "FAILED");
}

static void voters_confirm_what_they_hold(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_ONGOING);
    assert_ok(permit(&f, "s1-0", 1), &f.err);
    Skein__Permit *p = (Skein__Permit *)codec_copy(&f.p->items[0].permit->base);
    assert_ok(state_confirm(f.st, p, f.now, &f.err), &f.err);
    assert_err(state_confirm(f.st, p, f.now + 10000, &f.err), &f.err, ERR_EXPIRED, "expired");
    p->expires_at_ms++;
    assert_err(state_confirm(f.st, p, f.now, &f.err), &f.err, ERR_DENIED, "differs from");
    p->expires_at_ms--;
    p->id[0] = 'f';
    assert_err(state_confirm(f.st, p, f.now, &f.err), &f.err, ERR_NOT_FOUND,
               "not in the replicated state");
    p->id[0] = '0';
    f.term++;
    assert_ok(permit(&f, "s1-1", 1), &f.err); /* a later term has begun */
    assert_err(state_confirm(f.st, p, f.now, &f.err), &f.err, ERR_STALE, "term 3");
    skein__permit__free_unpacked(p, NULL);
    const Skein__Permit *second = f.p->items[1].permit;
    assert_ok(state_confirm(f.st, second, f.now, &f.err), &f.err);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, test_vote("cancel", f.p->body->digest)), &f.err);
    assert_err(state_confirm(f.st, second, f.now, &f.err), &f.err, ERR_CANCELLED, "CANCELLING");
}

static void reports_follow_the_table(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_APPROVED);
    assert_err(report(&f, "s1-0", A(SKIPPED)), &f.err, ERR_CONFLICT, "APPROVED");
    assert_ok(change(&f, S(ONGOING)), &f.err);
    assert_err(report(&f, "s1-0", A(SUCCEEDED)), &f.err, ERR_CONFLICT, "PENDING");
    assert_err(report(&f, "s9-9", A(RUNNING)), &f.err, ERR_NOT_FOUND, "s9-9");
    assert_err(apply(&f, test_report(f.now, "nosuch", "s1-0", A(RUNNING))), &f.err, ERR_NOT_FOUND,
               "nosuch");
    assert_err(report(&f, "s2-2", A(SKIPPED)), &f.err, ERR_CONFLICT, "current step");
    assert_ok(permit(&f, "s1-0", 1), &f.err);
    assert_err(report(&f, "s1-0", A(CANCELLED)), &f.err, ERR_CONFLICT, "may yet start");
    assert_ok(report(&f, "s1-0", A(UNKNOWN)), &f.err);
    assert_ok(report(&f, "s1-0", A(RUNNING)), &f.err);
    assert_ok(report(&f, "s1-0", A(SUCCEEDED)), &f.err);
    assert_ok(report(&f, "s1-0", A(SUCCEEDED)), &f.err);
    assert_true(state_last(f.st)->repeated);
    assert_err(report(&f, "s1-0", A(FAILED)), &f.err, ERR_CONFLICT, "cannot change");
    assert_err(report(&f, "s1-0", (Skein__ActionState)40), &f.err, ERR_CONFLICT, "cannot change");
    assert_ok(report(&f, "s1-1", A(SKIPPED)), &f.err);
    assert_ok(report(&f, "s2-2", A(CANCELLED)), &f.err);
    assert_err(change(&f, S(SUCCEEDED)), &f.err, ERR_CONFLICT, "PARTIAL");
    assert_ok(change(&f, S(PARTIAL)), &f.err);
}

static void late_evidence_replaces_needs_operator(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_ONGOING);
    assert_ok(permit(&f, "s1-0", 1), &f.err);
    assert_ok(report(&f, "s1-0", A(NEEDS_OPERATOR)), &f.err);
    assert_ok(report(&f, "s1-1", A(CANCELLED)), &f.err);
    assert_ok(report(&f, "s2-2", A(CANCELLED)), &f.err);
    assert_ok(change(&f, S(FAILED)), &f.err);
    assert_ok(report(&f, "s1-0", A(SUCCEEDED)), &f.err);
    assert_int_equal(plan_item_state(&f.p->items[0]), A(SUCCEEDED));
    assert_int_equal(f.p->state, S(FAILED));
    assert_err(report(&f, "s1-1", A(SUCCEEDED)), &f.err, ERR_CONFLICT, "FAILED");
}

static void a_cancel_works_in_every_state(void **state)
{
    (void)state;
    for (int how = BEGIN_PENDING; how <= BEGIN_ONGOING; how++) {
        WITH_STATE((enum begin)how);
        const char *digest = f.p->body->digest;
        if (how == BEGIN_ONGOING)
            assert_ok(permit(&f, "s1-0", 1), &f.err);
        assert_err(said(&f, "victor", TRUST_VIEWER, test_vote("cancel", digest)), &f.err,
                   ERR_DENIED, "no role");
        assert_ok(said(&f, "olga", TRUST_OPERATOR, test_vote("cancel", digest)), &f.err);
        assert_int_equal(f.p->state, how == BEGIN_ONGOING ? S(CANCELLING) : S(CANCELLED));
        assert_err(said(&f, "olga", TRUST_OPERATOR, test_vote("cancel", digest)), &f.err, ERR_STALE,
                   "too late");
        if (how != BEGIN_ONGOING)
            continue;
        assert_err(permit(&f, "s1-1", 1), &f.err, ERR_CONFLICT, "CANCELLING");
        assert_ok(report(&f, "s1-0", A(RUNNING)), &f.err);
        assert_ok(report(&f, "s1-0", A(CANCELLED)), &f.err);
        assert_ok(report(&f, "s1-1", A(CANCELLED)), &f.err);
        assert_ok(report(&f, "s2-2", A(CANCELLED)), &f.err);
        assert_ok(change(&f, S(CANCELLED)), &f.err);
    }
}

static void an_old_log_keeps_a_vm_in_one_plan(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    test_replay_old_log(f.st);
    struct plan *first = f.p, *const * plans;
    assert_ok(put(&f, "q", 2, moves, 1), &f.err);
    state_plans(f.st, &plans);
    f.p = plans[1];
    assert_ok(approve(&f), &f.err);
    assert_ok(change(&f, S(ONGOING)), &f.err);
    assert_err(put(&f, "r", 3, moves, 3), &f.err, ERR_CONFLICT, "vm1 is already part of plan");
    f.p = first;
    assert_ok(approve(&f), &f.err);
    assert_err(change(&f, S(ONGOING)), &f.err, ERR_CONFLICT, "vm1 is already part of plan");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_plan_lives_from_put_to_success),
        cmocka_unit_test(a_plan_is_paused_and_resumed),
        cmocka_unit_test(plans_are_found_by_unique_prefix),
        cmocka_unit_test(puts_are_checked),
        cmocka_unit_test(entries_without_sense_change_nothing),
        cmocka_unit_test(approvals_are_checked),
        cmocka_unit_test(an_envelope_is_taken_once),
        cmocka_unit_test(approvals_come_in_time_or_not_at_all),
        cmocka_unit_test(one_rejection_vetoes),
        cmocka_unit_test(who_rejects_too_late_is_told_to_cancel),
        cmocka_unit_test(one_approval_suffices_when_the_rules_say_so),
        cmocka_unit_test(the_planner_cannot_say_what_people_say),
        cmocka_unit_test(an_approval_expires_before_it_is_used),
        cmocka_unit_test(permits_need_everything_right),
        cmocka_unit_test(an_action_has_one_live_permit),
        cmocka_unit_test(voters_confirm_what_they_hold),
        cmocka_unit_test(reports_follow_the_table),
        cmocka_unit_test(late_evidence_replaces_needs_operator),
        cmocka_unit_test(a_cancel_works_in_every_state),
        cmocka_unit_test(an_old_log_keeps_a_vm_in_one_plan),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
