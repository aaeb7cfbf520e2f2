/* One signature changes a policy whole or not at all, and only from the state that it names. */
#include "tests/lib/cluster_version.h"
#include "tests/unit/agent/core/orders/admin_fixture.h"

#include "agent/core/state/policy_level.h"
#include "agent/core/state/revision.h"
#include "proto/json_write.h"

#define UUID "00000000-0000-4000-8000-000000000001"

static json_t *digest_of(const char *source)
{
    char digest[HASH_HEX_SIZE];
    library_digest(source, strlen(source), digest);
    return json_string(digest);
}

static json_t *automatic(const char *source)
{
    return json_pack("{s:s, s:s, s:s, s:o, s:i, s:[s, s], s:b, s:b}", "type", "order", "name", "p",
                     "policy", "p", "policy_digest", digest_of(source), "moves_per_hour", 3,
                     "hosts", "hv1", "hv2", "until_revoked", true, "activate", true);
}

/* source may be NULL. */
static json_t *switch_to(const char *to, const char *source)
{
    return json_pack("{s:s, s:s, s:s, s:o*}", "type", "policy-switch", "policy", "p", "to", to,
                     "digest", source != NULL ? digest_of(source) : NULL);
}

static int send_with(struct fixture *f, unsigned roles, json_t *command, const char *source)
{
    Skein__Entry *e =
        test_said(f->now, test_envelope("ada", roles, ++f->nonce, f->now + 10 * MINUTE, command));
    if (source != NULL)
        CODEC_SET(e->envelope, source,
                  (ProtobufCBinaryData){strlen(source), (uint8_t *)xstrdup(source)});
    return apply(f, e);
}

static void assert_version(const Skein__PolicyVersion *version, const char *source)
{
    _cleanup_json_ json_t *digest = digest_of(source);
    assert_non_null(version);
    assert_string_equal(version->digest, json_string_value(digest));
}

/* approved is the source of the version that the standing order covers, or NULL for no order. */
static void assert_policy(const struct fixture *f, const char *active, const char *approved)
{
    const Skein__Vote *vote = policy_level_find_order(f->st, "p", f->now);
    struct order terms;
    assert_version(library_find(state_library(f->st), "p")->active, active);
    assert_int_equal(vote != NULL, approved != NULL);
    if (approved == NULL)
        return;
    _cleanup_json_ json_t *digest = digest_of(approved);
    assert_true(policy_level_is_order_of(vote, "p", f->now, &terms));
    assert_string_equal(terms.policy_digest, json_string_value(digest));
}

static void start_automatic(struct fixture *f)
{
    test_set_cluster_version(f->st, CLUSTER_VERSION_0_8);
    assert_ok(send_with(f, TRUST_ADMIN, automatic("one"), "one"), &f->err);
    assert_policy(f, "one", "one");
}

static void one_signature_activates_approves_and_switches_on(void **unused _unused_)
{
    WITH_STATE;
    start_automatic(&f);
    assert_ok(send_with(&f, TRUST_OPERATOR, switch_to("off", NULL), NULL), &f.err);
    assert_ok(send_with(&f, TRUST_ADMIN, automatic("two"), "two"), &f.err);
    assert_policy(&f, "two", "two");
    assert_true(library_is_on(state_library(f.st), "p"));
}

static void a_refused_change_leaves_all_as_it_was(void **unused _unused_)
{
    WITH_STATE;
    start_automatic(&f);
    assert_int_equal(send_with(&f, TRUST_ADMIN, automatic("two"), NULL), -ERR_NOT_FOUND);
    assert_int_equal(send_with(&f, TRUST_ADMIN, automatic("two"), "other"), -ERR_INVALID);
    assert_int_equal(send_with(&f, TRUST_APPROVER, switch_to("manual", "two"), "two"), -ERR_DENIED);
    assert_int_equal(send_with(&f, TRUST_OPERATOR, switch_to("manual", NULL), NULL), -ERR_DENIED);
    assert_int_equal(send_with(&f, TRUST_ADMIN, switch_to("manual", "two"), NULL), -ERR_NOT_FOUND);
    assert_policy(&f, "one", "one");
}

