/* The replicated state: people's requests, what is kept of ended plans and used envelopes, its
 * image. */
#include "tests/unit/agent/core/state/state_fixture.h"

static void a_persons_request_becomes_a_plan(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    size_t len;
    const struct test_move wrong[] = {{0, 5, "hv1", "hv3"}}, right[] = {{0, 5, "hv1", "hv2"}};
    assert_err(said(&f, "victor", TRUST_VIEWER, test_request(5, "hv2")), &f.err, ERR_DENIED,
               "no role");
    assert_ok(said(&f, "olga", TRUST_OPERATOR | TRUST_APPROVER, test_request(5, "hv2")), &f.err);
    assert_int_equal(state_last(f.st)->kind, STATE_COMMAND);
    char nonce[HASH_HEX_SIZE];
    memcpy(nonce, state_last(f.st)->request, sizeof nonce);
    assert_string_equal(state_request(f.st, nonce)->vote->person, "olga");
    _cleanup_(freep) char *bad = test_body("", "user", 1, NULL, wrong, 1, &len);
    assert_err(apply(&f, test_put(f.now, bad, len, "olga", nonce)), &f.err, ERR_DENIED,
               "does not match the request of olga");
    _cleanup_(freep) char *good = test_body("", "user", 1, NULL, right, 1, &len);
    assert_err(apply(&f, test_put(f.now, good, len, "olga", NULL)), &f.err, ERR_DENIED,
               "no matching request");
    assert_err(apply(&f, test_put(f.now, good, len, "planner", nonce)), &f.err, ERR_DENIED,
               "the requester, olga,");
    assert_ok(apply(&f, test_put(f.now, good, len, "olga", nonce)), &f.err);
    assert_string_equal(state_request(f.st, nonce)->plan, state_last(f.st)->plan);
    f.p = state_plan(f.st, state_last(f.st)->plan);
    _cleanup_(freep) char *again = test_body("", "user", 2, NULL, right, 1, &len);
    assert_err(apply(&f, test_put(f.now, again, len, "olga", nonce)), &f.err, ERR_DENIED,
               "already answered");
    assert_err(said(&f, "olga", TRUST_APPROVER, test_vote("approve", f.p->body->digest)), &f.err,
               ERR_DENIED, "requested this plan");
    assert_ok(approve(&f), &f.err);
    assert_int_equal(f.p->state, S(APPROVED));
}

static Skein__Entry *close_entry(struct fixture *f, const char *nonce)
{
    Skein__Entry *e = test_entry(f->now);
    e->kind_case = SKEIN__ENTRY__KIND_CLOSE;
    e->close = xmalloc(sizeof *e->close);
    skein__request_close__init(e->close);
    e->close->nonce = xstrdup(nonce);
    e->close->reason = xstrdup("no host would do");
    return e;
}

static void requests_are_bounded_and_closed(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    for (int i = 0; i < ROUTINE_REQUESTS_MAX; i++)
        assert_ok(said(&f, "olga", TRUST_ADMIN, test_request(100 + i, "hv2")), &f.err);
    assert_err(said(&f, "olga", TRUST_ADMIN, test_request(5, "hv2")), &f.err, ERR_LIMIT, "wait");
    Skein__RequestRecord *const *requests;
    assert_int_equal(state_requests(f.st, &requests), ROUTINE_REQUESTS_MAX);
    char nonce[HASH_HEX_SIZE];
    snprintf(nonce, sizeof nonce, "%s", requests[7]->nonce);
    assert_ok(apply(&f, close_entry(&f, nonce)), &f.err);
    assert_string_equal(state_request(f.st, nonce)->message, "no host would do");
    assert_err(apply(&f, close_entry(&f, nonce)), &f.err, ERR_CONFLICT, "already answered");
    assert_err(apply(&f, close_entry(&f, "nosuch")), &f.err, ERR_NOT_FOUND, "does not exist");
    assert_ok(said(&f, "olga", TRUST_ADMIN, test_request(5, "hv2")), &f.err);
    assert_null(state_request(f.st, nonce)); /* the answered one made room */
}

static void ended_plans_are_kept_within_bounds(void **state)
{
    (void)state;
    struct fixture f = {.conf = &conf, .st = state_new(&conf), .term = 1, .now = NOW};
    struct plan *const *plans;
    struct err err = {0};
    for (uint64_t seed = 1; seed <= STATE_ENDED_MAX + 20; seed++) {
        size_t len;
        _cleanup_(freep) char *body = test_body("p", "safety", seed, NULL, moves, 1, &len);
        Skein__Entry *e = test_put(f.now, body, len, NULL, NULL);
        assert_ok(state_apply(f.st, e, ++f.index, 1, &err), &err);
        Skein__Entry *end = test_change(f.now, e->plan->id, S(SUPERSEDED));
        assert_ok(state_apply(f.st, end, ++f.index, 1, &err), &err);
        skein_entry_free(e);
        skein_entry_free(end);
    }
    assert_int_equal(state_plans(f.st, &plans), STATE_ENDED_MAX);
    image_round_trips(f.st, &conf);
    stop(&f);
}

static void used_envelopes_are_forgotten_after_their_expiry(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_PENDING);
    for (int i = 0; i < 20; i++)
        assert_ok(said(&f, "olga", TRUST_ADMIN, test_request(200 + i, "hv2")), &f.err);
    Skein__StateImage *image = state_image(f.st);
    assert_int_equal(image->n_used, 20);
    skein__state_image__free_unpacked(image, NULL);
    f.now += 20 * MINUTE;
    assert_ok(said(&f, "olga", TRUST_ADMIN, test_request(300, "hv2")), &f.err);
    image = state_image(f.st);
    assert_int_equal(image->n_used, 1);
    skein__state_image__free_unpacked(image, NULL);
}

static void broken_images_change_nothing(void **state)
{
    (void)state;
    WITH_STATE(BEGIN_ONGOING);
    assert_ok(permit(&f, "s1-0", 1), &f.err);
    size_t len;
    _cleanup_(freep) uint8_t *before = image_bytes(f.st, &len);
    uint64_t seed = 0x5eed;
    for (int i = 0; i < 3000; i++) {
        _cleanup_(freep) uint8_t *bytes = xmemdup(before, len);
        seed = seed * 6364136223846793005u + 1442695040888963407u;
        bytes[(seed >> 33) % len] ^= (uint8_t)(1u << (seed >> 20 & 7));
        Skein__StateImage *image = NULL;
        struct err err = {0};
        if (codec_image(bytes, len, &image, &err) < 0)
            continue;
        _cleanup_(state_freep) struct state *other = state_new(&conf);
        if (state_restore(other, image, &err) < 0)
            assert_int_equal(state_index(other), 0);
        else
            image_round_trips(other, &conf);
        skein__state_image__free_unpacked(image, NULL);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_persons_request_becomes_a_plan),
        cmocka_unit_test(requests_are_bounded_and_closed),
        cmocka_unit_test(ended_plans_are_kept_within_bounds),
        cmocka_unit_test(used_envelopes_are_forgotten_after_their_expiry),
        cmocka_unit_test(broken_images_change_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
