/* Policy switches, suspended rules and releases in the replicated state. */
#include "tests/unit/agent/core/orders/admin_fixture.h"

#include "proto/json_read.h"

#define UUID "00000000-0000-4000-8000-000000000001"

static int plan_may_run(struct fixture *f, const char *policy, const char *class)
{
    return library_check_policy_may_run_plan(state_library(f->st), policy, class, &f->err);
}

static json_t *switch_to(const char *to)
{
    return json_pack("{s:s, s:s, s:s}", "type", "policy-switch", "policy", "mine", "to", to);
}

static json_t *plain(const char *type)
{
    return json_pack("{s:s}", "type", type);
}

static void a_policy_keeps_its_version_while_it_is_off(void **unused _unused_)
{
    WITH_STATE;
    char digest[HASH_HEX_SIZE];
    library_digest("source", 6, digest);
    assert_int_equal(said(&f, "olga", TRUST_OPERATOR, switch_to("off")), -ERR_NOT_FOUND);
    assert_ok(said(&f, "adam", TRUST_ADMIN,
                   json_pack("{s:s, s:s, s:s, s:s}", "type", "policy-promote", "policy", "mine",
                             "digest", digest, "source", "source")),
              &f.err);
    assert_int_equal(said(&f, "olga", TRUST_OPERATOR, switch_to("auto")), -ERR_INVALID);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, switch_to("off")), &f.err);
    assert_int_equal(plan_may_run(&f, "mine", "safety"), -ERR_CANCELLED);
    assert_ok(plan_may_run(&f, "other", "safety"), &f.err);
    assert_int_equal(said(&f, "olga", TRUST_OPERATOR, switch_to("on")), -ERR_DENIED);
    assert_ok(said(&f, "anna", TRUST_APPROVER, switch_to("on")), &f.err);
    assert_ok(plan_may_run(&f, "mine", "safety"), &f.err);
    assert_string_equal(library_find(state_library(f.st), "mine")->active->digest, digest);
}

static void a_pause_spares_users_drains_and_restarts(void **unused _unused_)
{
    WITH_STATE;
    assert_ok(said(&f, "olga", TRUST_OPERATOR, plain("policy-pause")), &f.err);
    assert_int_equal(plan_may_run(&f, "mine", "safety"), -ERR_CANCELLED);
    assert_ok(plan_may_run(&f, "", "user"), &f.err);
    assert_ok(plan_may_run(&f, "", "recovery"), &f.err);
    assert_ok(plan_may_run(&f, ADMIN_DRAIN_POLICY, "drain"), &f.err);
    /* A second pause does not take over the right to resume. */
    assert_int_equal(said(&f, "otto", TRUST_OPERATOR, plain("policy-pause")), -ERR_EXISTS);
    assert_int_equal(said(&f, "otto", TRUST_OPERATOR, plain("policy-resume")), -ERR_DENIED);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, plain("policy-resume")), &f.err);
    assert_ok(plan_may_run(&f, "mine", "safety"), &f.err);
    assert_int_equal(said(&f, "olga", TRUST_OPERATOR, plain("policy-resume")), -ERR_CONFLICT);
}

static int set_rule(struct fixture *f, const char *type, const char *suspend, int seconds)
{
    json_t *command = json_pack("{s:s, s:{s:s, s:s, s:[s]}, s:s*}", "type", type, "rule", "name",
                                "r", "type", "keep", "vms", UUID, "suspend", suspend);
    if (seconds > 0)
        json_object_set_new(command, "seconds", json_integer(seconds));
    return said(f, "olga", TRUST_OPERATOR, command);
}

static void assert_in_force(const struct fixture *f, msec wall, const char *expected)
{
    _cleanup_json_ json_t *rule =
        rulebook_get_effective_rule(rulebook_find_rule(state_rulebook(f->st), "r"), wall);
    assert_string_equal(rule != NULL ? text_or(rule, "enforcement", "must") : "off", expected);
}

