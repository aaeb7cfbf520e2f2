/* A large plan is indexed, and a host parses and stores it once. */
#include "tests/lib/test.h"

#include "agent/core/execution/stored_plans.h"
#include "agent/core/plan/cache.h"
#include "tests/lib/plans.h"

#define N_VMS 100

/* Every VM migrates in each of two steps. */
static ProtobufCBinaryData make_plan(uint64_t seed)
{
    struct test_move moves[2 * N_VMS];
    ProtobufCBinaryData bytes;
    for (int i = 0; i < N_VMS; i++) {
        moves[i] = (struct test_move){0, i * 37 % N_VMS, "hv1", "hv2"};
        moves[N_VMS + i] = (struct test_move){1, i * 37 % N_VMS, "hv2", "hv3"};
    }
    bytes.data =
        (uint8_t *)test_body("p", "drain", seed, NULL, moves, ARRAY_SIZE(moves), &bytes.len);
    return bytes;
}

static struct plan_body *parse(struct plan_cache *cache, uint64_t seed, msec now)
{
    ProtobufCBinaryData bytes = make_plan(seed);
    struct plan_body *body = NULL;
    struct err err = {0};
    assert_ok(plan_cache_parse(cache, &bytes, now, &body, &err), &err);
    free(bytes.data);
    return body;
}

static void the_indexes_find_every_action(void **state _unused_)
{
    _cleanup_(plan_body_freep) struct plan_body *b = parse(NULL, 1, 1);
    for (const struct plan_move *m = b->moves; m < b->moves + N_VMS; m++) {
        assert_ptr_equal(plan_body_move(b, m->id), m);
        assert_ptr_equal(plan_body_next_of_subject(b, m, NULL), m);
        assert_ptr_equal(plan_body_next_of_subject(b, m, m), m + N_VMS);
        assert_null(plan_body_next_of_subject(b, m, m + N_VMS));
    }
    assert_null(plan_body_move(b, "unknown"));
}

static void only_identical_bytes_share_a_parsed_plan(void **state _unused_)
{
    _cleanup_(plan_cache_done) struct plan_cache cache = {0};
    _cleanup_(plan_body_freep) struct plan_body *first = parse(&cache, 1, 1);
    _cleanup_(plan_body_freep) struct plan_body *other = parse(&cache, 2, 2);
    _cleanup_(plan_body_freep) struct plan_body *again = parse(&cache, 1, 3);
    assert_ptr_equal(again, first);
    assert_string_not_equal(other->digest, first->digest);
    for (uint64_t seed = 3; seed <= PLAN_CACHE_ENTRIES + 1; seed++)
        plan_body_free(parse(&cache, seed, 4));
    assert_null(plan_cache_find(&cache, other->digest, 5));
    assert_non_null(plan_cache_find(&cache, first->digest, 5));
    plan_cache_expire(&cache, 3600000);
    assert_null(plan_cache_find(&cache, first->digest, 3600000));
}

static void the_journal_has_a_plan_once_while_actions_need_it(void **state _unused_)
{
    _cleanup_(stored_plans_done) struct stored_plans plans = {0};
    _cleanup_(effects_clear) struct effects out = {0};
    struct step s = {.out = &out};
    struct err err = {0};
    Skein__Permit permit = SKEIN__PERMIT__INIT;
    Skein__JournalRecord action = SKEIN__JOURNAL_RECORD__INIT, *stored = NULL;
    permit.digest = (char *)TEST_POLICY_DIGEST;
    action.permit = &permit;
    action.state = SKEIN__JOURNAL_STATE__JOURNAL_STARTED;
    const Skein__JournalRecord without_body = action;
    CODEC_SET(&action, body, make_plan(1));
    for (s.now.mono = 1; s.now.mono < 3600000; s.now.mono += 600000) {
        assert_true(stored_plans_keep(&plans, &s, &action));
        stored_plans_expire(&plans, &s);
    }
    assert_int_equal(out.n, 1);

    assert_ok(codec_journal(out.items[0].data, out.items[0].len, &stored, &err), &err);
    const Skein__JournalRecord *journal[] = {&without_body, stored};
    const Skein__JournalRecord loaded = stored_plans_complete_record(&without_body, journal, 2);
    assert_int_equal(loaded.body.len, action.body.len);
    assert_memory_equal(loaded.body.data, action.body.data, action.body.len);

    stored_plans_expire(&plans, &s);
    assert_int_equal(out.n, 2);
    assert_string_equal(out.items[1].key, out.items[0].key);
    assert_null(out.items[1].data);
    skein__journal_record__free_unpacked(stored, NULL);
    free(action.body.data);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_indexes_find_every_action),
        cmocka_unit_test(only_identical_bytes_share_a_parsed_plan),
        cmocka_unit_test(the_journal_has_a_plan_once_while_actions_need_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
