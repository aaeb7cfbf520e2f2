/* The voters accept a batch only if it is whole, and if each command succeeds after the others. */
#include "tests/lib/cluster_version.h"
#include "tests/unit/agent/core/orders/admin_fixture.h"

#include "agent/core/state/batch.h"
#include "proto/json_write.h"

#define N_RULES 4

static json_t *add_rule(int number)
{
    return json_pack("{s:s, s:{s:o, s:s, s:s, s:{s:s}}}", "type", "rule-add", "rule", "name",
                     json_sprintf("r%d", number), "type", "keep", "enforcement", "must", "select",
                     "role", "db");
}

static json_t *add_rules(void)
{
    json_t *commands = json_array();
    for (int i = 0; i < N_RULES; i++)
        json_array_append_new(commands, add_rule(i));
    return commands;
}

/* Takes commands. The tests' trust reads the command beside the payload. */
static json_t *sign_all(struct fixture *f, json_t *commands)
{
    _cleanup_json_ json_t *owned = commands;
    json_t *parts = json_array();
    JSON_EACH_AT (i, command, owned) {
        _cleanup_(freep) char *text =
            test_envelope("ada", TRUST_ADMIN, ++f->nonce, f->now + MINUTE, json_incref(command));
        json_t *part = json_loads(text, 0, NULL);
        json_object_update_new(part, json_pack("{s:{s:O}, s:{s:i, s:i}, s:s, s:s}", "payload",
                                               "command", command, "batch", "index", (int)i,
                                               "count", (int)json_array_size(owned), "signature",
                                               "one", "certificate", "ada"));
        json_array_append_new(parts, part);
    }
    return parts;
}

/* Takes parts. */
static int try_parts(struct fixture *f, json_t *parts)
{
    _cleanup_json_ json_t *owned = parts;
    return apply(f, test_said(f->now, json_dumps(owned, JSON_COMPACT)));
}

static bool has_rule(const struct fixture *f, int number)
{
    _cleanup_(freep) char *name = xasprintf("r%d", number);
    return rulebook_find_rule(state_rulebook(f->st), name) != NULL;
}

static void a_refusal_of_any_command_changes_nothing(void **unused _unused_)
{
    for (int taken = 0; taken < N_RULES; taken++) {
        WITH_STATE;
        test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
        assert_ok(said(&f, "bert", TRUST_OPERATOR, add_rule(taken)), &f.err);
        _cleanup_(freep) char *message = xasprintf("command %d of %d", taken + 1, N_RULES);
        assert_err(try_parts(&f, sign_all(&f, add_rules())), &f.err, ERR_EXISTS, message);
        assert_string_equal(state_last(f.st)->who, "ada");
        for (int i = 0; i < N_RULES; i++)
            assert_int_equal(has_rule(&f, i), i == taken);
    }
}

static void each_command_sees_the_earlier_ones(void **unused _unused_)
{
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    json_t *removal = json_pack("{s:s, s:s}", "type", "rule-remove", "rule", "r0");
    assert_ok(try_parts(&f, sign_all(&f, json_pack("[o, o]", add_rule(0), removal))), &f.err);
    assert_err(try_parts(&f, sign_all(&f, json_pack("[o, o]", add_rule(0), add_rule(0)))), &f.err,
               ERR_EXISTS, "command 2 of 2");
}

static void the_trial_knows_high_availability(void **unused _unused_)
{
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    _cleanup_json_ json_t *commands = json_pack("[o, {s:s}]", add_rule(0), "type", "ha-disable");
    assert_err(try_parts(&f, sign_all(&f, json_incref(commands))), &f.err, ERR_CONFLICT,
               "already disabled");
    assert_ok(said(&f, "ada", TRUST_ADMIN,
                   json_pack("{s:s, s:b}", "type", "ha-enable", "until_revoked", true)),
              &f.err);
    assert_ok(try_parts(&f, sign_all(&f, json_incref(commands))), &f.err);
}