static void a_suspension_ends_by_itself(void **unused _unused_)
{
    WITH_STATE;
    assert_int_equal(set_rule(&f, "rule-set", "off", 0), -ERR_NOT_FOUND);
    assert_ok(set_rule(&f, "rule-add", NULL, 0), &f.err);
    assert_int_equal(set_rule(&f, "rule-set", NULL, 60), -ERR_INVALID);
    assert_ok(set_rule(&f, "rule-set", "should", 3600), &f.err);
    assert_in_force(&f, f.now, "should");
    assert_in_force(&f, f.now + 61 * MINUTE, "must");
    assert_ok(set_rule(&f, "rule-set", "off", 0), &f.err);
    assert_in_force(&f, f.now + 61 * MINUTE, "off");
    assert_ok(set_rule(&f, "rule-set", NULL, 0), &f.err);
    assert_in_force(&f, f.now, "must");
}

static void a_release_ends_only_the_holds_that_it_knew(void **unused _unused_)
{
    WITH_STATE;
    char until[TIME_TEXT_SIZE];
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.uuid = (char *)UUID;
    vm.has_hold_until_ms = vm.has_own_hold_until_ms = 1;
    vm.own_hold_until_ms = (uint64_t)(f.now + 10 * MINUTE);
    vm.hold_until_ms = (uint64_t)(f.now + 59 * MINUTE);
    vm.manual_move_ms = (uint64_t)(f.now - MINUTE);
    time_format((msec)vm.own_hold_until_ms, until);
    _cleanup_json_ json_t *release =
        json_pack("{s:s, s:s, s:s}", "type", "release-all", "uuid", UUID, "metadata_until", until);
    assert_ok(said(&f, "olga", TRUST_OPERATOR,
                   json_pack("{s:s, s:s, s:i}", "type", "hold", "uuid", UUID, "seconds", 3600)),
              &f.err);
    assert_int_equal(said(&f, "otto", TRUST_OPERATOR, json_deep_copy(release)), -ERR_DENIED);
    assert_int_equal(admin_get_vm_hold_expiry_times(admin(&f), &vm, f.now).moved_ms,
                     vm.hold_until_ms);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, json_deep_copy(release)), &f.err);
    assert_null(admin_hold(admin(&f), UUID, f.now));

    /* A host that is no voter verifies the release itself. */
    _cleanup_(admin_freep) struct admin *learned = admin_new("hv9");
    Skein__Bulletin *bulletin = admin_bulletin(admin(&f), "hv9", 1);
    admin_learn(learned, bulletin, &test_trust, "cluster", f.now);
    assert_int_equal(admin_get_vm_hold_expiry_times(learned, &vm, f.now).metadata_ms, 0);
    assert_int_equal(admin_get_vm_hold_expiry_times(learned, &vm, f.now).moved_ms, 0);

    vm.own_hold_until_ms += 1000;
    vm.manual_move_ms = (uint64_t)f.now + 1;
    assert_int_equal(admin_get_vm_hold_expiry_times(learned, &vm, f.now).metadata_ms,
                     vm.own_hold_until_ms);
    assert_int_equal(admin_get_vm_hold_expiry_times(learned, &vm, f.now).moved_ms,
                     vm.hold_until_ms);

    bulletin->releases[0]->metadata_until_ms = vm.own_hold_until_ms; /* not what was signed */
    admin_learn(learned, bulletin, &test_trust, "cluster", f.now);
    assert_null(admin_find_last_hold_release(learned, UUID, f.now));
    skein__bulletin__free_unpacked(bulletin, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_policy_keeps_its_version_while_it_is_off),
        cmocka_unit_test(a_pause_spares_users_drains_and_restarts),
        cmocka_unit_test(a_suspension_ends_by_itself),
        cmocka_unit_test(a_release_ends_only_the_holds_that_it_knew),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