static void a_refused_order_activates_nothing(void **unused _unused_)
{
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    for (int rc = 0; rc != -ERR_LIMIT;) {
        json_t *other = automatic("other");
        json_object_del(other, "activate");
        json_object_del(other, "until_revoked");
        rc = send_with(&f, TRUST_ADMIN, other, NULL);
        assert_true(rc == 0 || rc == -ERR_LIMIT);
    }
    assert_int_equal(send_with(&f, TRUST_ADMIN, automatic("one"), "one"), -ERR_LIMIT);
    assert_null(library_find(state_library(f.st), "p"));
}

static void manual_keeps_the_limits_and_a_trial(void **unused _unused_)
{
    WITH_STATE;
    start_automatic(&f);
    assert_ok(send_with(&f, TRUST_OPERATOR, switch_to("shadow", "trial"), "trial"), &f.err);
    assert_ok(send_with(&f, TRUST_APPROVER, switch_to("manual", NULL), NULL), &f.err);
    assert_policy(&f, "one", NULL);
    assert_true(library_is_on(state_library(f.st), "p"));
    assert_version(library_find(state_library(f.st), "p")->shadow, "trial");
    _cleanup_json_ json_t *limits = policy_level_get_limits(f.st, "p", f.now);
    _cleanup_json_ json_t *expected =
        json_pack("{s:i, s:[s, s]}", "moves_per_hour", 3, "hosts", "hv1", "hv2");
    assert_true(json_equal(limits, expected));
}

static json_t *setting(const char *key, const char *value)
{
    return json_pack("{s:s, s:{s:s}}", "type", "config-set", "values", key, value);
}

static json_t *hold(int seconds)
{
    return json_pack("{s:s, s:s, s:i}", "type", "hold", "uuid", UUID, "seconds", seconds);
}

/* Returns the command, which now expects the current state. */
static json_t *previewed(const struct fixture *f, json_t *command)
{
    json_object_set_new(command, "expected", revision_of_subject(f->st, command, f->now));
    assert_true(json_is_string(json_object_get(command, "expected")));
    return command;
}

static void a_change_from_an_old_state_is_refused(void **unused _unused_)
{
    WITH_STATE;
    start_automatic(&f);
    json_t *mine[] = {automatic("two"), setting("limits.total", "3"), hold(60)};
    json_t *theirs[] = {switch_to("shadow", NULL), setting("limits.total", "9"), hold(86400)};
    for (size_t i = 0; i < ARRAY_SIZE(mine); i++) {
        json_t *stale = previewed(&f, json_deep_copy(mine[i]));
        assert_ok(said(&f, "bert", TRUST_ADMIN, theirs[i]), &f.err);
        assert_int_equal(send_with(&f, TRUST_ADMIN, stale, "two"), -ERR_STALE);

        json_t *fresh = previewed(&f, mine[i]), *repeated = json_deep_copy(fresh);
        assert_ok(said(&f, "bert", TRUST_ADMIN, setting("notices.smtp", "unrelated")), &f.err);
        assert_ok(send_with(&f, TRUST_ADMIN, fresh, "two"), &f.err);
        assert_int_equal(send_with(&f, TRUST_ADMIN, repeated, "two"), -ERR_STALE);
    }
}

static void voters_of_0_7_get_no_such_command(void **unused _unused_)
{
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_7);
    json_t *expecting = hold(60);
    json_put_string(expecting, "expected", "0");
    assert_int_equal(send_with(&f, TRUST_ADMIN, expecting, NULL), -ERR_UNAVAILABLE);
    assert_int_equal(send_with(&f, TRUST_ADMIN, automatic("one"), "one"), -ERR_UNAVAILABLE);
    assert_int_equal(send_with(&f, TRUST_ADMIN, switch_to("manual", NULL), NULL), -ERR_UNAVAILABLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_signature_activates_approves_and_switches_on),
        cmocka_unit_test(a_refused_change_leaves_all_as_it_was),
        cmocka_unit_test(a_refused_order_activates_nothing),
        cmocka_unit_test(manual_keeps_the_limits_and_a_trial),
        cmocka_unit_test(a_change_from_an_old_state_is_refused),
        cmocka_unit_test(voters_of_0_7_get_no_such_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