static void a_missing_plan_refuses_orders_and_requests_too(void **unused _unused_)
{
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    _cleanup_json_ json_t *commands =
        json_pack("[{s:s, s:i}, o, {s:s, s:s}]", "type", "freeze", "seconds", 60,
                  order("drain", "hv1"), "type", "wake", "host", "hv2");
    assert_ok(try_parts(&f, sign_all(&f, json_incref(commands))), &f.err);
    json_array_append_new(
        commands, json_pack("{s:s, s:s, s:s}", "type", "approve", "plan", "0123456789ab", "digest",
                            "0123456789ab0123456789ab0123456789ab0123456789ab0123456789ab0123"));
    assert_err(try_parts(&f, sign_all(&f, json_incref(commands))), &f.err, ERR_NOT_FOUND,
               "command 4 of 4");
    assert_null(admin_freeze(state_admin(f.st), f.now));
    assert_false(admin_drains(state_admin(f.st), "hv1"));
}

static void a_policy_source_stands_beside_its_command(void **unused _unused_)
{
    static const char source[] = "return 1";
    char digest[HASH_HEX_SIZE];
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    library_digest(source, strlen(source), digest);
    _cleanup_json_ json_t *parts =
        sign_all(&f, json_pack("[o, {s:s, s:s, s:s, s:s}]", add_rule(0), "type", "policy-switch",
                               "policy", "night", "to", "on", "digest", digest));
    assert_true(try_parts(&f, json_incref(parts)) < 0);
    json_put_string(json_array_get(parts, 1), "source", "return 2");
    assert_err(try_parts(&f, json_incref(parts)), &f.err, ERR_INVALID, "does not match");
    json_put_string(json_array_get(parts, 1), "source", source);
    assert_ok(try_parts(&f, json_incref(parts)), &f.err);
}

static void the_parts_share_one_passkey_signature(void **unused _unused_)
{
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    _cleanup_json_ json_t *parts = sign_all(&f, add_rules());
    JSON_EACH (part, parts) {
        json_object_del(part, "signature");
        json_object_del(part, "certificate");
        json_put_string(part, "passkey", "one");
    }
    assert_ok(try_parts(&f, json_incref(parts)), &f.err);
    json_put_string(json_array_get(parts, 1), "passkey", "another");
    assert_err(try_parts(&f, json_incref(parts)), &f.err, ERR_INVALID, "the same signature");
}

static void only_a_whole_batch_is_accepted(void **unused _unused_)
{
    WITH_STATE;
    assert_int_not_equal(try_parts(&f, sign_all(&f, add_rules())), 0);
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    assert_ok(try_parts(&f, sign_all(&f, add_rules())), &f.err);

    for (size_t i = 0; i < N_RULES; i++) {
        json_t *parts = sign_all(&f, add_rules());
        _cleanup_(freep) char *alone = json_dumps(json_array_get(parts, i), JSON_COMPACT);
        assert_err(batch_refuse_single_part((const uint8_t *)alone, strlen(alone), &f.err), &f.err,
                   ERR_INVALID, "part of a batch");
        json_array_remove(parts, i);
        assert_err(try_parts(&f, parts), &f.err, ERR_INVALID, "incomplete");
    }
    json_t *mixed = sign_all(&f, add_rules());
    json_put_string(json_array_get(mixed, 1), "signature", "another");
    assert_err(try_parts(&f, mixed), &f.err, ERR_INVALID, "same signature");
    assert_err(try_parts(&f, sign_all(&f, json_pack("[o]", order("cordon", "hv1")))), &f.err,
               ERR_INVALID, "cannot contain");
    assert_err(try_parts(&f, json_array()), &f.err, ERR_LIMIT, "1 to 128");
    json_t *values = json_object();
    for (int i = 0; i <= BATCH_VALUES_MAX; i++) {
        _cleanup_(freep) char *key = xasprintf("tag.host.hv1/key%d", i);
        json_put_string(values, key, "x");
    }
    json_t *large = json_pack("[{s:s, s:o}]", "type", "config-set", "values", values);
    assert_err(try_parts(&f, sign_all(&f, large)), &f.err, ERR_LIMIT, "at most 1000");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refusal_of_any_command_changes_nothing),
        cmocka_unit_test(each_command_sees_the_earlier_ones),
        cmocka_unit_test(the_trial_knows_high_availability),
        cmocka_unit_test(a_missing_plan_refuses_orders_and_requests_too),
        cmocka_unit_test(a_policy_source_stands_beside_its_command),
        cmocka_unit_test(the_parts_share_one_passkey_signature),
        cmocka_unit_test(only_a_whole_batch_is_accepted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
